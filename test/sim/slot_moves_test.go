package sim

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/service/coordinator"
)

// coordinatorsOnly keeps the clients that depend on coordinators.
func (p *Profile) coordinatorsOnly() {
	p.idle()
	p.producers, p.members, p.consumers, p.transactors, p.processors = 1, 2, 2, 1, 2
	p.think, p.pace, p.downtime = 200*time.Millisecond, time.Second, 200*time.Millisecond
}

// TestSimSlotMoves crashes nodes after every step of a slot move. It runs seeds until each step was hit, and at least a
// quarter of -sim.seeds.
func TestSimSlotMoves(t *testing.T) {
	missed := map[string]bool{}
	for _, step := range coordinator.SlotMoveSteps {
		missed[step] = true
	}
	for run := 0; run < *seeds/4 || len(missed) > 0; run++ {
		seed := *first + uint64(run)
		if run > *seeds+30 {
			t.Fatalf("no crash came after the steps %v", missed)
		}
		p := NewProfile(seed)
		p.only("move slots", "crash slot move")
		p.coordinatorsOnly()
		p.duration, p.mqtt = 20*time.Second, seed%2 == 1
		r := simulate(t, seed, p)
		if len(r.Violations) > 0 {
			t.Fatalf("seed %d: %s", seed, formatTrace(r))
		}
		events := strings.Join(r.Events, "\n")
		maps.DeleteFunc(missed, func(step string, _ bool) bool {
			return strings.Contains(events, "crash after step "+step)
		})
	}
}

func TestSimDetectsLostSlotState(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		p.breaks.SkipImports = true
		p.only("move slots")
		p.idle()
		p.producers, p.pace, p.duration = 1, 500*time.Millisecond, 6*time.Second
	}, "committed: ")
}
