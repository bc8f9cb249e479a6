package main

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// A large heap grows by half between collections. A small one, which is the rule, grows by leastGarbage: else small requests would start a
// collection, which scans every goroutine, dozens of times a second. The memory limit holds in any case.
const (
	leastGCPercent = 50
	mostGCPercent  = 400
	leastGarbage   = 24 << 20
)

// gcPercent is the collector's target for a live heap of so many bytes.
func gcPercent(live uint64) int {
	return int(min(max(100*leastGarbage/max(live, 1), leastGCPercent), mostGCPercent))
}

// paceCollector sets the target now and after each collection.
var paceCollector = sync.OnceFunc(func() { retarget([]metrics.Sample{{Name: "/gc/heap/live:bytes"}}) })

func retarget(live []metrics.Sample) {
	metrics.Read(live)
	debug.SetGCPercent(gcPercent(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*byte), retarget, live) // the next collection finds it unreachable
}
