package controller

import (
	"cmp"
	"maps"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// MovePartitions starts, replaces or cancels moves of partitions to other shards, each independently. Shard leaders
// carry them out; see AdvanceMove. Its result is *MovePartitionsResult.
type MovePartitions struct {
	Reason    image.MoveReason
	Confirmed bool // see image.Move
	Moves     []PartitionMove
}

// PartitionMove names a partition and its target. With neither To nor Nodes, it cancels the partition's move.
type PartitionMove struct {
	Topic     image.UUID
	Partition int32
	// From is the shard on which the balancer saw the partition. It is ignored for an operator's move.
	From image.ShardID
	To   image.ShardID
	// Nodes selects a shard with exactly these replicas, instead of To, and pins it. If there is none, one is created
	// with UID.
	Nodes []image.NodeID
	UID   image.UUID
}

// MovePartitionsResult has an error or nil for each move, in order.
type MovePartitionsResult struct{ Errs []error }

// MaxReplicasPerNode limits the shards that reassignments create, because each needs ports and an fsync stream.
const MaxReplicasPerNode = 24

// Kind implements Command.
func (*MovePartitions) Kind() Kind { return KindMovePartitions }

func (c *MovePartitions) fields(e *enc.Codec) {
	image.ReasonFields(e, &c.Reason)
	enc.Bool(e, &c.Confirmed)
	enc.List(e, &c.Moves, MaxQueuesPerCommand, func(m *PartitionMove) {
		enc.UUID(e, &m.Topic)
		enc.Int(e, &m.Partition)
		enc.Int(e, &m.From)
		enc.Int(e, &m.To)
		nodeFields(e, &m.Nodes)
		enc.UUID(e, &m.UID)
	})
}

func (c *MovePartitions) decide(d *draft) any {
	result := &MovePartitionsResult{Errs: make([]error, len(c.Moves))}
	byTopic := map[image.UUID][]int{}
	var order []image.UUID
	for i, m := range c.Moves {
		if byTopic[m.Topic] == nil {
			order = append(order, m.Topic)
		}
		byTopic[m.Topic] = append(byTopic[m.Topic], i)
	}
	for _, id := range order {
		t, err := find(d.img, TopicRef{ID: id})
		if err != nil {
			for _, i := range byTopic[id] {
				result.Errs[i] = err
			}
			continue
		}
		e := newMoveEdit(d, t)
		e.several = len(byTopic[id]) > 1
		for _, i := range byTopic[id] {
			result.Errs[i] = c.decideOne(e, &c.Moves[i])
		}
		e.save()
	}
	return result
}

// moveEdit collects the changes of one topic's moves, so that its record is written once.
type moveEdit struct {
	*draft
	before  *image.Topic
	next    image.Topic
	moves   map[int32]image.Move
	several bool // the command names more than one partition of the topic
}

func newMoveEdit(d *draft, t *image.Topic) *moveEdit {
	e := &moveEdit{draft: d, before: t, next: *t, moves: map[int32]image.Move{}}
	e.next.Queues = slices.Clone(t.Queues)
	for _, m := range t.Moves {
		e.moves[m.Partition] = m
	}
	return e
}

// nextEpoch issues a number above all earlier ones of the topic, and of a deleted topic with its id.
func (e *moveEdit) nextEpoch() uint64 {
	e.next.MoveEpoch = max(e.next.MoveEpoch, e.img.Version()) + 1
	return e.next.MoveEpoch
}

func (e *moveEdit) save() {
	e.next.Moves = slices.SortedFunc(maps.Values(e.moves), func(a, b image.Move) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
	if !slices.Equal(e.next.Moves, e.before.Moves) || !slices.Equal(e.next.Queues, e.before.Queues) {
		e.put(&e.next)
	}
}

func (c *MovePartitions) decideOne(e *moveEdit, m *PartitionMove) error {
	t := e.before
	if m.Partition < 0 || int(m.Partition) >= len(t.Queues) {
		return reject(ErrUnknownTopic, "topic %q has %d partitions, partition %d does not exist", t.Name,
			len(t.Queues), m.Partition)
	}
	placed := &e.next.Queues[m.Partition]
	current, moving := e.moves[m.Partition]
	if m.To == image.NoShard && len(m.Nodes) == 0 {
		if !moving {
			return reject(ErrNoReassignment, "partition %d of %q is not moving", m.Partition, t.Name)
		}
		delete(e.moves, m.Partition)
		// Otherwise the balancer would start the same move again.
		placed.Pinned = placed.Pinned || c.Reason == image.MoveByOperator && current.Reason.ByBalancer()
		return nil
	}
	if c.Reason != image.MoveByOperator &&
		(moving || placed.Shard != m.From || placed.Pinned && !e.img.Closing(m.From)) {
		return reject(ErrStalePlan, "partition %d of %q was reassigned after the move was planned", m.Partition, t.Name)
	}
	to := m.To
	if len(m.Nodes) > 0 {
		to = shardOnNodes(e.img, t, placed.Shard, m.Nodes)
	}
	if to != placed.Shard {
		if err := c.check(e, m.Partition); err != nil {
			return err
		}
	}
	to, err := e.target(m, to)
	switch {
	case err != nil:
		return err
	case to == placed.Shard:
		delete(e.moves, m.Partition)
		placed.Pinned = placed.Pinned || c.Reason == image.MoveByOperator
	case moving && current.To == to:
		current.Reason, current.Confirmed = c.Reason, current.Confirmed || c.Confirmed
		e.moves[m.Partition] = current
	default:
		e.moves[m.Partition] = image.Move{
			Partition: m.Partition, ID: e.nextEpoch(), To: to, Reason: c.Reason, Confirmed: c.Confirmed, Started: e.now,
		}
	}
	return nil
}

// check reports why a partition cannot leave its shard.
func (c *MovePartitions) check(e *moveEdit, partition int32) error {
	t := e.before
	if err := checkMovable(e.img, t, partition, c.Confirmed); err != nil {
		return err
	}
	if t.Internal && c.Reason != image.MoveToRetire {
		return reject(ErrInvalidAssignment, "partition %d of %q cannot move: every shard needs its own partition of "+
			"this internal topic", partition, t.Name)
	}
	if !e.img.KeepsAddresses() && !e.several && len(e.moves) == 0 {
		return checkWithdrawable(t, partition)
	}
	return nil
}

// checkMovable holds the conditions that must be true from the start of a move to its switch.
func checkMovable(img *image.Image, t *image.Topic, partition int32, confirmed bool) error {
	if obstacle := img.MoveObstacle(t); obstacle != "" {
		return reject(ErrInvalidAssignment, "partition %d of %q cannot move: %s", partition, t.Name, obstacle)
	}
	if !img.KeepsAddresses() {
		return checkConfirmed(t, partition, confirmed)
	}
	return nil
}

// shardOnNodes returns an open shard with exactly these replicas, or image.NoShard. It prefers the partition's own
// shard, and then the one with the fewest partitions of the topic.
func shardOnNodes(img *image.Image, t *image.Topic, own image.ShardID, nodes []image.NodeID) image.ShardID {
	best := image.NoShard
	for s := range img.OpenShards() {
		switch {
		case !slices.Equal(s.Nodes(), nodes):
		case s.ID == own:
			return own
		case best == image.NoShard || len(t.OnShard(s.ID)) < len(t.OnShard(best)):
			best = s.ID
		}
	}
	return best
}

// target validates the target shard. For a move to nodes, it creates the shard if necessary and pins it.
func (e *moveEdit) target(m *PartitionMove, to image.ShardID) (image.ShardID, error) {
	if to == image.NoShard {
		if err := checkShardCapacity(e.img, m.Nodes); err != nil {
			return to, err
		}
		switch created := (&CreateShard{NewShard{UID: m.UID, Replicas: m.Nodes}}).decide(e.draft).(type) {
		case error:
			return to, created
		case *CreateShardResult:
			to = created.ID
		}
		for _, id := range m.Nodes {
			e.setDrained(id, false)
		}
	}
	s, ok := e.img.Shard(to)
	switch {
	case !ok:
		return to, reject(ErrUnknownShard, "shard %d does not exist", to)
	case e.img.Closing(to):
		return to, reject(ErrInvalidAssignment, "shard %q is being retired", s.Name)
	case len(m.Nodes) > 0 && !s.Pinned:
		pinned := *s
		pinned.Pinned = true
		e.put(&pinned)
	}
	return to, nil
}

func checkShardCapacity(img *image.Image, nodes []image.NodeID) error {
	for _, node := range nodes {
		replicas := 0
		for s := range img.Shards() {
			if _, has := s.ReplicaOn(node); has {
				replicas++
			}
		}
		if replicas >= MaxReplicasPerNode {
			return reject(ErrInvalidAssignment, "no shard has the replicas %v, and node %d already holds %d shards: "+
				"use a replica list that other partitions have, in the same order", nodes, node, replicas)
		}
	}
	return nil
}

// unpinPartitions lets the balancer move all partitions again.
func (d *draft) unpinPartitions() {
	for t := range d.img.Topics() {
		if !slices.ContainsFunc(t.Queues, func(p image.Placement) bool { return p.Pinned }) {
			continue
		}
		e := newMoveEdit(d, t)
		for i := range e.next.Queues {
			e.next.Queues[i].Pinned = false
		}
		e.save()
	}
}

// MarkRocketMQ records that RocketMQ clients use a topic. Its result is nil.
type MarkRocketMQ struct{ Topic image.UUID }

// Kind implements Command.
func (*MarkRocketMQ) Kind() Kind { return KindMarkRocketMQ }

func (c *MarkRocketMQ) fields(e *enc.Codec) { enc.UUID(e, &c.Topic) }

func (c *MarkRocketMQ) decide(d *draft) any {
	if t, ok := d.img.TopicByID(c.Topic); ok {
		d.markRocketMQ(t)
	}
	return nil
}

func (d *draft) markRocketMQ(t *image.Topic) {
	if !t.UsesQueueIDs() {
		next := *t
		next.RocketMQ = true
		d.put(&next)
	}
}

// markRocketMQTopics runs when the cluster reaches partitionMovesLevel. Earlier use was not recorded, so it goes by the
// protocol that created a topic.
func (d *draft) markRocketMQTopics() {
	for t := range d.img.Topics() {
		if t.Origin == image.ByRocketMQ {
			d.markRocketMQ(t)
		}
	}
}
