package shards

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/fitness"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/route"
)

// A shard's leader transfers leadership in these cases:
//
//   - The shard's preferred leader, its first replica, regains leadership once it has been healthy for a while.
//   - A replica that is unfit to lead (package fitness) yields to one that is fit, also in the metadata quorum.
//   - A node whose disk is full rejects writes. A replica with free space leads until the node has space again.
//   - Kafka clients send requests only to leaders, so a node without a Kafka listener yields to a node that has one.
//     RocketMQ clients can use any node with a RocketMQ listener, which forwards their requests.
//   - A replica with a corrupt file transfers leadership by itself (package raftlog), and receives none until it is
//     repaired.
//   - A node that shuts down transfers all its leaderships.

// handBackAfter is how long a preferred leader must be healthy before it regains leadership.
const handBackAfter = 3 * time.Second

// transfer moves the shard's leadership whenever another node should lead.
func (l *leadership) transfer(ctx context.Context) {
	var healthySince time.Time // zero while the preferred leader cannot lead
	warned := false            // the warning that Kafka clients cannot reach the shard was logged
	for range ticks.Every(ctx, fitness.TransferInterval) {
		shard, ok := l.meta.Image().Shard(l.shard)
		if !ok {
			continue
		}
		if state := l.fitness.Of(l.dir); state.Persists {
			l.transferToAny(ctx, shard, shard.Replicas, "node is unfit to lead", state.Problem)
			healthySince = time.Time{}
			continue
		}
		if l.dir.Disk.Full() != nil {
			l.transferToAny(ctx, shard, shard.Replicas, "disk full", stats.Problem{})
		}
		if !l.hasKafkaListener(l.id()) {
			candidates := slices.DeleteFunc(slices.Clone(shard.Replicas), func(r image.Replica) bool {
				return !l.hasKafkaListener(r.Node)
			})
			l.transferToAny(ctx, shard, candidates, "this node has no Kafka listener", stats.Problem{})
			if len(candidates) == 0 && !warned && l.anyKafkaListener() {
				warned = true
				l.log.Warn("Kafka clients cannot reach shard: none of the nodes with a Kafka listener has a replica",
					"shard", shard.Name)
			}
		}
		healthySince = l.handBack(ctx, shard, healthySince)
	}
}

// transferToAny transfers leadership to the best of the replicas, if any can lead. problem is this node's, if it has
// one.
func (l *leadership) transferToAny(
	ctx context.Context, shard *image.Shard, replicas []image.Replica, reason string, problem stats.Problem,
) {
	log := l.store.Log()
	to, found := l.fitness.Successor(ctx, log, l.eligible(replicas), problem)
	if !found {
		return
	}
	err := fitness.TransferTo(ctx, log, to)
	l.log.Warn(reason+": transferring shard leadership", "shard", shard.Name, "node", to.Node, "err", err)
}

// handBack transfers leadership to the preferred leader once that has been healthy for handBackAfter. It returns the
// time since which it has been healthy.
func (l *leadership) handBack(ctx context.Context, shard *image.Shard, healthySince time.Time) time.Time {
	preferred := shard.Replicas[0]
	node, ok := l.meta.Image().Node(preferred.Node)
	switch {
	case !ok || node.Fenced || node.ID == l.id() || l.now().Placement.KeepLeaders:
		return time.Time{}
	case healthySince.IsZero():
		return time.Now()
	case time.Since(healthySince) < handBackAfter:
		return healthySince
	}
	report, ok := l.couldLead(ctx, preferred, l.store)
	if !ok || !l.fitness.CanTakeBack(report, l.dir) {
		return time.Time{}
	}
	ctx, cancel := context.WithTimeout(ctx, fitness.TransferTimeout)
	defer cancel()
	if err := l.store.Log().Transfer(ctx, raftlog.ReplicaID(preferred.ID)); err != nil && ctx.Err() == nil {
		l.log.Warn("failed to transfer shard leadership to the preferred leader", "shard", l.shard, "err", err)
	}
	return time.Time{} // a failed transfer is not retried immediately
}

// couldLead is fitness.Monitor.Candidate for an eligible replica of a shard.
func (s *Set) couldLead(ctx context.Context, r image.Replica, store *rocketcore.Store) (*fitness.Report, bool) {
	if len(s.eligible([]image.Replica{r})) == 0 {
		return nil, false
	}
	return s.fitness.Candidate(ctx, store.Log(), r)
}

// eligible returns the replicas whose nodes clients can reach as well as this one. Stale metadata may show a node as
// fenced that no longer is; the node's own report then decides.
func (s *Set) eligible(replicas []image.Replica) []image.Replica {
	stale := s.fitness.Stale()
	return slices.DeleteFunc(slices.Clone(replicas), func(r image.Replica) bool {
		node, ok := s.meta.Image().Node(r.Node)
		if !ok || node.Fenced && !stale {
			return true
		}
		return s.hasKafkaListener(s.id()) && !s.hasKafkaListener(r.Node)
	})
}

func (s *Set) anyKafkaListener() bool {
	for node := range s.meta.Image().Nodes() {
		if s.hasKafkaListener(node.ID) {
			return true
		}
	}
	return false
}

// hasKafkaListener reports whether a node has a Kafka listener.
func (s *Set) hasKafkaListener(id image.NodeID) bool {
	node, ok := s.meta.Image().Node(id)
	return ok && slices.ContainsFunc(node.Listeners, func(l image.Listener) bool {
		return l.Protocol == string(config.Kafka)
	})
}

// HandOver transfers all of this node's leaderships before shutdown. A failure costs one election, and is expected when
// the other nodes are shutting down too.
func (s *Set) HandOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, fitness.TransferTimeout)
	defer cancel()
	var moving sync.WaitGroup
	var moved atomic.Bool
	for id, store := range s.Stores() {
		if _, leads := store.Leadership(); !leads || len(store.Log().Status().Voters) < 2 {
			continue
		}
		moving.Go(func() {
			var replicas []image.Replica
			if shard, ok := s.meta.Image().Shard(id); ok {
				replicas = s.eligible(shard.Replicas)
			}
			if err := s.fitness.HandOver(ctx, store.Log(), replicas); err == nil {
				moved.Store(true)
			} else {
				s.log.Info("failed to transfer shard leadership before shutdown", "shard", id, "err", err)
			}
		})
	}
	moving.Wait()
	if status := s.meta.Status(); status.IsLeader && len(status.Voters) > 1 {
		if err := s.fitness.HandOver(ctx, s.meta.Log(), s.fitness.QuorumReplicas()); err != nil {
			s.log.Info("failed to transfer metadata quorum leadership before shutdown", "err", err)
		}
	}
	if moved.Load() {
		// Keep serving briefly, so that clients are redirected to the new leaders. A client whose connection closed
		// without a response would reconnect, and some clients treat a second closed connection as a rejection.
		<-time.After(s.opts.DrainTimeout / redirectShare)
	}
}

// redirectShare gives a tenth of the drain timeout to redirecting clients after the leadership transfers.
const redirectShare = 10

// electInterval is the interval between checks of whether the chosen replica can lead.
const electInterval = 20 * time.Millisecond

// LeadsAny reports whether this node leads a shard.
func (s *Set) LeadsAny() bool {
	for _, store := range s.Stores() {
		if store.Log().IsLeader() {
			return true
		}
	}
	return false
}

// HasLeaderElsewhere reports whether one of this node's shards is led by a node that is not stopping too.
func (s *Set) HasLeaderElsewhere(ctx context.Context) bool {
	img := s.Image()
	for id, store := range s.Stores() {
		shard, ok := img.Shard(id)
		if !ok {
			continue
		}
		leader := route.LeaderOf(shard)
		if leader == s.id() {
			continue
		}
		report, err := s.fitness.ReportOf(ctx, leader, store.Log().UID())
		if err == nil && report.Declines == "" {
			return true
		}
	}
	return false
}

// AwaitCandidate waits until a replica could take over the leadership of a shard from the local one.
func (s *Set) AwaitCandidate(ctx context.Context, r image.Replica, store *rocketcore.Store) error {
	for range ticks.Every(ctx, electInterval) { // a leader periodically resets which followers are active
		if _, ok := s.couldLead(ctx, r, store); ok {
			break
		}
	}
	if ctx.Err() != nil {
		return errors.New("the replica is down, lagging or unfit to lead, its disk is full, or its node has no " +
			"Kafka listener")
	}
	return nil
}
