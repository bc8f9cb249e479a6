package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// A pace says how a heap grows between collections. A large one grows by leastPercent. A small one, which is the rule, grows by garbage: else small
// requests would start a collection, which scans every goroutine, dozens of times a second. The memory limit holds in any case.
type pace struct{ leastPercent, mostPercent, garbage uint64 }

var (
	nodePace = pace{leastPercent: 50, mostPercent: 400, garbage: 24 << 20}
	// generatorPace is that of duolog bench, which shall leave the processors to the broker. A fetch brings it some MB of garbage.
	generatorPace = pace{leastPercent: 100, mostPercent: 1600, garbage: 96 << 20}
)

// percent is the collector's target for a live heap of so many bytes.
func (p pace) percent(live uint64) int {
	return int(min(max(100*p.garbage/max(live, 1), p.leastPercent), p.mostPercent))
}

var paced sync.Once

// keep sets the target now and after each collection, unless GOGC says what it is.
func (p pace) keep() {
	if os.Getenv("GOGC") == "" {
		paced.Do(func() { p.retarget([]metrics.Sample{{Name: "/gc/heap/live:bytes"}}) })
	}
}

func (p pace) retarget(live []metrics.Sample) {
	metrics.Read(live)
	debug.SetGCPercent(p.percent(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*byte), p.retarget, live) // the next collection finds it unreachable
}
