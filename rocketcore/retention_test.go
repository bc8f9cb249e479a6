package rocketcore

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestSegmentsAreReclaimed fills many segments from two queues and expects them to be freed once none of their records
// is retained.
func TestSegmentsAreReclaimed(t *testing.T) {
	fs := vfs.NewMemory()
	cfg := testConfig(fs)
	cfg.Retention = func(q message.Queue) RetentionPolicy {
		if q.Number == 0 {
			return RetentionPolicy{MaxBytes: 100 << 10}
		}
		return RetentionPolicy{}
	}
	s := openStore(t, cfg)
	ctx, a, b := testContext(t), testQueue(1, 0), testQueue(1, 1)
	openQueues(t, s, a, b)
	first := mustAppend(t, s, Append{Queue: b, Batch: batchOf(1, "pinned")})
	fill := func(n int) {
		var pending []*Pending
		for range n {
			pending = append(pending, s.Append(Append{Queue: a, Batch: batchOf(1, strings.Repeat("x", 2000))}))
		}
		for _, p := range pending {
			if _, err := p.Wait(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
	fill(600)
	settled := func() int {
		t.Helper()
		if err := s.machine.index.Settle(ctx); err != nil {
			t.Fatal(err)
		}
		// A full retention round would also pack the one remaining batch.
		err := errors.Join(s.retention.retainQueues(ctx), s.reclaimer.Free(), s.machine.index.Settle(ctx))
		if err != nil {
			t.Fatal(err)
		}
		return len(s.Log().Segments())
	}
	full := settled()
	bounds, err := s.Bounds(a)
	if err != nil || bounds.Bytes < 100<<10 || bounds.Bytes > 103<<10 || bounds.Start == 0 {
		t.Fatalf("%+v %v", bounds, err)
	}
	if full < 9 {
		t.Fatalf("%d segments, although one batch in the first is kept", full)
	}
	if _, _, err := s.Search().Lookup(t.Context(), first.Position); err != nil {
		t.Fatalf("the batch that pins the first segment: %v", err)
	}
	if err := s.Queues().Delete(ctx, []message.Queue{b}); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the log retains the entries after its older checkpoint
		fill(100)
		if err := s.Log().Checkpoint(); err != nil {
			t.Fatal(err)
		}
	}
	if n := settled(); n > 5 {
		t.Errorf("%d of %d segments are left", n, full)
	}
	if names, err := fs.List("shard/index"); err != nil || len(names) > len(s.Log().Segments()) {
		t.Errorf("index files %v, %v", names, err)
	}
	readAll(t, s, a, bounds.Start+200)
	if _, _, err := s.Search().Lookup(t.Context(), first.Position); !errors.Is(err, ErrNotFound) {
		t.Errorf("a record whose segment is gone: %v", err)
	}
	closeStore(t, s)
	s = openStore(t, cfg)
	if now, err := s.Bounds(a); err != nil || now.Start <= bounds.Start {
		t.Errorf("after a restart %+v %v", now, err)
	}
}

func TestDiskFull(t *testing.T) {
	cfg := testConfig(vfs.NewMemory())
	var full error
	cfg.Disk = func() error { return full }
	s, q := openStore(t, cfg), testQueue(1, 0)
	openQueues(t, s, q)
	full = &DiskFullError{UsedPercent: 96, LimitPercent: 95, Reclaimable: 14 << 30}
	_, err := s.Append(Append{Queue: q, Batch: batchOf(1, "x")}).Wait(context.Background())
	want := "writes stopped: data dir is 96 % full, limit 95 % (log.disk.high.watermark); oldest data that retention " +
		"may drop: 14 GiB"
	if !errors.Is(err, ErrDiskFull) || err.Error() != want {
		t.Errorf("%v", err)
	}
	if err := s.Offsets().Commit(context.Background(), "g", []CommittedOffset{{Queue: q, Offset: 1}}); err != nil {
		t.Errorf("progress must still be stored: %v", err)
	}
	full = nil
	mustAppend(t, s, Append{Queue: q, Batch: batchOf(1, "x")})
}

// retainAmong writes several segments of another queue's records, and runs retention until the log has dropped
// everything below the older of two checkpoints.
func retainAmong(t *testing.T, s *Store, noise message.Queue) {
	t.Helper()
	for range 3 {
		for range 12 {
			mustAppend(t, s, Append{Queue: noise, Batch: batchOf(s.Now(), strings.Repeat("x", 20<<10))})
		}
		if err := s.machine.index.Settle(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if err := s.Space().Retain(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
