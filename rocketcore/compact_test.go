package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// versions builds a batch of records "key=value"; "key-" is a tombstone.
func versions(time int64, fields ...string) message.Batch {
	var records []message.Record
	for i, field := range fields {
		r := message.Record{Timestamp: time + int64(i)}
		if key, ok := strings.CutSuffix(field, "-"); ok {
			r.Key = []byte(key)
		} else {
			key, value, _ := strings.Cut(field, "=")
			r.Key, r.Value = []byte(key), []byte(value)
		}
		records = append(records, r)
	}
	return message.Build(records, message.BuildOptions{})
}

// readVersions reads a queue as "offset:key=value", in the syntax of versions. Small reads exercise every possible read
// boundary.
func readVersions(t testing.TB, s *Store, q message.Queue, from message.Offset, o ReadOptions) (out []string) {
	t.Helper()
	for {
		r, err := s.Read(t.Context(), q, from, o)
		if err != nil {
			t.Fatalf("read %s at %d: %v", q, from, err)
		}
		if r.Next <= from && from < r.End {
			t.Fatalf("read %s at %d: nothing, and the end is %d", q, from, r.End)
		}
		for i := range r.Batches {
			f := &r.Batches[i]
			err := s.Decoder().EachRecord(context.Background(), f, from, func(r *message.Record, _ bool) bool {
				end := "=" + string(r.Value)
				if r.Value == nil {
					end = "-"
				}
				out = append(out, fmt.Sprintf("%d:%s%s", f.OffsetOf(r), r.Key, end))
				return true
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		from = r.Next
		r.Release()
		if from >= r.End {
			return out
		}
	}
}

// compacting is a policy under which every batch is a segment.
func compacting() *RetentionPolicy {
	return &RetentionPolicy{Compact: &CompactionPolicy{DeleteRetention: time.Hour}}
}

// compactedStore returns a store with a compacted queue: offsets 0 to 8 were written, 3 to 8 remain, and the last is
// still in the log.
func compactedStore(t *testing.T, fs vfs.FS) (*Store, message.Queue, []Appended) {
	t.Helper()
	cfg, q := testConfig(fs), testQueue(1, 0)
	policy := compacting()
	cfg.Retention = func(message.Queue) RetentionPolicy { return *policy }
	s := openStore(t, cfg)
	if err := s.Queues().Open(t.Context(), []message.Queue{q}); err != nil {
		t.Fatal(err)
	}
	var at []Appended
	for i, fields := range []string{"a=1 b=1", "a=2", "c=1 a=3 d=1", "b-", "e=1", "f=1"} {
		at = append(at,
			mustAppend(t, s, Append{Queue: q, Batch: versions(int64(1000*(i+1)), strings.Fields(fields)...)}))
	}
	if err := s.Compactor().Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s, q, at
}

const compactedWant = "3:c=1 4:a=3 5:d=1 6:b- 7:e=1 8:f=1"

func TestCompact(t *testing.T) {
	fs := vfs.NewMemory()
	s, q, at := compactedStore(t, fs)
	check := func(where string) {
		t.Helper()
		for _, o := range []ReadOptions{{MaxBytes: 1 << 20}, {MaxBytes: 1, MinOne: true},
			{MaxBytes: 1 << 20, MaxBatches: 2}, {MaxBytes: 1 << 20, MaxRecords: 1},
			{MaxBytes: 1 << 20, Records: true},
			{MaxBytes: 1 << 20, MaxSkipped: 1, Want: func(int64, bool) bool { return true }}} {
			if got := strings.Join(readVersions(t, s, q, 0, o), " "); got != compactedWant {
				t.Errorf("%s, %+v: %s\nwant %s", where, o, got, compactedWant)
			}
		}
		for from := range message.Offset(9) {
			got := strings.Join(readVersions(t, s, q, from, ReadOptions{MaxBytes: 1, MinOne: true}), " ")
			if want := compactedWant[max(strings.Index(compactedWant, fmt.Sprintf("%d:", from)), 0):]; got != want {
				t.Errorf("%s, from %d: %s\nwant %s", where, from, got, want)
			}
		}
		c, err := s.Compactor().Progress(q)
		if err != nil || c.Until != 8 || c.Left >= c.Written || c.Dirty == 0 || c.Last == 0 || c.Failed != "" {
			t.Errorf("%s: %+v, %v", where, c, err)
		}
		if b, err := s.Bounds(q); err != nil || b.Start != 0 || b.End != 9 || b.Bytes != c.Left+c.Dirty {
			t.Errorf("%s: %+v, %v; %+v", where, b, err, c)
		}
	}
	check("compacted")

	t.Run("positions", func(t *testing.T) {
		for i, want := range []string{"gone gone", "gone", "3:0 3:1 3:2", "6:0", "7:0", "8:0"} {
			var got []string
			for n := range strings.Fields(want) {
				f, ordinal, err := s.Search().Resolve(t.Context(), at[i].Position+message.Position(n))
				if errors.Is(err, ErrNotFound) {
					got = append(got, "gone")
				} else if err != nil {
					t.Error(err)
				} else {
					got = append(got, fmt.Sprintf("%d:%d", f.BaseOffset, ordinal))
				}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("batch %d: %s, want %s", i, got, want)
			}
		}
	})
	t.Run("times", func(t *testing.T) {
		for _, c := range []struct {
			time     int64
			offset   message.Offset
			recorded int64
		}{{0, 3, 3000}, {2000, 3, 3000}, {3001, 4, 3001}, {3002, 5, 3002}, {3003, 6, 4000}, {5000, 7, 5000}, {5001, 8,
			6000}} {
			if offset, time, ok, err := s.Search().OffsetAt(t.Context(), q, c.time); err != nil || !ok ||
				offset != c.offset ||
				time != c.recorded {
				t.Errorf("at %d: offset %d, time %d, %v %v", c.time, offset, time, ok, err)
			}
		}
		if offset, time, ok, err := s.Search().OffsetOfMaxTime(t.Context(), q); err != nil || !ok || offset != 8 ||
			time != 6000 {
			t.Errorf("greatest time: offset %d, time %d, %v %v", offset, time, ok, err)
		}
		for offset, stored := range map[message.Offset]int{0: 2, 2: 2, 4: 2, 6: 3, 7: 4, 8: 5} {
			if time, ok, err := s.Search().StoredAt(t.Context(), q, offset); err != nil || !ok ||
				time != at[stored].Time {
				t.Errorf("offset %d was stored at %d, %v %v; want %d", offset, time, ok, err, at[stored].Time)
			}
		}
		if offset, ok, err := s.Search().OffsetAtStoreTime(t.Context(), q, at[0].Time); err != nil || !ok ||
			offset != 3 {
			t.Errorf("first record since the first append: %d %v %v", offset, ok, err)
		}
	})
	t.Run("terms", func(t *testing.T) {
		got, err := s.Read(t.Context(), q, 0, ReadOptions{MaxBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		term := got.Batches[0].Term
		if at, offset, ok, err := s.Search().OffsetAtTerm(t.Context(), q, term); err != nil || !ok || at != term ||
			offset != 9 {
			t.Errorf("term %d ends at %d of %d, %v %v", term, offset, at, ok, err)
		}
		if _, offset, ok, err := s.Search().OffsetAtTerm(t.Context(), q, term-1); err != nil || ok && offset != 3 {
			t.Errorf("term %d ends at %d, %v %v", term-1, offset, ok, err)
		}
	})
	t.Run("keys", func(t *testing.T) {
		for key, want := range map[string]string{"a": "0:4=3", "b": "0:6=", "c": "0:3=1", "f": "0:8=1", "x": ""} {
			found, err := s.Search().FindByKey(t.Context(), q.Topic, key, FindOptions{})
			if err != nil || values(found) != want {
				t.Errorf("%s: %q, %v; want %q", key, values(found), err, want)
			}
		}
	})
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	cfg := s.cfg
	s = openStore(t, cfg)
	check("after a restart")
	if _, err := s.Queues().Trim(t.Context(), q, 4); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(readVersions(t, s, q, 4, ReadOptions{MaxBytes: 1 << 20}), " "); got != compactedWant[6:] {
		t.Errorf("trimmed: %s", got)
	}
	if err := s.Compactor().Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(readVersions(t, s, q, 4, ReadOptions{MaxBytes: 1 << 20}), " "); got != compactedWant[6:] {
		t.Errorf("trimmed and compacted: %s", got)
	}
	if err := s.Queues().Delete(t.Context(), []message.Queue{q}); err != nil {
		t.Fatal(err)
	}
	if err := s.Compactor().Compact(t.Context()); err != nil || len(s.machine.CompactedFiles().Queues()) > 0 {
		t.Errorf("files of %v are left, %v", s.machine.CompactedFiles().Queues(), err)
	}
}

// The decode cache holds records from before compaction. Readers must not see the removed ones.
func TestCacheHidesCompactedRecords(t *testing.T) {
	cfg, q := testConfig(vfs.NewMemory()), testQueue(1, 0)
	policy := compacting()
	cfg.Retention = func(message.Queue) RetentionPolicy { return *policy }
	s := openStore(t, cfg)
	if err := s.Queues().Open(t.Context(), []message.Queue{q}); err != nil {
		t.Fatal(err)
	}
	for _, fields := range []string{"a=1 b=1 c=1", "a=2 c=2", "z=1"} {
		mustAppend(t, s, Append{Queue: q, Batch: versions(1000, strings.Fields(fields)...)})
	}
	look := func() string {
		return strings.Join(readVersions(t, s, q, 0, ReadOptions{MaxBytes: 1 << 20, Records: true}), " ")
	}
	if got := look(); got != "0:a=1 1:b=1 2:c=1 3:a=2 4:c=2 5:z=1" {
		t.Fatal(got)
	}
	if err := s.Compactor().Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if got := look(); got != "1:b=1 3:a=2 4:c=2 5:z=1" {
			t.Error(got)
		}
	}
}

// TestCompactionBounds checks that recent records and the open segment are not compacted, and that a small dirty part
// is compacted only once it is old.
func TestCompactionBounds(t *testing.T) {
	clock := &skipClock{}
	cfg, q := testConfig(vfs.NewMemory()), testQueue(1, 0)
	cfg.Options.Log.Now = clock.now
	var policy RetentionPolicy
	cfg.Retention = func(message.Queue) RetentionPolicy { return policy }
	cfg.Cleaner = NewCleaner(CleanerOptions{Backoff: -1})
	s := openStore(t, cfg)
	if err := s.Queues().Open(t.Context(), []message.Queue{q}); err != nil {
		t.Fatal(err)
	}
	write := func(fields ...string) {
		for _, f := range fields {
			mustAppend(t, s, Append{Queue: q, Batch: versions(1000, f)})
		}
	}
	want := func(description, want string) {
		t.Helper()
		if err := s.Compactor().Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(readVersions(t, s, q, 0, ReadOptions{MaxBytes: 1 << 20}), " "); got != want {
			t.Errorf("%s: %s\nwant %s", description, got, want)
		}
	}
	write("a=1", "a=2", "a=3")
	want("no policy", "0:a=1 1:a=2 2:a=3")
	policy = RetentionPolicy{SegmentBytes: 1 << 20, SegmentAge: time.Hour, Compact: &CompactionPolicy{}}
	want("one open segment", "0:a=1 1:a=2 2:a=3")
	policy.SegmentBytes = 0
	policy.Compact.MinLag = 24 * time.Hour
	write("a=4")
	want("all is young", "0:a=1 1:a=2 2:a=3 3:a=4")
	policy.Compact.MinLag = 0
	want("closed", "2:a=3 3:a=4")
	policy.Compact.MinDirtyRatio = 0.9
	write("a=5", "a=6")
	want("too little", "2:a=3 3:a=4 4:a=5 5:a=6")
	policy.Compact.MaxLag = time.Minute
	clock.step(time.Hour)
	write("a=7")
	want("old", "5:a=6 6:a=7")
	policy.Compact = nil
	write("a=8", "a=9")
	want("compact no more", "5:a=6 6:a=7 7:a=8 8:a=9")
	policy = RetentionPolicy{KeepNothing: true}
	if err := s.Space().Retain(t.Context()); err != nil {
		t.Fatal(err)
	}
	if b, err := s.Bounds(q); err != nil || b.Start != 9 || b.Bytes != 0 {
		t.Errorf("%+v, %v", b, err)
	}
}

// TestSpaceIsFreedBesideCompactedQueue checks that after each retention round an ordinary topic uses no more than its
// limit, although it is interleaved with a compacted topic. The latter may be compacted, too recent to compact, or
// below the dirty ratio.
func TestSpaceIsFreedBesideCompactedQueue(t *testing.T) {
	for name, policy := range map[string]CompactionPolicy{
		"compacted": {}, "too young": {MinLag: 1 << 40}, "hardly dirty": {MinDirtyRatio: 1.1},
	} {
		t.Run(name, func(t *testing.T) {
			const kept = 20 << 10
			cfg, table, events := testConfig(vfs.NewMemory()), testQueue(1, 0), testQueue(2, 0)
			cfg.Cleaner = NewCleaner(CleanerOptions{Backoff: -1})
			cfg.Retention = func(q message.Queue) RetentionPolicy {
				if q == table {
					return RetentionPolicy{Compact: &policy}
				}
				return RetentionPolicy{MaxBytes: kept}
			}
			s := openStore(t, cfg)
			if err := s.Queues().Open(t.Context(), []message.Queue{table, events}); err != nil {
				t.Fatal(err)
			}
			n := 0
			for range 5 {
				for range 800 {
					mustAppend(t, s, Append{Queue: table, Batch: versions(1, fmt.Sprintf("k%d=%d", n, n))})
					mustAppend(t, s, Append{Queue: events, Batch: batchOf(1, strings.Repeat("x", 1000))})
					n++
				}
				// The log drops entries below the older of two checkpoints. Two checkpoints without an entry between
				// them count as one.
				must.OK(t,
					errors.Join(s.machine.index.Settle(t.Context()), s.Compactor().Compact(t.Context()),
						s.Log().Checkpoint()))
				mustAppend(t, s, Append{Queue: events, Batch: batchOf(1, "between")})
				must.OK(t, errors.Join(s.Log().Checkpoint(), s.Space().Retain(t.Context())))
				view, err := s.Bounds(table)
				if err != nil {
					t.Fatal(err)
				}
				now, most := s.Space().LogBytes(), kept+3*int64(cfg.Options.Log.SegmentBytes)
				if name != "compacted" { // its records are still in the log
					most += view.Bytes
				}
				if now > most {
					t.Errorf("after %d records the log has %d bytes, at most %d may stay", n, now, most)
				}
			}
			if got := readVersions(t, s, table, 0, ReadOptions{MaxBytes: 8 << 20}); len(got) != n ||
				got[0] != "0:k0=0" {
				t.Errorf("%d of %d records are left", len(got), n)
			}
			verifyFiles(t, s)
		})
	}
}

// TestCompactAndDelete checks that retention by age and by size also deletes from compacted files.
func TestCompactAndDelete(t *testing.T) {
	clock := &skipClock{}
	cfg, q := testConfig(vfs.NewMemory()), testQueue(1, 0)
	cfg.Options.Log.Now = clock.now
	cfg.Cleaner = NewCleaner(CleanerOptions{Backoff: -1})
	policy := compacting()
	cfg.Retention = func(message.Queue) RetentionPolicy { return *policy }
	s := openStore(t, cfg)
	if err := s.Queues().Open(t.Context(), []message.Queue{q}); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		mustAppend(t, s, Append{Queue: q, Batch: versions(s.Now(), fmt.Sprintf("k%d=%0100d", i, i))})
	}
	if err := s.Compactor().Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	young := s.Now()
	clock.step(2 * time.Hour)
	for i := range 3 { // the last one stays in the log
		mustAppend(t, s, Append{Queue: q, Batch: versions(s.Now(), fmt.Sprintf("l%d=%0100d", i, i))})
	}
	for _, c := range []struct {
		name     string
		bytes    int64
		age      time.Duration
		start    message.Offset
		compacts bool
	}{
		{"all is young enough", 0, 3 * time.Hour, 0, false},
		{"without the file, there would be too little", 1000, 0, 0, false},
		{"without it, there is enough", 700, 0, 19, true},
		{"the first are old", 0, time.Hour, 20, false},
	} {
		policy.MaxBytes, policy.MaxAge = c.bytes, c.age
		if err := s.Space().Retain(t.Context()); err != nil {
			t.Fatal(err)
		}
		if b, err := s.Bounds(q); err != nil || b.Start != c.start {
			t.Errorf("%s: %+v, %v; want start %d", c.name, b, err, c.start)
		}
		if c.compacts {
			if err := s.Compactor().Compact(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	if at, ok, err := s.Search().StoredAt(t.Context(), q, 20); err != nil || !ok ||
		at < young+time.Hour.Milliseconds() {
		t.Errorf("the first that is left was stored at %d, %v %v", at, ok, err)
	}
}

// A new replica receives the compacted files with its snapshot and continues compacting them.
func TestSnapshotIncludesCompactedFiles(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, q := context.Background(), testQueue(1, 0)
		n := &network{stores: map[raftlog.ReplicaID]*Store{}, change: func(cfg *Config) {
			cfg.Retention = func(message.Queue) RetentionPolicy { return *compacting() }
			cfg.Cleaner = NewCleaner(CleanerOptions{Backoff: -1})
		}}
		n.open(t, 1, []raftlog.ReplicaID{1})
		defer func() {
			for _, s := range n.stores {
				_ = s.Close()
			}
			n.wires.Wait()
		}()
		leader := n.leader(t)
		if err := leader.Queues().Open(ctx, []message.Queue{q}); err != nil {
			t.Fatal(err)
		}
		write := func(fields string) {
			t.Helper()
			if _, err := leader.Append(Append{Queue: q, Batch: versions(1, fields)}).Wait(ctx); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 300 {
			write(fmt.Sprintf("k%d=%01000d", i%10, i))
		}
		if err := errors.Join(leader.machine.index.Settle(ctx), leader.Compactor().Compact(ctx),
			leader.Log().Checkpoint(),
			leader.Log().Checkpoint(), leader.Space().Retain(ctx)); err != nil {
			t.Fatal(err)
		}
		if leader.Log().Segments()[0].Sequence == 1 {
			t.Fatal("the log's beginning was not dropped")
		}
		late := n.open(t, 9, nil)
		if err := leader.Log().AddLearner(ctx, 9); err != nil {
			t.Fatal(err)
		}
		for i := range 10 {
			write(fmt.Sprintf("x%d=1", i))
			time.Sleep(time.Second)
		}
		if err := late.Log().AwaitApplied(ctx, leader.Log().Applied()); err != nil {
			t.Fatal(err)
		}
		want := readVersions(t, leader, q, 0, ReadOptions{MaxBytes: 64 << 10})
		if got := readVersions(t, late, q, 0, ReadOptions{MaxBytes: 64 << 10}); len(got) != 21 ||
			!slices.Equal(got, want) {
			t.Errorf("the new replica has %d records, the leader %d", len(got), len(want))
		}
		if err := late.Compactor().Compact(ctx); err != nil {
			t.Fatal(err)
		}
		// The last record of the first writes was still in the log.
		if got := readVersions(t, late, q, 0, ReadOptions{MaxBytes: 64 << 10}); len(got) != 20 ||
			!strings.HasPrefix(got[9], "299:k9=") {
			t.Errorf("the new replica has %d records when it has compacted", len(got))
		}
	})
}

// TestCompactionPowerLoss fails each file operation of compaction in turn, in several ways. Reading from the start must
// still yield the newest record of each key, before and after the next round.
func TestCompactionPowerLoss(t *testing.T) {
	q, other, fs := testQueue(1, 0), testQueue(1, 1), vfs.NewFault(1)
	config := func(fs vfs.FS) Config {
		cfg := testConfig(fs)
		cfg.Options.Log.SegmentBytes, cfg.Options.Log.CheckpointBytes = 64<<10, 24<<10
		cfg.Cleaner = NewCleaner(CleanerOptions{Backoff: -1, Memory: 1})
		cfg.Retention = func(k message.Queue) RetentionPolicy {
			if k == q {
				return *compacting()
			}
			return RetentionPolicy{MaxBytes: 1}
		}
		return cfg
	}
	s := openStore(t, config(fs))
	if err := s.Queues().Open(t.Context(), []message.Queue{q, other}); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{}
	write := func(n int) {
		for i := range n {
			key, value := fmt.Sprint("k", i%7), fmt.Sprint(i, " of ", n)
			mustAppend(t, s, Append{Queue: q, Batch: versions(1, key+"="+value)})
			mustAppend(t, s, Append{Queue: other, Batch: batchOf(1, strings.Repeat("x", 5000))})
			want[key] = key + "=" + value
		}
	}
	check := func(s *Store, where string) {
		t.Helper()
		got := map[string]string{}
		for _, line := range readVersions(t, s, q, 0, ReadOptions{MaxBytes: 1 << 20}) {
			_, field, _ := strings.Cut(line, ":")
			key, _, _ := strings.Cut(field, "=")
			got[key] = field
		}
		if !maps.Equal(got, want) {
			t.Fatalf("%s: %v, want %v", where, got, want)
		}
	}
	// Unneeded segments are dropped in the same step.
	compact := func(s *Store) error {
		return errors.Join(s.machine.index.Settle(t.Context()), s.Compactor().Compact(t.Context()),
			s.Log().Checkpoint(),
			s.Space().Retain(t.Context()))
	}
	for _, n := range []int{30, 20} { // the second round starts with existing files
		write(n)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		trials := 0
		for trial := range (vfs.Plan{Seed: 1, Base: fs, Tears: -1,
			Losses: []vfs.Loss{vfs.DropUnsynced, vfs.RandomLoss(7)}}).Trials() {
			trials++
			if s, err := Open(config(trial.FS)); err == nil {
				_ = compact(s) // the disk fails during compaction
				_ = s.Close()
			}
			for loss, after := range trial.Reboots() {
				where := fmt.Sprintf("%v, %v", trial, loss)
				s, err := Open(config(after))
				if err != nil {
					t.Fatalf("%s: %v", where, err)
				}
				check(s, where)
				if err := compact(s); err != nil {
					t.Fatalf("%s: %v", where, err)
				}
				check(s, where+", compacted")
				if err := s.Close(); err != nil {
					t.Fatalf("%s: %v", where, err)
				}
			}
		}
		if trials < 20 {
			t.Errorf("only %d operations failed", trials)
		}
		fs = fs.Reboot(vfs.ProcessCrash) // the trials crashed it
		s = openStore(t, config(fs))
		if err := compact(s); err != nil {
			t.Fatal(err)
		}
		check(s, "in the end")
	}
}
