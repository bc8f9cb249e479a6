package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/offline"
)

// packAll packs all closed segments, regardless of their retained share, and repacks all packs. It returns the number
// of packs.
func (s *Store) packAll(t testing.TB) int {
	t.Helper()
	n, err := s.tryPackAll()
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func (s *Store) tryPackAll() (int, error) {
	ctx := context.Background()
	if err := s.machine.index.Settle(ctx); err != nil {
		return 0, err
	}
	err := s.reclaimer.PackAll(ctx)
	n := 0
	for _, g := range s.reader.Segments() {
		if g.Packed {
			n++
		}
	}
	return n, err
}

// TestPackingPowerLoss fails each file operation of packing in turn, in several ways. No retained record is lost, and
// packing resumes after the restart. Then a third of the data expires, and the packs shrink under the same faults.
func TestPackingPowerLoss(t *testing.T) {
	q, waiting := testQueue(1, 0), testQueue(1, 1)
	fs := vfs.NewFault(1)
	config := func(fs vfs.FS) Config {
		cfg := testConfig(fs)
		cfg.Options.Log.SegmentBytes, cfg.Options.Log.CheckpointBytes = 64<<10, 24<<10
		return cfg
	}
	s := openStore(t, config(fs))
	openQueues(t, s, q, waiting)
	for i := range 40 {
		mustAppend(t, s, Append{Queue: q, Batch: batchOf(1, strings.Repeat(string(rune('a'+i%26)), 9<<10))})
		delayed(t, s, waiting, time.Hour, "later")
	}
	start := message.Offset(0)
	want := readAll(t, s, q, 0)
	check := func(s *Store, where string) {
		t.Helper()
		if got := readAll(t, s, q, start); !slices.Equal(got, want[start:]) {
			t.Fatalf("%s: %d batches are read, want %d", where, len(got), len(want))
		}
		list, err := s.Timers().List(t.Context(), DelayedOptions{})
		if err != nil || len(list) != 40 {
			t.Fatalf("%s: %d wait, %v", where, len(list), err)
		}
		for _, d := range list {
			if f, err := s.Timers().Read(t.Context(), d); err != nil || valueOf(t, f.Batch) != "later" {
				t.Fatalf("%s: the delayed batch is %+v, %v", where, f, err)
			}
		}
	}
	for range 2 {
		closeStore(t, s)
		trials := 0
		for trial := range (vfs.Plan{Seed: 1, Base: fs, Tears: -1,
			Losses: []vfs.Loss{vfs.DropUnsynced, vfs.RandomLoss(7)}}).Trials() {
			trials++
			if s, err := Open(config(trial.FS)); err == nil {
				_, _ = s.tryPackAll() // the disk fails during packing
				_ = s.Close()
			}
			for loss, after := range trial.Reboots() {
				s, err := Open(config(after))
				if err != nil {
					t.Fatalf("%s, %s: %v", trial, loss, err)
				}
				where := fmt.Sprintf("%s, %s", trial, loss)
				check(s, where)
				if n := s.packAll(t); n == 0 {
					t.Fatalf("%s: there is no pack", where)
				}
				check(s, where+", packed")
				closeStore(t, s)
			}
		}
		if trials < 30 {
			t.Errorf("%d trials: something was not tried", trials)
		}
		fs = fs.Reboot(vfs.ProcessCrash) // the trials crashed it
		s = openStore(t, config(fs))
		s.packAll(t)
		var err error
		if start, err = s.Queues().Trim(t.Context(), q, 13); err != nil {
			t.Fatal(err)
		}
	}
}

// TestPacksFreeTheLog interleaves short-lived records with delayed and long-lived ones. The first segments must be
// freed, and all retained records must still be found: also after a restart, without index files, and when they fall
// due.
func TestPacksFreeTheLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q, noise, clock := testQueue(1, 0), testQueue(2, 0), &skipClock{}
		cfg := testConfig(vfs.NewMemory())
		cfg.Options.Log.Now, cfg.Options.Log.SegmentBytes = clock.now, 64<<10
		cfg.Retention = func(k message.Queue) RetentionPolicy {
			if k == noise {
				return RetentionPolicy{MaxAge: time.Hour}
			}
			return RetentionPolicy{MaxAge: 100 * 24 * time.Hour}
		}
		s := openStore(t, cfg)
		openQueues(t, s, q, noise)
		start := s.Now()
		days := func(n int64) int64 { return start + n*24*time.Hour.Milliseconds() }
		round := func(first byte) (inLog uint64, packs int) {
			t.Helper()
			retainAmong(t, s, noise)
			for _, g := range s.Log().Segments() {
				if g.Packed {
					packs++
				} else if inLog == 0 {
					inLog = g.Sequence
				}
			}
			return inLog, packs
		}
		record := keyed("order-1", "", "", "kept")
		record.Timestamp = s.Now()
		kept := mustAppend(t, s, Append{Queue: q, Batch: batchWithKeys(message.CodecNone, record)})
		delayed(t, s, q, 40*24*time.Hour, "far")
		delayed(t, s, q, 2*time.Hour, "near")
		half, err := s.HalfMessages().Prepare(Preparation{Append: Append{Queue: q, Batch: batchOf(s.Now(), "half")},
			Group: "g"}).
			Wait(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		round('a')
		clock.skipTo(days(1), time.Sleep)
		first, packs := round('b')
		if first < 5 || packs != 2 { // the first segment, and the one with a delivery
			t.Fatalf("the log begins with segment %d, and there are %d packs", first, packs)
		}
		if size := s.Log().Segments()[0].Bytes; size > 10<<10 {
			t.Errorf("the pack has %d bytes", size)
		}
		found := func() {
			t.Helper()
			wantValues(t, s, q, "0=kept", "1=near")
			if f, _, err := s.Search().Lookup(t.Context(), kept.Position); err != nil || f.BaseOffset != 0 {
				t.Errorf("by position: %+v, %v", f, err)
			}
			if got := values(mustFind(t, s, 1, "order-1", false, FindOptions{})); got != "0:0=kept" {
				t.Errorf("by key: %q", got)
			}
		}
		found()
		closeStore(t, s)
		for _, dir := range []string{"shard/index", "shard/keys"} {
			if err := cfg.FS.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
		}
		s = openStore(t, cfg)
		found()
		if err := s.HalfMessages().Decide(t.Context(), half.Position, OutcomeCommit, message.Queue{}); err != nil {
			t.Fatal(err)
		}
		clock.skipTo(days(40)+1000, time.Sleep)
		wantValues(t, s, q, "0=kept", "1=near", "2=half", "3=far")
		_, packs = round('c')
		if packs == 0 {
			t.Fatal("the pack went, and yet its records are kept")
		}
		clock.skipTo(days(150), time.Sleep)
		round('d')
		_, packs = round('e')
		if packs != 0 {
			t.Errorf("%d packs are left, and nothing in them is kept", packs)
		}
		if left, err := cfg.FS.List("shard/1/merged"); err != nil || len(left) > 0 {
			t.Errorf("left in the directory: %v, %v", left, err)
		}
	})
}

// TestReadWhilePacking reads, looks up and searches while segments are packed, shrunk and deleted.
func TestReadWhilePacking(t *testing.T) {
	cfg := testConfig(vfs.NewMemory())
	cfg.Options.Log.SegmentBytes, cfg.Options.Log.CheckpointBytes = 64<<10, 24<<10
	s, q := openStore(t, cfg), testQueue(1, 0)
	openQueues(t, s, q)
	positions := make(chan message.Position, 1000)
	var readers sync.WaitGroup
	done := make(chan struct{})
	for range 2 {
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				case p := <-positions:
					if _, _, err := s.Search().Lookup(t.Context(), p); err != nil && !errors.Is(err, ErrNotFound) {
						t.Errorf("position %s: %v", p, err)
					}
				default:
				}
				b, err := s.Bounds(q)
				for from := b.Start; err == nil && from < b.End; {
					var r ReadResult
					r, err = s.Read(t.Context(), q, from, ReadOptions{MaxBytes: 32 << 10, MinOne: true})
					if err == nil {
						from = r.Next
					}
				}
				if err != nil && !errors.Is(err, ErrOffsetOutOfRange) { // it was trimmed meanwhile
					t.Errorf("read: %v", err)
					return
				}
			}
		})
	}
	packs := 0
	for i := range 30 {
		for range 12 {
			at := mustAppend(t, s, Append{
				Queue: q, Batch: batchWithKeys(message.CodecNone,
					keyed(fmt.Sprint("k", i), "", "", strings.Repeat("x", 3000))),
			})
			positions <- at.Position
		}
		if i%3 == 2 {
			if _, err := s.Queues().Trim(t.Context(), q, message.Offset(12*i-80)); err != nil && i > 8 {
				t.Fatal(err)
			}
			packs += s.packAll(t)
		}
		if found := mustFind(t, s, 1, fmt.Sprint("k", i), false, FindOptions{}); len(found) != 12 {
			t.Errorf("%d records have key k%d, want 12", len(found), i)
		}
	}
	close(done)
	readers.Wait()
	if packs == 0 {
		t.Error("there were no packs")
	}
}

// TestSpaceIsFreedInOneRound interleaves a topic with unlimited retention and one whose records expire. One round frees
// the expired space, the first topic stays readable, and its packs are merged, including packs written while older
// nodes were in the cluster.
func TestSpaceIsFreedInOneRound(t *testing.T) {
	cfg, kept, gone, older := testConfig(vfs.NewMemory()), testQueue(1, 0), testQueue(2, 0), true
	cfg.Options.Log.SegmentBytes, cfg.Options.Log.CheckpointBytes = 64<<10, 24<<10
	cfg.MergePacks = func() bool { return !older }
	s := openStore(t, cfg)
	if err := s.Queues().Open(t.Context(), []message.Queue{kept, gone}); err != nil {
		t.Fatal(err)
	}
	n := 0
	round := func() (packs int) {
		t.Helper()
		for range 60 {
			mustAppend(t, s, Append{Queue: kept, Batch: batchOf(1, strings.Repeat(string(rune('a'+n%26)), 4000))})
			mustAppend(t, s, Append{Queue: gone, Batch: batchOf(1, strings.Repeat("x", 4000))})
			n++
		}
		for range 2 { // the log drops entries below the older of two checkpoints
			if err := s.log.Checkpoint(); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := s.Queues().Trim(t.Context(), gone, message.Offset(n)); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.machine.index.Settle(t.Context()), s.Space().Retain(t.Context())); err != nil {
			t.Fatal(err)
		}
		files := map[uint64]bool{}
		for _, g := range s.log.Segments() {
			if g.Packed && g.Merged == 0 {
				packs++
			} else if g.Packed {
				files[g.Merged] = true
			}
		}
		// Allow three segments plus the packs' overhead.
		if bytes := s.Space().LogBytes(); bytes > int64(n)*4200+(192<<10)+int64(packs)*(9<<10) {
			t.Errorf("after %d records of 4000 bytes that are kept, the log has %d bytes", n, bytes)
		}
		return packs + len(files)
	}
	for range 4 {
		round()
	}
	before := round()
	older = false
	after := 0
	for range 4 {
		after = round()
	}
	if before < 10 || after > 5 {
		t.Errorf("there were %d packs, one for each segment, and now there are %d", before, after)
	}
	if got := readAll(t, s, kept, 0); len(got) != n {
		t.Errorf("%d of %d records are read", len(got), n)
	}
	verifyFiles(t, s)
}

// A new replica receives the packs with its snapshot.
func TestSnapshotIncludesPacks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, kept, gone := context.Background(), testQueue(1, 0), testQueue(2, 0)
		n := &network{stores: map[raftlog.ReplicaID]*Store{}}
		n.open(t, 1, []raftlog.ReplicaID{1})
		defer func() {
			for _, s := range n.stores {
				_ = s.Close()
			}
			n.wires.Wait()
		}()
		leader := n.leader(t)
		if err := leader.Queues().Open(ctx, []message.Queue{kept, gone}); err != nil {
			t.Fatal(err)
		}
		write := func(q message.Queue, text string) {
			t.Helper()
			if _, err := leader.Append(Append{Queue: q, Batch: batchOf(1, text)}).Wait(ctx); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 300 {
			write(kept, fmt.Sprintf("%01000d", i))
			write(gone, strings.Repeat("x", 1000))
		}
		_, err := leader.Queues().Trim(ctx, gone, 300)
		if err := errors.Join(err, leader.machine.index.Settle(ctx), leader.Log().Checkpoint(),
			leader.Space().Retain(ctx)); err != nil {
			t.Fatal(err)
		}
		if first := leader.Log().Segments()[0]; first.Merged == 0 {
			t.Fatalf("there is no merged pack: %+v", first)
		}
		late := n.open(t, 9, nil)
		if err := leader.Log().AddLearner(ctx, 9); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			write(kept, "more")
			time.Sleep(time.Second)
		}
		if err := late.Log().AwaitApplied(ctx, leader.Log().Applied()); err != nil {
			t.Fatal(err)
		}
		if got := readAll(t, late, kept, 0); len(got) != 310 || !slices.Equal(got, readAll(t, leader, kept, 0)) ||
			late.Log().Segments()[0].Merged == 0 {
			t.Errorf("the new replica has %d records", len(got))
		}
	})
}

// verifyFiles closes a store and checks all its files for corruption.
func verifyFiles(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	log, err := logoffline.Verify(s.cfg.FS, s.cfg.Dir)
	indexes, err2 := offline.VerifyIndex(s.cfg.FS, s.cfg.Dir)
	files, err3 := offline.VerifyCompacted(s.cfg.FS, s.cfg.Dir)
	if err := errors.Join(slices.Concat([]error{err, err2, err3}, log.Problems, indexes.Problems,
		files.Problems)...); err != nil {
		t.Error(err)
	}
}

// TestUnchangedPackIsNotRewritten covers packs whose commands are much larger than their live batches. Under disk
// pressure every rewrite triggers the next round, so a rewrite that frees nothing would repeat forever.
func TestUnchangedPackIsNotRewritten(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg, small, waiting := testConfig(vfs.NewMemory()), testQueue(1, 0), testQueue(1, 1)
		cfg.Options.Log.SegmentBytes = 64 << 10
		s := openStore(t, cfg)
		openQueues(t, s, small, waiting)
		const records = 1500
		for i := range records {
			mustAppend(t, s, Append{Queue: small, Batch: batchOf(1, "x")})
			if i%10 == 0 {
				// The group name is stored in the command, outside the batch.
				half := Append{Queue: waiting, Batch: batchOf(s.Now(), "half")}
				_, err := s.HalfMessages().Prepare(Preparation{Append: half, Group: strings.Repeat("g", 200)}).
					Wait(t.Context())
				must.OK(t, err)
			}
		}
		for range 2 { // the log drops entries below the older of two checkpoints
			must.OK(t, s.log.Checkpoint())
		}
		if s.packAll(t) == 0 {
			t.Fatal("no pack was written")
		}
		packFile := func() uint64 { return s.log.Segments()[0].Merged }
		reclaimRewrites := func() bool {
			before := packFile()
			must.OK(t, s.reclaimer.Pack(t.Context()))
			_, err := s.reclaimer.Squeeze(t.Context())
			must.OK(t, err)
			return packFile() != before
		}
		if reclaimRewrites() {
			t.Error("a pack without expired data was rewritten")
		}
		_, err := s.Queues().Trim(t.Context(), small, records)
		must.OK(t, err)
		if !reclaimRewrites() {
			t.Error("a pack of mostly expired data was not rewritten")
		}
		if reclaimRewrites() {
			t.Error("a pack of transactional messages was rewritten")
		}
		closeStore(t, s)
	})
}
