package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// gcPacer controls heap growth between garbage collections. A large heap grows by minPercent. A small heap, the common
// case, grows by garbage bytes; otherwise small requests would trigger dozens of collections per second, each of which
// scans every goroutine. The memory limit always applies.
type pace struct{ leastPercent, mostPercent, garbage uint64 }

var (
	nodePace = pace{leastPercent: 50, mostPercent: 400, garbage: 24 << 20}
	// benchPacer is used by duolog bench, which should leave the CPUs to the broker. Each fetch allocates several MB.
	generatorPace = pace{leastPercent: 100, mostPercent: 1600, garbage: 96 << 20}
)

// percent returns the GC target percentage for a live heap of the given size.
func (p pace) percent(live uint64) int {
	return int(min(max(100*p.garbage/max(live, 1), p.leastPercent), p.mostPercent))
}

var paced sync.Once

// start sets the GC target now and after each collection, unless GOGC is set.
func (p pace) keep() {
	if os.Getenv("GOGC") == "" {
		paced.Do(func() { p.retarget([]metrics.Sample{{Name: "/gc/heap/live:bytes"}}) })
	}
}

func (p pace) retarget(live []metrics.Sample) {
	metrics.Read(live)
	debug.SetGCPercent(p.percent(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*byte), p.retarget, live) // runs after the next collection
}
