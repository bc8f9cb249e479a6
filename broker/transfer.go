package broker

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/ticks"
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
	roomTimeout = 500 * time.Millisecond
)

// transfer moves the shard's leadership whenever another node should lead.
func (l *leadership) transfer(ctx context.Context) {
	var well time.Time // zero while the preferred leader cannot lead
	told := false      // the warning that Kafka clients cannot reach the shard was logged
	for range ticks.Every(ctx, transferInterval) {
		shard, ok := l.b.meta.Image().Shard(l.id)
		if !ok {
			continue
		}
		if l.b.disk.full() != nil {
			l.giveAway(ctx, shard, shard.Replicas, "disk full")
		}
		if !l.meetsKafka(l.b.id()) {
			met := slices.DeleteFunc(slices.Clone(shard.Replicas), func(r image.Replica) bool { return !l.meetsKafka(r.Node) })
			l.giveAway(ctx, shard, met, "this node has no Kafka listener")
			if len(met) == 0 && !told && l.anyMeetsKafka() {
				told = true
				l.b.log.Warn("Kafka clients cannot reach shard: none of the nodes with a Kafka listener has a replica", "shard", shard.Name)
			}
		}
		well = l.handBack(ctx, shard, well)
	}
}

// transferToAny transfers leadership to the first of the replicas that can lead.
func (l *leadership) giveAway(ctx context.Context, shard *image.Shard, replicas []image.Replica, why string) {
	for _, r := range replicas {
		if !l.couldLead(ctx, r, l.store) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, transferTimeout)
		defer cancel()
		err := l.store.Log().Transfer(ctx, raftlog.ReplicaID(r.ID))
		l.b.log.Warn(why+": transferring shard leadership", "shard", shard.Name, "node", r.Node, "err", err)
		return
	}
}

// handBack transfers leadership to the preferred leader once that has been healthy for handBackAfter. It returns the
// time since which it has been healthy.
func (l *leadership) handBack(ctx context.Context, shard *image.Shard, well time.Time) time.Time {
	preferred := shard.Replicas[0]
	node, ok := l.b.meta.Image().Node(preferred.Node)
	switch {
	case !ok || node.Fenced || node.ID == l.b.id() || l.b.now().KeepLeaders:
		return time.Time{}
	case well.IsZero():
		return time.Now()
	case time.Since(well) < handBackAfter:
		return well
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
	if !ok || node.Fenced || r.Node == s.b.id() || s.meetsKafka(s.b.id()) && !s.meetsKafka(r.Node) {
		return false
	}
	p := store.Log().Progress()[raftlog.ReplicaID(r.ID)]
	return p.Active && !p.Learner && p.Match+handBackLag >= store.Log().Status().Last && s.b.peers.hasRoom(ctx, r.Node, store.Log().UID())
}

func (s *shards) anyMeetsKafka() bool {
	for node := range s.b.meta.Image().Nodes() {
		if s.meetsKafka(node.ID) {
			return true
		}
	}
	return false
}

// hasKafkaListener reports whether a node has a Kafka listener.
func (s *shards) meetsKafka(id image.NodeID) bool {
	node, ok := s.b.meta.Image().Node(id)
	return ok && slices.ContainsFunc(node.Listeners, func(l image.Listener) bool { return l.Protocol == string(Kafka) })
}

// hasDiskSpace reports whether a node has free disk space and its replica of a log has no corrupt file.
func (p *peers) hasRoom(ctx context.Context, node image.NodeID, log raftlog.UID) bool {
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	_, err := p.mesh.Call(ctx, int32(node), serviceRoom, false, log[:])
	return err == nil
}

// handleDiskSpace serves hasDiskSpace.
func (p *peers) answerRoom(_ context.Context, _ peer.Identity, log []byte) ([]byte, error) {
	if err := p.soundReplica(log); err != nil {
		return nil, err
	}
	return nil, p.b.disk.full()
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
		<-time.After(s.b.opts.DrainTimeout / farewellShare)
	}
}

// redirectShare gives a tenth of the drain timeout to redirecting clients after the leadership transfers.
const farewellShare = 10
