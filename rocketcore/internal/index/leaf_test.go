package index

import (
	"math/bits"
	"testing"
)

func TestSearchFromAnyGuess(t *testing.T) {
	for n := range 70 {
		for want := range n + 1 {
			for guess := range n + 1 {
				looks := 0
				got := searchFrom(n, guess, func(i int) bool {
					looks++
					if i < 0 || i >= n {
						t.Fatalf("a look at %d of %d", i, n)
					}
					return i >= want
				})
				if got != want || guess == want && looks > 2 || looks > 2*bits.Len(uint(n))+1 {
					t.Fatalf("of %d, from %d: %d after %d looks, want %d", n, guess, got, looks, want)
				}
			}
		}
	}
}
