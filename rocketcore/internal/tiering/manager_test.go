package tiering

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

var testQueue = message.Queue{Topic: message.TopicID{1}}

// fakeReplica is a leader with one queue. It records the commands that it is given, without applying them.
type fakeReplica struct {
	Shard
	Log
	view     read.View
	remote   *state.Remote
	policy   QueuePolicy
	term     uint64
	commands []state.Command
	trimmed  message.Offset
}

func (f *fakeReplica) View(message.Queue) (read.View, error) { return f.view, nil }
func (f *fakeReplica) Remotes() []*state.Remote              { return []*state.Remote{f.remote} }
func (f *fakeReplica) Remote(uint64) *state.Remote           { return f.remote }
func (f *fakeReplica) Objects() ([]string, uint64)           { return []string{"b", "a"}, 4 }
func (f *fakeReplica) Leadership() (uint64, bool)            { return f.term, f.term > 0 }
func (f *fakeReplica) Barrier(context.Context) error         { return nil }

func (f *fakeReplica) Run(_ context.Context, c state.Command) error {
	f.commands = append(f.commands, c)
	return nil
}

func (f *fakeReplica) Trim(_ context.Context, _ message.Queue, to message.Offset) error {
	f.trimmed = to
	return nil
}

// newManager returns a manager whose queue has the offsets 0 to 100 in object a, and 100 to 200 in object b.
func newManager() (*Manager, *fakeReplica) {
	f := &fakeReplica{term: 5, view: read.View{Key: testQueue, End: 200}, remote: &state.Remote{
		Key: testQueue, Ranges: []*tiered.Range{
			{From: 0, To: 100, Object: "a", DataBytes: 1000, LastTime: 1000},
			{From: 100, To: 200, Object: "b", DataBytes: 1000, LastTime: 2000},
		},
	}}
	return New(Config{
		Shard: f, Log: f, Policy: func(message.Queue) QueuePolicy { return f.policy }, CommandBytes: 1 << 10,
	}), f
}

func TestDamageFollowsQueue(t *testing.T) {
	for name, tc := range map[string]struct {
		start, evicted message.Offset
		object         string // now holds the range
		want           []Damage
	}{
		"local":          {0, 0, "a", []Damage{{From: 40, To: 60}}},
		"evicted":        {0, 100, "a", []Damage{{From: 40, To: 60, Lost: true}}},
		"partly evicted": {0, 50, "a", []Damage{{From: 40, To: 50, Lost: true}}},
		"partly deleted": {55, 100, "a", []Damage{{From: 55, To: 60, Lost: true}}},
		"deleted":        {60, 100, "a", nil},
		"rewritten":      {0, 100, "c", nil},
	} {
		m, f := newManager()
		placed := tiered.Placed{Queue: testQueue, Range: *f.remote.Ranges[0]}
		m.checks.damaged["a"] = &damagedObject{ranges: []damagedRange{{placed, tiered.Damage{From: 40, To: 60}}}}
		f.view.Start, f.view.Evicted.Until, f.remote.Ranges[0].Object = tc.start, tc.evicted, tc.object
		for i := range tc.want {
			tc.want[i].Queue, tc.want[i].Object = testQueue, "a"
		}
		if got := m.Damage(); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestObjectUses(t *testing.T) {
	for name, tc := range map[string]struct {
		start         message.Offset
		policy        QueuePolicy
		live, expires int64 // of object a
	}{
		"unlimited":      {0, QueuePolicy{}, 1000, math.MaxInt64},
		"by age":         {0, QueuePolicy{MaxAge: time.Minute}, 1000, 61_000},
		"by size":        {0, QueuePolicy{MaxAge: time.Minute, MaxBytes: 1}, 1000, 0},
		"partly deleted": {25, QueuePolicy{}, 750, math.MaxInt64},
		"deleted":        {100, QueuePolicy{}, 0, 0},
	} {
		m, f := newManager()
		f.view.Start, f.policy = tc.start, tc.policy
		if got := m.ObjectUses()["a"]; got.Live != tc.live || got.Expires != tc.expires {
			t.Errorf("%s: %+v, want %d live bytes until %d", name, got, tc.live, tc.expires)
		}
	}
}

func TestObjectsIncludeRunningUploads(t *testing.T) {
	m, f := newManager()
	m.uploads.track("running", f.term)
	m.uploads.track("of an earlier term", f.term-1)
	m.uploads.track("a", f.term)
	names, adoptions, err := m.Objects(t.Context())
	if err != nil || !slices.Equal(names, []string{"a", "b", "running"}) || adoptions != 4 {
		t.Errorf("%q, %d adoptions, %v", names, adoptions, err)
	}
	f.term = 0
	if _, _, err := m.Objects(t.Context()); !errors.Is(err, state.ErrNotLeader) {
		t.Errorf("on a follower: %v", err)
	}
}

func TestAdoptionFitsCommands(t *testing.T) {
	for name, tc := range map[string]struct {
		span uint32
		want []int // ranges per command
	}{
		"limited by bytes":     {10, []int{3, 3, 1}},
		"limited by positions": {tiered.MaxSpan / 2, []int{2, 2, 2, 1}},
	} {
		m, f := newManager()
		var ranges []tiered.Range
		for i := range message.Offset(7) {
			ranges = append(ranges, tiered.Range{From: 10 * i, To: 10 * (i + 1), Span: tc.span, Object: "a"})
		}
		must.OK(t, m.AdoptRanges(t.Context(), testQueue, 5, ranges))
		var got []int
		for _, c := range f.commands {
			got = append(got, len(c.(*state.AdoptRanges).Ranges))
		}
		if !slices.Equal(got, tc.want) || f.trimmed != 5 {
			t.Errorf("%s: commands with %v ranges, want %v; the queue starts at %d", name, got, tc.want, f.trimmed)
		}
	}
}

func TestDiscardNeedsConfirmedPolicy(t *testing.T) {
	unavailable := errors.New("no metadata quorum")
	for name, tc := range map[string]struct {
		cached, confirmed Mode
		err               error
		commands          int
	}{
		"disabled":        {Off, Off, nil, 1},
		"enabled":         {On, On, nil, 0},
		"read-only":       {ReadOnly, ReadOnly, nil, 0},
		"a stale policy":  {Off, On, nil, 0},
		"no confirmation": {Off, Off, unavailable, 0},
	} {
		m, f := newManager()
		f.policy.Tier.Mode = tc.cached
		m.cfg.Confirm = func(context.Context) error {
			f.policy.Tier.Mode = tc.confirmed
			return tc.err
		}
		if err := m.DiscardRemote(t.Context()); !errors.Is(err, tc.err) || len(f.commands) != tc.commands {
			t.Errorf("%s: %d commands, %v", name, len(f.commands), err)
		}
	}
}
