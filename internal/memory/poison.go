package memory

import "sync/atomic"

// poison is set by the linker in binaries that tests run: -X github.com/duolog/duolog/internal/memory.poison=on
var poison string

var poisoned atomic.Bool

func init() { poisoned.Store(raceBuild || poison != "") }

// Poison sets whether every block is overwritten when it is released.
func Poison(on bool) { poisoned.Store(on) }

func overwrite(b []byte) { fill(b, 0xDB) }

// fill uses a few large copies, because the race detector instruments each write.
func fill(b []byte, with byte) {
	b[0] = with
	for n := 1; n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}
