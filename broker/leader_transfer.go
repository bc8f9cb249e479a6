package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// A shard's leader transfers leadership in these cases:
//
//   - The shard's preferred leader, its first replica, regains leadership once it has been healthy for a while.
//   - A node whose disk is full rejects writes. A replica with free space leads until the node has space again.
//   - Kafka clients send requests only to leaders, so a node without a Kafka listener yields to a node that has one.
//     RocketMQ clients can use any node with a RocketMQ listener, which forwards their requests.
//   - A replica with a corrupt file transfers leadership by itself (package raftlog), and receives none until it is
//     repaired.
//   - A node that shuts down transfers all its leaderships.

const (
	// transferInterval is the interval between checks of whether another node should lead.
	transferInterval = 500 * time.Millisecond
	// transferTimeout limits one leadership transfer.
	transferTimeout = 2 * time.Second
	// handBackAfter is how long a preferred leader must be healthy before it regains leadership.
	handBackAfter = 3 * time.Second
	// handBackLag is the maximum lag, in entries, of a transfer target.
	handBackLag = 100
	// diskCheckTimeout limits the query of a node's free disk space.
	diskCheckTimeout = 500 * time.Millisecond
)

// transfer moves the shard's leadership whenever another node should lead.
func (l *leadership) transfer(ctx context.Context) {
	var healthySince time.Time // zero while the preferred leader cannot lead
	warned := false            // the warning that Kafka clients cannot reach the shard was logged
	for range ticks.Every(ctx, transferInterval) {
		shard, ok := l.b.meta.Image().Shard(l.id)
		if !ok {
			continue
		}
		if l.b.dirs.of(l.id).disk.full() != nil {
			l.transferToAny(ctx, shard, shard.Replicas, "disk full")
		}
		if !l.hasKafkaListener(l.b.id()) {
			candidates := slices.DeleteFunc(slices.Clone(shard.Replicas), func(r image.Replica) bool {
				return !l.hasKafkaListener(r.Node)
			})
			l.transferToAny(ctx, shard, candidates, "this node has no Kafka listener")
			if len(candidates) == 0 && !warned && l.anyKafkaListener() {
				warned = true
				l.b.log.Warn("Kafka clients cannot reach shard: none of the nodes with a Kafka listener has a replica",
					"shard", shard.Name)
			}
		}
		healthySince = l.handBack(ctx, shard, healthySince)
	}
}

// transferToAny transfers leadership to the first of the replicas that can lead.
func (l *leadership) transferToAny(ctx context.Context, shard *image.Shard, replicas []image.Replica, reason string) {
	for _, r := range replicas {
		if !l.couldLead(ctx, r, l.store) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, transferTimeout)
		defer cancel()
		err := l.store.Log().Transfer(ctx, raftlog.ReplicaID(r.ID))
		l.b.log.Warn(reason+": transferring shard leadership", "shard", shard.Name, "node", r.Node, "err", err)
		return
	}
}

// handBack transfers leadership to the preferred leader once that has been healthy for handBackAfter. It returns the
// time since which it has been healthy.
func (l *leadership) handBack(ctx context.Context, shard *image.Shard, healthySince time.Time) time.Time {
	preferred := shard.Replicas[0]
	node, ok := l.b.meta.Image().Node(preferred.Node)
	switch {
	case !ok || node.Fenced || node.ID == l.b.id() || l.b.now().KeepLeaders:
		return time.Time{}
	case healthySince.IsZero():
		return time.Now()
	case time.Since(healthySince) < handBackAfter:
		return healthySince
	}
	if !l.couldLead(ctx, preferred, l.store) {
		return time.Time{}
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	if err := l.store.Log().Transfer(ctx, raftlog.ReplicaID(preferred.ID)); err != nil && ctx.Err() == nil {
		l.b.log.Warn("failed to transfer shard leadership to the preferred leader", "shard", l.id, "err", err)
	}
	return time.Time{} // a failed transfer is not retried immediately
}

// couldLead reports whether another replica is a voter, is caught up enough to lead immediately, and has free disk
// space.
func (s *shards) couldLead(ctx context.Context, r image.Replica, store *rocketcore.Store) bool {
	node, ok := s.b.meta.Image().Node(r.Node)
	if !ok || node.Fenced || r.Node == s.b.id() || s.hasKafkaListener(s.b.id()) && !s.hasKafkaListener(r.Node) {
		return false
	}
	p := store.Log().Progress()[raftlog.ReplicaID(r.ID)]
	return p.Active && !p.Learner && p.Match+handBackLag >= store.Log().Status().Last &&
		s.b.peers.hasDiskSpace(ctx, r.Node, store.Log().UID())
}

func (s *shards) anyKafkaListener() bool {
	for node := range s.b.meta.Image().Nodes() {
		if s.hasKafkaListener(node.ID) {
			return true
		}
	}
	return false
}

// hasKafkaListener reports whether a node has a Kafka listener.
func (s *shards) hasKafkaListener(id image.NodeID) bool {
	node, ok := s.b.meta.Image().Node(id)
	return ok && slices.ContainsFunc(node.Listeners, func(l image.Listener) bool {
		return l.Protocol == string(config.Kafka)
	})
}

// hasDiskSpace reports whether a node has free disk space and its replica of a log has no corrupt file.
func (p *peers) hasDiskSpace(ctx context.Context, node image.NodeID, log raftlog.UID) bool {
	ctx, cancel := context.WithTimeout(ctx, diskCheckTimeout)
	defer cancel()
	_, err := p.mesh.Call(ctx, int32(node), serviceDiskSpace, false, log[:])
	return err == nil
}

// handleDiskSpace serves hasDiskSpace.
func (p *peers) handleDiskSpace(_ context.Context, _ peer.Identity, log []byte) ([]byte, error) {
	if err := p.checkReplica(log); err != nil {
		return nil, err
	}
	return nil, p.b.diskOf(log).full()
}

// handOver transfers all of this node's leaderships before shutdown. A failure costs one election, and is expected when
// the other nodes are shutting down too.
func (s *shards) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	var moving sync.WaitGroup
	var moved atomic.Bool
	for id, store := range *s.open.Load() {
		if _, leads := store.Leadership(); !leads || len(store.Log().Status().Voters) < 2 {
			continue
		}
		moving.Go(func() {
			if err := store.Log().HandOver(ctx); err == nil {
				moved.Store(true)
			} else {
				s.b.log.Info("failed to transfer shard leadership before shutdown", "shard", id, "err", err)
			}
		})
	}
	moving.Wait()
	if err := s.b.meta.HandOver(ctx); err != nil {
		s.b.log.Info("failed to transfer metadata quorum leadership before shutdown", "err", err)
	}
	if moved.Load() {
		// Keep serving briefly, so that clients are redirected to the new leaders. A client whose connection closed
		// without a response would reconnect, and some clients treat a second closed connection as a rejection.
		<-time.After(s.b.opts.DrainTimeout / redirectShare)
	}
}

// redirectShare gives a tenth of the drain timeout to redirecting clients after the leadership transfers.
const redirectShare = 10

// electInterval is the interval between checks of whether the chosen replica can lead.
const electInterval = 20 * time.Millisecond

// QuorumLeader is the node that leads the metadata quorum.
func (n node) QuorumLeader() image.NodeID { return n.b.meta.QuorumLeader() }

// Elect transfers a shard's leadership to the replica that an operator chose. The replica first becomes the preferred
// leader; otherwise it would transfer leadership back.
func (n node) Elect(ctx context.Context, shard *image.Shard, to image.Replica) (int64, error) {
	store, ok := n.Store(shard.ID)
	if !ok {
		return 0, rocketcore.ErrNotLeader
	}
	for range ticks.Every(ctx, electInterval) { // a leader periodically resets which followers are active
		if n.b.shards.couldLead(ctx, to, store) {
			break
		}
	}
	if ctx.Err() != nil {
		return 0, errors.New("the replica is down or lagging, its disk is full, or its node has no Kafka listener")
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
