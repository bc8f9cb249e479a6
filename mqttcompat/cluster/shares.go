package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/lease"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// A shared subscription is a group that consumes through leases, and is named $share/GROUP/FILTER. It exists in a shard
// from its first member to its last, connected or not. The shard stores the members and the group's first offsets.

// LeaseTime is how long a message stays with a member whose node does not renew the lease.
const LeaseTime = 15 * time.Second

// maxDeliveries makes a dead letter of a message that no member is able to receive or acknowledge. It is high, because
// a lost connection counts, and devices lose theirs often.
const maxDeliveries = 32

func memberKey(o Owner, group string) string {
	return fmt.Sprintf("%s%016x/%04x/%s%s", records.MQTTMember, o.ID, len(o.Client), o.Client, group)
}

func storedStarts(stored *rocketcore.Records, group string) (starts Positions) {
	if record, ok := stored.Get(records.MQTTShare + group); ok {
		_ = json.Unmarshal(record, &starts) // without them, the next member's join stores new ones
	}
	return starts
}

// startsOf returns a group's first offsets, including the changes of this round.
func (r *round) startsOf(group string) Positions {
	if starts, changed := r.starts[group]; changed {
		return starts
	}
	return storedStarts(r.store.Records(), group)
}

func (r *round) setStarts(group string, starts Positions) {
	if r.starts == nil {
		r.starts = map[string]Positions{}
	}
	r.starts[group] = starts
	if starts == nil {
		r.delete(records.MQTTShare + group)
		return
	}
	record, _ := json.Marshal(starts) // all fields can be encoded
	r.put(records.MQTTShare+group, record)
}

func (r *round) join(o Owner, group string, offsets Positions) {
	key := memberKey(o, group)
	if _, member := r.owned[key]; !member {
		r.owned[key] = o
		r.members[group]++
		r.put(key, []byte{1})
	}
	r.addStarts(group, offsets)
}

// addStarts gives a group first offsets in the partitions where it has none.
func (r *round) addStarts(group string, offsets Positions) {
	starts := r.startsOf(group)
	known := len(starts)
	for _, at := range offsets {
		if _, ok := starts.Of(at.Queue); !ok {
			starts = append(starts, at)
		}
	}
	if len(starts) > known {
		r.setStarts(group, starts)
	}
}

// Restart makes a shared subscription skip the records that its partitions have now. It has no effect on a subscription
// without members.
func (c *Cluster) Restart(ctx context.Context, group string, partitions []Queue) (err error) {
	byShard := map[image.ShardID][]Start{}
	for _, q := range partitions {
		if shard := c.ShardOfQueue(q); shard != image.NoShard {
			byShard[shard] = append(byShard[shard], Start{Queue: q, Time: AtEnd})
		}
	}
	for _, shard := range slices.Sorted(maps.Keys(byShard)) {
		result := c.Begin(shard, Op{Kind: Restart, Groups: []string{group}, Starts: byShard[shard]})(ctx)
		err = cmp.Or(err, result.Err())
	}
	return err
}

func (r *round) restart(op *Op, result *Result) {
	r.locate(&Op{Starts: op.Starts}, result)
	for _, group := range op.Groups {
		if result.Status != OK || r.members[group] == 0 {
			continue
		}
		others := slices.DeleteFunc(slices.Clone(r.startsOf(group)), func(at Position) bool {
			_, replaced := result.Offsets.Of(at.Queue)
			return replaced
		})
		r.setStarts(group, append(others, result.Offsets...))
	}
}

// Paused reports whether an operator has paused a shared subscription.
func Paused(img *image.Image, group string) bool {
	return route.GroupConfigs(img, group)[controller.ConsumeEnable] == "false"
}

func (r *round) leaveGroups(op *Op) {
	for _, group := range op.Groups {
		r.disown(memberKey(op.Owner, group))
	}
}

// disown deletes a record that belongs to a session. A shared subscription ends with its last member.
func (r *round) disown(key string) {
	o, exists := r.owned[key]
	if !exists {
		return
	}
	delete(r.owned, key)
	r.delete(key)
	group, member := strings.CutPrefix(key, memberKey(o, ""))
	if !member {
		return
	}
	r.members[group]--
	if r.members[group] > 0 {
		return
	}
	delete(r.members, group)
	l, starts := r.shardLeader, r.startsOf(group)
	r.setStarts(group, nil)
	r.committed = append(r.committed, func() { l.helpers.Go(func() { l.forgetGroup(group, starts) }) })
}

// forgetGroup deletes the leases and committed offsets of a group that has ended. If that fails, they are harmless: a
// new group of the same name skips the records before its own first offsets.
func (l *shardLeader) forgetGroup(group string, starts Positions) {
	l.forgetBaselines(group, starts)
	// Members settle their last leases meanwhile.
	if !Sleep(l.ctx, LeaseTime) || storedStarts(l.store.Records(), group) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(l.ctx, callTimeout)
	defer cancel()
	var queues []message.Queue
	for _, at := range starts {
		queues = append(queues, message.Queue(at.Queue))
		_ = l.store.Leases().Seek(ctx, group, message.Queue(at.Queue), rocketcore.Forget, 0)
	}
	if offsets, err := l.svc.Offsets.Of(group); err == nil && len(queues) > 0 {
		_ = offsets.Delete(ctx, group, queues)
	}
}

// forgetBaselines makes a group that has ended new to its topics. Only the shard of a topic's first partition does
// this, because every member has joined there.
func (l *shardLeader) forgetBaselines(group string, starts Positions) {
	var baselines []message.Queue
	for _, at := range starts {
		if at.Queue.Number == 0 {
			baselines = append(baselines, rocketcore.BaselineQueue(at.Queue.Topic))
		}
	}
	offsets, err := l.svc.Offsets.Of(group)
	if err != nil || len(baselines) == 0 || !controller.Baselines(l.svc.Image()) {
		return
	}
	ctx, cancel := context.WithTimeout(l.ctx, callTimeout)
	defer cancel()
	_ = offsets.Delete(ctx, group, baselines) // otherwise they end with the group's offsets
}

// Acquisition is a request to lease the next messages of a shared subscription in a partition.
type Acquisition struct {
	Group   string
	Queue   Queue
	Holder  uint64
	Records int
	// Recheck is set when delivery starts or resumes, so that a reset or deletion just before it takes effect first.
	Recheck bool `json:",omitempty"`
}

// Acquire leases messages for LeaseTime, and waits briefly if there are none.
func (c *Cluster) Acquire(ctx context.Context, a *Acquisition) (Records, error) {
	return callLeader(ctx, c, c.acquireCalls, c.ShardOfQueue(a.Queue), a)
}

// ShardOfQueue returns the shard of a partition, or image.NoShard if it was deleted.
func (c *Cluster) ShardOfQueue(q Queue) image.ShardID {
	if at, ok := route.Locate(c.svc.Image(), message.Queue(q)); ok {
		return at.Shard.ID
	}
	return image.NoShard
}

func (c *Cluster) serveAcquire(ctx context.Context, from rpc.Origin, a *Acquisition) (Records, error) {
	at, err := c.svc.Router.QueueByID(c.svc.Image(), message.Queue(a.Queue))
	if err != nil {
		return Records{}, err
	}
	_, filter, _ := mqtt.SplitShared(a.Group)
	m := &member{
		cluster: c, request: a, filter: filter, name: fmt.Sprint("MQTT clients of node ", from.Node),
		source: lease.Source{Source: deadletter.Source{
			Queue: at, Group: a.Group, Called: route.Resource{Name: at.Topic.Name, Topic: at.Topic},
		}},
	}
	m.source.Recheck = a.Recheck
	fetch := &lease.Fetch{Consumer: m}
	done, err := c.svc.Leases.Try(ctx, fetch)
	if err == nil && !done {
		err = c.svc.Leases.Wait(ctx, fetch, route.Poll{Suspend: route.ForwardedPoll})
	}
	if err == nil {
		err = m.source.Err
	}
	return m.leased, err
}

// member is the lease.Consumer of one Acquisition.
type member struct {
	cluster      *Cluster
	request      *Acquisition
	filter, name string
	source       lease.Source
	start        message.Offset
	taken        map[message.Offset]message.Record
	leased       Records
}

func (m *member) Sources(ctx context.Context) ([]*lease.Source, error) {
	var joined bool
	m.start, joined = storedStarts(m.source.Store.Records(), m.request.Group).Of(m.request.Queue)
	if !joined {
		return nil, fault.New(fault.NotFound, "the shared subscription has no members")
	}
	sources := []*lease.Source{&m.source}
	return sources, m.cluster.svc.Leases.SetStartOffsets(ctx, sources, func(*lease.Source) (int64, error) {
		return int64(m.start), nil
	})
}

func (m *member) Acquisition(int) (rocketcore.Acquisition, bool) {
	mapping, size := m.cluster.Options().Mapping, 0
	m.taken = map[message.Offset]message.Record{}
	return rocketcore.Acquisition{
		Holder: m.request.Holder, Member: m.name, For: LeaseTime, Records: m.request.Records,
		MaxDeliveries: maxDeliveries, Limit: m.cluster.svc.Options().MaxPopped,
		Take: func(_ *rocketcore.Found, r *message.Record, _ *message.Attributes, at message.Offset,
			_ int) rocketcore.Choice {
			name, named := mapping.Name(m.source.Topic.Name, r.Key)
			switch {
			case at < m.start || !named || !mqtt.Match(m.filter, name) || r.MaxBytes() > maxRecordBytes:
				return rocketcore.Skip
			case size >= 4*readBytes:
				return rocketcore.Full
			}
			m.taken[at] = r.Clone()
			size += r.MaxBytes()
			return rocketcore.Take
		},
	}, !m.paused() // a pause also holds for an acquisition that was already waiting
}

func (m *member) paused() bool { return Paused(m.cluster.svc.Image(), m.request.Group) }

func (m *member) Finish() bool {
	for _, r := range m.source.Acquired.Records {
		if record, ok := m.taken[r.Offset]; ok {
			m.leased.Offsets, m.leased.Records = append(m.leased.Offsets, r.Offset), append(m.leased.Records, record)
		}
	}
	return len(m.leased.Offsets) > 0 || m.source.Err != nil || m.paused()
}

func (m *member) Changed() <-chan struct{} { return nil }

// Settlement reports the outcome of leased messages, or renews their leases.
type Settlement struct {
	Group string
	Queue Queue
	Items []rocketcore.Acknowledgement
	// Interrupted lists released messages that were sent after another unacknowledged one. Clients acknowledge in
	// order, so these keep their last attempt, and a poison message does not take them into the dead-letter topic.
	Interrupted []message.Offset `json:",omitempty"`
}

// keepLastAttempts changes the releases of interrupted messages that have reached the delivery limit.
func (s *Settlement) keepLastAttempts(at *route.Queue) {
	last := map[message.Offset]bool{}
	for _, offset := range s.Interrupted {
		count, _ := at.Store.Leases().DeliveryCount(s.Group, at.Queue, offset)
		last[offset] = count >= maxDeliveries
	}
	for i := range s.Items {
		if item := &s.Items[i]; item.Do == rocketcore.Release && last[item.Offset] {
			item.Do = rocketcore.Return
		}
	}
}

// Settle stores a settlement. It ignores messages that are no longer leased to the holder.
func (c *Cluster) Settle(ctx context.Context, s *Settlement) error {
	_, err := callLeader(ctx, c, c.settleCalls, c.ShardOfQueue(s.Queue), s)
	return err
}

func (c *Cluster) serveSettle(ctx context.Context, _ rpc.Origin, s *Settlement) (service.None, error) {
	at, err := c.svc.Router.QueueByID(c.svc.Image(), message.Queue(s.Queue))
	if err == nil {
		s.keepLastAttempts(&at)
		_, _, err = at.Store.Leases().Acknowledge(ctx, s.Group, at.Queue, s.Items)
	}
	if err == nil {
		c.svc.Leases.CommitAcknowledged(&at, s.Group)
	}
	return service.None{}, err
}
