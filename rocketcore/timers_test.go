package rocketcore

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// skipClock is an adjustable wall clock. Raft ticks a hundred times a second even in virtual time, so tests skip days
// instead of sleeping.
type skipClock struct{ offset atomic.Int64 }

func (c *skipClock) now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func (c *skipClock) step(d time.Duration) { c.offset.Add(int64(d)) }

// skipTo sets the clock to two seconds before a time and then waits for it. The log slews over smaller steps.
func (c *skipClock) skipTo(ms int64, sleep func(time.Duration)) {
	if ahead := time.UnixMilli(ms).Sub(c.now()); ahead > 8*time.Second {
		c.step(ahead - 2*time.Second)
	}
	sleep(time.UnixMilli(ms).Sub(c.now()))
}

// delayed appends a batch of values with the given delay.
func delayed(t testing.TB, s *Store, q message.Queue, delay time.Duration, values ...string) Appended {
	t.Helper()
	return mustAppend(t, s, Append{
		Queue: q, Batch: batchOf(s.Now(), values...),
		Due: s.Now() + delay.Milliseconds(),
	})
}

func wantValues(t testing.TB, s *Store, q message.Queue, want ...string) {
	t.Helper()
	if got := readAll(t, s, q, 0); !slices.Equal(got, want) {
		t.Fatalf("at %v the queue holds %q, want %q", time.UnixMilli(s.Now()).UTC(), got, want)
	}
}

func TestDelayedBatchesAppearWhenDue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs, q, clock := vfs.NewMemory(), testQueue(1, 0), &skipClock{}
		cfg := testConfig(fs)
		cfg.Options.Log.Now = clock.now
		s := openStore(t, cfg)
		openQueues(t, s, q)
		at := delayed(t, s, q, time.Minute, "c")
		if !at.Delayed || at.BaseOffset != -1 || !at.Position.Valid() {
			t.Errorf("got %+v, want a parked batch without an offset", at)
		}
		delayed(t, s, q, 10*time.Second, "a1", "a2")
		delayed(t, s, q, 40*24*time.Hour, "d")
		if at := delayed(t, s, q, 0, "now"); at.Delayed || at.BaseOffset != 0 {
			t.Errorf("got %+v, want the batch stored immediately", at)
		}
		start := s.Now()
		clock.skipTo(start+9_990, time.Sleep)
		wantValues(t, s, q, "0=now")
		clock.skipTo(start+10_010, time.Sleep)
		wantValues(t, s, q, "0=now", "1=a1", "2=a2")
		closeStore(t, s)
		s = openStore(t, cfg)
		clock.skipTo(start+59_990, time.Sleep)
		wantValues(t, s, q, "0=now", "1=a1", "2=a2")
		clock.skipTo(start+60_010, time.Sleep)
		wantValues(t, s, q, "0=now", "1=a1", "2=a2", "3=c")
		days := (40 * 24 * time.Hour).Milliseconds()
		clock.skipTo(start+days-10, time.Sleep)
		wantValues(t, s, q, "0=now", "1=a1", "2=a2", "3=c")
		clock.skipTo(start+days+10, time.Sleep)
		wantValues(t, s, q, "0=now", "1=a1", "2=a2", "3=c", "4=d")
	})
}

// TestManyTimers spreads timers over days and segments, and reads them back in order of due time, across restarts.
func TestManyTimers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(1, 2))
		fs, q, clock := vfs.NewMemory(), testQueue(1, 0), &skipClock{}
		cfg := testConfig(fs)
		cfg.Options.Log.Now = clock.now
		cfg.Options.TimerWheel, cfg.Options.Log.SegmentBytes = 64, 64<<10
		s := openStore(t, cfg)
		openQueues(t, s, q)
		type timer struct {
			due int64
			n   int
		}
		var all []timer
		start := s.Now()
		var pending []*Pending
		for n := range 3000 {
			due := start + 1000 + r.Int64N(1<<r.IntN(28))
			all = append(all, timer{due, n})
			pending = append(pending, s.Append(Append{
				Queue: q, Batch: batchOf(start, fmt.Sprint(n)), Due: due,
			}))
		}
		for _, p := range pending {
			if at, err := p.Wait(t.Context()); err != nil || !at.Delayed {
				t.Fatal(at, err)
			}
		}
		slices.SortStableFunc(all, func(a, b timer) int { return int(a.due - b.due) })
		for i := range 12 {
			end := start + 1000 + 1<<(2*i+6)
			clock.skipTo(end+20, time.Sleep)
			var want []string
			for i, x := range all {
				if x.due <= end {
					want = append(want, fmt.Sprintf("%d=%d", i, x.n))
				}
			}
			got := readAll(t, s, q, 0)
			if len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
				t.Fatalf("%d ms in, %d are there, want %d", end-start, len(got), len(want))
			}
			for j, g := range got[len(want):] {
				if x := all[len(want)+j]; g != fmt.Sprintf("%d=%d", len(want)+j, x.n) || x.due > s.Now() {
					t.Fatalf("%s is there before %v", g, x)
				}
			}
			if i%3 == 0 {
				closeStore(t, s)
				s = openStore(t, cfg)
			}
		}
	})
}

// TestRetentionKeepsDelayedBatches expires everything except delayed batches, and then the delivered ones. A segment is
// retained as long as one of its batches is needed, because retention counts from the due time.
func TestRetentionKeepsDelayedBatches(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q, noise, clock := testQueue(1, 0), testQueue(2, 0), &skipClock{}
		cfg := testConfig(vfs.NewMemory())
		cfg.Options.Log.Now, cfg.Options.Log.SegmentBytes = clock.now, 64<<10
		cfg.Retention = func(message.Queue) RetentionPolicy { return RetentionPolicy{MaxAge: time.Hour} }
		s := openStore(t, cfg)
		openQueues(t, s, q, noise)
		retained := func() uint64 {
			t.Helper()
			retainAmong(t, s, noise)
			return s.Log().Segments()[0].Sequence
		}
		start := s.Now()
		hours := func(n int64) int64 { return start + n*time.Hour.Milliseconds() }
		delayed(t, s, q, 10*time.Hour, "late")
		retained()
		clock.skipTo(hours(9), time.Sleep)
		if first := retained(); first != 1 {
			t.Fatalf("the log begins with segment %d while a batch of the first one waits", first)
		}
		clock.skipTo(hours(10)+50, time.Sleep)
		clock.skipTo(hours(11)-10_000, time.Sleep)
		if first := retained(); first != 1 {
			t.Fatalf("the log begins with segment %d while a batch of the first one is kept", first)
		}
		wantValues(t, s, q, "0=late")
		clock.skipTo(hours(12), time.Sleep)
		if first := retained(); first <= 2 {
			t.Fatalf("the log still begins with segment %d", first)
		}
		if b, err := s.Bounds(q); err != nil || b.Start != 1 || b.End != 1 {
			t.Errorf("the queue holds %+v, %v; want all of it gone", b, err)
		}
	})
}
