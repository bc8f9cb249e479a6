package group

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// history drives a machine and a model with the same random operations.
type history struct {
	t     *testing.T
	rng   *rand.Rand
	opts  Options
	m     *Machine
	model *model
	calls Call
	ids   int
	known []string                           // ids of current and past members
	insts map[string]string                  // instance id by member id
	gens  int32                              // highest stored generation
	where string                             // for error messages
	disk  []byte                             // the group's record
	open  map[Call]bool                      // calls without a reply
	got   struct{ replies, writes []string } // the machine's output since the last comparison
}

var modelSeeds = flag.Int("model.seeds", 8, "random histories that TestModel runs")

// TestModel compares the machine with the model over random histories in which members join, sync, hang, return, leave
// and send invalid requests, and the coordinator restarts.
func TestModel(t *testing.T) {
	for seed := range *modelSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 7))
			h := &history{t: t, rng: rng, insts: map[string]string{}, open: map[Call]bool{}}
			h.opts = Options{InitialRebalanceDelay: []time.Duration{-1, 2 * time.Second}[seed%2],
				NewMemberJoinTimeout: 20 * time.Second,
				MaxMembers:           2 + rng.IntN(8)}.WithDefaults()
			h.m, h.model = New(h.opts), newModel(h.opts)
			for i := range 1000 {
				h.where = fmt.Sprintf("seed %d step %d", seed, i)
				h.step()
				if t.Failed() {
					return
				}
			}
		})
	}
}

func (h *history) step() {
	h.advance(time.Duration(1+h.rng.IntN(1500))*time.Millisecond + time.Duration(h.rng.IntN(1_000_000)))
	switch h.rng.IntN(12) {
	case 0, 1, 2, 3:
		h.join()
	case 4, 5, 6:
		h.sync()
	case 7, 8:
		b := &Heartbeat{Group: "g", Member: h.someID(), Generation: h.someGeneration()}
		b.Instance = h.instanceOf(b.Member)
		h.same(verdict(h.m.Heartbeat(h.model.now, b)), verdict(h.model.Heartbeat(b)))
	case 9:
		c := &Commit{Group: "g", Member: h.someID(), Generation: h.someGeneration(), KnowsUnknownGroup: true}
		c.Instance = h.instanceOf(c.Member)
		h.same(verdict(h.m.Commit(h.model.now, c)), verdict(h.model.Commit(c)))
	case 10:
		h.leave()
	case 11:
		if h.rng.IntN(6) == 0 {
			h.restart()
		}
	}
	h.compare()
}

// advance moves the clock from one deadline to the next.
func (h *history) advance(d time.Duration) {
	end := h.model.now.Add(d)
	for {
		due := h.model.due()
		if due.IsZero() || due.After(end) {
			break
		}
		h.model.now = due
		h.effects(h.m.Tick(due))
		for h.model.tick() {
		}
		h.compare()
		if h.t.Failed() {
			return
		}
	}
	h.model.now = end
	h.effects(h.m.Tick(end))
	h.compare()
}

func (h *history) someID() string {
	if len(h.known) == 0 || h.rng.IntN(20) == 0 {
		return "nobody"
	}
	return h.known[max(0, len(h.known)-1-h.rng.IntN(6))]
}

func (h *history) instanceOf(id string) string {
	switch h.rng.IntN(12) {
	case 0:
		return ""
	case 1:
		return "A"
	}
	return h.insts[id]
}

func (h *history) someGeneration() int32 {
	if h.rng.IntN(5) == 0 {
		return h.model.gen - 2 + int32(h.rng.IntN(4))
	}
	return h.model.gen
}

func (h *history) call() Call {
	h.calls++
	h.open[h.calls] = true
	return h.calls
}

func (h *history) join() {
	h.ids++
	// Even and odd milliseconds keep deadlines from coinciding, even when a restart starts them all at once.
	odd := time.Duration(h.ids%400) * 2 * time.Millisecond
	j := Join{
		Group: "g", ClientID: "c", NewID: fmt.Sprint(h.ids),
		SessionTimeout:   time.Duration(6+h.rng.IntN(6))*time.Second + odd,
		RebalanceTimeout: time.Duration(h.rng.IntN(12))*time.Second + odd + time.Millisecond,
		ProtocolType:     ConsumerType,
		KnowsRequired:    h.rng.IntN(3) > 0, KnowsSkip: h.rng.IntN(2) == 0,
		Protocols: [][]Protocol{
			{{"range", []byte("r")}}, {{"range", []byte("r")}, {"sticky", []byte("s")}},
			{{"sticky", []byte("s")}, {"range", []byte("r")}},
			{{"range", fmt.Append(nil, h.rng.IntN(3))}, {"sticky", []byte("s")}}, {{"other", nil}}, {},
		}[min(h.rng.IntN(20)/4+h.rng.IntN(12)/11, 5)],
	}
	switch h.rng.IntN(10) {
	case 0, 1:
		j.Instance = string(rune('A' + h.rng.IntN(3)))
	case 2, 3, 4, 5, 6:
		j.Member = h.someID()
		j.Instance = h.instanceOf(j.Member)
	case 7:
		if h.rng.IntN(4) == 0 {
			j.ProtocolType = "connect"
		}
	case 8:
		if h.rng.IntN(4) == 0 {
			j.SessionTimeout = time.Second
		}
	}
	mine, call := j, h.call()
	mine.Protocols = slices.Clone(j.Protocols)
	h.effects(h.m.Join(h.model.now, call, &mine))
	h.model.Join(call, &j)
}

func (h *history) sync() {
	s := &Sync{Group: "g", Member: h.someID(), Generation: h.someGeneration()}
	if h.rng.IntN(3) > 0 && h.model.leader != "" {
		s.Member = h.model.leader
	}
	s.Instance = h.instanceOf(s.Member)
	for _, m := range h.model.members {
		if h.rng.IntN(6) > 0 {
			s.Assignments = append(s.Assignments, Assignment{m.id, fmt.Appendf(nil, "%s@%d", m.id, h.model.gen)})
		}
	}
	call := h.call()
	h.effects(h.m.Sync(h.model.now, call, s))
	h.model.Sync(call, s)
}

func (h *history) leave() {
	l := &Leave{Group: "g"}
	for range 1 + h.rng.IntN(2) {
		leaving := LeavingMember{Member: h.someID()}
		leaving.Instance = h.instanceOf(leaving.Member)
		if h.rng.IntN(6) == 0 {
			leaving = LeavingMember{Instance: string(rune('A' + h.rng.IntN(4)))}
		}
		l.Members = append(l.Members, leaving)
	}
	call := h.call()
	h.effects(h.m.Leave(h.model.now, call, l))
	h.model.Leave(call, l)
}

func (h *history) restart() {
	h.m = New(h.opts)
	if h.disk != nil {
		if err := h.m.Load(h.model.now, "g", h.disk); err != nil {
			h.t.Fatalf("%s: %v", h.where, err)
		}
	}
	h.model = h.model.restart()
	clear(h.open)
	h.effects(h.m.RebalanceOversized(h.model.now))
}

func (h *history) effects(e Effects) {
	for _, w := range e.Writes {
		m := New(h.opts)
		if err := m.Load(h.model.now, "g", w.Record); err != nil {
			h.t.Fatalf("%s: %v", h.where, err)
		}
		h.disk = w.Record
		g := m.groups["g"]
		var ids []string
		for _, mem := range g.members {
			ids = append(ids, mem.id)
		}
		h.got.writes = append(h.got.writes, fmt.Sprintf("%v %d %s", g.state, g.generation, strings.Join(ids, " ")))
		if g.generation < h.gens || g.generation == h.gens && g.state != Stable {
			h.t.Errorf("%s: generation %d is stored in state %v after %d", h.where, g.generation, g.state, h.gens)
		}
		h.gens = g.generation
	}
	for _, r := range e.Replies {
		if !h.open[r.Call] {
			h.t.Errorf("%s: call %d received two responses: %+v", h.where, r.Call, r.Body)
		}
		delete(h.open, r.Call)
		h.got.replies = append(h.got.replies, fmt.Sprintf("%d: %s", r.Call, h.text(r.Body)))
	}
}

func (h *history) text(body any) string {
	switch b := body.(type) {
	case Joined:
		if b.Member != "" && (b.Err == nil || errors.Is(b.Err, ErrMemberIDRequired)) &&
			!slices.Contains(h.known, b.Member) {
			h.known = append(h.known, b.Member)
			if !strings.HasPrefix(b.Member, "c-") {
				h.insts[b.Member] = b.Member[:1]
			}
		}
		if b.Err != nil {
			return fmt.Sprintf("%v (%s)", b.Err, b.Member)
		}
		text := fmt.Sprintf("%s in %d, %s %s, led by %s", b.Member, b.Generation, b.ProtocolType, b.Protocol, b.Leader)
		if b.Members != nil {
			var ids []string
			for _, m := range b.Members {
				ids = append(ids, m.ID)
			}
			text += ": " + strings.Join(ids, " ")
		}
		if b.Skip {
			text += ", skip"
		}
		return text
	case Synced:
		if b.Err != nil {
			return b.Err.Error()
		}
		return fmt.Sprintf("assigned %q", b.Assignment)
	case Left:
		var texts []string
		for _, err := range b.Members {
			texts = append(texts, verdict(err))
		}
		return strings.Join(texts, "; ")
	}
	return fmt.Sprintf("%T", body)
}

func (h *history) same(got, want string) {
	h.t.Helper()
	if got != want {
		h.t.Errorf("%s: the machine says %q, the model %q", h.where, got, want)
	}
}

// compare compares the replies, the writes and the group state.
func (h *history) compare() {
	h.t.Helper()
	slices.Sort(h.got.replies)
	slices.Sort(h.model.replies)
	h.same(strings.Join(h.got.replies, "\n"), strings.Join(h.model.replies, "\n"))
	h.same(strings.Join(h.got.writes, "\n"), strings.Join(h.model.writes, "\n"))
	h.got.replies, h.got.writes, h.model.replies, h.model.writes = nil, nil, nil, nil
	if err := checkMachine(h.m); err != nil {
		h.t.Errorf("%s: %v", h.where, err)
	}
	h.same(h.stateOfMachine(), h.stateOfModel())
	next, ok := h.m.Next()
	if due := h.model.due(); ok == due.IsZero() || ok && !next.Equal(due) {
		h.t.Errorf("%s: the machine is due at %v, the model at %v", h.where, next.Sub(epoch), due.Sub(epoch))
	}
}

func (h *history) stateOfMachine() string {
	g := h.m.groups["g"]
	if g == nil {
		return "none"
	}
	text := fmt.Sprintf("%v %d %s %s led by %q, %d pending:", g.state, g.generation, g.protocolType, g.protocol,
		g.leader, len(g.pending))
	for _, m := range g.members {
		text += fmt.Sprintf(" %s(%d %d %q %v)", m.id, m.join, m.sync, m.assignment, m.unsynced)
	}
	return text
}

func (h *history) stateOfModel() string {
	g := h.model
	if !g.exists {
		return "none"
	}
	text := fmt.Sprintf("%v %d %s %s led by %q, %d pending:", g.state, g.gen, g.kind, g.chosen, g.leader,
		len(g.pending))
	for _, m := range g.members {
		text += fmt.Sprintf(" %s(%d %d %q %v)", m.id, m.join, m.sync, m.assignment, m.unsynced)
	}
	return text
}
