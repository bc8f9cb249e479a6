package shards

import (
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// A follower is in sync while its missing entries are recent, however many are written, and returns to the in-sync set
// when it has caught up.
func TestInSyncFollowers(t *testing.T) {
	shard := &image.Shard{
		Replicas: []image.Replica{{Node: 1, ID: 1}, {Node: 2, ID: 2}, {Node: 3, ID: 7}}, Behind: []uint64{7},
	}
	now := time.Now()
	f := newFollowers(shard, now)
	type follower struct {
		match   raftlog.Index
		follows bool
	}
	for _, step := range []struct {
		after    time.Duration
		commit   raftlog.Index
		two, new follower
		behind   []uint64
	}{
		// as reported by the previous leader
		{0, 1000, follower{1000, true}, follower{0, false}, []uint64{7}},
		// replica 2 has reached the earlier commit index
		{500 * time.Millisecond, 5000, follower{4000, true}, follower{100, true}, []uint64{7}},
		// replica 7 is still far behind
		{500 * time.Millisecond, 9000, follower{8000, true}, follower{900, true}, []uint64{7}},
		// replica 7 has caught up
		{500 * time.Millisecond, 13000, follower{8000, true}, follower{13000, true}, nil},
		// lag within the limit
		{inSyncLag - time.Second, 14000, follower{8000, true}, follower{13500, true}, nil},
		// lag exceeds the limit
		{500 * time.Millisecond, 15000, follower{8000, true}, follower{15000, true}, []uint64{2}},
		// caught up again
		{500 * time.Millisecond, 15000, follower{15000, true}, follower{15000, true}, nil},
		// replica 2 is inactive
		{inSyncLag + time.Millisecond, 15000, follower{15000, false}, follower{15000, true}, []uint64{2}},
		// no check ran for a while
		{inSyncLag + time.Millisecond, 15000, follower{15000, true}, follower{15000, true}, nil},
		// both are inactive
		{inSyncLag + time.Millisecond, 15000, follower{15000, false}, follower{15000, false}, []uint64{2, 7}},
		// only replica 7 has the new entries
		{inSyncLag + time.Millisecond, 20000, follower{15000, true}, follower{20000, true}, []uint64{2}},
		// replica 2 has them too
		{inSyncLag + time.Millisecond, 20000, follower{20000, true}, follower{20000, true}, nil},
		// no writes
		{500 * time.Millisecond, 20000, follower{20000, true}, follower{20000, true}, nil},
	} {
		now = now.Add(step.after)
		got := f.evaluate(shard, step.commit, func(id uint64) (raftlog.Index, bool) {
			switch id {
			case 2:
				return step.two.match, step.two.follows
			case 7:
				return step.new.match, step.new.follows
			}
			return step.commit, true
		}, now)
		if !slices.Equal(got, step.behind) {
			t.Errorf("%v later, with %d committed: replicas %v are behind, want %v", step.after, step.commit, got,
				step.behind)
		}
	}
}
