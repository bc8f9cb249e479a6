package reverse

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// randomLedger notes runs with gaps on both sides. It returns the local and remote offset of each record.
func randomLedger(seed uint64, runs int) (l ledger, local, remote []int64) {
	random := rand.New(rand.NewPCG(seed, 0))
	l = newLedger(100)
	for range runs {
		first := l.Next + random.Int64N(3)
		r := run{first, first + 1 + random.Int64N(5)}
		if random.IntN(50) == 0 {
			l.Scanned++ // a record of another producer
		}
		l.note(r, l.Scanned)
		for offset := r.First; offset < r.End; offset++ {
			local, remote = append(local, offset), append(remote, l.Scanned)
			l.Scanned++
		}
	}
	return l, local, remote
}

func TestLedgerLocatesOffsetsInBoundedSpace(t *testing.T) {
	for seed := range uint64(10) {
		l, local, remote := randomLedger(seed, 2000)
		if size := len(l.encode()); len(l.Spans) > maxSpans || size > 1500 {
			t.Fatalf("seed %d: the ledger has %d spans and %d bytes", seed, len(l.Spans), size)
		}
		for offset := l.Base + 1; offset <= l.Next; offset++ {
			next, _ := slices.BinarySearch(local, offset)
			want := l.Base
			if next > 0 {
				want = remote[next-1] + 1
			}
			got, within := l.locate(offset)
			if within != nil && within.Kind == counted {
				end, _ := slices.BinarySearch(local, within.LocalEnd)
				got = within.RemoteEnd - int64(end-next)
			} else if within != nil {
				got = min(max(want, within.Remote), within.RemoteEnd)
			}
			if got != want {
				t.Fatalf("seed %d: offset %d is at %d (%+v), want %d", seed, offset, got, within, want)
			}
			if within != nil && within.LocalEnd-within.Local > 20+(l.Next-offset)/2 {
				t.Fatalf("seed %d: translating offset %d of %d reads %+v", seed, offset, l.Next, within)
			}
		}
	}
}

func TestLedgerTruncation(t *testing.T) {
	whole, local, remote := randomLedger(1, 500)
	for end := whole.Base; end <= whole.Scanned; end++ {
		l := whole.clone()
		cut := l.truncate(end)
		kept, _ := slices.BinarySearch(remote, l.Scanned)
		if copied, _ := slices.BinarySearch(local, l.Next); copied != kept || (l.Scanned < end) != (cut != nil) {
			t.Fatalf("at %d: %d records count as copied, and the source has %d below %d", end, copied, kept, l.Scanned)
		}
	}
}

func TestLedgerEncoding(t *testing.T) {
	l, _, _ := randomLedger(1, 300)
	l.Pending = []run{{l.Next + 1, l.Next + 3}, {l.Next + 5, l.Next + 6}}
	l.Unmatched, l.Late, l.Lost, l.Foreign, l.Duplicates = 1, 2, 3, 4, 5
	l.Producer.ID, l.Producer.Epoch, l.Producer.Sequence = 1<<40, 6, 7
	encoded := l.encode()
	got, err := decodeLedger(encoded)
	must.OK(t, err)
	if !reflect.DeepEqual(got, l) {
		t.Errorf("got %+v, want %+v", got, l)
	}
	for size := range len(encoded) {
		if _, err := decodeLedger(encoded[:size]); err == nil {
			t.Errorf("the first %d bytes decode", size)
		}
	}
}
