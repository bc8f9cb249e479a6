// Package offsets reads and writes committed offsets for consumers that commit to a queue's leader instead of their
// group's coordinator, as RocketMQ clients and leases do. A group's offsets are stored on its coordinator shard; a node
// without a replica of that shard forwards to a node that has one.
package offsets

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// Service stores the committed offsets of consumer groups.
type Service struct {
	Resets Resets

	env         *env.Env
	router      *route.Router
	calls       *rpc.Method[offsetsMessage, offsetsMessage]
	boundsCalls *rpc.Method[boundsRequest, []Bounds]
	noted       recentNotes
	commits     remoteCommits
	routes      routes
	flushing    chan struct{} // holds a token while commits are being flushed
}

// New returns the service and starts its background work.
func New(r *route.Router) *Service {
	s := &Service{env: r.Env, router: r, flushing: make(chan struct{}, 1)}
	s.commits.shards = map[image.ShardID]map[remoteCommit]rocketcore.CommittedOffset{}
	s.calls = rpc.Provide(r.Calls, "offsets", s.serveOffsets)
	s.boundsCalls = rpc.Provide(r.Calls, "shard bounds", s.serveBounds)
	r.Every(r.Options().SweepInterval(), func(context.Context) { s.Resets.expire(s.env.Now()) })
	s.routes.init(r.Image())
	r.OnSlotMoves(func(ctx context.Context) { _ = s.reroute(ctx) }) // fails only when the node stops
	if r.Calls.Clustered() {
		r.Every(remoteCommitInterval, s.sendCommits)
	}
	return s
}

// Committed returns a group's committed offsets by queue, including every commit made before the call, and its
// positions in added partitions.
func (s *Service) Committed(ctx context.Context, group string) (map[message.Queue]*Offset, error) {
	store, err := s.Of(group)
	if err != nil {
		return nil, err
	}
	list, err := store.List(ctx, group)
	committed := make(map[message.Queue]*Offset, len(list))
	for i := range list {
		committed[list[i].QueueID()] = &list[i]
	}
	return committed, err
}

// Store gives access to the shard that stores a group's offsets.
type Store struct {
	service *Service
	group   string
	shard   *image.Shard
	local   *rocketcore.Store // nil: requests go to the leader
	// bypassed is this node's replica while it is not used. It may still hold earlier commits.
	bypassed  *rocketcore.Store
	forwarded bool // the request came from a flush or query of another node, or of this one
}

// Of returns the store of a group's offsets.
func (s *Service) Of(group string) (Store, error) {
	img := s.env.Image()
	on, ok := img.Shard(img.Slot(group))
	if !ok {
		return Store{}, fault.New(fault.Unavailable, "no coordinator is available for group %q", group)
	}
	o := s.storeOn(on, group)
	if o.local == nil && !s.env.Calls.Clustered() {
		return Store{}, fault.New(fault.Unavailable,
			"group %q is coordinated by broker %q, which is led by node %d", group, on.Name, route.LeaderOf(on))
	}
	return o, nil
}

func (s *Service) storeOn(on *image.Shard, group string) Store {
	store, here := s.env.Store(on.ID)
	// While a shard moves, a follower may be far behind, or be closed at any moment.
	if here && s.env.Calls.Clustered() && on.Settled != on.Version && !s.router.Leads(on) {
		return Store{service: s, group: group, shard: on, bypassed: store}
	}
	return Store{service: s, group: group, shard: on, local: store}
}

// All returns a group's committed offsets, including every commit made before the call, and its positions in added
// partitions.
func (o Store) All(ctx context.Context, group string) (map[message.Queue]int64, error) {
	list, err := o.List(ctx, group)
	offsets := make(map[message.Queue]int64, len(list))
	for i := range list {
		offsets[list[i].QueueID()] = list[i].Offset
	}
	return offsets, err
}

// List is like All, but also reports which offsets were committed from leases, and which partitions were added.
func (o Store) List(ctx context.Context, group string) ([]Offset, error) {
	var committed, baselines []rocketcore.CommittedOffset
	err := o.follow(ctx, func(o Store) (err error) {
		if o.local == nil {
			committed, baselines, err = o.listRemote(ctx)
			return err
		}
		return o.read(ctx, func() {
			committed = o.local.Offsets().OfGroup(group)
			baselines = o.local.Offsets().Baselines(group)
		})
	})
	if err != nil {
		return nil, err
	}
	if o.forwarded { // the caller's metadata may have partitions that this node does not know yet
		return offsetsOf(append(committed, baselines...)), nil
	}
	return offsetsOf(withAdded(o.service.env.Image(), committed, baselines)), nil
}

func (o Store) listRemote(ctx context.Context) (committed, baselines []rocketcore.CommittedOffset, err error) {
	if err := o.flush(ctx); err != nil {
		return nil, nil, err
	}
	response, err := o.call(ctx, &offsetsMessage{Do: listOffsets, Group: o.group})
	for _, q := range response.Queues {
		item := rocketcore.CommittedOffset{Queue: q.QueueID(), Offset: message.Offset(q.Offset), FromLeases: q.Leased}
		if q.Added {
			item.Metadata = AddedMetadata
		}
		if rocketcore.IsBaseline(item.Queue) {
			baselines = append(baselines, item)
		} else {
			committed = append(committed, item)
		}
	}
	return committed, baselines, err
}

// One is like List for one queue. It returns nil if the group has no position there.
func (o Store) One(ctx context.Context, group string, q message.Queue) (found *Offset, err error) {
	err = o.follow(ctx, func(o Store) error {
		found = nil
		if o.local == nil {
			committed, baselines, err := o.listRemote(ctx)
			for _, p := range withAdded(o.service.env.Image(), committed, baselines) {
				if p.Queue == q {
					found = new(offsetOf(&p))
				}
			}
			return err
		}
		return o.read(ctx, func() {
			if p, ok := Position(o.local.Offsets(), group, q); ok {
				found = new(offsetOf(&p))
			}
		})
	})
	return found, err
}

// read calls f when this node's replica has applied every commit made before the call.
func (o Store) read(ctx context.Context, f func()) error {
	return o.whileHeld(func() error {
		err := o.flush(ctx)
		if err == nil {
			err = o.local.Barrier(ctx)
		}
		if err == nil {
			f()
		}
		return err
	})
}

// CommitLater is rocketcore.Offsets.CommitLater.
func (o Store) CommitLater(group string, item rocketcore.CommittedOffset) {
	s := o.service
	s.routes.mu.RLock()
	defer s.routes.mu.RUnlock()
	img := s.env.Image()
	shard := s.routes.of(img, group, o.shard.ID)
	s.buffer(img, shard, group, item)
	if item.FromLeases || rocketcore.IsBaseline(item.Queue) { // a commit from leases must not revive a deleted group
		return
	}
	if partitions, missing := missingBaseline(img, o.local, group, item.Queue.Topic); missing {
		s.buffer(img, shard, group, rocketcore.Baseline(item.Queue.Topic, partitions))
	}
}

// Flush persists the offsets queued by CommitLater.
func (o Store) Flush(ctx context.Context) error {
	return o.follow(ctx, func(o Store) error { return o.flush(ctx) })
}

func (o Store) flush(ctx context.Context) error {
	if o.forwarded {
		return o.flushReplica(ctx, o.local)
	}
	if err := o.service.reroute(ctx); err != nil {
		return err
	}
	// Commits from before a replica move began or ended are buffered on the other path, and are stored first.
	err := o.flushReplica(ctx, o.bypassed)
	if err == nil && (o.local == nil || o.service.commits.has(o.shard.ID)) {
		var moved []string
		if moved, err = o.service.flushCommits(ctx, o.shard.ID); slices.Contains(moved, o.group) {
			err = o.moved()
		}
	}
	if err == nil {
		err = o.flushReplica(ctx, o.local)
	}
	if err == nil && !o.isRouted() {
		return o.moved() // the commits were transferred to another shard's buffer
	}
	return err
}

// flushReplica flushes the buffer of a local replica, if there is one.
func (o Store) flushReplica(ctx context.Context, replica *rocketcore.Store) error {
	o.local = replica
	if replica == nil {
		return nil
	}
	return o.whileHeld(func() error { return replica.Offsets().Flush(ctx) })
}

// Set stores offsets of a group, whether they are higher or lower than those before.
func (o Store) Set(ctx context.Context, group string, offsets map[message.Queue]int64) error {
	return o.Put(ctx, group, offsets, false)
}

// Put is like Set. If leased is true, the offsets follow the group's leases from then on.
func (o Store) Put(ctx context.Context, group string, offsets map[message.Queue]int64, leased bool) error {
	return o.follow(ctx, func(o Store) error {
		if o.local == nil || !o.forwarded && !o.isRouted() {
			if err := o.flush(ctx); err != nil { // otherwise queued commits would be applied afterwards
				return err
			}
		}
		if o.local == nil {
			_, err := o.call(ctx,
				&offsetsMessage{Do: setOffsets, Group: group, Queues: queueOffsets(offsets), Leased: leased})
			return err
		}
		c := Committer{Image: o.service.env.Image(), Store: o.local, Change: rocketcore.NewChange(0)}
		for q, at := range offsets {
			c.Commit(group,
				rocketcore.CommittedOffset{Queue: q, Offset: message.Offset(at), LeaderEpoch: -1, FromLeases: leased})
		}
		return o.local.Records().Write(ctx, c.Change)
	})
}

// Delete deletes a group's offsets in the given queues, or in all if queues is nil.
func (o Store) Delete(ctx context.Context, group string, queues []message.Queue) error {
	m := &offsetsMessage{Do: deleteOffsets, Group: group, All: queues == nil}
	for _, q := range queues {
		m.Queues = append(m.Queues, Offset{Topic: q.Topic[:], Queue: q.Number})
	}
	return o.follow(ctx, func(o Store) error {
		if o.local != nil {
			return o.local.Offsets().Delete(ctx, group, queues)
		}
		_, err := o.call(ctx, m)
		return err
	})
}

// Operations of an offsetsMessage.
const (
	listOffsets   = "list"
	commitOffsets = "commit" // CommitLater followed by Flush
	setOffsets    = "set"
	deleteOffsets = "delete"
)

// offsetsMessage is a request to a node with a replica of the shard that stores the offsets. It is also the response to
// a list operation.
type offsetsMessage struct {
	Do     string   `json:"do,omitempty"`
	Group  string   `json:"group,omitempty"`
	All    bool     `json:"all,omitempty"`  // for delete: all queues
	Leased bool     `json:"lent,omitempty"` // for set
	Queues []Offset `json:"queues,omitempty"`
	// Moved, in a response, lists the groups that were not served because their slot is moving or has left.
	Moved []string `json:"moved,omitempty"`
}

// Offset is a committed offset.
type Offset struct {
	Group  string `json:"group,omitempty"` // for commit, which carries offsets of many groups
	Topic  []byte `json:"topic"`
	Queue  int32  `json:"queue"`
	Offset int64  `json:"offset,omitempty"`
	Rewind bool   `json:"rewind,omitempty"`
	Leased bool   `json:"lent,omitempty"`
	// Added marks the position in an added partition in which the group has not committed an offset.
	Added bool `json:"added,omitempty"`
}

func offsetOf(p *rocketcore.CommittedOffset) Offset {
	return Offset{
		Topic: p.Queue.Topic[:], Queue: p.Queue.Number, Offset: int64(p.Offset), Leased: p.FromLeases,
		Added: IsAdded(p.Offset, p.Metadata),
	}
}

func offsetsOf(positions []rocketcore.CommittedOffset) (list []Offset) {
	for i := range positions {
		list = append(list, offsetOf(&positions[i]))
	}
	return list
}

// QueueID returns the queue of the offset.
func (q *Offset) QueueID() message.Queue {
	out := message.Queue{Number: q.Queue}
	copy(out.Topic[:], q.Topic)
	return out
}

func queueOffsets(offsets map[message.Queue]int64) (all []Offset) {
	for q, at := range offsets {
		all = append(all, Offset{Topic: q.Topic[:], Queue: q.Number, Offset: at})
	}
	return all
}

func (m *offsetsMessage) offsets() map[message.Queue]int64 {
	offsets := map[message.Queue]int64{}
	for i := range m.Queues {
		offsets[m.Queues[i].QueueID()] = m.Queues[i].Offset
	}
	return offsets
}

// call sends a request to the shard's leader or, if it is unreachable, to another node with a replica.
func (o Store) call(ctx context.Context, m *offsetsMessage) (offsetsMessage, error) {
	response, err := o.service.calls.CallAny(ctx, o.shard.ID, rpc.Timeout, m)
	if err != nil {
		err = fmt.Errorf("cannot reach the offsets stored on broker %q: %w", o.shard.Name, err)
	} else if m.Do != commitOffsets && len(response.Moved) > 0 {
		err = o.moved()
	}
	return response, err
}

// serveOffsets serves another node's request from the local replica.
func (s *Service) serveOffsets(
	ctx context.Context, from rpc.Origin, m *offsetsMessage,
) (response offsetsMessage, err error) {
	shard := from.Shard
	on, ok := s.env.Image().Shard(shard)
	store, here := s.env.Store(shard)
	if !ok || !here {
		return response, fmt.Errorf("this node has no replica of shard %d", shard)
	}
	o := Store{service: s, group: m.Group, shard: on, local: store, forwarded: true}
	switch m.Do {
	case listOffsets:
		response.Queues, err = o.List(ctx, m.Group)
	case commitOffsets:
		response.Moved, err = o.storeForwarded(ctx, m.Queues)
	case setOffsets:
		err = o.Put(ctx, m.Group, m.offsets(), m.Leased)
	case deleteOffsets:
		var queues []message.Queue
		if !m.All {
			queues = slices.Collect(maps.Keys(m.offsets()))
		}
		err = o.Delete(ctx, m.Group, queues)
	default:
		err = fmt.Errorf("unknown offsets operation %q", m.Do)
	}
	if errors.Is(err, rocketcore.ErrSlotMoved) {
		return offsetsMessage{Moved: []string{m.Group}}, nil
	}
	return response, err
}
