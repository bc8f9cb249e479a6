package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

const testObjectBytes = 32 << 10

// tierWorld is a bucket and a retention policy for the stores of one test, which runs in virtual time.
type tierWorld struct {
	*testing.T
	bucket  objectstore.Fault
	policy  atomic.Pointer[RetentionPolicy]
	options TierOptions
	manual  bool // only calls of offload upload
	allowed atomic.Bool
}

// evictAll uploads and evicts everything that is a millisecond old.
var evictAll = TierPolicy{Mode: TierOn, LocalAge: time.Millisecond}

func tierTest(t *testing.T, test func(w *tierWorld)) {
	bubble.Test(t, func(t *testing.T) {
		w := &tierWorld{T: t, manual: true}
		w.options = TierOptions{
			Store: objectstore.Limit(&w.bucket, 10*time.Second, nil), ObjectBytes: testObjectBytes,
			CacheBytes: 1 << 20, Interval: time.Second, MaxWait: time.Minute,
		}
		w.set(RetentionPolicy{Tier: evictAll})
		test(w)
	})
}

func (w *tierWorld) set(p RetentionPolicy) { w.policy.Store(&p) }

func (w *tierWorld) configure(cfg *Config) {
	tier := NewTier(w.options)
	w.Cleanup(tier.Close)
	cfg.Retention = func(message.Queue) RetentionPolicy { return *w.policy.Load() }
	cfg.Tier = TierConfig{Tier: tier, Prefix: func() string {
		if w.manual && !w.allowed.Load() {
			return ""
		}
		return "data/"
	}}
}

func (w *tierWorld) open(fs vfs.FS, queues ...message.Queue) *Store {
	cfg := testConfig(fs)
	w.configure(&cfg)
	s := openStore(w, cfg)
	openQueues(w, s, queues...)
	return s
}

func (w *tierWorld) tryOffload(s *Store) error {
	bubble.Sleep(10 * time.Millisecond)
	w.allowed.Store(true)
	defer w.allowed.Store(false)
	return s.Tiers().Offload(w.Context())
}

func (w *tierWorld) offload(s *Store) {
	w.Helper()
	must.OK(w, w.tryOffload(s))
}

// fill appends batches of one record of 1 KiB, and returns the result of readAll for them.
func (w *tierWorld) fill(s *Store, q message.Queue, batches int) (want []string) {
	for range batches {
		value := fmt.Sprintf("%01024d", rand.Int())
		at := mustAppend(w, s, Append{Queue: q, Batch: batchOf(s.Now(), value), Keyless: true})
		want = append(want, fmt.Sprintf("%d=%s", at.BaseOffset, value))
	}
	return want
}

func (w *tierWorld) tiers(s *Store, q message.Queue) TierExtent {
	t, err := s.Tiers().Extent(q)
	must.OK(w, err)
	return t
}

func (w *tierWorld) wantRecords(s *Store, q message.Queue, want []string) {
	w.Helper()
	b, err := s.Bounds(q)
	must.OK(w, err)
	if got := readAll(w, s, q, b.Start); !slices.Equal(got, want) {
		w.Fatalf("read %d records from offset %d, want %d", len(got), b.Start, len(want))
	}
}

func (w *tierWorld) fail(operation string, b objectstore.Behavior) {
	w.bucket.Inject(func(o, _ string) objectstore.Behavior {
		if o == operation || operation == "" {
			return b
		}
		return objectstore.Behavior{}
	})
}

// freeLog drops or packs all closed segments.
func (w *tierWorld) freeLog(s *Store) {
	for range 2 {
		openQueues(w, s, testQueue(99, 0))
		must.OK(w, s.log.Checkpoint())
	}
	must.OK(w, s.machine.index.Settle(w.Context()))
	must.OK(w, s.reclaimer.Free())
	s.packAll(w)
}

// mixedHistory is a random workload with every kind of batch, and the questions to ask about it.
type mixedHistory struct {
	queues    []message.Queue
	positions []message.Position
	times     []int64
}

func (h *mixedHistory) write(t *testing.T, s *Store, r *rand.Rand, steps int) {
	sequences := map[[2]int64]int32{}
	producers := int64(len(h.positions))
	end := func(producer int64) {
		_, err := s.Transactions().End(t.Context(), TransactionEnd{ProducerID: producer, Commit: r.IntN(2) == 0},
			h.queues)
		must.OK(t, err)
	}
	for range steps {
		bubble.Sleep(time.Duration(r.IntN(3)) * time.Millisecond)
		q := h.queues[r.IntN(len(h.queues))]
		records := make([]message.Record, 1+r.IntN(4))
		for i := range records {
			records[i] = keyed(fmt.Sprint("k", r.IntN(40)), "", "", strings.Repeat(fmt.Sprint(r.IntN(10)), r.IntN(700)))
			records[i].Timestamp = s.Now() - int64(r.IntN(50))
		}
		a := Append{
			Queue: q, Batch: batchWithKeys(message.Codec(r.IntN(2)), records...), TagHash: int64(r.IntN(3)),
			HasTagHash: r.IntN(20) > 0, LogAppendTime: r.IntN(8) == 0,
		}
		var at Appended
		var err error
		switch producer := producers + int64(r.IntN(3)); r.IntN(10) {
		case 0:
			a.Due = s.Now() + int64(1+r.IntN(200))
			at, err = s.Append(a).Wait(t.Context())
		case 1:
			at, err = s.HalfMessages().Prepare(Preparation{Append: a, Group: "g"}).Wait(t.Context())
			must.OK(t, s.HalfMessages().Decide(t.Context(), at.Position, Outcome(1+r.IntN(3)), h.queues[0]))
		case 2, 3:
			key := [2]int64{producer, int64(q.Number)}
			at, err = appendVerified(t, s, q, transactional(producer, 0, sequences[key], "x", "y"))
			sequences[key] += 2
		case 4:
			end(producer)
			continue
		default:
			at, err = s.Append(a).Wait(t.Context())
		}
		must.OK(t, err)
		h.positions, h.times = append(h.positions, at.Position+message.Position(r.IntN(2))), append(h.times, s.Now())
	}
	for i := range int64(3) {
		end(producers + i)
	}
	bubble.Sleep(2 * time.Second) // the delayed batches are delivered
}

func describeFound(s *Store, f *Found) string {
	epoch, _ := f.SourceEpoch()
	if bounds, _ := s.Bounds(f.Queue); f.BaseOffset < bounds.Start { // an upload omits the trimmed records
		b := tiered.Batch{Base: f.BaseOffset, Batch: f.Batch, Attributes: f.Attributes}
		b.DropBelow(bounds.Start)
		f = new(*f)
		f.Batch, f.Attributes = b.Batch, b.Attributes
	}
	return fmt.Sprint(f.Queue, f.BaseOffset, f.Count, f.Position, f.Prepared, f.OriginalQueue, f.Due, f.Time, f.Term,
		f.TagHash, f.HasTagHash, f.Size, f.Attributes, f.Batch.CRC(), len(f.Batch), epoch)
}

// answers asks a store every kind of question.
func (h *mixedHistory) answers(t *testing.T, s *Store) (out []string) {
	ctx := t.Context()
	add := func(values ...any) { out = append(out, fmt.Sprintln(values...)) }
	for _, q := range h.queues {
		b, _ := s.Bounds(q)
		add("bounds", b)
		for _, o := range []ReadOptions{
			{MaxBytes: 3000}, {MaxBytes: 1 << 20, Isolation: ReadCommitted}, {MaxRecords: 5, Isolation: ReadMessages},
			{MaxBytes: 9000, Want: func(tag int64, known bool) bool { return !known || tag == 1 }},
		} {
			o.MinOne = true
			aborted := map[int64]bool{} // as a Kafka consumer tracks them
			for from := b.Start; from < b.End; {
				got, err := s.Read(ctx, q, from, o)
				must.OK(t, err)
				for i := range got.Batches {
					f := &got.Batches[i]
					for ; len(got.Aborted) > 0 && got.Aborted[0].First < f.End(); got.Aborted = got.Aborted[1:] {
						aborted[got.Aborted[0].Producer] = true
					}
					if f.IsControl() {
						delete(aborted, f.Batch.ProducerID())
					}
					add("read", o.Isolation, describeFound(s, f), aborted[f.Batch.ProducerID()])
				}
				from = got.Next
			}
		}
		for i := 0; i < len(h.times); i += 7 {
			add(s.Search().OffsetAt(ctx, q, h.times[i]))
			add(s.Search().OffsetAtStoreTime(ctx, q, h.times[i]))
		}
		add(s.Search().OffsetOfMaxTime(ctx, q))
		for term := range raftlog.Term(6) {
			if _, end, ok, err := s.Search().OffsetAtTerm(ctx, q, term); err != nil || ok && end > b.Start {
				add("term", term, end, err)
			}
		}
	}
	for _, p := range h.positions {
		for _, find := range []func(context.Context, message.Position) (Found, int, error){s.Search().Lookup,
			s.Search().Resolve} {
			if f, ordinal, err := find(ctx, p); err == nil {
				add("position", p, describeFound(s, &f), ordinal)
			} else {
				add("position", p, errors.Is(err, ErrNotFound))
			}
		}
	}
	for key := range 41 {
		o := FindOptions{Max: 1024}
		if key%2 == 0 {
			o.Begin, o.End = h.times[len(h.times)/4], h.times[len(h.times)/2]
		}
		found := strings.Fields(values(mustFind(t, s, 1, fmt.Sprint("k", key), false, o)))
		add("key", key, slices.Sorted(slices.Values(found)))
	}
	return out
}

func sameAnswers(t *testing.T, when string, got, want []string) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("%s: answer %d is\n%.300swant\n%.300s", when, i, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("%s: %d answers, want %d", when, len(got), len(want))
	}
}

func TestTieringChangesNoResult(t *testing.T) {
	for seed := range uint64(3) {
		tierTest(t, func(w *tierWorld) {
			w.set(RetentionPolicy{})
			r, fs := rand.New(rand.NewPCG(seed, 0)), vfs.NewMemory()
			h := &mixedHistory{queues: []message.Queue{testQueue(1, 0), testQueue(1, 1), testQueue(1, 2)}}
			s := w.open(fs, h.queues...)
			for range 2 { // each start begins a term
				h.write(w.T, s, r, 200)
				closeStore(w, s)
				s = w.open(fs)
			}
			_, err := s.Queues().Trim(w.Context(), h.queues[1], 17)
			must.OK(w, err)
			want := h.answers(w.T, s)

			w.set(RetentionPolicy{Tier: TierPolicy{Mode: TierOn, LocalBytes: 20 << 10}})
			w.offload(s)
			if tiers := w.tiers(s, h.queues[0]); tiers.LocalStart == 0 || tiers.LocalStart >= tiers.RemoteEnd {
				w.Fatalf("the tiers do not overlap: %+v", tiers)
			}
			sameAnswers(w.T, "partly evicted", h.answers(w.T, s), want)
			w.set(RetentionPolicy{Tier: evictAll})
			w.offload(s)
			w.freeLog(s)
			sameAnswers(w.T, "evicted", h.answers(w.T, s), want)
			closeStore(w, s)
			s = w.open(fs)
			sameAnswers(w.T, "restarted", h.answers(w.T, s), want)
			if first := s.reader.Segments()[0]; first.Sequence == 1 || w.tiers(s, h.queues[0]).LocalBytes > 0 {
				w.Errorf("the log starts with segment %d: %+v", first.Sequence, w.tiers(s, h.queues[0]))
			}
		})
	}
}

func TestTieringChangesNoResultOfMirror(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		w.set(RetentionPolicy{})
		q := testQueue(1, 0)
		s := w.open(vfs.NewMemory())
		h, writer := &mixedHistory{queues: []message.Queue{q}}, beginMirror(w.T, s, q, 1)
		for range 4 {
			writeMirror(w.T, writer, 60)
			applied, _ := s.Applied()
			for i := range 14 {
				h.positions, h.times = append(h.positions, applied-1<<20+message.Position(i)),
					append(h.times, int64(i*100))
			}
		}
		want := h.answers(w.T, s)
		w.set(RetentionPolicy{Tier: evictAll})
		w.offload(s)
		w.freeLog(s)
		if b, _ := s.Bounds(q); w.tiers(s, q).LocalStart != b.End {
			w.Errorf("%+v of %+v", w.tiers(s, q), b)
		}
		sameAnswers(w.T, "evicted", h.answers(w.T, s), want)
	})
}

func TestRequestsGrowWithBytes(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		w.set(RetentionPolicy{Tier: TierPolicy{Mode: TierOn}})
		w.manual = false
		var queues []message.Queue
		for i := range int32(200) {
			queues = append(queues, testQueue(1, i))
		}
		s := w.open(vfs.NewMemory(), queues...)
		for _, q := range queues {
			mustAppend(w, s, Append{Queue: q, Batch: batchOf(1, "v")})
		}
		bubble.Sleep(50 * time.Second)
		if w.bucket.Requests("put") > 0 {
			w.Errorf("%d uploads before the records are due", w.bucket.Requests("put"))
		}
		bubble.Sleep(20 * time.Second)
		if n := w.bucket.Requests("put"); n > 4 || w.tiers(s, queues[199]).RemoteEnd != 1 {
			w.Errorf("%d uploads for 200 small queues: %+v", n, w.tiers(s, queues[199]))
		}
		before := w.bucket.Requests("put")
		w.fill(s, queues[0], 300)
		bubble.Sleep(2 * time.Second)
		if n := w.bucket.Requests("put") - before; n < 9 || n > 12 {
			w.Errorf("%d uploads for about ten objects of data", n)
		}
	})
}

func TestRangesOfSlowQueueGrowLogarithmically(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		w.options.ObjectBytes, w.options.MaxWait = 64<<20, time.Second
		w.set(RetentionPolicy{Tier: TierPolicy{Mode: TierOn}})
		w.manual = false
		q := testQueue(1, 0)
		s := w.open(vfs.NewMemory(), q)
		for range 400 {
			mustAppend(w, s, Append{Queue: q, Batch: batchOf(1, "v")})
			bubble.Sleep(2 * time.Second)
		}
		if ranges, _ := s.Tiers().Ranges(q); len(ranges) > 50 || ranges[len(ranges)-1].To < 340 {
			w.Errorf("%d ranges up to offset %d", len(ranges), ranges[len(ranges)-1].To)
		}
	})
}

func TestRetentionCoversBothTiers(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q := testQueue(1, 0)
		s := w.open(vfs.NewMemory(), q)
		w.fill(s, q, 100)
		w.offload(s)
		bubble.Sleep(time.Minute)
		want := w.fill(s, q, 100)
		w.offload(s)
		objects := func() int {
			names, _, err := s.Tiers().Objects(w.Context())
			must.OK(w, err)
			return len(names)
		}
		all := objects()
		w.fail("", objectstore.Behavior{Hang: true})
		w.set(RetentionPolicy{MaxAge: 30 * time.Second, Tier: evictAll})
		must.OK(w, s.Space().Retain(w.Context()))
		w.bucket.Inject(nil)
		w.wantRecords(s, q, want)
		if objects() != all/2 {
			w.Errorf("%d of %d objects are left, want half", objects(), all)
		}
		w.set(RetentionPolicy{MaxBytes: 40 << 10, Tier: evictAll})
		must.OK(w, s.Space().Retain(w.Context()))
		b, _ := s.Bounds(q)
		w.wantRecords(s, q, want[b.Start-100:])
		if b.Bytes < 40<<10 || b.Bytes > 40<<10+testObjectBytes+2048 {
			w.Errorf("size retention left %+v", b)
		}
		_, err := s.Queues().Trim(w.Context(), q, 195)
		must.OK(w, err)
		w.wantRecords(s, q, want[95:])
		must.OK(w, s.Queues().Delete(w.Context(), []message.Queue{q}))
		if objects() != 0 {
			w.Errorf("a deleted queue keeps %d objects", objects())
		}
	})
}

func TestCopyLagDelaysUpload(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q := testQueue(1, 0)
		s := w.open(vfs.NewMemory(), q)
		w.set(RetentionPolicy{Tier: TierPolicy{Mode: TierOn, CopyLag: time.Hour}})
		w.fill(s, q, 100)
		w.offload(s)
		if w.tiers(s, q).RemoteEnd != 0 {
			w.Errorf("young records were uploaded: %+v", w.tiers(s, q))
		}
		w.set(RetentionPolicy{Tier: TierPolicy{Mode: TierOn, CopyLag: time.Hour, CopyLagBytes: 50 << 10}})
		w.offload(s)
		if w.tiers(s, q).RemoteEnd == 0 || w.tiers(s, q).RemoteEnd > 56 {
			w.Errorf("with a lag of half the queue: %+v", w.tiers(s, q))
		}
	})
}

func TestDisablingDiscardsOnlyAfterConfirmation(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q, cfg := testQueue(1, 0), testConfig(vfs.NewMemory())
		w.configure(&cfg)
		var stale atomic.Bool
		cfg.Tier.Confirm = func(context.Context) error {
			if stale.Load() {
				w.set(RetentionPolicy{})
			}
			return nil
		}
		s := openStore(w, cfg)
		openQueues(w, s, q)
		want := w.fill(s, q, 50)
		w.offload(s)
		stale.Store(true)
		w.set(RetentionPolicy{Tier: TierPolicy{Mode: TierOff}})
		want = append(want, w.fill(s, q, 5)...)
		w.offload(s)
		w.wantRecords(s, q, want)
		stale.Store(false)
		w.set(RetentionPolicy{Tier: TierPolicy{Mode: TierOff}})
		w.offload(s)
		w.wantRecords(s, q, want[50:])
		if w.tiers(s, q).RemoteEnd != 0 {
			w.Errorf("after disabling: %+v", w.tiers(s, q))
		}
		w.set(RetentionPolicy{Tier: evictAll})
		w.offload(s)
		w.wantRecords(s, q, want[50:])
		if w.tiers(s, q).LocalStart != 55 {
			w.Errorf("after enabling again: %+v", w.tiers(s, q))
		}
	})
}

func TestFormerlyCompactedQueueIsTiered(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		fs := vfs.NewMemory()
		s, q, at := compactedStore(w.T, fs)
		want := readVersions(w, s, q, 0, ReadOptions{MaxBytes: 1 << 20, MinOne: true})
		closeStore(w, s)
		s = w.open(fs)
		w.offload(s)
		must.OK(w, s.Compactor().Compact(w.Context()))
		got := readVersions(w, s, q, 0, ReadOptions{MaxBytes: 1 << 20, MinOne: true})
		if files := s.machine.CompactedFiles().Queues(); !slices.Equal(got, want) || len(files) > 0 {
			w.Errorf("read %v, want %v; queues with files: %v", got, want, files)
		}
		if _, _, err := s.Search().Lookup(w.Context(), at[0].Position); !errors.Is(err, ErrNotFound) {
			w.Errorf("a superseded record: %v", err)
		}
		if _, ordinal, err := s.Search().Lookup(w.Context(), at[2].Position+1); err != nil || ordinal != 1 {
			w.Errorf("a retained record: %d, %v", ordinal, err)
		}
	})
}

func TestAdoptedRangesGetNewPositions(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q, other, fs := testQueue(1, 0), testQueue(2, 0), vfs.NewMemory()
		source, target := w.open(vfs.NewMemory(), q), w.open(fs, other, q)
		w.fill(target, other, 100) // these records have the positions of the source's
		want := w.fill(source, q, 100)[3:]
		w.offload(source)
		w.offload(target)
		ranges, err := source.Tiers().Ranges(q)
		must.OK(w, err)
		if err := target.Tiers().AdoptRanges(w.Context(), other, 0, []TieredRange{{From: 200, To: 201, Span: 1,
			TableBytes: 1}}); !errors.Is(err, ErrOffsetOutOfRange) {
			w.Errorf("adopting into a queue with other records: %v", err)
		}
		for range 2 {
			must.OK(w, target.Tiers().AdoptRanges(w.Context(), q, 3, ranges))
		}
		want = append(want, w.fill(target, q, 40)...)
		w.offload(target)
		closeStore(w, target)
		target = w.open(fs)
		w.wantRecords(target, q, want)
		last := message.Position(0)
		for offset := message.Offset(3); offset < 140; offset++ {
			got, err := target.Read(w.Context(), q, offset, ReadOptions{MinOne: true})
			must.OK(w, err)
			p := got.Batches[0].Position
			if f, _, err := target.Search().Lookup(w.Context(), p); err != nil || f.Queue != q ||
				f.BaseOffset != offset ||
				p <= last {
				w.Fatalf("position %s of offset %d finds offset %d of %s: %v", p, offset, f.BaseOffset, f.Queue, err)
			}
			last = p
		}
		names, adoptions, err := target.Tiers().Objects(w.Context())
		if err != nil || adoptions != uint64(len(ranges)) ||
			!slices.Equal(names, slices.Sorted(maps.Keys(w.bucket.Objects()))) {
			w.Errorf("the target names %d of %d objects after %d adoptions: %v", len(names), len(w.bucket.Objects()),
				adoptions, err)
		}
	})
}
