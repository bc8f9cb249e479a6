package crc32c

import (
	"maps"
	"math/rand/v2"
	"testing"
)

func TestForceAndCorrections(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		b, seed := make([]byte, 4+rng.IntN(300)), rng.Uint32()
		for i := range b {
			b[i] = byte(rng.Uint32())
		}
		want := rng.Uint32()
		Force(seed, b, rng.IntN(len(b)-3), want)
		if Update(seed, b) != want {
			t.Fatalf("forced checksum %08x, want %08x", Update(seed, b), want)
		}
		if got := maps.Collect(Corrections(seed, b, want)); len(got) != 0 {
			t.Fatalf("corrections of intact bytes: %v", got)
		}
		at, mask := rng.IntN(len(b)), byte(1+rng.IntN(255))
		b[at] ^= mask
		if got := maps.Collect(Corrections(seed, b, want)); !maps.Equal(got, map[int]byte{at: mask}) {
			t.Fatalf("corrections %v, want %#x at %d", got, mask, at)
		}
	}
}
