package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// halfWorld is a state machine without raft, with a model of its transactional (half) messages.
type halfWorld struct {
	*script
	limit    int
	shown    map[message.Queue][]string // values visible to readers
	prepared []*modelHalf
}

type modelHalf struct {
	at      message.Position
	queue   message.Queue
	value   string
	checks  int
	outcome Outcome
	gone    bool // deleted with its queue
}

// discardQueue receives the transactional messages that are never decided.
var discardQueue = testQueue(9, 0)

func newHalfWorld(t *testing.T, limit int) *halfWorld {
	w := &halfWorld{script: newScript(t), limit: limit, shown: map[message.Queue][]string{}}
	w.open(testQueue(1, 0), testQueue(1, 1), discardQueue)
	return w
}

// do applies one command as its own entry, to the machine and to the shadow machine that never restarts.
func (w *halfWorld) do(c state.Command) any {
	w.t.Helper()
	w.time++
	e := w.log.add(w.time, state.Propose(c))
	got, want := w.store.apply(e), w.shadow.apply(e)
	if describe(got[0]) != describe(want[0]) {
		w.t.Fatalf("entry %d: %s, without restarts %s", e.Index, describe(got[0]), describe(want[0]))
	}
	if w.store.machine.Hash() != w.shadow.machine.Hash() {
		w.t.Fatalf("hashes differ after entry %d", e.Index)
	}
	return got[0]
}

func (w *halfWorld) open(queues ...message.Queue) {
	w.do(&state.OpenQueues{Queues: queues})
	for _, q := range queues {
		if w.shown[q] == nil {
			w.shown[q] = []string{}
		}
	}
}

// delete deletes a queue and its undecided messages.
func (w *halfWorld) delete(q message.Queue) {
	w.do(&state.DeleteQueues{Queues: []message.Queue{q}})
	delete(w.shown, q)
	for _, h := range w.prepared {
		h.gone = h.gone || h.queue == q && h.outcome == state.Undecided
	}
}

func (w *halfWorld) append(q message.Queue) {
	value := fmt.Sprintf("plain %d", len(w.log.entries))
	w.do(&state.Append{Queue: q, Batch: batchOf(w.time, value)})
	if w.shown[q] != nil {
		w.shown[q] = append(w.shown[q], value)
	}
}

func (w *halfWorld) waiting() (n int) {
	for _, h := range w.prepared {
		if h.outcome == state.Undecided && !h.gone {
			n++
		}
	}
	return n
}

func (w *halfWorld) send(q message.Queue) {
	w.t.Helper()
	value := fmt.Sprintf("half %d", len(w.log.entries))
	p := state.Prepare{
		Group: "g" + value, Immunity: 10, Limit: uint32(w.limit),
		Append: state.Append{Queue: q, Batch: batchOf(w.time, value)},
	}
	switch r := w.do(&p).(type) {
	case *Appended:
		if w.waiting() >= w.limit || w.shown[q] == nil || r.BaseOffset != -1 {
			w.t.Fatalf("with %d waiting transactional messages: %+v", w.waiting(), r)
		}
		w.prepared = append(w.prepared, &modelHalf{at: r.Position, queue: q, value: value})
	case error:
		if !errors.Is(r, ErrTooManyPrepared) && !errors.Is(r, ErrUnknownQueue) ||
			w.waiting() < w.limit && w.shown[q] != nil {
			w.t.Fatalf("with %d waiting transactional messages: %v", w.waiting(), r)
		}
	}
}

// decide resolves a transactional message, which may not exist.
func (w *halfWorld) decide(h *modelHalf, o Outcome) {
	w.t.Helper()
	if h == nil {
		return
	}
	to := h.queue
	if o == OutcomeDiscard {
		to = discardQueue
	}
	id := uint64(0)
	if v, err := w.store.machine.View(to); err == nil {
		id = v.ID
	}
	d := state.Decide{Outcome: o, Queues: []state.QueueID{{Key: to, ID: id}}}
	size := state.AppendHead + len(batchOf(0, h.value))
	d.Batches = []state.HiddenBatch{{Due: state.PreparedDue, At: uint64(h.at), Count: 1, Size: uint32(size)}}
	verdicts, ok := w.do(&d).(state.Decisions)
	if !ok || len(verdicts) != 1 {
		w.t.Fatalf("decide: %v", verdicts)
	}
	err := verdicts[0]
	var before *DecidedError
	switch {
	case h.gone:
		if !errors.Is(err, ErrNotPrepared) {
			w.t.Fatalf("%s of a message whose queue was deleted: %v", o, err)
		}
	case h.outcome == state.Undecided && w.shown[to] == nil:
		if !errors.Is(err, ErrUnknownQueue) {
			w.t.Fatalf("%s to a queue that is gone: %v", o, err)
		}
	case h.outcome == state.Undecided:
		if err != nil {
			w.t.Fatalf("%s: %v", o, err)
		}
		h.outcome = o
		if o.Delivers() {
			w.shown[to] = append(w.shown[to], h.value)
		}
	case !errors.As(err, &before) || before.Outcome != h.outcome:
		w.t.Fatalf("%s after %s: %v", o, h.outcome, err)
	}
}

func (w *halfWorld) check(prepared ...*modelHalf) {
	w.t.Helper()
	var at []message.Position
	var want []int
	for _, h := range prepared {
		if h == nil {
			continue
		}
		at = append(at, h.at)
		if h.outcome == state.Undecided && !h.gone {
			h.checks++
			want = append(want, h.checks)
		} else {
			want = append(want, 0)
		}
	}
	got, ok := w.do(&state.CheckPrepared{Positions: at}).([]int)
	if !ok || !slices.Equal(got, want) {
		w.t.Fatalf("checks %v, want %v", got, want)
	}
}

// verify reads everything back.
func (w *halfWorld) verify() {
	w.t.Helper()
	for q, want := range w.shown {
		if got := valuesOf(w.t, w.store, q); !slices.Equal(got, want) {
			w.t.Fatalf("queue %s shows %q, want %q", q, got, want)
		}
	}
	want := map[message.Position]int{}
	for _, h := range w.prepared {
		if h.outcome == state.Undecided && !h.gone {
			want[h.at] = h.checks
			got, err := w.store.HalfMessages().Get(h.at)
			if err != nil {
				w.t.Fatalf("transactional message %q: %v", h.value, err)
			}
			f, err := w.store.HalfMessages().Read(context.Background(), got)
			if err != nil || f.BaseOffset != -1 || f.Queue != h.queue || f.Prepared != h.at || f.Position != h.at {
				w.t.Fatalf("transactional message %q: %+v %v", h.value, f, err)
			}
			if records, err := w.store.Decoder().Records(&f); err != nil || string(records[0].Value) != h.value {
				w.t.Fatalf("transactional message %q holds %v, %v", h.value, records, err)
			}
		} else if _, err := w.store.HalfMessages().Get(h.at); err == nil {
			w.t.Fatalf("%q, %s, waits", h.value, h.outcome)
		}
	}
	got := map[message.Position]int{}
	for _, h := range w.store.HalfMessages().List(0, 1000) {
		got[h.Position] = h.Checks
	}
	if !maps.Equal(got, want) {
		w.t.Fatalf("transactional messages %v wait, want %v", got, want)
	}
}

func valuesOf(t testing.TB, s *Store, q message.Queue) []string {
	t.Helper()
	out := []string{}
	for from := message.Offset(0); ; {
		r, err := s.Read(t.Context(), q, from, ReadOptions{MaxBytes: 1 << 20, MinOne: true})
		if err != nil {
			t.Fatalf("read %s at %d: %v", q, from, err)
		}
		if len(r.Batches) == 0 {
			return out
		}
		for i := range r.Batches {
			records, err := s.Decoder().Records(&r.Batches[i])
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range records {
				out = append(out, string(r.Value))
			}
		}
		from = r.Next
	}
}

// TestHalfMessagesInEveryOrder runs every ordering of a few operations on transactional messages. The last message sent
// is delivered if and only if its first decision is a commit, regardless of node failures.
func TestHalfMessagesInEveryOrder(t *testing.T) {
	last := func(w *halfWorld) *modelHalf {
		if len(w.prepared) == 0 {
			return nil
		}
		return w.prepared[len(w.prepared)-1]
	}
	steps := []struct {
		name string
		do   func(w *halfWorld)
	}{
		{"send", func(w *halfWorld) { w.send(testQueue(1, 0)) }},
		{"commit", func(w *halfWorld) { w.decide(last(w), OutcomeCommit) }},
		{"rollback", func(w *halfWorld) { w.decide(last(w), OutcomeRollback) }},
		{"check", func(w *halfWorld) { w.check(last(w)) }},
		{"crash", func(w *halfWorld) { w.restart(true) }},
		{"restart", func(w *halfWorld) { w.roll(); w.freeze(true); w.restart(false) }},
	}
	const length = 4 // after the first message was sent
	for n := range pow(len(steps), length) {
		w, order := newHalfWorld(t, 3), []string{"send"}
		w.send(testQueue(1, 0))
		for range length {
			step := steps[n%len(steps)]
			n /= len(steps)
			order = append(order, step.name)
			step.do(w)
		}
		w.verify()
		if t.Failed() {
			t.Fatal(order)
		}
		_, _ = w.store.machine.index.Close(), w.shadow.machine.index.Close()
	}
}

func pow(base, exponent int) int {
	n := 1
	for range exponent {
		n *= base
	}
	return n
}

// TestHalfMessagesAtRandom runs random operations on many transactional messages, with queue creation and deletion,
// checkpoints concurrent with apply, and lost index files.
func TestHalfMessagesAtRandom(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 5))
			w := newHalfWorld(t, 12)
			any := func() *modelHalf {
				if len(w.prepared) == 0 {
					return nil
				}
				if r.IntN(3) == 0 {
					return w.prepared[r.IntN(len(w.prepared))]
				}
				return w.prepared[max(len(w.prepared)-1-r.IntN(8), 0)]
			}
			step := func() {
				q := testQueue(1, int32(r.IntN(3)))
				switch n := r.IntN(100); {
				case n < 5:
					w.open(q, discardQueue)
				case n < 7:
					w.delete([]message.Queue{q, discardQueue}[r.IntN(2)])
				case n < 20:
					w.append(q)
				case n < 55:
					w.send(q)
				case n < 70:
					w.decide(any(), OutcomeCommit)
				case n < 80:
					w.decide(any(), OutcomeRollback)
				case n < 88:
					w.decide(any(), OutcomeDiscard)
				default:
					w.check(any(), any())
				}
			}
			for range 500 {
				step()
				switch r.IntN(25) {
				case 0:
					w.roll()
				case 1:
					w.restart(r.IntN(3) == 0)
					w.verify()
				case 2, 3:
					w.freezeWhile(r, step)
				}
			}
			w.restart(false)
			w.verify()
			w.restart(true)
			w.verify()
		})
	}
}

// TestHalfMessageIsWrittenOnce counts bytes: a committed transactional message costs at most a fifth more than a plain
// one.
func TestHalfMessageIsWrittenOnce(t *testing.T) {
	q, value := testQueue(1, 0), string(make([]byte, 1024))
	written := func(send func(s *Store)) int64 {
		s := openStore(t, testConfig(vfs.NewMemory()))
		openQueues(t, s, q)
		before := s.Space().LogBytes()
		for range 200 {
			send(s)
		}
		if got := len(valuesOf(t, s, q)); got != 200 {
			t.Fatalf("%d messages are visible, want 200", got)
		}
		return s.Space().LogBytes() - before
	}
	plain := written(func(s *Store) { mustAppend(t, s, Append{Queue: q, Batch: batchOf(s.Now(), value)}) })
	half := written(func(s *Store) {
		at, err := s.HalfMessages().Prepare(Preparation{Append: Append{Queue: q, Batch: batchOf(s.Now(), value)},
			Group: "producers"}).
			Wait(t.Context())
		if err == nil {
			err = s.HalfMessages().Decide(t.Context(), at.Position, OutcomeCommit, message.Queue{})
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	t.Logf("a plain message takes %d bytes, a committed transactional message %d", plain/200, half/200)
	if half*10 > plain*12 {
		t.Errorf("200 committed transactional messages take %d bytes, plain ones %d: more than a fifth on top", half,
			plain)
	}
}

// TestDecideTwice checks the errors for a repeated decision and for an unknown message.
func TestDecideTwice(t *testing.T) {
	ctx, q := context.Background(), testQueue(1, 0)
	s := openStore(t, testConfig(vfs.NewMemory()))
	openQueues(t, s, q, discardQueue)
	prepare := func() message.Position {
		at, err := s.HalfMessages().Prepare(Preparation{Append: Append{Queue: q, Batch: batchOf(1, "v")}, Group: "g"}).
			Wait(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return at.Position
	}
	for _, first := range []Outcome{OutcomeCommit, OutcomeRollback, OutcomeDiscard} {
		at := prepare()
		if err := s.HalfMessages().Decide(ctx, at, first, discardQueue); err != nil {
			t.Fatal(first, err)
		}
		for _, second := range []Outcome{OutcomeCommit, OutcomeRollback, OutcomeDiscard} {
			if err := s.HalfMessages().Decide(ctx, at, second, discardQueue); first == second && err != nil ||
				first != second && !errors.Is(err, ErrDecided) {
				t.Errorf("%s after %s: %v", second, first, err)
			}
		}
	}
	if err := s.HalfMessages().Decide(ctx, 77<<20, OutcomeCommit, q); !errors.Is(err, ErrNotPrepared) {
		t.Errorf("decided about nothing: %v", err)
	}
	halves := s.HalfMessages()
	if err := halves.Decide(ctx, prepare(), OutcomeDiscard, testQueue(8, 8)); !errors.Is(err, ErrUnknownQueue) {
		t.Errorf("discarded to an unknown queue: %v", err)
	}
	if got := valuesOf(t, s, q); len(got) != 1 {
		t.Errorf("the queue shows %q, want one message", got)
	}
}
