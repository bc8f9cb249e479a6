package resources

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// GCPacer controls heap growth between garbage collections. A large heap grows by minPercent. A small heap, the common
// case, grows by garbage bytes; otherwise small requests would trigger dozens of collections per second, each of which
// scans every goroutine. The memory limit always applies.
type GCPacer struct{ minPercent, maxPercent, garbage uint64 }

var (
	nodePacer = GCPacer{minPercent: 50, maxPercent: 400, garbage: 24 << 20}
	// BenchPacer is used by duolog bench, which should leave the CPUs to the broker. Each fetch allocates several MB.
	BenchPacer = GCPacer{minPercent: 100, maxPercent: 1600, garbage: 96 << 20}
)

// percent returns the GC target percentage for a live heap of the given size.
func (p GCPacer) percent(live uint64) int {
	return int(min(max(100*p.garbage/max(live, 1), p.minPercent), p.maxPercent))
}

var paced sync.Once

// Start sets the GC target now and after each collection, unless GOGC is set.
func (p GCPacer) Start() {
	if os.Getenv("GOGC") == "" {
		paced.Do(func() { p.retarget([]metrics.Sample{{Name: "/gc/heap/live:bytes"}}) })
	}
}

func (p GCPacer) retarget(live []metrics.Sample) {
	metrics.Read(live)
	debug.SetGCPercent(p.percent(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*byte), p.retarget, live) // runs after the next collection
}
