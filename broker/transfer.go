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

// A node that leads a shard gives it to another one that should lead it instead:
//
//   - The shard's preferred leader, its first replica, gets it back when it has been well for a while.
//   - A node whose disk is full refuses writes. Where a replica has room, that one leads until there is room here again.
//   - Kafka's clients ask leaders alone. So a node without a listener for them leads none that a node with one could lead. RocketMQ's clients
//     come by any node that has a listener for them, and it passes on what they ask.
//   - A replica with a corrupt file hands over by itself (package raftlog), and gets no leadership until it is repaired.
//   - A node that stops hands over what it leads.

const (
	// transferInterval is the time between two looks at whether another node should lead.
	transferInterval = 500 * time.Millisecond
	// transferTimeout bounds one change of leadership.
	transferTimeout = 2 * time.Second
	// handBackAfter is how long a preferred leader is well before it gets its shard back.
	handBackAfter = 3 * time.Second
	// handBackLag is how many entries it may be behind.
	handBackLag = 100
	// roomTimeout is how long a node may take to say whether it has room.
	roomTimeout = 500 * time.Millisecond
)

// transfer gives the shard to another node that should lead it, if there is one.
func (l *leadership) transfer(ctx context.Context) {
	var well time.Time // since when the preferred leader could lead; zero while it can't
	told := false      // the log says that Kafka's clients can't reach the shard
	for range ticks.Every(ctx, transferInterval) {
		shard, ok := l.b.meta.Image().Shard(l.id)
		if !ok {
			continue
		}
		if l.b.disk.full() != nil {
			l.giveAway(ctx, shard, shard.Replicas, "the disk is full")
		}
		if !l.meetsKafka(l.b.id()) {
			met := slices.DeleteFunc(slices.Clone(shard.Replicas), func(r image.Replica) bool { return !l.meetsKafka(r.Node) })
			l.giveAway(ctx, shard, met, "this node has no listener for Kafka's clients")
			if len(met) == 0 && !told && l.anyMeetsKafka() {
				told = true
				l.b.log.Warn("Kafka's clients can't reach a shard: other nodes have a listener for them, and none of those that have the shard", "shard", shard.Name)
			}
		}
		well = l.handBack(ctx, shard, well)
	}
}

// giveAway gives the shard to the first of the replicas that could lead it.
func (l *leadership) giveAway(ctx context.Context, shard *image.Shard, replicas []image.Replica, why string) {
	for _, r := range replicas {
		if !l.couldLead(ctx, r, l.store) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, transferTimeout)
		defer cancel()
		err := l.store.Log().Transfer(ctx, raftlog.ReplicaID(r.ID))
		l.b.log.Warn(why+": another node is to lead a shard", "shard", shard.Name, "node", r.Node, "err", err)
		return
	}
}

// handBack gives the shard to its preferred leader when that has been well for a while. It returns since when it has been.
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
		l.b.log.Warn("a shard could not be given back to its preferred leader", "shard", l.id, "err", err)
	}
	return time.Time{} // if it has failed, it is not tried again at once
}

// couldLead says whether another replica votes and is near enough to lead a shard at once, and its node has room for what is written.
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

// meetsKafka says whether a node has a listener for Kafka's clients.
func (s *shards) meetsKafka(id image.NodeID) bool {
	node, ok := s.b.meta.Image().Node(id)
	return ok && slices.ContainsFunc(node.Listeners, func(l image.Listener) bool { return l.Protocol == string(Kafka) })
}

// hasRoom asks a node whether its disk has room and its replica of a log has no corrupt file.
func (p *peers) hasRoom(ctx context.Context, node image.NodeID, log raftlog.UID) bool {
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	_, err := p.mesh.Call(ctx, int32(node), serviceRoom, false, log[:])
	return err == nil
}

// answerRoom responds to hasRoom.
func (p *peers) answerRoom(_ context.Context, _ peer.Identity, log []byte) ([]byte, error) {
	if err := p.soundReplica(log); err != nil {
		return nil, err
	}
	return nil, p.b.disk.full()
}

// handOver gives all shards that this node leads to others, before it stops. A failure costs one election, and is expected
// when the other nodes are shutting down too.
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
		// Clients ask here once more and are told who leads now. One whose connection ended without an answer would come back with
		// a new one, and some take it for a refusal if that ends as well.
		<-time.After(s.b.opts.DrainTimeout / farewellShare)
	}
}

// farewellShare is the part of a stop's time in which a node that has handed its shards over goes on telling clients so: a tenth.
const farewellShare = 10
