package shards

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// A shard's new leader reports itself to the metadata quorum. While the quorum has no leader, the image still names the
// old one, and clients would not find the new leader although the shard works. The fronts therefore get an image
// overlaid with the leaders that the local replicas have observed.

// observedImage is an image overlaid with this node's more recent observations.
type observedImage struct {
	of, with *image.Image
	changed  []*image.Shard // the shards that differ, ordered by id
	hidden   bool           // this node is shown as fenced
}

// observeInterval is the polling interval for changes without a notification: peer reachability and the leader
// rotation.
const observeInterval = 500 * time.Millisecond

// notifyLeaderChanges wakes observe whenever a local replica sees a new leader, until ctx is done or the replica stops.
func (s *Set) notifyLeaderChanges(ctx context.Context, log *raftlog.Log) {
	for {
		changed := log.LeaderChanged()
		s.leaderChanged.Notify()
		select {
		case <-changed:
		case <-log.Stopped():
			return
		case <-ctx.Done():
			return
		}
	}
}

// observe keeps the fronts' image up to date until ctx is done.
func (s *Set) observe(ctx context.Context) {
	ticker := time.NewTicker(observeInterval)
	defer ticker.Stop()
	for {
		img := s.meta.Image()
		s.observeOnce(img)
		select {
		case <-ctx.Done():
			return
		case <-s.meta.Changed(img.Version()):
		case <-s.leaderChanged:
		case <-ticker.C:
		}
	}
}

func (s *Set) observeOnce(img *image.Image) {
	changed := s.overrides(img)
	hidden := s.fitness.Hidden()
	if now := s.observed.Load(); now != nil && now.of == img && now.hidden == hidden &&
		slices.EqualFunc(now.changed, changed, sameLeadership) {
		return
	}
	var records []image.Record
	for _, shard := range changed {
		records = append(records, shard)
	}
	if self, registered := img.Node(s.id()); registered && hidden {
		fenced := *self
		fenced.Fenced = true
		records = append(records, &fenced)
	}
	if len(records) == 0 {
		s.observed.Store(nil)
		return
	}
	if with, err := img.Apply(records...); err == nil {
		s.observed.Store(&observedImage{img, with.At(img.Version()), changed, hidden})
	}
}

// sameLeadership reports whether two versions of a shard look the same to the fronts.
func sameLeadership(a, b *image.Shard) bool {
	return a.ID == b.ID && a.Leader == b.Leader && a.Term == b.Term && slices.Equal(a.Behind, b.Behind)
}

// overrides returns the shards for which this node has better leader information than the image.
func (s *Set) overrides(img *image.Image) (changed []*image.Shard) {
	lost := s.outage.Load()
	for shard := range img.Shards() {
		var next *image.Shard
		store, here := s.Store(shard.ID)
		if here {
			next = s.newerLeader(shard, store)
		}
		leader, witnessed := s.fitness.WitnessedLeader(shard.ID)
		_, knownReplica := shard.KeptOn(leader.Node)
		switch {
		case witnessed && knownReplica && leader.Term >= cmp.Or(next, shard).Term:
			corrected := *shard
			corrected.Leader, corrected.Term = leader.Node, leader.Term
			next = &corrected
		case next != nil:
		case here && store.Log().NoMajority() && !s.meta.QuorumReachable():
			next = s.rotateLeader(img, shard, store.Log().Leaderless())
		case lost != nil && lost.shards[shard.ID] && s.meta.QuorumReachable():
			next = survivor(shard, s.unreachableNodes(img))
		}
		if next != nil && !sameLeadership(next, shard) {
			changed = append(changed, next)
		}
	}
	return changed
}

// newerLeader returns the shard with the leader of a newer term than the image's, or nil if there is none.
func (s *Set) newerLeader(known *image.Shard, store *rocketcore.Store) *image.Shard {
	leader, term := store.Log().Leader()
	if leader == 0 || int64(term) <= known.Term {
		return nil
	}
	node := s.nodeOf(known.ID, leader)
	if node == image.NoNode || node == s.id() && !store.Log().Serving() {
		return nil
	}
	next := *known
	next.Leader, next.Term = node, int64(term)
	return &next
}

// A shard without a majority has no leader. Clients should get an error that explains why writes fail instead of
// waiting for a node that is down, so they are routed to a surviving replica.

// survivor returns the shard with the first surviving replica in place of a leader that is down, or nil if nothing
// changes.
func survivor(known *image.Shard, away []image.NodeID) *image.Shard {
	if known.Leader != image.NoNode && !slices.Contains(away, known.Leader) {
		return nil // the leader reports the error itself
	}
	left := slices.DeleteFunc(slices.Clone(known.Replicas), func(r image.Replica) bool {
		return slices.Contains(away, r.Node)
	})
	if len(left) == 0 {
		return nil
	}
	best := max(slices.IndexFunc(left, func(r image.Replica) bool { return !known.Lags(r) }), 0)
	next := *known
	next.Leader = left[best].Node
	return &next
}

// A node that reaches neither a shard's leader nor the metadata quorum cannot distinguish an outage of the others from
// its own network partition. It therefore advertises itself as the leader, and periodically advertises each other
// replica so that clients can discover a working majority.
const (
	ownTurn    = 25 * time.Second
	othersTurn = 2 * time.Second
)

// rotateLeader returns a leaderless shard with the node to advertise at this point of the rotation. Only reachable
// replicas are shown as in sync.
func (s *Set) rotateLeader(img *image.Image, known *image.Shard, leaderless time.Duration) *image.Shard {
	away := s.unreachableNodes(img)
	next := *known
	next.Leader, next.Behind = s.id(), nil
	var others []image.NodeID
	for _, r := range known.Replicas {
		if slices.Contains(away, r.Node) || known.Lags(r) {
			next.Behind = append(next.Behind, r.ID)
		}
		if r.Node != s.id() {
			others = append(others, r.Node)
		}
	}
	if at := leaderless % (ownTurn + time.Duration(len(others))*othersTurn); at >= ownTurn {
		next.Leader = others[(at-ownTurn)/othersTurn]
	}
	return &next
}

// Image returns the latest metadata, overlaid with the local replicas' observations.
func (s *Set) Image() *image.Image {
	img := s.meta.Image()
	if now := s.observed.Load(); now != nil && now.of == img {
		return now.with
	}
	return img
}

// LeadersChanged makes the fronts' image reflect new knowledge about leaders.
func (s *Set) LeadersChanged() { s.leaderChanged.Notify() }
