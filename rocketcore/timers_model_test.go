package rocketcore

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/offline"
)

// timerModel is a store and its expected content.
type timerModel struct {
	t      *testing.T
	r      *rand.Rand
	fs     *vfs.Fault
	cfg    Config
	s      *Store
	clock  *skipClock
	sleep  func(time.Duration)
	queues []message.Queue
	timers map[string]*modelTimer
	next   int
	counts map[string]int
}

type modelTimer struct {
	queue    message.Queue
	due      int64
	mark     uint32
	recalled bool
	early    bool // delivered early by DeliverNow
}

// TestTimersModel runs random histories of sends, recalls, crashes, restarts and clock changes. Every acknowledged
// batch that was not recalled must appear exactly once, and not before its due time.
func TestTimersModel(t *testing.T) {
	runSeeds(t, 6, func(t *testing.T, seed uint64) {
		bubble.Test(t, func(t *testing.T) { newTimerModel(t, seed, time.Sleep).run(150) })
	})
}

// runSeeds runs one subtest per seed, and reports whether all of them ran. A model's coverage thresholds apply to the
// sum over all seeds, so they do not hold if -run or -skip selects only some.
func runSeeds(t *testing.T, seeds uint64, test func(t *testing.T, seed uint64)) (all bool) {
	var ran uint64
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			ran++
			test(t, seed)
		})
	}
	return ran == seeds
}

func newTimerModel(t *testing.T, seed uint64, sleep func(time.Duration)) *timerModel {
	w := &timerModel{
		t: t, r: rand.New(rand.NewPCG(seed, 1)), fs: vfs.NewFault(seed), clock: &skipClock{}, sleep: sleep,
		queues: []message.Queue{testQueue(1, 0), testQueue(1, 1), testQueue(2, 0)}, timers: map[string]*modelTimer{},
		counts: map[string]int{},
	}
	w.cfg = testConfig(w.fs)
	w.cfg.Options.Log.SegmentBytes, w.cfg.Options.Log.CheckpointBytes = 64<<10, 24<<10
	w.cfg.Options.Log.Now, w.cfg.Options.TimerWheel = w.clock.now, 8+w.r.IntN(64)
	w.open()
	if err := w.s.Queues().Open(t.Context(), w.queues); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *timerModel) open() {
	w.t.Helper()
	var err error
	if w.s, err = Open(w.cfg); err != nil {
		w.t.Fatal(err)
	}
}

func (w *timerModel) run(steps int) {
	defer func() { _ = w.s.Close() }()
	for range steps {
		switch w.r.IntN(13) {
		case 0, 1, 2:
			w.send(1 + w.r.IntN(20))
		case 3, 4:
			w.takeOut(false)
		case 5:
			w.takeOut(true)
		case 6:
			w.restart()
		case 7:
			w.clock.step(time.Duration(w.r.Int64N(int64(20*time.Minute))) - 10*time.Minute)
		case 8, 9:
			w.sleep(time.Duration(w.r.Int64N(int64(3 * time.Second))))
		case 10:
			w.clock.skipTo(w.s.Now()+w.r.Int64N(20*time.Hour.Milliseconds()), w.sleep)
		case 12:
			w.counts["pack"] += w.s.packAll(w.t)
		case 11:
			w.send(1)
			w.restart()
		}
		w.check(false)
	}
	w.clock.skipTo(w.s.Now()+(41*24*time.Hour).Milliseconds(), w.sleep)
	w.check(true)
	for _, kind := range []string{"recalled", "too late", "early", "crash", "restart", "pack"} {
		if w.counts[kind] == 0 {
			w.t.Errorf("the history has no %s in it: %v", kind, w.counts)
		}
	}
	if err := w.s.Close(); err != nil {
		w.t.Fatal(err)
	}
	report, err := offline.VerifyIndex(w.fs, "shard")
	if err != nil || len(report.Problems) > 0 {
		w.t.Errorf("%v, problems %v", err, report.Problems)
	}
}

// delay returns no delay, a short one, or any delay within the limit.
func (w *timerModel) delay() int64 {
	switch w.r.IntN(5) {
	case 0:
		return w.r.Int64N(3) - 1
	case 1, 2:
		return w.r.Int64N(3000)
	case 3:
		return w.r.Int64N(600_000)
	}
	return w.r.Int64N((40 * 24 * time.Hour).Milliseconds())
}

func (w *timerModel) send(n int) {
	w.t.Helper()
	var waits []*Pending
	for range n {
		q := w.queues[w.r.IntN(len(w.queues))]
		a := Append{Queue: q}
		for range 1 + w.r.IntN(3) {
			w.next++
			value := fmt.Sprintf("%d-%s", w.next, strings.Repeat("x", w.r.IntN(400)))
			x := &modelTimer{queue: q, due: w.s.Now() + w.delay(), mark: uint32(w.next)}
			w.timers[value] = x
			a.Parts = append(a.Parts, Part{Batch: batchOf(w.s.Now(), value), Due: x.due, IDHash: x.mark})
		}
		if len(a.Parts) == 1 {
			a.Batch, a.Due, a.IDHash, a.Parts = a.Parts[0].Batch, a.Parts[0].Due, a.Parts[0].IDHash, nil
		}
		waits = append(waits, w.s.Append(a))
	}
	for _, p := range waits {
		if _, err := p.Wait(w.t.Context()); err != nil {
			w.t.Fatal(err)
		}
	}
}

// takeOut recalls a delayed batch, or delivers it immediately.
func (w *timerModel) takeOut(deliver bool) {
	w.t.Helper()
	keys := slices.Sorted(maps.Keys(w.timers))
	if len(keys) == 0 {
		return
	}
	x := w.timers[keys[w.r.IntN(len(keys))]]
	found, err := w.s.Timers().List(w.t.Context(),
		DelayedOptions{From: x.due, Until: x.due, IDHash: &x.mark, Queues: []message.Queue{x.queue}})
	if err != nil || len(found) > 1 {
		w.t.Fatalf("found %+v, %v", found, err)
	}
	if len(found) == 0 {
		if x.due > w.s.Now() && !x.recalled && !x.early {
			w.t.Fatalf("a timer that is due in %d ms is not listed", x.due-w.s.Now())
		}
		w.counts["too late"]++
		return
	}
	if x.recalled || x.early {
		w.t.Fatalf("%+v is still listed", x)
	}
	if f, err := w.s.Timers().Read(context.Background(), found[0]); err != nil || f.Count != 1 ||
		w.timers[valueOf(w.t, f.Batch)] != x {
		w.t.Fatalf("read %+v, %v", f, err)
	}
	act := w.s.Timers().Recall
	if deliver {
		act = w.s.Timers().DeliverNow
	}
	if w.r.IntN(4) == 0 {
		w.sleep(time.Duration(w.r.IntN(1500)) * time.Millisecond)
	}
	outcomes, err := act(w.t.Context(), found...)
	if err != nil || len(outcomes) != 1 {
		w.t.Fatal(outcomes, err)
	}
	switch {
	case outcomes[0] == RecallTooLate:
		w.counts["too late"]++
		if x.due > w.s.Now() {
			w.t.Fatalf("too late for a timer that is due in %d ms", x.due-w.s.Now())
		}
	case outcomes[0] == Recalled && deliver:
		x.early = true
		w.counts["early"]++
	case outcomes[0] == Recalled:
		x.recalled = true
		w.counts["recalled"]++
	default:
		w.t.Fatalf("outcome %d", outcomes[0])
	}
}

func valueOf(t testing.TB, b message.Batch) string {
	t.Helper()
	records, err := b.Records(message.Limits{})
	if err != nil || len(records) != 1 {
		t.Fatal(records, err)
	}
	return string(records[0].Value)
}

func (w *timerModel) restart() {
	w.t.Helper()
	if w.r.IntN(2) == 0 {
		w.counts["restart"]++
		if err := w.s.Close(); err != nil {
			w.t.Fatal(err)
		}
	} else {
		w.counts["crash"]++
		w.fs.Crash()
		_ = w.s.Close() // the disk has failed
		w.fs = w.fs.Reboot(vfs.RandomLoss(w.r.Uint64()))
		w.cfg.FS = w.fs
	}
	if w.r.IntN(3) == 0 {
		w.sleep(time.Duration(w.r.IntN(3000)) * time.Millisecond)
	}
	w.open()
}

// check reads all queues and expects every batch that was due before a short wait.
func (w *timerModel) check(all bool) {
	w.t.Helper()
	before := w.s.Now()
	w.sleep(1250 * time.Millisecond) // a clock change is noticed within a second; a new leader starts within 50 ms
	synctest.Wait()
	seen, waiting := map[string]bool{}, int64(0)
	for _, q := range w.queues {
		for i, v := range readAll(w.t, w.s, q, 0) {
			n, value, _ := strings.Cut(v, "=")
			x := w.timers[value]
			switch {
			case n != fmt.Sprint(i), x == nil, x.queue != q, seen[value], x.recalled:
				w.t.Fatalf("offset %d of %s holds %.30s, timer %+v, seen before: %t", i, q, v, x, seen[value])
			case x.due > w.s.Now() && !x.early:
				w.t.Fatalf("%.30s appeared %d ms early", v, x.due-w.s.Now())
			}
			seen[value] = true
		}
	}
	for value, x := range w.timers {
		if !x.recalled && !seen[value] {
			waiting++
			if x.early || x.due <= before || all {
				w.t.Fatalf("%.30s, due %d ms ago, is missing: %+v", value, w.s.Now()-x.due, x)
			}
		}
	}
	if got := w.s.Timers().Pending(); got != waiting {
		w.t.Fatalf("%d are said to wait, want %d", got, waiting)
	}
}
