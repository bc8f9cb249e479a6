package read_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/message"
)

const batches = 10

// history is a queue with one batch of two records per second. Record i has the key "k<i>" and the timestamp 1000+10i.
type history struct {
	store    *rocketcore.Store
	queue    message.Queue
	appended []rocketcore.Appended
}

// newHistory returns a history whose first batches are evicted, and whose first batches were compacted before that.
func newHistory(t *testing.T, evicted, compacted int) *history {
	var policy atomic.Pointer[rocketcore.RetentionPolicy]
	policy.Store(&rocketcore.RetentionPolicy{})
	tier := rocketcore.NewTier(rocketcore.TierOptions{Store: &objectstore.Fault{}, Interval: time.Hour})
	t.Cleanup(tier.Close)
	s := openStore(t, func(cfg *rocketcore.Config) {
		cfg.Retention = func(message.Queue) rocketcore.RetentionPolicy { return *policy.Load() }
		cfg.Cleaner = rocketcore.NewCleaner(rocketcore.CleanerOptions{Backoff: -1})
		cfg.Tier = rocketcore.TierConfig{Tier: tier, Prefix: func() string { return "data/" }}
	})
	h := &history{store: s, queue: message.Queue{Topic: message.TopicID{1}}}
	must.OK(t, s.Queues().Open(t.Context(), []message.Queue{h.queue}))
	record := func(i int) message.Record {
		return message.Record{Key: fmt.Append(nil, "k", i), Value: []byte("v"), Timestamp: int64(1000 + 10*i)}
	}
	for i := range batches {
		h.appended = append(h.appended, appendRecords(t, s, h.queue, record(2*i), record(2*i+1)))
		bubble.Sleep(time.Second)
		if i == compacted { // the newest batch stays in the log
			policy.Store(&rocketcore.RetentionPolicy{Compact: &rocketcore.CompactionPolicy{}, SegmentBytes: 1})
			must.OK(t, s.Compactor().Compact(t.Context()))
		}
	}
	if progress, err := s.Compactor().Progress(h.queue); err != nil || int(progress.Until) != 2*compacted {
		t.Fatalf("compacted up to offset %d, want %d: %v", progress.Until, 2*compacted, err)
	}
	if evicted > 0 {
		age := time.Duration(s.Now()-h.appended[evicted-1].Time-500) * time.Millisecond
		policy.Store(&rocketcore.RetentionPolicy{Tier: rocketcore.TierPolicy{Mode: rocketcore.TierOn, LocalAge: age}})
		must.OK(t, s.Tiers().Offload(t.Context()))
	}
	if extent, err := s.Tiers().Extent(h.queue); err != nil || int(extent.LocalStart) != 2*evicted {
		t.Fatalf("evicted up to offset %d, want %d: %v", extent.LocalStart, 2*evicted, err)
	}
	return h
}

// Every query gives the same answer, whichever tiers hold the records.
func TestQueriesAgreeAcrossTiers(t *testing.T) {
	for name, layout := range map[string]struct{ evicted, compacted int }{
		"log":                       {0, 0},
		"compacted and log":         {0, 6},
		"remote and log":            {4, 0},
		"remote":                    {batches, 0},
		"remote, compacted and log": {3, 6},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				h := newHistory(t, layout.evicted, layout.compacted)
				for offset := range message.Offset(2 * batches) {
					h.checkRead(t, offset)
					h.checkTimes(t, offset)
					h.checkLookups(t, offset)
				}
				h.checkEnd(t)
			})
		})
	}
}

func (h *history) checkRead(t *testing.T, offset message.Offset) {
	got, err := h.store.Read(t.Context(), h.queue, offset, read.Options{MinOne: true, MaxBatches: 1})
	defer got.Release()
	want := h.appended[offset/2]
	if err != nil || len(got.Batches) != 1 || got.Next != want.BaseOffset+2 {
		t.Fatalf("read at offset %d: %d batches, next offset %d: %v", offset, len(got.Batches), got.Next, err)
	}
	if f := &got.Batches[0]; f.BaseOffset != want.BaseOffset || f.Position != want.Position || f.Time != want.Time {
		t.Errorf("read at offset %d: offset %d, position %s, time %d, want %+v", offset, f.BaseOffset, f.Position,
			f.Time, want)
	}
}

func (h *history) checkTimes(t *testing.T, offset message.Offset) {
	search, timestamp := h.store.Search(), int64(1000+10*offset)
	got, at, ok, err := search.OffsetAt(t.Context(), h.queue, timestamp-5)
	if err != nil || !ok || got != offset || at != timestamp {
		t.Errorf("timestamp %d: offset %d at %d, %t, %v, want offset %d", timestamp-5, got, at, ok, err, offset)
	}
	batch := h.appended[offset/2]
	got, ok, err = search.OffsetAtStoreTime(t.Context(), h.queue, batch.Time-500)
	if err != nil || !ok || got != batch.BaseOffset {
		t.Errorf("store time of offset %d: offset %d, %t, %v", batch.BaseOffset, got, ok, err)
	}
	// The time of a remote record is interpolated.
	at, ok, err = search.StoredAt(t.Context(), h.queue, offset)
	if err != nil || !ok || at <= batch.Time-1000 || at >= batch.Time+1000 {
		t.Errorf("offset %d was stored at %d, %t, %v, want about %d", offset, at, ok, err, batch.Time)
	}
}

func (h *history) checkLookups(t *testing.T, offset message.Offset) {
	search := h.store.Search()
	position := h.appended[offset/2].Position + message.Position(offset%2)
	f, ordinal, err := search.Lookup(t.Context(), position)
	if err != nil || f.BaseOffset+message.Offset(ordinal) != offset {
		t.Errorf("position of offset %d: offset %d+%d, %v", offset, f.BaseOffset, ordinal, err)
	}
	matches, err := search.FindByKey(t.Context(), h.queue.Topic, fmt.Sprint("k", offset), read.FindOptions{})
	if err != nil || len(matches) != 1 || matches[0].Offset != offset || matches[0].Position() != position {
		t.Errorf("key of offset %d: %d matches, %v", offset, len(matches), err)
	}
}

func (h *history) checkEnd(t *testing.T) {
	const end = 2 * batches
	search, ctx := h.store.Search(), t.Context()
	if got, _, ok, err := search.OffsetOfMaxTime(ctx, h.queue); err != nil || !ok || got != end-1 {
		t.Errorf("highest timestamp: offset %d, %t, %v", got, ok, err)
	}
	if got, _, ok, err := search.OffsetAt(ctx, h.queue, 5000); err != nil || ok {
		t.Errorf("a timestamp after the last: offset %d, %t, %v", got, ok, err)
	}
	if got, ok, err := search.OffsetAtStoreTime(ctx, h.queue, h.store.Now()+1); err != nil || ok || got != end {
		t.Errorf("a store time after the last: offset %d, %t, %v", got, ok, err)
	}
	leaderTerm, _ := h.store.Leadership()
	term := raftlog.Term(leaderTerm)
	if at, got, ok, err := search.OffsetAtTerm(ctx, h.queue, term+1); err != nil || !ok || at != term || got != end {
		t.Errorf("a later term: term %d ends at offset %d, %t, %v", at, got, ok, err)
	}
	if _, _, err := search.Lookup(ctx, h.appended[batches-1].Position+2); !errors.Is(err, read.ErrNotFound) {
		t.Errorf("a position after the last: %v", err)
	}
}

func TestEmptyPollDoesNotAllocate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, q := filled(t)
		ctx := t.Context()
		allocations := testing.AllocsPerRun(1000, func() {
			if got, err := s.Read(ctx, q, 20, read.Options{MinOne: true}); err != nil || len(got.Batches) > 0 {
				t.Errorf("%d batches, %v", len(got.Batches), err)
			}
		})
		if allocations > 0 {
			t.Errorf("%v allocations per read", allocations)
		}
	})
}
