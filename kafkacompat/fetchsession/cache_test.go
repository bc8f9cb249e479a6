package fetchsession

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var start = time.Unix(1_700_000_000, 0)

func partitionKey(topic string, number int32) Partition { return Partition{Topic{Name: topic}, number} }

// request requests partitions 0..n-1 of one topic.
func request(id, epoch int32, n int) Request {
	return Request{ID: id, Epoch: epoch, Count: n,
		Partitions: func(yield func(Partition, Params) bool) {
			for i := range n {
				if !yield(partitionKey("orders", int32(i)), Params{}) {
					return
				}
			}
		},
		Forgotten: func(func(Partition) bool) {},
	}
}

// mustOpen creates a session.
func mustOpen(t *testing.T, c *Cache, now time.Time, n int) *Session {
	t.Helper()
	s, epoch, full, err := c.Open(now, request(0, InitialEpoch, n))
	if err != nil || s == nil || !full || epoch != 1 || s.Len() != n {
		t.Fatalf("%v, epoch %d, full %t, %v", s, epoch, full, err)
	}
	return s
}

func alive(c *Cache, s *Session) bool { return c.sessions[s.id] == s }

func TestEviction(t *testing.T) {
	c := New(Options{Slots: 3, Age: time.Minute})
	old := mustOpen(t, c, start, 5)
	young := mustOpen(t, c, start.Add(50*time.Second), 2)
	busy := mustOpen(t, c, start, 3)
	if s, _, full, err := c.Open(start.Add(55*time.Second), request(0, InitialEpoch, 9)); s != nil || !full ||
		err != nil {
		t.Fatalf("a session where none may go: %v %v", s, err)
	}
	now := start.Add(61 * time.Second)
	if _, _, full, err := c.Open(now, request(busy.id, 1, 0)); full || err != nil {
		t.Fatal(err)
	}
	// The session that has been idle for more than a minute is evicted.
	third := mustOpen(t, c, now, 4)
	if alive(c, old) || !alive(c, young) || !alive(c, busy) {
		t.Error("not the silent session went")
	}
	// No session is idle. The smallest one older than a minute is evicted, but only for a larger one.
	if s, _, _, _ := c.Open(now, request(0, InitialEpoch, 3)); s != nil {
		t.Error("a session went for one of its size")
	}
	mustOpen(t, c, now, 4)
	if alive(c, busy) || !alive(c, young) || !alive(c, third) {
		t.Error("not the smallest old session went")
	}
	if n, parts := c.Len(); n != 3 || parts != 2+4+4 {
		t.Errorf("%d sessions, %d partitions", n, parts)
	}
}

func TestPartitionsAreBounded(t *testing.T) {
	c := New(Options{Partitions: 10, Age: time.Minute})
	first := mustOpen(t, c, start, 6)
	if s, _, _, _ := c.Open(start, request(0, InitialEpoch, 5)); s != nil {
		t.Error("eleven partitions")
	}
	if s, _, _, _ := c.Open(start.Add(time.Hour), request(0, InitialEpoch, 11)); s != nil || !alive(c, first) {
		t.Error("a session was evicted for a session that cannot fit")
	}
	mustOpen(t, c, start, 4)
	grow := request(first.id, 1, 7)
	if _, _, _, err := c.Open(start, grow); !errors.Is(err, ErrNotFound) || alive(c, first) {
		t.Errorf("a session that grew too large: %v", err)
	}
	if n, parts := c.Len(); n != 1 || parts != 4 {
		t.Errorf("%d sessions, %d partitions", n, parts)
	}
	off := New(Options{Slots: -1})
	if s, _, full, err := off.Open(start, request(0, InitialEpoch, 1)); s != nil || !full || err != nil {
		t.Errorf("a cache without slots: %v %v", s, err)
	}
}

func TestEpochs(t *testing.T) {
	c := New(Options{})
	s := mustOpen(t, c, start, 1)
	s.epoch = math.MaxInt32
	if _, epoch, _, err := c.Open(start, request(s.id, math.MaxInt32, 0)); err != nil || epoch != 1 {
		t.Errorf("behind the greatest epoch comes %d, %v", epoch, err)
	}
	for epoch, want := range map[int32]error{5: ErrEpoch, -2: ErrEpoch} {
		if _, _, _, err := c.Open(start, request(s.id, epoch, 0)); !errors.Is(err, want) {
			t.Errorf("epoch %d: %v", epoch, err)
		}
	}
	if _, _, _, err := c.Open(start, request(s.id+1, 1, 0)); !errors.Is(err, ErrNotFound) {
		t.Error(err)
	}
	byID := request(s.id, 1, 0)
	byID.ByID = true
	if _, _, _, err := c.Open(start, byID); !errors.Is(err, ErrTopicIDs) {
		t.Error(err)
	}
	// A full fetch with a session's id closes that session.
	again, _, _, err := c.Open(start, request(s.id, InitialEpoch, 2))
	if err != nil || again == nil || alive(c, s) {
		t.Errorf("%v %v", again, err)
	}
	// A session without partitions is closed.
	last := request(again.id, 1, 0)
	last.Forgotten = func(yield func(Partition) bool) {
		_ = yield(partitionKey("orders", 0)) && yield(partitionKey("orders", 1))
	}
	if s, _, full, err := c.Open(start, last); s != nil || !full || err != nil || len(c.sessions) > 0 {
		t.Errorf("%v %v, %d sessions", s, err, len(c.sessions))
	}
	if s, _, _, _ := c.Open(start, request(0, InitialEpoch, 0)); s != nil {
		t.Error("a session without partitions")
	}
}

// The response to a superseded fetch does not change the session.
func TestOvertakenFetch(t *testing.T) {
	c := New(Options{})
	s := mustOpen(t, c, start, 2)
	first := members(s)
	_, epoch, _, err := c.Open(start, request(s.id, 1, 0))
	if err != nil {
		t.Fatal(err)
	}
	late := s.BeginResponse(epoch-1, false)
	if !late.Include(first[0], State{High: 5, Records: true}) || first[0].reported || s.order.next != first[0] {
		t.Error("it changed the session")
	}
	late.End()
	forgotten := request(s.id, epoch, 0)
	forgotten.Forgotten = func(yield func(Partition) bool) { yield(partitionKey("orders", 0)) }
	if _, _, _, err := c.Open(start, forgotten); err != nil {
		t.Fatal(err)
	}
	reported := s.BeginResponse(epoch+1, false)
	if !reported.Include(first[0], State{Records: true}) || s.order.next != first[1] {
		t.Error("a partition that was forgotten meanwhile came back")
	}
	reported.End()
}

func members(s *Session) (all []*Member) {
	for m := range s.Members() {
		all = append(all, m)
	}
	return all
}

// sessionModel is a simple reference model of a session.
type sessionModel struct {
	epoch    int32
	order    []Partition
	params   map[Partition]Params
	reported map[Partition]string // last reported state; no entry if it must be reported again
}

// TestAgainstModel compares random histories of one client with the model: the partitions, their order, their
// parameters, and which ones are reported.
func TestAgainstModel(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 7))
		c := New(Options{Slots: 2, Random: func() int32 { return int32(rng.Uint32()) }})
		m := &sessionModel{}
		id, epoch := int32(0), int32(InitialEpoch)
		now := start
		for step := range 60 {
			now = now.Add(time.Duration(rng.IntN(40)) * time.Second)
			r, params, forgotten := randomRequest(rng, id, epoch)
			wrong := epoch > 0 && rng.IntN(10) == 0
			if wrong {
				r.Epoch += int32(1 + rng.IntN(3))
			}
			s, next, full, err := c.Open(now, r)
			if wrong {
				if !errors.Is(err, ErrEpoch) {
					t.Fatalf("seed %d step %d: a wrong epoch: %v", seed, step, err)
				}
				continue
			}
			if err != nil {
				t.Fatalf("seed %d step %d: %v", seed, step, err)
			}
			m.take(r.Epoch, params, forgotten)
			if len(m.order) == 0 {
				if s != nil || !full {
					t.Fatalf("seed %d step %d: a session of nothing", seed, step)
				}
				id, epoch = 0, InitialEpoch
				continue
			}
			if s == nil || next != m.epoch || full != (r.Epoch == InitialEpoch) {
				t.Fatalf("seed %d step %d: session %v, epoch %d, full %t; want epoch %d", seed, step, s, next, full,
					m.epoch)
			}
			if got, want := shown(members(s)), m.shown(); got != want {
				t.Fatalf("seed %d step %d:\n got %s\nwant %s", seed, step, got, want)
			}
			id, epoch = s.ID(), next
			if rng.IntN(12) == 0 {
				epoch = InitialEpoch
			}
			m.respond(t, rng, s, next, full)
		}
		if n, parts := c.Len(); parts != len(m.order) || n > 1 {
			t.Errorf("seed %d: %d sessions, %d partitions, want %d", seed, n, parts, len(m.order))
		}
	}
}

func randomRequest(rng *rand.Rand, id, epoch int32) (r Request, params map[Partition]Params, forgotten []Partition) {
	params = map[Partition]Params{}
	var order []Partition
	for range rng.IntN(5) {
		p := partitionKey([]string{"a", "b"}[rng.IntN(2)], int32(rng.IntN(4)))
		if _, ok := params[p]; !ok {
			order = append(order, p)
		}
		params[p] = Params{Offset: int64(rng.IntN(100))}
	}
	if epoch > 0 {
		for range rng.IntN(4) {
			forgotten = append(forgotten, partitionKey([]string{"a", "b"}[rng.IntN(2)], int32(rng.IntN(4))))
		}
	}
	r = Request{ID: id, Epoch: epoch, Count: len(order), Forgotten: slices.Values(forgotten),
		Partitions: func(yield func(Partition, Params) bool) {
			for _, p := range order {
				if !yield(p, params[p]) {
					return
				}
			}
		}}
	return r, params, forgotten
}

// take applies a request.
func (m *sessionModel) take(epoch int32, params map[Partition]Params, forgotten []Partition) {
	if epoch == InitialEpoch {
		*m = sessionModel{params: map[Partition]Params{}, reported: map[Partition]string{}}
	}
	m.epoch++
	for p, request := range params {
		if _, ok := m.params[p]; !ok {
			m.order = append(m.order, p)
		}
		m.params[p] = request
	}
	for _, p := range forgotten {
		if i := slices.Index(m.order, p); i >= 0 {
			m.order = slices.Delete(m.order, i, i+1)
			delete(m.params, p)
			delete(m.reported, p)
		}
	}
}

// shown formats the model in sorted order, because the model does not track the request order of new partitions.
func (m *sessionModel) shown() string {
	var all []string
	for _, p := range m.order {
		all = append(all, fmt.Sprintf("%s/%d:%d", p.Name, p.Number, m.params[p].Offset))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func shown(members []*Member) string {
	var all []string
	for _, m := range members {
		all = append(all, fmt.Sprintf("%s/%d:%d", m.Topic.Name, m.Number, m.Params.Offset))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// respond reports random states and compares the included partitions. Those with records must move to the end, in
// order.
func (m *sessionModel) respond(t *testing.T, rng *rand.Rand, s *Session, epoch int32, full bool) {
	t.Helper()
	var last []*Member
	all := members(s)
	reported := s.BeginResponse(epoch, full)
	for _, member := range all {
		p := Partition{member.Topic.Topic, member.Number}
		state := State{
			High: int64(rng.IntN(2)), Start: int64(rng.IntN(2)), Records: rng.IntN(4) == 0, Must: rng.IntN(6) == 0,
		}
		now := fmt.Sprint(state.High, state.Start)
		want := full || state.Records || state.Must || m.reported[p] != now
		if got := reported.Include(member, state); got != want {
			t.Fatalf("%v with %+v after %q: included %t", p, state, m.reported[p], got)
		}
		m.reported[p] = now
		if state.Must {
			delete(m.reported, p)
		}
		if state.Records {
			last = append(last, member)
		}
	}
	reported.End()
	if now := members(s); !slices.Equal(now[len(now)-len(last):], last) {
		t.Fatal("partitions that returned records are not last")
	}
}
