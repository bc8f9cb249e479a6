package read

import (
	"errors"
	"slices"
	"testing"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// tieredView has evicted offsets from 10, compacted ones from 20, and the log from 30 to 40.
func tieredView() *View {
	return &View{
		ID: 7, Incarnation: 1, Start: 10, Logged: 30, End: 40, Total: 4000, Trimmed: 1000, Kept: 3000,
		Evicted: state.Eviction{Until: 20, Before: 2000}, Compacted: state.Compacted{Until: 30},
		Remote: &state.Remote{Ranges: []*tiered.Range{
			{From: 5, To: 15, Term: 2, Before: 500, Bytes: 1000, FirstTime: 100, LastTime: 190},
			{From: 15, To: 25, Term: 4, Before: 1500, Bytes: 1000, FirstTime: 200, LastTime: 290},
			{From: 25, To: 35, Term: 4, Before: 2500, Bytes: 1000, FirstTime: 300, LastTime: 390},
		}},
		Leaderships: state.Leaderships{{Term: 6, First: 100}, {Term: 8, First: 200}},
	}
}

func TestTierSelection(t *testing.T) {
	rd := New(Config{})
	for _, tc := range []struct {
		view   *View
		offset message.Offset
		first  int
	}{
		{tieredView(), 10, inRemote}, {tieredView(), 19, inRemote},
		{tieredView(), 20, inCompacted}, {tieredView(), 29, inCompacted},
		{tieredView(), 30, inLog}, {tieredView(), 40, inLog},
		{tieredView().Local(), 20, inCompacted},
		{&View{Start: 10, Logged: 10, End: 40}, 10, inLog},
	} {
		if got := rd.tiersFrom(tc.view, tc.offset); !slices.Equal(got, rd.tiers[tc.first:]) {
			t.Errorf("offset %d of a view from %d begins in %T", tc.offset, tc.view.Start, got[0])
		}
	}
}

// fixedShard is a Shard with one queue.
type fixedShard struct {
	Shard
	now     Boundaries
	deleted bool
}

func (s *fixedShard) Boundaries(message.Queue) (Boundaries, bool) { return s.now, !s.deleted }

func TestStaleViews(t *testing.T) {
	const offset = 32
	for name, tc := range map[string]struct {
		change         func(*fixedShard)
		moved, leftLog bool
	}{
		"unchanged":                  {func(*fixedShard) {}, false, false},
		"deleted":                    {func(s *fixedShard) { s.deleted = true }, true, false},
		"recreated":                  {func(s *fixedShard) { s.now.ID++ }, true, false},
		"restored from a snapshot":   {func(s *fixedShard) { s.now.Incarnation++ }, true, false},
		"trimmed up to the offset":   {func(s *fixedShard) { s.now.Start = offset }, false, false},
		"trimmed past the offset":    {func(s *fixedShard) { s.now.Start = offset + 1 }, true, false},
		"compacted up to the offset": {func(s *fixedShard) { s.now.CompactedUntil = offset }, false, true},
		"compacted past the offset":  {func(s *fixedShard) { s.now.CompactedUntil = offset + 1 }, true, true},
		"evicted up to the offset":   {func(s *fixedShard) { s.now.EvictedUntil = offset }, false, true},
		"evicted past the offset":    {func(s *fixedShard) { s.now.EvictedUntil = offset + 1 }, true, true},
	} {
		shard := &fixedShard{now: Boundaries{ID: 7, Incarnation: 1, Start: 10, CompactedUntil: 30, EvictedUntil: 20}}
		tc.change(shard)
		rd, v := New(Config{Shard: shard}), tieredView()
		if moved, leftLog := rd.Moved(v, offset), rd.leftLog(v); moved != tc.moved || leftLog != tc.leftLog {
			t.Errorf("%s: moved %t, left the log %t", name, moved, leftLog)
		}
	}
}

// The reader has no object store, so these queries would fail if they read an object.
func TestRemoteQueriesReadNoObject(t *testing.T) {
	rd, v := New(Config{}), tieredView()
	for _, tc := range []struct {
		offset      message.Offset
		time, bytes int64
	}{{10, 150, 1000}, {14, 190, 1400}, {15, 200, 1500}} {
		time, _, timeErr := rd.LoggedAt(t.Context(), v, tc.offset)
		bytes, bytesErr := rd.BytesBefore(t.Context(), v, tc.offset)
		if err := errors.Join(timeErr, bytesErr); err != nil || time != tc.time || bytes != tc.bytes {
			t.Errorf("offset %d: time %d, %d bytes before, %v", tc.offset, time, bytes, err)
		}
	}
	for limit, want := range map[int64]message.Offset{2900: 10, 2500: 15, 2001: 15} {
		if got, err := rd.KeptBySize(v, limit); err != nil || got != want {
			t.Errorf("a limit of %d bytes keeps offset %d, want %d: %v", limit, got, want, err)
		}
	}
	for cutoff, want := range map[int64]message.Offset{190: 10, 191: 15, 290: 15} {
		if got, _, err := rd.NewAgeRound().Kept(v, AgeLimit{Cutoff: cutoff}); err != nil || got != want {
			t.Errorf("the cutoff %d keeps offset %d, want %d: %v", cutoff, got, want, err)
		}
	}
	v.Logged = v.Evicted.Until // nothing is compacted
	for term, want := range map[raftlog.Term]termEnd{
		1: {}, 2: {2, 15, true}, 3: {2, 15, true}, 5: {4, 20, true}, 9: {8, 40, true},
	} {
		if got, err := rd.termEnd(t.Context(), v, term); err != nil || got != want {
			t.Errorf("term %d: %+v, want %+v: %v", term, got, want, err)
		}
	}
}
