package lease_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/lease"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/servicetest"
)

const (
	group     = "billing"
	leaseTime = 10 * time.Second
)

// member acquires up to two records at a time from one queue.
type member struct {
	t      *testing.T
	s      *servicetest.Fixture
	topic  *image.Topic
	source lease.Source
	start  int64  // the offset for a group without a committed one
	holder uint64 // of the latest acquisition
}

// newMember returns a member of a group that is new to a queue with some records.
func newMember(t *testing.T, values ...string) *member {
	s := servicetest.New(t, servicetest.Options{})
	m := &member{t: t, s: s, topic: s.CreateTopic("orders", 1)}
	m.source.Source = deadletter.Source{Queue: s.Queue(m.topic, 0), Group: group, Called: s.Resolve("orders")}
	s.Write(m.topic, 0, values...)
	return m
}

func (m *member) Sources(ctx context.Context) ([]*lease.Source, error) {
	m.holder++
	sources := []*lease.Source{&m.source}
	return sources, m.s.Leases.SetStartOffsets(ctx, sources, func(*lease.Source) (int64, error) { return m.start, nil })
}

func (m *member) Acquisition(int) (rocketcore.Acquisition, bool) {
	take := func(*rocketcore.Found, *message.Record, *message.Attributes, message.Offset, int) rocketcore.Choice {
		return rocketcore.Take
	}
	return rocketcore.Acquisition{
		Holder: m.holder, For: leaseTime, Records: 2, MaxDeliveries: 5, Limit: 100, Take: take,
	}, true
}

func (m *member) Finish() bool             { return len(m.source.Acquired.Records) > 0 }
func (m *member) Changed() <-chan struct{} { return nil }

// acquire returns the offsets of the records that it has acquired within a wait.
func (m *member) acquire(wait time.Duration) (offsets []message.Offset) {
	m.t.Helper()
	fetch := &lease.Fetch{Consumer: m}
	done, err := m.s.Leases.Try(m.t.Context(), fetch)
	if err == nil && !done {
		err = m.s.Leases.Wait(m.t.Context(), fetch, route.Poll{Suspend: wait})
	}
	must.OK(m.t, err)
	must.OK(m.t, m.source.Err)
	for _, r := range m.source.Acquired.Records {
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

// accept acknowledges a record of the latest acquisition.
func (m *member) accept(offset message.Offset) {
	m.t.Helper()
	items := []rocketcore.Acknowledgement{{Offset: offset, Holder: m.holder, Do: rocketcore.Accept}}
	_, _, err := m.source.Store.Leases().Acknowledge(m.t.Context(), group, m.source.Queue.Queue, items)
	must.OK(m.t, err)
	m.s.Leases.Settle(m.t.Context(), &m.source.Source, nil)
}

// reset commits an offset as an operator does, and waits until the group's members check it.
func (m *member) reset(offset int64) {
	m.t.Helper()
	must.OK(m.t, m.s.Leases.CommitPulled(&m.source.Queue, group, offset, true))
	bubble.Sleep(2 * time.Second)
}

func (m *member) committed() int64 {
	m.t.Helper()
	all, err := m.s.Offsets.Committed(m.t.Context(), group)
	must.OK(m.t, err)
	return all[m.source.Queue.Queue].Offset
}

func TestAcquire(t *testing.T) {
	for _, c := range []struct {
		name   string
		before func(*member)
		wait   time.Duration
		want   []message.Offset
	}{
		{"new group", func(*member) {}, 0, []message.Offset{0, 1}},
		{"start policy", func(m *member) { m.start = 2 }, 0, []message.Offset{2}},
		{"committed offset", func(m *member) { m.reset(1) }, 0, []message.Offset{1, 2}},
		{"leased records are skipped", func(m *member) { m.acquire(0) }, 0, []message.Offset{2}},
		{"nothing to acquire", func(m *member) { m.start = 3 }, time.Second, nil},
		{"wait for an append", func(m *member) {
			m.start = 3
			written := make(chan struct{})
			m.t.Cleanup(func() { <-written })
			time.AfterFunc(time.Second, func() {
				defer close(written)
				m.s.Write(m.topic, 0, "d")
			})
		}, time.Minute, []message.Offset{3}},
		{"wait for an expired lease", func(m *member) {
			m.start = 1
			m.acquire(0)
			m.accept(1)
		}, 2 * leaseTime, []message.Offset{2}},
		{"reset drops leases", func(m *member) {
			m.acquire(0)
			m.accept(0)
			m.reset(0)
		}, 0, []message.Offset{0, 1}},
		{"recheck finds a recent reset", func(m *member) {
			m.acquire(0)
			store, err := m.s.Offsets.Of(group)
			must.OK(m.t, err)
			must.OK(m.t, store.Set(m.t.Context(), group, map[message.Queue]int64{m.source.Queue.Queue: 1}))
			m.source.Recheck = true
		}, 0, []message.Offset{1, 2}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				m := newMember(t, "a", "b", "c")
				c.before(m)
				if got := m.acquire(c.wait); !slices.Equal(got, c.want) {
					t.Errorf("acquired %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestCommitFollowsFirstUnacknowledged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMember(t, "a", "b")
		m.acquire(0)
		for _, c := range []struct {
			accept message.Offset
			want   int64
		}{{1, 0}, {0, 2}} {
			m.accept(c.accept)
			if got := m.committed(); got != c.want {
				t.Errorf("after accepting %d the committed offset is %d, want %d", c.accept, got, c.want)
			}
		}
	})
}

func TestPullSkipsLeasedRange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMember(t, "a", "b", "c")
		m.acquire(0)
		m.accept(0)
		for _, c := range []struct {
			name         string
			offset       int64
			broadcasting bool
			want         message.Offset
		}{
			{"at the first unacknowledged record", 1, false, 2},
			{"after the leases", 2, false, 0},
			{"broadcasting", 1, true, 0},
			{"rewound below the acknowledged offset", 0, false, 0},
		} {
			broadcasting := func() bool { return c.broadcasting }
			got, err := m.s.Leases.LeasedEnd(t.Context(), &m.source.Queue, group, c.offset, broadcasting)
			if err != nil || got != c.want {
				t.Errorf("%s: got %d, %v; want %d", c.name, got, err, c.want)
			}
		}
	})
}
