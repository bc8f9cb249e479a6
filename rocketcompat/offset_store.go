package rocketcompat

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Clients of RocketMQ commit the offset of a queue at the node that leads the queue. The offsets of a group lie in the shard of its coordinator. A node
// without a replica of that shard asks one that has it.

// offsetStore is where a group's offsets are.
type offsetStore struct {
	front *Front
	shard *image.Shard
	local *rocketcore.Store // nil: requests go to the leader
	// bypassed is this node's replica while it is not used. It may still hold earlier commits.
	bypassed  *rocketcore.Store
	forwarded bool // the request came from a flush or query of another node, or of this one
}

func (f *Front) offsetsOf(group string) (offsetStore, error) {
	img := f.cluster.Image()
	s, ok := img.Shard(img.Slot(group))
	if !ok {
		return offsetStore{}, refuse(remoting.ServiceNotAvailable, "no broker coordinates group %q at the moment", group)
	}
	store, here := f.cluster.Store(s.ID)
	if !here && f.peers == nil {
		return offsetStore{}, refuse(remoting.ServiceNotAvailable, "broker %q, which is led by node %d, coordinates group %q", s.Name, leaderOf(s), group)
	}
	// While a shard moves, a follower may be far behind, or be closed at any moment.
	if here && f.peers != nil && s.Settled != s.Version && !f.leads(s) {
		return offsetStore{front: f, shard: s, bypassed: store}, nil
	}
	return offsetStore{front: f, shard: s, local: store}, nil
}

// all returns what a group has committed, all before the call included.
func (o offsetStore) all(ctx context.Context, group string) (map[message.Queue]int64, error) {
	list, err := o.list(ctx, group)
	offsets := make(map[message.Queue]int64, len(list))
	for i := range list {
		offsets[list[i].queue()] = list[i].Offset
	}
	return offsets, err
}

// list is all, with who has committed.
func (o offsetStore) list(ctx context.Context, group string) (list []queueOffset, err error) {
	if o.local == nil {
		if err := o.flush(ctx); err != nil {
			return nil, err
		}
		answer, err := o.ask(ctx, &offsetsMessage{Do: listOffsets, Group: group})
		return answer.Queues, err
	}
	if err := o.catchUp(ctx); err != nil {
		return nil, err
	}
	for _, p := range o.local.GroupOffsets(group) {
		list = append(list, queueOffset{Topic: p.Queue.Topic[:], Queue: p.Queue.Number, Offset: int64(p.Offset), Lent: p.Lent})
	}
	return list, nil
}

// one returns what a group has committed in a queue, all before the call included.
func (o offsetStore) one(ctx context.Context, group string, q message.Queue) (at int64, ok bool, err error) {
	if o.local == nil {
		offsets, err := o.all(ctx, group)
		at, ok = offsets[q]
		return at, ok, err
	}
	if err := o.catchUp(ctx); err != nil {
		return 0, false, err
	}
	had, ok := o.local.CommittedOffset(group, q)
	return int64(had.Offset), ok, nil
}

// catchUp returns when this node's replica has all that was committed before the call.
func (o offsetStore) catchUp(ctx context.Context) error {
	if err := o.flush(ctx); err != nil {
		return err
	}
	return o.local.Barrier(ctx)
}

// commitLater is rocketcore.Store.CommitLater.
func (o offsetStore) commitLater(group string, item rocketcore.CommittedOffset) {
	if o.local != nil {
		o.local.CommitLater(group, item)
		return
	}
	o.front.peers.commits.put(o.shard.ID, group, item)
}

// flush stores what commitLater took.
func (o offsetStore) flush(ctx context.Context) error {
	// Commits from before a move began or ended are buffered on the other path, and are stored first.
	if o.local == nil {
		if o.bypassed != nil {
			if err := o.bypassed.FlushOffsets(ctx); err != nil {
				return err
			}
		}
		return o.front.peers.flushCommits(ctx, o.shard.ID)
	}
	if peers := o.front.peers; peers != nil && !o.forwarded && peers.commits.has(o.shard.ID) {
		if err := peers.flushCommits(ctx, o.shard.ID); err != nil {
			return err
		}
	}
	return o.local.FlushOffsets(ctx)
}

// set stores offsets of a group, whether they are higher or lower than those before.
func (o offsetStore) set(ctx context.Context, group string, offsets map[message.Queue]int64) error {
	return o.place(ctx, group, offsets, false)
}

// place is set. With lent, the offsets follow from then on what members of the group are lent.
func (o offsetStore) place(ctx context.Context, group string, offsets map[message.Queue]int64, lent bool) error {
	if o.local == nil {
		if err := o.flush(ctx); err != nil { // else what waits here would come later
			return err
		}
		_, err := o.ask(ctx, &offsetsMessage{Do: setOffsets, Group: group, Queues: queueOffsets(offsets), Lent: lent})
		return err
	}
	change := rocketcore.NewChange(0)
	for q, at := range offsets {
		change.Commit(group, rocketcore.CommittedOffset{Queue: q, Offset: message.Offset(at), LeaderEpoch: -1, Lent: lent})
	}
	return o.local.Coordinate(ctx, change)
}

// delete forgets a group's offsets in some queues; nil is all.
func (o offsetStore) delete(ctx context.Context, group string, queues []message.Queue) error {
	if o.local != nil {
		return o.local.DeleteOffsets(ctx, group, queues)
	}
	m := &offsetsMessage{Do: deleteOffsets, Group: group, All: queues == nil}
	for _, q := range queues {
		m.Queues = append(m.Queues, queueOffset{Topic: q.Topic[:], Queue: q.Number})
	}
	_, err := o.ask(ctx, m)
	return err
}

// What a message about offsets asks for.
const (
	listOffsets   = "list"
	commitOffsets = "commit" // as commitLater and flush do
	setOffsets    = "set"
	deleteOffsets = "delete"
)

// offsetsMessage goes to a node with a replica of the shard that has the offsets. The answer to a list is one, too.
type offsetsMessage struct {
	Do     string        `json:"do,omitempty"`
	Group  string        `json:"group,omitempty"`
	All    bool          `json:"all,omitempty"`  // queues, of those to delete
	Lent   bool          `json:"lent,omitempty"` // of those to set
	Queues []queueOffset `json:"queues,omitempty"`
}

type queueOffset struct {
	Group  string `json:"group,omitempty"` // of a commit: there are those of many
	Topic  []byte `json:"topic"`
	Queue  int32  `json:"queue"`
	Offset int64  `json:"offset,omitempty"`
	Rewind bool   `json:"rewind,omitempty"`
	Lent   bool   `json:"lent,omitempty"`
}

func (q *queueOffset) queue() message.Queue {
	out := message.Queue{Number: q.Queue}
	copy(out.Topic[:], q.Topic)
	return out
}

func queueOffsets(offsets map[message.Queue]int64) (all []queueOffset) {
	for q, at := range offsets {
		all = append(all, queueOffset{Topic: q.Topic[:], Queue: q.Number, Offset: at})
	}
	return all
}

func (m *offsetsMessage) offsets() map[message.Queue]int64 {
	offsets := map[message.Queue]int64{}
	for i := range m.Queues {
		offsets[m.Queues[i].queue()] = m.Queues[i].Offset
	}
	return offsets
}

// ask asks the shard's leader or, if that is not in reach, another node with a replica.
func (o offsetStore) ask(ctx context.Context, m *offsetsMessage) (offsetsMessage, error) {
	answer, err := o.front.offsets.AskAny(ctx, o.shard.ID, peerTimeout, m)
	if err != nil {
		err = fmt.Errorf("the offsets of broker %q are not in reach: %w", o.shard.Name, err)
	}
	return answer, err
}

// answerOffsets answers another node from this one's replica.
func (f *Front) answerOffsets(ctx context.Context, shard image.ShardID, m *offsetsMessage) (answer offsetsMessage, err error) {
	s, ok := f.cluster.Image().Shard(shard)
	store, here := f.cluster.Store(shard)
	if !ok || !here {
		return answer, fmt.Errorf("this node has no replica of shard %d", shard)
	}
	o := offsetStore{front: f, shard: s, local: store, forwarded: true}
	switch m.Do {
	case listOffsets:
		answer.Queues, err = o.list(ctx, m.Group)
	case commitOffsets:
		for i := range m.Queues {
			q := &m.Queues[i]
			o.commitLater(q.Group, rocketcore.CommittedOffset{Queue: q.queue(), Offset: message.Offset(q.Offset), LeaderEpoch: -1, Rewind: q.Rewind, Lent: q.Lent})
		}
		err = o.flush(ctx)
	case setOffsets:
		err = o.place(ctx, m.Group, m.offsets(), m.Lent)
	case deleteOffsets:
		var queues []message.Queue
		if !m.All {
			queues = slices.Collect(maps.Keys(m.offsets()))
		}
		err = o.delete(ctx, m.Group, queues)
	default:
		err = fmt.Errorf("a message to %q offsets is not understood", m.Do)
	}
	return answer, err
}

// remoteCommits are offsets that are to be stored by other nodes, the latest of each queue.
type remoteCommits struct {
	mu     sync.Mutex
	shards map[image.ShardID]map[remoteCommit]rocketcore.CommittedOffset
	n      int
}

type remoteCommit struct {
	group string
	queue message.Queue
}

const (
	remoteCommitInterval = time.Second
	// maxRemoteCommits bounds what waits for nodes that can't be reached. Clients commit again every few seconds.
	maxRemoteCommits = 1 << 17
)

func (c *remoteCommits) put(shard image.ShardID, group string, item rocketcore.CommittedOffset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all, key := c.shards[shard], remoteCommit{group, item.Queue}
	before, had := all[key]
	switch {
	case had:
		all[key] = after(before, item)
	case c.n < maxRemoteCommits:
		if all == nil {
			all = map[remoteCommit]rocketcore.CommittedOffset{}
			c.shards[shard] = all
		}
		all[key] = item
		c.n++
	}
}

// after is what two commits of a queue come to.
func after(before, item rocketcore.CommittedOffset) rocketcore.CommittedOffset {
	if !item.Rewind && item.Offset < before.Offset || item.Lent && !before.Lent {
		return before
	}
	item.Rewind = item.Rewind || before.Rewind
	return item
}

// take takes all of a shard.
func (c *remoteCommits) take(shard image.ShardID) map[remoteCommit]rocketcore.CommittedOffset {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.shards[shard]
	delete(c.shards, shard)
	c.n -= len(all)
	return all
}

// giveBack puts commits back that could not be stored, before those that have come since.
func (c *remoteCommits) giveBack(shard image.ShardID, all map[remoteCommit]rocketcore.CommittedOffset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	since := c.shards[shard]
	for key, item := range since {
		if before, had := all[key]; had {
			item = after(before, item)
		}
		all[key] = item
	}
	c.shards[shard] = all
	c.n += len(all) - len(since)
}

func (c *remoteCommits) has(shard image.ShardID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.shards[shard]) > 0
}

func (c *remoteCommits) waiting() []image.ShardID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.shards))
}

// flushCommits has other nodes store what waits for a shard. Flushes follow one another, so that offsets are stored in the order of commits.
func (n *peers) flushCommits(ctx context.Context, shard image.ShardID) error {
	select {
	case n.flushing <- struct{}{}:
		defer func() { <-n.flushing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	all := n.commits.take(shard)
	if len(all) == 0 {
		return nil
	}
	s, ok := n.front.cluster.Image().Shard(shard)
	if !ok {
		return nil
	}
	m := &offsetsMessage{Do: commitOffsets}
	for key, item := range all {
		m.Queues = append(m.Queues, queueOffset{key.group, key.queue.Topic[:], key.queue.Number, int64(item.Offset), item.Rewind, item.Lent})
	}
	_, err := offsetStore{front: n.front, shard: s}.ask(ctx, m)
	if err != nil {
		n.commits.giveBack(shard, all)
	}
	return err
}

func (n *peers) sendCommits() {
	for range ticks.Every(n.ctx, remoteCommitInterval) {
		for _, shard := range n.commits.waiting() {
			if err := n.flushCommits(n.ctx, shard); err != nil && n.ctx.Err() == nil {
				n.front.log.Warn("one-way commits were not stored; it is tried again", "shard", shard, "err", err)
			}
		}
	}
}
