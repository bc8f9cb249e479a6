package checkpoint

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Keys use a small alphabet that includes the lowest and highest byte, so that many share a prefix or are prefixes of
// others.
func TestRecordsAreSorted(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		keys := map[string]bool{}
		for range r.IntN(3000) {
			key := strings.Repeat("p", int(seed%3)*10)
			for range r.IntN(2 * sortLevels) {
				key += []string{"\x00", "\x00", "\x00", "a", "\xff", "long"}[r.IntN(6)]
			}
			keys[key] = true
		}
		var records []record
		for key := range keys {
			records = append(records, record{[]byte(key), []byte(key)})
		}
		sortRecords(records, make([]record, len(records)), 0, sortLevels)
		for i, want := range slices.Sorted(maps.Keys(keys)) {
			if got := records[i]; string(got.key) != want || string(got.value) != want {
				t.Fatalf("seed %d: record %d is %q, want %q", seed, i, got, want)
			}
		}
	}
}
