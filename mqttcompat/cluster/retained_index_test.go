package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// The index grows beyond several chunks, and then shrinks until it is empty.
func TestRetainedIndexMatchesMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	randomName := func() string { return fmt.Sprint(r.IntN(4 * maxChunk)) }
	var index retainedIndex
	sizes := map[string]int{}
	for _, percentSet := range []int{100, 50, 10, 0} {
		for range 40 * maxChunk {
			name := randomName()
			if r.IntN(100) < percentSet {
				sizes[name] = 1 + r.IntN(100)
				index.set(retainedEntry{name: name, size: sizes[name]})
				continue
			}
			if index.remove(name) != (sizes[name] > 0) {
				t.Fatalf("removal of %s with size %d", name, sizes[name])
			}
			delete(sizes, name)
		}
		from, total := randomName(), 0
		var got []string
		for e := range index.from(from) {
			got = append(got, e.name)
		}
		for _, size := range sizes {
			total += size
		}
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(sizes)), func(name string) bool { return name < from })
		if !slices.Equal(got, want) || index.count != len(sizes) || index.bytes != int64(total) {
			t.Errorf("%d%% set: %d names from %s, want %d; %d bytes, want %d", percentSet, len(got), from, len(want),
				index.bytes, total)
		}
	}
}
