package crc32c

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

func TestCombineEqualsSumOfBoth(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		buf := make([]byte, rng.IntN(70_000))
		for i := range buf {
			buf[i] = byte(rng.Uint32())
		}
		cut := 0
		if len(buf) > 0 {
			cut = rng.IntN(len(buf) + 1)
		}
		want := Sum(buf)
		if got := Combine(Sum(buf[:cut]), Sum(buf[cut:]), len(buf)-cut); got != want {
			t.Fatalf("combine at %d of %d: %08x, want %08x", cut, len(buf), got, want)
		}
		if got := Sum(buf[:cut], buf[cut:]); got != want {
			t.Fatalf("sum of two at %d of %d: %08x, want %08x", cut, len(buf), got, want)
		}
	}
}

func TestKnownValue(t *testing.T) {
	if got := Sum([]byte("123456789")); got != 0xe3069283 { // the check value of CRC-32/ISCSI
		t.Fatalf("got %08x", got)
	}
}

func BenchmarkCombine(b *testing.B) {
	for b.Loop() {
		Combine(0x12345678, 0x9abcdef0, 1<<20-17)
	}
}

// Update matches the standard library for every length around the folding steps, every alignment and a nonzero initial
// checksum.
func TestUpdateAgreesWithTheStandardLibrary(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	buf := make([]byte, 3<<20)
	for i := range buf {
		buf[i] = byte(rng.Uint32())
	}
	lengths := []int{1<<20 - 1, 1 << 20, 1<<20 + 1023, 1<<20 + 1024, 2<<20 + 77}
	for n := range 2400 {
		lengths = append(lengths, n)
	}
	for _, n := range lengths {
		before, b := rng.Uint32(), buf[rng.IntN(64):][:n]
		if got, want := Update(before, b), crc32.Update(before, table, b); got != want {
			t.Fatalf("%d bytes after %08x: %08x, want %08x", n, before, got, want)
		}
	}
}

// BenchmarkUpdate processes more data than the CPU caches hold, as a node does.
func BenchmarkUpdate(b *testing.B) {
	all := bytes.Repeat([]byte("not zero"), 16<<20)
	for _, size := range []int{1 << 10, 1 << 20} {
		for name, update := range map[string]func(uint32, []byte) uint32{
			"ours": Update, "standard": func(c uint32, p []byte) uint32 { return crc32.Update(c, table, p) },
		} {
			b.Run(fmt.Sprint(size, "/", name), func(b *testing.B) {
				b.SetBytes(int64(size))
				for at := 0; b.Loop(); at = (at + size) % len(all) {
					update(0, all[at:at+size])
				}
			})
		}
	}
}
