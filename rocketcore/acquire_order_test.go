package rocketcore

import (
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/rocketcore/message"
)

// fifoGroup acquires in message group order and tracks the holder of each record.
type fifoGroup struct {
	*leaseModel
	store   *Store
	holders map[message.Offset]uint64
}

func withFIFOGroup(t *testing.T, messageGroups []string, f func(*testing.T, *fifoGroup)) {
	bubble.Test(t, func(t *testing.T) {
		l := newLeaseModel(t, 1, InjectedFaults{})
		defer l.close()
		for _, name := range messageGroups {
			l.writeOf(name)
		}
		f(t, &fifoGroup{leaseModel: l, store: l.net.leader(t), holders: map[message.Offset]uint64{}})
	})
}

func (g *fifoGroup) request(records int, attempt uint64) *Acquisition {
	g.holder++
	return &Acquisition{
		Group: "g", Queue: g.queue, Holder: g.holder, For: time.Minute, Attempt: attempt, Ordered: true,
		ByMessageGroup: true, Records: records, MaxDeliveries: 5, Limit: 6,
		Take: func(*Found, *message.Record, *message.Attributes, message.Offset, int) Choice { return Take },
	}
}

// expect acquires records and checks that these offsets are delivered for the first time.
func (g *fifoGroup) expect(a *Acquisition, want ...message.Offset) {
	g.t.Helper()
	acquiring, err := g.store.Leases().Acquire(g.t.Context(), a)
	must.OK(g.t, err)
	acquired, err := acquiring.Wait(g.t.Context())
	must.OK(g.t, err)
	var got []message.Offset
	for _, r := range acquired.Records {
		got, g.holders[r.Offset] = append(got, r.Offset), a.Holder
		if r.Count != 1 {
			g.t.Errorf("offset %d is leased for the %dth time", r.Offset, r.Count)
		}
	}
	if !slices.Equal(got, want) {
		g.t.Fatalf("offsets %v are leased, want %v", got, want)
	}
}

func (g *fifoGroup) accept(offsets ...message.Offset) {
	g.t.Helper()
	for _, at := range offsets {
		errs, _, err := g.store.Leases().Acknowledge(g.t.Context(), "g", g.queue,
			[]Acknowledgement{{Offset: at, Holder: g.holders[at], Do: Accept}})
		must.OK(g.t, err)
		must.OK(g.t, errs[0])
	}
}

// waitTime returns how long a member that acquired nothing waits after happens runs.
func (g *fifoGroup) waitTime(happens func()) time.Duration {
	w, began := NewLeaseWaiter(), time.Now()
	defer w.Stop()
	w.Watch(g.store.Leases(), g.request(1, 0))
	happens()
	<-w.Ready()
	return time.Since(began)
}

func TestMessageGroupsDoNotWaitForEachOther(t *testing.T) {
	withFIFOGroup(t, []string{"a", "a", "b", "a", "c", "b"}, func(_ *testing.T, g *fifoGroup) {
		g.expect(g.request(1, 0), 0)
		g.expect(g.request(1, 0), 2)
		g.expect(g.request(9, 0), 4)
		g.expect(g.request(9, 0))
		g.accept(2)
		g.expect(g.request(9, 0), 5)
		g.accept(0)
		g.expect(g.request(9, 0), 1, 3)
	})
}

func TestRecordWithoutMessageGroupIsNotOvertaken(t *testing.T) {
	withFIFOGroup(t, []string{"a", "", "b"}, func(_ *testing.T, g *fifoGroup) {
		g.expect(g.request(1, 0), 0)
		g.expect(g.request(9, 0))
		g.accept(0)
		g.expect(g.request(1, 0), 1)
		g.expect(g.request(9, 0))
		g.accept(1)
		g.expect(g.request(9, 0), 2)
	})
}

func TestWaitingRecordsAreBounded(t *testing.T) {
	withFIFOGroup(t, []string{"a", "a", "a", "a", "a", "a", "a", "b"}, func(t *testing.T, g *fifoGroup) {
		g.expect(g.request(1, 0), 0)
		g.expect(g.request(9, 0))
		if progress, _ := g.store.Leases().Progress("g", g.queue); progress.InFlight != 6 {
			t.Errorf("%d records are out or wait, and the limit is 6", progress.InFlight)
		}
	})
}

func TestRetriedAcquisitionReturnsSameRecords(t *testing.T) {
	withFIFOGroup(t, []string{"a", "b", "a"}, func(_ *testing.T, g *fifoGroup) {
		g.expect(g.request(1, 7), 0)
		g.expect(g.request(1, 8), 1)
		g.expect(g.request(1, 7), 0)
	})
}

func TestWaitingForAMessageGroup(t *testing.T) {
	withFIFOGroup(t, []string{"a", "a"}, func(t *testing.T, g *fifoGroup) {
		g.expect(g.request(1, 0), 0)
		g.expect(g.request(1, 0))
		if waited := g.waitTime(func() { g.writeOf("b") }); waited > time.Second {
			t.Errorf("a record of another message group wakes a member after %v", waited)
		}
		g.expect(g.request(1, 0), 2)
		if waited := g.waitTime(func() { g.accept(0) }); waited > time.Second {
			t.Errorf("the end of the record before wakes a member after %v", waited)
		}
		g.expect(g.request(1, 0), 1)
		g.writeOf("a")
		g.expect(g.request(1, 0))
		if waited := g.waitTime(func() {}); waited < 59*time.Second || waited > time.Minute {
			t.Errorf("a member wakes after %v, and the leases end after a minute", waited)
		}
	})
}
