package rocketcore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

func beginMirror(t *testing.T, s *Store, q message.Queue, generation uint64) *MirrorWriter {
	t.Helper()
	errs, err := s.Mirrors().Begin(t.Context(), generation, []message.Queue{q})
	must.OK(t, errors.Join(append(errs, err)...))
	w, err := s.Mirrors().Writer(q, generation)
	must.OK(t, err)
	return w
}

// thinned is versions without the records whose key is "_".
func thinned(t *testing.T, fields string) message.Batch {
	t.Helper()
	b, err := versions(1000, strings.Fields(fields)...).Keep(message.Limits{}, nil, func(int) bool { return true },
		func(k message.Keyed) bool { return string(k.Key) != "_" })
	must.OK(t, err)
	return b
}

func wantError(t *testing.T, action string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", action, err, want)
	}
}

const mirrorStart = 1 << 40

// writeMirror copies rounds of thinned batches, gaps and transactions. It returns the committed records.
func writeMirror(t *testing.T, w *MirrorWriter, rounds int) (want []string) {
	t.Helper()
	for i := range rounds {
		base, epoch := w.End()+message.Offset(i%3*700_000), int32(i/50)
		value := fmt.Sprintf("k%d=value-%d-%s", i, i, strings.Repeat("x", 300))
		w.Append(MirrorBatch{Base: base, Batch: thinned(t, "_=1 "+value+" _=2"), Epoch: epoch})
		want = append(want, fmt.Sprintf("%d:%s", base+1, value))
		w.Append(MirrorBatch{Base: base + 3, Batch: transactional(7, 0, int32(5*i), "t"), Epoch: epoch})
		w.Append(MirrorBatch{Base: base + 5, Batch: batchOf(1, "gone", "gone").WithoutRecords(), Epoch: epoch})
		end := TransactionEnd{ProducerID: 7, Commit: i%2 == 0}
		w.Append(MirrorBatch{Base: base + 7, Batch: markerBatch(&end, 1000), Epoch: epoch})
		if end.Commit {
			want = append(want, fmt.Sprintf("%d:=t", base+3))
		}
		must.OK(t, w.Wait(t.Context()))
	}
	return want
}

func TestMirrorKeepsOffsets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs, q := vfs.NewMemory(), testQueue(1, 0)
		cfg := testConfig(fs)
		cfg.Retention = func(message.Queue) RetentionPolicy { return *compacting() }
		s := openStore(t, cfg)
		w := beginMirror(t, s, q, 1)
		w.Append(MirrorBatch{Base: 2, Batch: batchOf(1, "dropped")})
		w.Restart(mirrorStart)
		want := writeMirror(t, w, 300)
		check := func(when string) {
			t.Helper()
			got := readVersions(t, s, q, mirrorStart, ReadOptions{
				MaxBytes: 1 << 10, MinOne: true, Isolation: ReadMessages,
			})
			if !slices.Equal(got, want) {
				t.Fatalf("%s: got %d records, want %d", when, len(got), len(want))
			}
			r, err := s.Read(t.Context(), q, w.End()-9, ReadOptions{MinOne: true})
			must.OK(t, err)
			if epoch, ok := r.Batches[0].SourceEpoch(); epoch != 5 || !ok {
				t.Fatalf("%s: the last batch has epoch %d, %v", when, epoch, ok)
			}
		}
		check("after the copy")
		verifyFiles(t, s)
		must.OK(t, fs.RemoveAll("shard/index"))
		s = openStore(t, cfg)
		check("with a rebuilt index")
		if s.packAll(t) == 0 {
			t.Fatal("no segment was packed")
		}
		check("after packing")

		first, _ := s.Search().MirroredEpoch(q, 0)
		last, _ := s.Search().MirroredEpoch(q, 99)
		if first.End != mirrorStart+50*8+51*700_000 || last != (read.EpochEnd{Epoch: 5, End: w.End(), Until: w.End()}) {
			t.Errorf("the first epoch is %+v, the last %+v", first, last)
		}

		must.OK(t, s.Compactor().Compact(t.Context()))
		want = slices.DeleteFunc(want, func(r string) bool { return strings.HasSuffix(r, ":=t") }) // no key
		check("after compaction")
		verifyFiles(t, s)
	})
}

func TestMirrorFencesWriters(t *testing.T) {
	s, q, used := openStore(t, testConfig(vfs.NewMemory())), testQueue(1, 0), testQueue(1, 1)
	ctx := t.Context()
	openQueues(t, s, used)
	mustAppend(t, s, Append{Queue: used, Batch: batchOf(1, "own")})
	errs, err := s.Mirrors().Begin(ctx, 1, []message.Queue{used})
	must.OK(t, err)
	wantError(t, "mirror a used queue", errs[0], ErrNotEmpty)

	w, twin := beginMirror(t, s, q, 1), beginMirror(t, s, q, 1)
	w.Append(MirrorBatch{Batch: transactional(3, 0, 0, "open")})
	must.OK(t, w.Wait(ctx))
	twin.Append(MirrorBatch{Batch: batchOf(1, "repeated")})
	wantError(t, "append at an old end", twin.Wait(ctx), ErrStaleMirror)

	_, err = s.Append(Append{Queue: q, Batch: batchOf(1, "x")}).Wait(ctx)
	wantError(t, "append", err, ErrReadOnly)
	_, err = s.Append(Append{Queue: q, Batch: batchOf(1, "x"), Due: s.Now() + 1000}).Wait(ctx)
	wantError(t, "schedule", err, ErrReadOnly)
	_, err = s.HalfMessages().Prepare(Preparation{Append: Append{Queue: q, Batch: batchOf(1, "x")}, Group: "g"}).
		Wait(ctx)
	wantError(t, "prepare", err, ErrReadOnly)
	errs, err = s.Transactions().End(ctx, TransactionEnd{ProducerID: 3, Commit: true}, []message.Queue{q})
	must.OK(t, err)
	wantError(t, "end a transaction", errs[0], ErrReadOnly)

	next := beginMirror(t, s, q, 2)
	w.SkipTo(5)
	wantError(t, "append in an old generation", w.Wait(ctx), ErrStaleMirror)
	next.Promote(false)
	wantError(t, "promote with an open transaction", next.Wait(ctx), ErrOpenTransaction)

	w = beginMirror(t, s, q, 2)
	if aborted := w.AbortTransactions(); !slices.Equal(aborted, []OpenTransaction{{Producer: 3}}) {
		t.Errorf("aborted %+v", aborted)
	}
	w.Promote(false)
	must.OK(t, w.Wait(ctx))
	errs, err = s.Mirrors().Begin(ctx, 2, []message.Queue{q})
	must.OK(t, err)
	wantError(t, "mirror a promoted queue", errs[0], ErrStaleMirror)

	// The same producer ID and sequence as at the source are not a duplicate.
	own := message.Build([]message.Record{{Value: []byte("own")}},
		message.BuildOptions{Producer: &message.Producer{ID: 3}})
	mustAppend(t, s, Append{Queue: q, Batch: own})
	messages := ReadOptions{MinOne: true, Isolation: ReadMessages}
	if got := readVersions(t, s, q, 0, messages); fmt.Sprint(got) != "[2:=own]" {
		t.Errorf("read %v", got)
	}
}

func TestMirrorKeepsStoreTimes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg, q := testConfig(vfs.NewMemory()), testQueue(1, 0)
		cfg.Retention = func(message.Queue) RetentionPolicy { return RetentionPolicy{MaxAge: 10 * time.Hour} }
		s, ctx := openStore(t, cfg), context.Background()
		w, hour := beginMirror(t, s, q, 1), time.Hour.Milliseconds()
		began := s.Now() - 20*hour + hour/2
		for i := range int64(20) {
			w.Append(MirrorBatch{
				Base: message.Offset(10 * i), Batch: batchOf(1, "a", "b"), Time: began + i*hour, Epoch: -1,
				Attributes: message.EncodeAttributes(make([]message.Attributes, 2)),
			})
		}
		w.Promote(false)
		must.OK(t, w.Wait(ctx))
		mustAppend(t, s, Append{Queue: q, Batch: batchOf(1, "own")})
		for i := range int64(21) {
			want := min(message.Offset(10*i), 192)
			at, ok, err := s.Search().OffsetAtStoreTime(ctx, q, began+i*hour-hour+1)
			if at != want || !ok || err != nil {
				t.Errorf("hour %d is at offset %d, want %d: %v, %v", i, at, want, ok, err)
			}
		}
		if at, _, err := s.Search().StoredAt(ctx, q, 35); at != began+4*hour || err != nil {
			t.Errorf("offset 35 was stored %d ms after the first: %v", at-began, err)
		}
		must.OK(t, s.Space().Retain(ctx))
		if b, _ := s.Bounds(q); b.Start != 100 {
			t.Errorf("retention keeps the offsets from %d, want 100", b.Start)
		}
	})
}

func TestSalvageMirror(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs, q := vfs.NewMemory(), testQueue(1, 0)
		s := openStore(t, testConfig(fs))
		want := writeMirror(t, beginMirror(t, s, q, 1), 200)
		must.OK(t, s.machine.index.Settle(t.Context()))
		must.OK(t, s.Log().CheckpointForSalvage())
		closeStore(t, s)
		all := readFiles(t, fs, "shard")
		for _, round := range []int{4, 199} {
			text := fmt.Sprintf("value-%d-", round)
			name, at := all.find(t, text)
			for _, damaged := range []int{at, at - 100} { // the batch, and its origin
				fs := vfs.NewMemory()
				all.with(name, func(b []byte) { copy(b[damaged:], bytes.Repeat([]byte{0xa5}, 6)) }).writeTo(t, fs)
				report, _, err := runSalvage(fs)
				must.OK(t, err)
				must.OK(t, fs.RemoveAll("shard/index"))
				s := openStore(t, testConfig(fs))
				got := readVersions(t, s, q, 0, ReadOptions{MaxBytes: 4 << 10, MinOne: true, Isolation: ReadMessages})
				rest := slices.DeleteFunc(slices.Clone(want), func(r string) bool { return strings.Contains(r, text) })
				if !slices.Equal(got, rest) || len(report.Lost) != 1 || report.Lost[0].Records != 3 {
					t.Errorf("round %d: %d of %d records remain; lost: %+v", round, len(got), len(want), report.Lost)
				}
				verifyFiles(t, s)
			}
		}
	})
}

// mirrorSteps is the golden history of a promoted mirror and of one with an open transaction.
func mirrorSteps(*script) []goldenStep {
	q, other := testQueue(1, 0), testQueue(1, 1)
	control := func(do state.MirrorAction, q message.Queue, end, start message.Offset) raftlog.Command {
		return state.Propose(&state.ControlMirror{Do: do, Queue: q, Generation: 3, End: end, Start: start})
	}
	copied := func(q message.Queue, base, begun message.Offset, epoch int32, b message.Batch) raftlog.Command {
		return (&state.Mirror{Append: state.Append{Queue: q, Batch: b, Origin: &state.Origin{
			Generation: 3, Base: base, Span: b.Span(), Begun: begun, Commit: begun >= 0, Time: 900, Epoch: epoch,
		}}}).Propose()
	}
	marker := markerBatch(&TransactionEnd{ProducerID: 7, Commit: true}, 900)
	return []goldenStep{
		{1000, []raftlog.Command{
			control(state.BeginMirror, q, 0, 0), control(state.BeginMirror, other, 0, 0),
			control(state.RestartMirror, q, 0, 100),
		}},
		{1001, []raftlog.Command{
			copied(q, 100, -1, 4, transactional(7, 0, 0, "a")), copied(q, 100, -1, 4, batchOf(1, "repeated")),
			copied(q, 101, -1, -1, message.Gap(9)), copied(other, 0, -1, 0, transactional(7, 0, 0, "b")),
		}},
		{1002, []raftlog.Command{
			control(state.PromoteMirror, q, 110, 0), copied(q, 110, 100, 5, marker),
			control(state.PromoteMirror, q, 111, 0),
		}},
	}
}

// freezeSteps appends to a promoted queue while it is frozen, and after it has thawed.
func freezeSteps(*script) []goldenStep {
	q := testQueue(1, 0)
	control := func(do state.MirrorAction) raftlog.Command {
		return state.Propose(&state.ControlMirror{Do: do, Queue: q, Generation: 3})
	}
	write := state.Propose(&state.Append{Queue: q, Batch: batchOf(1, "a")})
	return []goldenStep{
		{1000, []raftlog.Command{control(state.BeginMirror), control(state.PromoteMirror)}},
		{1001, []raftlog.Command{control(state.FreezeQueue), write}},
		{1002, []raftlog.Command{control(state.ThawQueue), write}},
		{1003, []raftlog.Command{control(state.FreezeQueue)}},
	}
}
