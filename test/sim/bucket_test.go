package sim

import "testing"

// TestSimTiered runs the workload on tiered topics and a faulty bucket, across leader changes and replaced disks.
func TestSimTiered(t *testing.T) {
	for seed := *first; seed < *first+uint64(*seeds); seed++ {
		p := NewProfile(seed)
		if *seeds <= defaultSeeds {
			p.only("kill", "power", "stop", "wipe")
		}
		p.tiered, p.smallSegments, p.updaters = true, true, 0
		if r := simulate(t, seed, p); len(r.Violations) > 0 {
			t.Errorf("seed %d: %s", seed, formatTrace(r))
		}
	}
}
