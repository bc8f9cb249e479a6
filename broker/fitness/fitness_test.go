package fitness

import (
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/image"
)

func TestRelapsesProlongProbation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var v verdict
		var got []time.Duration
		const s = time.Second
		for _, healthy := range []int{0, 10, 16, 31, 61, 121, 241, 301, 3600} {
			bubble.Sleep(time.Duration(healthy) * s)
			v.fail(stats.Problem{Cause: stats.Fenced}, "")
			for range recoveryChecks {
				v.pass()
			}
			got = append(got, v.state().probation)
		}
		want := []time.Duration{15 * s, 15 * s, 30 * s, 60 * s, 120 * s, 240 * s, 300 * s, 300 * s, 15 * s}
		if !slices.Equal(got, want) {
			t.Errorf("probation periods are %v, want %v", got, want)
		}
	})
}

func TestMajorityOfMovingShard(t *testing.T) {
	replicas := func(nodes ...image.NodeID) (all []image.Replica) {
		for _, n := range nodes {
			all = append(all, image.Replica{Node: n, ID: uint64(n)})
		}
		return all
	}
	grows := image.Shard{Leader: 1, Replicas: replicas(1, 2, 3), Behind: []uint64{2, 3}, Before: []image.NodeID{1}}
	moves := image.Shard{
		Leader: 1, Replicas: replicas(4, 5, 6), Behind: []uint64{4, 5, 6},
		Retiring: replicas(1, 2, 3), Before: []image.NodeID{1, 2, 3},
	}
	for name, c := range map[string]struct {
		shard image.Shard
		away  []image.NodeID
		want  bool
	}{
		"one replica grows to three":      {grows, nil, true},
		"the only complete one is down":   {grows, []image.NodeID{1}, false},
		"all replicas move":               {moves, []image.NodeID{2}, true},
		"most previous replicas are down": {moves, []image.NodeID{2, 3}, false},
		"most replicas lag without a move": {
			image.Shard{Leader: 1, Replicas: grows.Replicas, Behind: grows.Behind}, nil, false,
		},
	} {
		if got := HasMajority(&c.shard, c.away); got != c.want {
			t.Errorf("%s: hasMajority is %v", name, got)
		}
	}
}
