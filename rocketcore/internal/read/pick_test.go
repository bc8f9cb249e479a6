package read

import (
	"slices"
	"testing"

	"github.com/duolog/duolog/rocketcore/internal/index"
)

func TestBudget(t *testing.T) {
	even := func(tag int64, _ bool) bool { return tag%2 == 0 }
	for name, tc := range map[string]struct {
		options Options
		want    []int64 // of six batches, each with 100 bytes and two records
	}{
		"bytes":               {Options{MaxBytes: 299}, []int64{0, 1}},
		"the reader's limit":  {Options{MaxBytes: 1 << 20}, []int64{0, 1, 2, 3, 4}},
		"too small":           {Options{MaxBytes: 99}, nil},
		"at least one":        {Options{MinOne: true}, []int64{0}},
		"batches":             {Options{MaxBytes: 500, MaxBatches: 3}, []int64{0, 1, 2}},
		"records":             {Options{MaxBytes: 500, MaxRecords: 3}, []int64{0, 1}},
		"skipping is free":    {Options{MaxBytes: 300, Want: even}, []int64{0, 2, 4}},
		"skipping is bounded": {Options{MaxBytes: 500, Want: even, MaxSkipped: 1}, []int64{0, 2}},
	} {
		b := New(Config{MaxBytes: 500}).newBudget(0, tc.options)
		var got []int64
		for tag := range int64(6) {
			wanted, more := b.choose(tag, true, 100)
			if !more {
				break
			}
			if wanted {
				b.took(100, 2)
				got = append(got, tag)
			}
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: batches %v, want %v", name, got, tc.want)
		}
	}
}

func TestAdjacentBatchesShareRead(t *testing.T) {
	at := func(segment uint64, offset uint32, size int) batchLocation {
		return batchLocation{sequence: segment, Entry: index.Entry{Offset: offset, Size: size}}
	}
	for name, tc := range map[string]struct {
		locations []batchLocation
		want      int
	}{
		"adjacent":        {[]batchLocation{at(1, 0, 100), at(1, 100, 100), at(1, 200, 100)}, 3},
		"a small gap":     {[]batchLocation{at(1, 0, 100), at(1, 100+gapBytes, 100)}, 2},
		"a large gap":     {[]batchLocation{at(1, 0, 100), at(1, 101+gapBytes, 100)}, 1},
		"another segment": {[]batchLocation{at(1, 0, 100), at(2, 100, 100)}, 1},
		"backwards":       {[]batchLocation{at(1, 100, 100), at(1, 0, 100)}, 1},
		"too long":        {[]batchLocation{at(1, 0, 40<<10), at(1, 40<<10, 40<<10)}, 1},
		"mostly gaps":     {[]batchLocation{at(1, 0, 10), at(1, 8000, 10), at(1, 16000, 10), at(1, 24000, 10)}, 3},
	} {
		if got := New(Config{ReadAheadBytes: 64 << 10}).together(tc.locations); got != tc.want {
			t.Errorf("%s: %d batches in one read, want %d", name, got, tc.want)
		}
	}
}
