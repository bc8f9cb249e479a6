package raftlog

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/layout"
)

// rotDisk flips a bit in old data of a stopped replica. The replica may fail at startup, when it reads the data, or
// never, but it must not serve wrong data. It is then replaced like a replica that lost entries.
func (w *simWorld) rotDisk(rng *rand.Rand) {
	n := w.victim(rng)
	if n == nil || !w.mayLose(1) {
		return
	}
	n.die(simDown, func() {
		n.reboot(vfs.ProcessCrash)
		name, ok := randomOf(rng, n.oldFiles())
		if !ok {
			return
		}
		size, err := n.disk.Size(name)
		if err != nil || size == 0 {
			return
		}
		at, bit := rng.Int64N(size), uint(rng.IntN(8))
		w.event("%s: bit %d of byte %d of %s flips: %v", n, bit, at, name, n.disk.FlipBit(name, at, bit))
		n.corrupt.Store(true)
	})
	w.later(n.start)
}

// oldFiles lists a replica's files except its newest segments, where a flipped bit is indistinguishable from a torn
// write.
func (n *simNode) oldFiles() (files []string) {
	dir := fmt.Sprintf("replica-%d", n.id)
	files = append(files, path.Join(dir, layout.CurrentFile))
	generations, _ := n.disk.List(dir)
	for _, generation := range generations {
		for _, sub := range []string{"log", "ckpt"} {
			names, _ := n.disk.List(path.Join(dir, generation, sub)) // empty for a regular file
			slices.SortFunc(names, func(a, b string) int { return cmp.Compare(segmentSequence(a), segmentSequence(b)) })
			for i, name := range names {
				if i < len(names)-1 || sub == "ckpt" {
					files = append(files, path.Join(dir, generation, sub, name))
				}
			}
		}
	}
	return files
}

// segmentSequence returns the sequence part of a segment's name, for sorting by creation. Other files sort first.
func segmentSequence(name string) string {
	_, sequence, ok := strings.Cut(strings.TrimSuffix(name, ".log"), "-")
	if !ok || !strings.HasSuffix(name, ".log") {
		return ""
	}
	return sequence
}

// replaceCorrupt replaces all replicas with corrupt disks once the fault phase is over.
func (w *simWorld) replaceCorrupt() {
	for _, n := range w.allNodes() {
		if n.corrupt.Load() {
			w.repair(n)
		}
	}
}
