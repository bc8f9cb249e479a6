package sim

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/service/move"
)

// TestSimPartitionMoves crashes nodes after every step of a partition move. It runs seeds until each step was hit, and
// at least a quarter of -sim.seeds.
func TestSimPartitionMoves(t *testing.T) {
	missed := map[string]bool{}
	for _, step := range move.Steps {
		missed[step] = true
	}
	for run := 0; run < *seeds/4 || len(missed) > 0; run++ {
		seed := *first + uint64(run)
		if run > *seeds+30 {
			t.Fatalf("no crash came after the steps %v", missed)
		}
		p := NewProfile(seed)
		p.only("move partitions", "crash partition move")
		p.think, p.pace, p.downtime = 200*time.Millisecond, time.Second, 200*time.Millisecond
		p.duration, p.mqtt = 20*time.Second, seed%2 == 1
		r := simulate(t, seed, p)
		if len(r.Violations) > 0 {
			t.Fatalf("seed %d: %s", seed, formatTrace(r))
		}
		events := strings.Join(r.Events, "\n")
		t.Logf("seed %d: %d partitions moved", seed, strings.Count(events, "partition moved"))
		maps.DeleteFunc(missed, func(step string, _ bool) bool {
			return strings.Contains(events, "crash after step "+step)
		})
	}
}

func TestSimDetectsLostPartitionState(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.breaks.ForgetMovedLeases = true
		p.only("move partitions")
		p.idle()
		p.sharers, p.pace, p.duration = 2, 300*time.Millisecond, 6*time.Second
	}, "leases: ")
}
