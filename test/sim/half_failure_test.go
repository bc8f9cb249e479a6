package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// halfFailureProfile returns a profile whose only fault is a half failure, under a light load.
func halfFailureProfile(seed uint64, f *halfFailure) *Profile {
	p := NewProfile(seed)
	p.only()
	p.think, p.smallSegments = time.Second, false
	p.halfFailure, p.extraDisk, p.episodes = f, f.extraDisk, 1+int(seed%2)
	return p
}

// TestSimHalfFailures takes the kinds of half failure in turn. By default it runs six of them, with few clients.
func TestSimHalfFailures(t *testing.T) {
	for seed := *first; seed < *first+uint64(max(*seeds, 6)); seed++ {
		f := &halfFailures[(seed-1)%uint64(len(halfFailures))]
		t.Run(fmt.Sprint(seed, " ", f.name), func(t *testing.T) {
			p := halfFailureProfile(seed, f)
			if *seeds <= defaultSeeds {
				p.idle()
				p.producers = 1
			}
			if r := simulate(t, seed, p); len(r.Violations) > 0 {
				t.Error(formatTrace(r))
			}
		})
	}
}

// TestSimDetectsUnfitLeaders makes the nodes ignore their problems.
func TestSimDetectsUnfitLeaders(t *testing.T) {
	for i := range halfFailures[:4] {
		t.Run(halfFailures[i].name, func(t *testing.T) {
			p := halfFailureProfile(2, &halfFailures[i])
			p.idle()
			p.fitnessFaults.AlwaysFit = true
			expectViolation(t, simulate(t, 2, p), "unavailable 15s after the onset")
		})
	}
}

// TestSimDetectsFlapping hands leadership back to a node as soon as its intermittent fault pauses.
func TestSimDetectsFlapping(t *testing.T) {
	p := halfFailureProfile(1, &halfFailures[0])
	p.idle()
	p.fitnessFaults.NoProbation = true
	expectViolation(t, simulate(t, 1, p), "leadership flaps")
}

func expectViolation(t *testing.T, r *Report, reason string) {
	t.Helper()
	if !slices.ContainsFunc(r.Violations, func(v string) bool { return strings.Contains(v, reason) }) {
		t.Errorf("no violation contains %q:\n%s", reason, formatTrace(r))
	}
}
