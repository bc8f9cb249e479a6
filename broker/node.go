package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/env"
)

// node is the fronts' interface to the broker. A topic change returns only after its queues are opened or deleted
// locally, because the client's next request depends on that.
type node struct{ b *Broker }

var (
	_ kafkacompat.Node = node{}
	_ env.Node         = node{}
)

// ID is this node's id.
func (n node) ID() image.NodeID { return n.b.id() }

// Image returns the latest metadata image.
func (n node) Image() *image.Image { return n.b.shards.Image() }

// Barrier waits until Image includes every change committed before the call.
func (n node) Barrier(ctx context.Context) error {
	return n.b.fitness.WhileFresh(ctx, n.b.meta.Barrier)
}

// Changed returns a channel that is closed when the metadata is newer than after.
func (n node) Changed(after uint64) <-chan struct{} { return n.b.meta.Changed(after) }

// Store is this node's replica of a shard.
func (n node) Store(id image.ShardID) (*rocketcore.Store, bool) { return n.b.shards.Store(id) }

// awaitQueues waits until the local shards are in sync with the current image.
func (n node) awaitQueues(ctx context.Context) error {
	return n.b.shards.AwaitQueues(ctx, n.Image().Version())
}

// Propose appends a command to the metadata log. When it returns, the local image includes the change and new queues
// accept appends.
func (n node) Propose(ctx context.Context, cmd controller.Command) (any, error) {
	opensQueues := false
	switch cmd := cmd.(type) {
	case *controller.CreateTopics:
		cmd.Defaults = controller.Defaults{Queues: n.b.now().Topics.Partitions,
			MaxMessageBytes: n.b.topicMessageBytes()}
		opensQueues = true
	case *controller.AlterTopicConfigs:
		cmd.Defaults.MaxMessageBytes = n.b.topicMessageBytes()
	case *controller.GrowTopics:
		opensQueues = true
	case *controller.RemoveNode:
		if err := n.b.shards.CheckRemovable(ctx, cmd.Node); err != nil {
			return nil, err
		}
	}
	var result any
	err := n.b.fitness.WhileFresh(ctx, func(ctx context.Context) (err error) {
		result, err = n.b.meta.Propose(ctx, cmd)
		if err == nil && opensQueues {
			err = n.awaitQueues(ctx)
		}
		return err
	})
	return result, err
}

// DataDir returns the data directory and the free and total bytes of its disk, or -1 if they are unknown.
func (n node) DataDir() (dir string, free, total int64) {
	d := n.b.dirs.Data()
	free, total = d.Space()
	return d.Absolute, free, total
}

// quorumTimeout limits the status request to the quorum leader.
const quorumTimeout = time.Second

// Quorum returns the state of the metadata quorum as seen by its leader.
func (n node) Quorum() kafkacompat.Quorum {
	ctx, cancel := context.WithTimeout(n.b.ctx, quorumTimeout)
	defer cancel()
	known := n.b.meta.Quorum(ctx)
	q := kafkacompat.Quorum{Leader: known.Leader, Epoch: int32(known.Term), HighWatermark: int64(known.Commit) + 1}
	now := time.Now().UnixMilli()
	for _, m := range known.Members {
		member := kafkacompat.QuorumMember{Node: m.Node, LogEnd: int64(m.Last) + 1, LastFetch: -1, LastCaughtUp: -1}
		if known.Leader == image.NoNode && m.Node != n.ID() && n.b.peers != nil {
			m.Active = n.b.peers.Mesh().ConnError(int32(m.Node)) == nil // there is no leader to report this
		}
		if m.Active {
			member.LastFetch = now
			if m.Last >= known.Commit {
				member.LastCaughtUp = now
			}
		}
		if m.Voter {
			q.Voters = append(q.Voters, member)
		} else {
			q.Observers = append(q.Observers, member)
		}
	}
	return q
}

// AllocateProducerIDs allocates a block of producer ids.
func (n node) AllocateProducerIDs(ctx context.Context) (first int64, count int, err error) {
	err = n.b.fitness.WhileFresh(ctx, func(ctx context.Context) (err error) {
		first, count, err = n.b.meta.AllocateProducerIDs(ctx)
		return err
	})
	return first, count, err
}

// topicMessageBytes returns the upper bound of a topic's max.message.bytes: the largest message that this node can
// store, regardless of its message.max.bytes. Builds before 0.1.0 do not accept messages above their own limit from
// peers.
func (b *Broker) topicMessageBytes() int32 {
	o := b.now()
	if !controller.LargeMessages(b.meta.Image()) {
		return int32(o.Topics.MaxMessageBytes)
	}
	return int32(o.MessageCapacity())
}

// Unfit reports whether the node has a problem.
func (n node) Unfit() bool { return len(n.b.fitness.Problems()) > 0 }

// QuorumLeader is the node that leads the metadata quorum.
func (n node) QuorumLeader() image.NodeID { return n.b.meta.QuorumLeader() }

// Elect transfers a shard's leadership to the replica that an operator chose. The replica first becomes the preferred
// leader; otherwise it would transfer leadership back.
func (n node) Elect(ctx context.Context, shard *image.Shard, to image.Replica) (int64, error) {
	store, ok := n.Store(shard.ID)
	if !ok {
		return 0, rocketcore.ErrNotLeader
	}
	if err := n.b.shards.AwaitCandidate(ctx, to, store); err != nil {
		return 0, err
	}
	others := slices.DeleteFunc(shard.Nodes(), func(id image.NodeID) bool { return id == to.Node })
	if _, err := n.Propose(ctx,
		&controller.PlaceReplicas{Shard: shard.ID, Nodes: slices.Insert(others, 0, to.Node)}); err != nil {
		return 0, err
	}
	err := store.Log().Transfer(ctx, raftlog.ReplicaID(to.ID))
	leader, term := store.Log().Leader()
	if leader != raftlog.ReplicaID(to.ID) {
		return 0, fmt.Errorf("the replica became the preferred leader but has not taken over yet: %w",
			cmp.Or(err, errors.New("another replica was elected")))
	}
	return int64(term), nil
}

// LogDirs describes the node's log directories.
func (n node) LogDirs() (all []kafkacompat.LogDir) {
	for _, d := range n.b.dirs.All() {
		out := kafkacompat.LogDir{Path: d.Absolute, Offline: d.Offline(), Free: -1, Total: -1}
		if !out.Offline {
			out.Free, out.Total = d.Space()
		}
		out.Shards = n.b.shards.In(d)
		all = append(all, out)
	}
	return all
}
