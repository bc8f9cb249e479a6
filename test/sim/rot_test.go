package sim

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func rotOnly(p *Profile) {
	p.only("rot")
	p.idle()
	p.producers, p.updaters, p.duration, p.pace = 1, 1, 6*time.Second, 500*time.Millisecond
}

func TestSimRepairsBitRot(t *testing.T) {
	for _, small := range []bool{false, true} {
		p := NewProfile(1)
		rotOnly(p)
		p.smallSegments = small
		if r := simulate(t, 1, p); len(r.Violations) > 0 {
			t.Error(formatTrace(r))
		}
	}
}

// TestSimRotsPacks fails if simulations stop producing packs, or bit rot stops hitting them.
func TestSimRotsPacks(t *testing.T) {
	for seed := uint64(1); seed <= 10; seed++ {
		p := NewProfile(seed)
		rotOnly(p)
		p.smallSegments, p.duration = true, 10*time.Second
		r := simulate(t, seed, p)
		if len(r.Violations) > 0 {
			t.Fatalf("seed %d: %s", seed, formatTrace(r))
		}
		if slices.ContainsFunc(r.Events, func(e string) bool { return strings.Contains(e, " of pack ") }) {
			return
		}
	}
	t.Error("no pack was hit")
}

func TestSimDetectsMissingRepair(t *testing.T) {
	expectDetection(t, func(p *Profile) {
		rotOnly(p)
		p.noRepair, p.recoveryTimeout = true, 20*time.Second
	}, "is still corrupt", "KAFKA_STORAGE_ERROR")
}
