package memory

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// TestCopyColdMatchesCopy compares with copy for every source and destination alignment within a cache line.
func TestColdCopiesAreCopies(t *testing.T) {
	const room = 2 * coldFrom
	src := make([]byte, room)
	for i, r := 0, rand.New(rand.NewPCG(1, 2)); i < len(src); i++ {
		src[i] = byte(1 + r.IntN(255))
	}
	for at := range 64 {
		for _, size := range []int{0, 1, coldFrom - 1, coldFrom, coldFrom + 1, coldFrom + 63, coldFrom + 64, coldFrom + 1000} {
			from := src[at*7%64:]
			got, want := make([]byte, room), make([]byte, room)
			copy(want[at:at+size], from)
			if n := CopyCold(got[at:at+size], from); n != size || !bytes.Equal(got, want) {
				t.Fatalf("%d bytes to place %d: %d are copied, or others", size, at, n)
			}
			clear(got)
			if n := CopyCold(got[at:], from[:size]); n != size || !bytes.Equal(got, want) {
				t.Fatalf("%d bytes to place %d of more room: %d are copied, or others", size, at, n)
			}
			if size < coldFrom {
				continue
			}
			clear(got)
			if copyPastCaches(got[at:at+size], from[:size]); !bytes.Equal(got, want) { // CopyCold skips this in race builds
				t.Fatalf("%d bytes past the caches to place %d differ", size, at)
			}
		}
	}
}
