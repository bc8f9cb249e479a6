//go:build exact

package sim

import "runtime"

// seedRuntime seeds the random choices of the ./exact runtime. Only the first seed of a process replays exactly.
func seedRuntime(seed uint64) { runtime.SeedBubbles(seed) }
