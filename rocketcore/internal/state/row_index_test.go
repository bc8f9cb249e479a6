package state

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// Keys are added in half of the rounds and removed in the other half, so that pages fill, empty and are reused.
func TestRowIndexMatchesMap(t *testing.T) {
	const keys = 5 * pageKeys
	const late = inlineRows - 5000 // half of the row IDs from here on are too large to inline
	inRow := func(k int) (int, int) { return k / pageKeys, k % pageKeys }
	for name, c := range map[string]struct {
		split     func(int) (int, int)
		first     uint32 // row ID
		mostPages int
	}{
		"without pages":              {nil, 0, 0},
		"with pages":                 {inRow, 0, keys / pageKeys},
		"without pages, late places": {nil, late, keys},
		"with pages, late places":    {inRow, late, keys / pageKeys},
	} {
		t.Run(name, func(t *testing.T) {
			r, p, want := rand.New(rand.NewPCG(1, 0)), rowIndex[int]{split: c.split, of: map[int]rowOrPage{}},
				map[int]uint32{}
			for turn := range uint32(10_000) {
				k, filling := r.IntN(keys), turn/500%2 == 0
				rowID, there := want[k]
				if got, ok := p.get(k); got != rowID || ok != there {
					t.Fatalf("turn %d: key %d has place %d, %v; want %d, %v", turn, k, got, ok, rowID, there)
				}
				switch {
				case filling && !there:
					want[k] = c.first + turn
					p.add(k, want[k])
				case !filling && there:
					p.remove(k)
					delete(want, k)
				}
				if got := slices.Sorted(p.all()); p.count != len(want) ||
					!slices.Equal(got, slices.Sorted(maps.Values(want))) {
					t.Fatalf("turn %d: %d keys have the places %v, want %v", turn, p.count, got, want)
				}
			}
			if len(p.pages) > c.mostPages {
				t.Errorf("%d pages were made for %d keys", len(p.pages), keys)
			}
		})
	}
}
