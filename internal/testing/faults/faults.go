// Package faults holds the fault injection shared by cluster simulations: fault frequencies, network partitions, and
// disk crashes and errors. All choices are determined by the caller's random source.
package faults

import (
	"math/rand/v2"

	"github.com/duolog/duolog/internal/vfs"
)

// Pick returns a random element of choices.
func Pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// Weights holds the relative frequency of each fault in a list.
type Weights []int

// Weigh randomizes the usual weights, making some faults more frequent and disabling others.
func Weigh(rng *rand.Rand, usual ...int) Weights {
	w := make(Weights, len(usual))
	for i, often := range usual {
		w[i] = often * Pick(rng, 0, 1, 1, 2, 4)
	}
	return w
}

// Next returns the index of a randomly chosen fault.
func (w Weights) Next(rng *rand.Rand) int {
	sum := 0
	for _, weight := range w {
		sum += weight
	}
	n := rng.IntN(max(sum, 1))
	for i, weight := range w {
		n -= weight
		if n < 0 {
			return i
		}
	}
	return 0
}

// Cut is a blocked network direction, from one host to another.
type Cut[H comparable] [2]H

// Isolate partitions a host from all others.
func Isolate[H comparable](host H, all []H) (cuts []Cut[H]) {
	for _, other := range all {
		if other != host {
			cuts = append(cuts, Cut[H]{host, other}, Cut[H]{other, host})
		}
	}
	return cuts
}

// OneWay blocks either the inbound or the outbound traffic between a host and most others.
func OneWay[H comparable](rng *rand.Rand, host H, all []H) (cuts []Cut[H]) {
	inward := rng.IntN(2) == 0
	for _, other := range all {
		switch {
		case other == host || rng.IntN(4) == 0:
		case inward:
			cuts = append(cuts, Cut[H]{other, host})
		default:
			cuts = append(cuts, Cut[H]{host, other})
		}
	}
	return cuts
}

// Split partitions the hosts into two groups.
func Split[H comparable](rng *rand.Rand, all []H) (cuts []Cut[H]) {
	var sides [2][]H
	for _, host := range all {
		side := rng.IntN(2)
		sides[side] = append(sides[side], host)
	}
	for _, host := range sides[0] {
		cuts = append(cuts, Isolate(host, append([]H{host}, sides[1]...))...)
	}
	return cuts
}

// Crash returns a crash point in one of a disk's next operations.
func Crash(rng *rand.Rand, disk *vfs.Fault) vfs.Point {
	at := disk.Count(vfs.AnyKind) + rng.IntN(80)
	return Pick(rng, vfs.Before(at), vfs.After(at), vfs.During(at, rng.IntN(2000)))
}

// Failure returns a rule that fails one of a disk's next operations.
func Failure(rng *rand.Rand) vfs.Rule {
	rule := vfs.Rule{
		Kind: Pick(rng, vfs.AnyKind, vfs.OpWrite, vfs.OpSync, vfs.OpSyncDir, vfs.OpRename, vfs.OpCreate),
		Nth:  1 + rng.IntN(20), Lose: rng.IntN(2) == 0, Done: rng.IntN(4) == 0,
	}
	if rule.Kind == vfs.OpWrite {
		rule.Partial = rng.IntN(300)
	}
	return rule
}
