package raftlog

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/internal/vfs"
)

// simProfile holds the parameters of a simulation, derived from its seed.
type simProfile struct {
	voters          int
	options         Options
	conditions      simConditions
	diskTime        time.Duration // duration of a sync without faults
	duration        time.Duration // duration of the fault phase
	pace            time.Duration // maximum time between two faults
	downtime        time.Duration // maximum time before a crashed replica restarts
	convergeTimeout time.Duration // time allowed for convergence after the faults
	clients         int
	window          int            // commands in flight per client
	think           time.Duration  // maximum pause between a client's batches
	body            int            // maximum size of an ordinary command
	weights         faults.Weights // of simFaults
	losses          []vfs.Loss     // allowed kinds of data loss in a machine crash; empty allows all
	logLevel        slog.Level

	// Deliberate faults. A simulation with one of them must fail.
	faults  injectedFaults
	noDedup bool
	amnesia bool
}

func newSimProfile(seed uint64) *simProfile {
	rng := rand.New(rand.NewPCG(seed, 0))
	p := &simProfile{
		voters:          faults.Pick(rng, 3, 3, 5),
		diskTime:        faults.Pick(rng, 0, 100*time.Microsecond, 2*time.Millisecond, 10*time.Millisecond),
		duration:        8*time.Second + time.Duration(rng.Int64N(int64(12*time.Second))),
		pace:            faults.Pick(rng, 200*time.Millisecond, 600*time.Millisecond, 2*time.Second),
		downtime:        faults.Pick(rng, 200*time.Millisecond, time.Second, 4*time.Second),
		convergeTimeout: 90 * time.Second,
		clients:         2 + rng.IntN(3),
		window:          faults.Pick(rng, 1, 4, 8),
		think:           faults.Pick(rng, 20*time.Millisecond, 100*time.Millisecond, 300*time.Millisecond),
		body:            faults.Pick(rng, 120, 1500, 5000),
		logLevel:        slog.LevelInfo,
		conditions: simConditions{
			loss: faults.Pick(rng, 0, 0.01, 0.05), duplicate: faults.Pick(rng, 0, 0.02),
			corrupt: faults.Pick(rng, 0, 0.002), reorder: rng.IntN(2) == 0,
			minDelay: 200 * time.Microsecond,
			maxDelay: faults.Pick(rng, time.Millisecond, 5*time.Millisecond, 20*time.Millisecond),
		},
		options: Options{
			Flush:         faults.Pick(rng, FlushSync, FlushSync, FlushAsync),
			FlushInterval: faults.Pick(rng, 50*time.Millisecond, 200*time.Millisecond),
			SegmentBytes:  64 << 10, SpareSegments: faults.Pick(rng, -1, 1, 2),
			TailBytes:    faults.Pick[int64](rng, 4<<10, 64<<10, 1<<20),
			CommandBytes: 40 << 10, BundleBytes: faults.Pick(rng, 256, 1<<10, 8<<10), BundleWeight: 1000,
			RoundBytes: faults.Pick(rng, 4<<10, 64<<10), OverlapBytes: faults.Pick(rng, 1<<10, 512<<10),
			ProposalBytes:   faults.Pick[int64](rng, 40<<10, 1<<20),
			ApplyBytes:      faults.Pick[int64](rng, 4<<10, 1<<20),
			CheckpointBytes: faults.Pick[int64](rng, 4<<10, 16<<10, 64<<10),
			HashInterval:    faults.Pick(rng, 4, 16, 64), InflightMessages: faults.Pick(rng, 1, 2, 8),
			MessageBytes:           faults.Pick(rng, 2<<10, 64<<10),
			SnapshotBytesPerSecond: faults.Pick[int64](rng, -1, 512<<10), Foreground: rng.IntN(4) > 0,
		},
	}
	var usual []int
	for _, f := range simFaults {
		usual = append(usual, f.weight)
	}
	p.weights = faults.Weigh(rng, usual...)
	return p.withDefaults()
}

// withDefaults lets the simulation read options that the log would fill in.
func (p *simProfile) withDefaults() *simProfile {
	p.options = p.options.WithDefaults()
	return p
}

// only enables the named faults and disables all others.
func (p *simProfile) only(names ...string) {
	for i, f := range simFaults {
		p.weights[i] = 0
		for _, name := range names {
			if f.name == name {
				p.weights[i] = 1
			}
		}
	}
}

func (p *simProfile) String() string {
	return fmt.Sprintf(
		"%d voters, flush %s, disk %v, segments of %d, checkpoints every %d, bundles of %d, hash every %d, "+
			"%d clients with %d commands, network %+v, faults for %v at most %v apart",
		p.voters, p.options.Flush, p.diskTime, p.options.SegmentBytes, p.options.CheckpointBytes, p.options.BundleBytes,
		p.options.HashInterval, p.clients, p.window, p.conditions, p.duration, p.pace)
}

// powerLoss picks the data loss of a machine crash.
func (p *simProfile) powerLoss(random uint64) vfs.Loss {
	all := p.losses
	if all == nil {
		all = vfs.AllLosses(random)
	}
	return all[random%uint64(len(all))]
}

// loss picks the data loss of an unplanned crash. In sync mode it may be of any kind. In async mode a machine crash
// would force the replica's replacement, which only faults that check mayLose may do.
func (p *simProfile) loss(random uint64) vfs.Loss {
	if p.options.Flush == FlushAsync || random%3 == 0 {
		return vfs.ProcessCrash
	}
	return p.powerLoss(random / 3)
}

// failureLoss picks the data loss of a restart after a failed write or sync. If only the process restarts, the kernel
// still shows pages that it failed to write.
func (p *simProfile) failureLoss(random uint64) vfs.Loss { return p.powerLoss(random) }
