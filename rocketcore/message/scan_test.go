package message

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"
)

// someRecords returns records with varints of one to four bytes in every field, null and empty fields, and timestamps
// inside and outside a topic's bounds.
func someRecords(rng *rand.Rand) []Record {
	some := func() []byte {
		if n := []int{-1, 0, 5, 63, 64, 300, 9000}[rng.IntN(7)]; n >= 0 {
			return make([]byte, n)
		}
		return nil
	}
	records := make([]Record, 1+rng.IntN(6))
	for i := range records {
		r := &records[i]
		r.Key, r.Value, r.Timestamp = some(), some(),
			goldenTime+[]int64{0, 1, -70, 1000, -1000, 1001, -1001, 1 << 20, -1 << 20, -goldenTime - 1}[rng.IntN(10)]
		for range max(rng.IntN(5)-2, 0) {
			r.Headers = append(r.Headers, Header{[]string{"", "trace", "trace", "TAGS"}[rng.IntN(4)], some()})
		}
		if rng.IntN(200) == 0 {
			r.Value = make([]byte, shortMax)
		}
	}
	return records
}

// CheckRecords agrees with the decoded records on both its fast and slow paths, also when a byte of the batch is wrong.
func TestCheckRecordsMatchesDecoding(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	for round := range 20_000 {
		b := Build(someRecords(rng), BuildOptions{})
		if round%2 == 1 {
			at := BatchHeaderBytes + rng.IntN(min(len(b)-BatchHeaderBytes, 400))
			b[at] ^= 1 << rng.IntN(8)
		}
		rules := RecordRules{
			Now: goldenTime, RequireKeys: rng.IntN(4) == 0, Limits: Limits{MaxHeaders: 1 + rng.IntN(8)},
		}
		if rng.IntN(3) == 0 {
			rules.BeforeMax, rules.AfterMax = time.Second, time.Second
		}
		got, err := b.CheckRecords(rules)
		records, broken := b.Records(rules.Limits)
		want, rejected := Checked{MaxTimestamp: -1, ExpandedBytes: len(b) - BatchHeaderBytes}, 0
		for _, r := range records {
			want.MaxTimestamp = max(want.MaxTimestamp, r.Timestamp)
			if r.Key == nil {
				want.NullKeys++
			}
			for _, h := range r.Headers {
				want.SystemNames = want.SystemNames || userNames[h.Key]
			}
			if rules.RequireKeys && r.Key == nil ||
				rules.AfterMax > 0 && r.Timestamp != -1 && max(r.Timestamp-goldenTime, goldenTime-r.Timestamp) > 1000 {
				rejected++
			}
		}
		list, listed := errors.AsType[*RecordsError](err)
		switch {
		case broken != nil:
			if err == nil || listed {
				t.Fatalf("round %d: %v, but the records cannot be read: %v", round, err, broken)
			}
		case rejected > 0:
			if !listed || len(list.Records) != rejected {
				t.Fatalf("round %d: %v, want a list of %d records", round, err, rejected)
			}
		case err != nil || got != want:
			t.Fatalf("round %d: %+v, %v; want %+v", round, got, err, want)
		}
	}
}
