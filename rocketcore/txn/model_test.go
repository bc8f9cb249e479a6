package txn

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

// world holds the coordinator, queues and producers of a random history. The coordinator's writes reach the disk later,
// in order, and a crash loses those that have not. Any message may be delayed, and responses may be lost. Queue 0 is in
// the coordinator's own shard: its records go into the same log, after the coordinator's earlier decisions.
type world struct {
	t       *testing.T
	r       *rand.Rand
	now     time.Time
	m       *Machine
	term    int32
	disk    map[string][]byte
	writes  []step // not yet durable
	durable uint64
	ends    []markerDelivery
	queues  []*queue
	clients []*client
	fresh   int64
	log     strings.Builder
	faults
}

// faults disable safeguards.
type faults struct {
	eager   bool // responses are sent before their state is durable
	unbound bool // a write that must follow a decision is stored even without it
}

// step is an entry in the log of the coordinator's shard: a Write, or an operation on queue 0.
type step struct {
	Write
	do func()
}

// own is the queue in the coordinator's shard.
const own = 0

// markerDelivery is a marker in flight to a transaction's members.
type markerDelivery struct {
	End
	term int32
	left map[int32]bool // queues that have not received it
	late []int32        // queues that may receive a duplicate
}

// queue models a partition: it fences by producer and coordinator epoch, and tracks uncommitted records.
type queue struct {
	epoch     map[int64]int16
	term      map[int64]int32
	open      map[int64][]string
	committed []string
}

// client is one producer process. Several may use the same transactional id.
type client struct {
	id       string
	bumps    bool
	producer Producer
	step     int // 0: needs a producer id; 1: may begin; 2: adds; 3: writes; 4: ends; 5: has exited
	tag      string
	wrote    []int32
	queue    int32
	behind   int32 // the term in which its next record must be stored; 0: any
	commit   bool
	after    uint64
	next     func()
}

const modelQueues = 3

func newWorld(t *testing.T, seed uint64, f faults) *world {
	w := &world{
		t: t, r: rand.New(rand.NewPCG(seed, 1)), now: time.UnixMilli(1_700_000_000_000), disk: map[string][]byte{},
		faults: f, fresh: 100,
	}
	for range modelQueues {
		w.queues = append(w.queues,
			&queue{epoch: map[int64]int16{}, term: map[int64]int32{}, open: map[int64][]string{}})
	}
	w.start()
	return w
}

func (w *world) notef(format string, args ...any) { fmt.Fprintf(&w.log, format+"\n", args...) }

// start loads a machine from the disk.
func (w *world) start() {
	w.m = New(Options{}.WithDefaults())
	w.term++
	w.writes, w.durable = nil, 0
	for _, id := range slices.Sorted(maps.Keys(w.disk)) {
		e, err := w.m.Load(id, w.disk[id])
		if err != nil {
			w.t.Fatal(err)
		}
		w.follow(e)
	}
}

func (w *world) crash() {
	w.notef("crash: %d steps are lost", len(w.writes))
	for i := range w.ends { // markers that were already sent may still arrive
		if w.ends[i].Number > w.durable && !w.eager {
			w.ends[i].left = nil // it was never sent
		}
		for q := range w.ends[i].left {
			if q != own { // the coordinator's own log rejects old markers
				w.ends[i].late = append(w.ends[i].late, q)
			}
		}
		slices.Sort(w.ends[i].late)
		w.ends[i].left = nil
	}
	for _, c := range w.clients {
		if c.next != nil { // no response: the client retries
			c.next = nil
		}
	}
	w.start()
}

func (w *world) follow(e Effects) {
	for _, write := range e.Writes {
		w.writes = append(w.writes, step{Write: write})
	}
	for _, end := range e.Ends {
		left := map[int32]bool{}
		for _, m := range end.Members {
			left[m.Queue.Number] = true
		}
		w.ends = append(w.ends, markerDelivery{End: end, term: w.term, left: left})
		if left[own] {
			w.endLocally(len(w.ends) - 1)
		}
	}
}

// endLocally delivers a marker to queue 0 through the coordinator's own log, unless the leader has changed by then.
func (w *world) endLocally(i int) {
	w.writes = append(w.writes, step{do: func() {
		if w.ends[i].term == w.term {
			w.deliver(i, own)
		}
	}})
}

// sync makes the first n writes durable.
func (w *world) sync(n int) {
	steps := w.writes[:n]
	w.writes = w.writes[n:]
	for _, s := range steps {
		switch {
		case s.do != nil:
			s.do()
			continue
		case s.Record == nil:
			delete(w.disk, s.ID)
		default:
			w.disk[s.ID] = s.Record
		}
		w.durable = s.Number
	}
	for _, c := range w.clients {
		if c.next != nil && c.after <= w.durable {
			next := c.next
			c.next = nil
			next()
		}
	}
}

// deliver delivers a marker to a queue.
func (w *world) deliver(i int, q int32) {
	e := &w.ends[i]
	to := w.queues[q]
	id, epoch := e.Producer.ID, e.Producer.Epoch
	switch {
	case e.term < to.term[id]:
		w.notef("queue %d rejects coordinator %d for %v, has %d", q, e.term, e.Producer, to.term[id])
	case epoch < to.epoch[id], e.Bumped && epoch == to.epoch[id] && e.term == to.term[id]:
		w.notef("queue %d has heard of %s %v", q, e.ID, e.Producer)
	default:
		w.notef("queue %d: %s %v commit=%t ends %v", q, e.ID, e.Producer, e.Commit, to.open[id])
		if e.Commit {
			to.committed = append(to.committed, to.open[id]...)
		}
		delete(to.open, id)
		to.epoch[id], to.term[id] = epoch, e.term
	}
	switch { // a duplicate delivery
	case !e.Bumped || w.r.IntN(8) > 0:
	case q == own:
		w.endLocally(i)
	default:
		e.late = append(e.late, q)
	}
	delete(e.left, q)
	if e.term == w.term && len(e.left) == 0 {
		w.follow(w.m.Ended(w.now, &e.End))
	}
}

// respond delivers a result to a client once it is durable.
func (w *world) respond(c *client, e Effects, next func()) {
	w.follow(e)
	if e.After <= w.durable || w.eager {
		next()
		return
	}
	c.after, c.next = e.After, next
}

func (w *world) act(c *client) {
	switch c.step {
	case 0:
		w.fresh++
		p, e, err := w.m.Init(w.now, &Init{ID: c.id, Timeout: time.Minute, Had: NoProducer, Fresh: w.fresh})
		w.respond(c, e, func() {
			if err == nil {
				c.producer, c.step = p, 1
				w.notef("%s has %v", c.id, p)
			}
		})
	case 1:
		c.tag, c.wrote, c.step = fmt.Sprintf("%s/%d", c.id, w.r.Int64()), nil, 2
		w.notef("%s %v begins %s", c.id, c.producer, c.tag)
	case 2:
		q := int32(w.r.IntN(modelQueues))
		e, err := w.m.Add(w.now, c.id, c.producer, []Member{{Queue: message.Queue{Number: q}}})
		if err == nil && c.bumps && q == own { // its records follow the addition in the log
			w.follow(e)
			c.queue, c.behind, c.step = q, w.term, 3
			return
		}
		w.respond(c, e, func() {
			if w.react(c, err) {
				c.queue, c.behind, c.step = q, 0, 3
			}
		})
	case 3:
		w.write(c)
	case 4:
		w.fresh++
		p, e, err := w.m.End(w.now,
			&EndRequest{ID: c.id, Producer: c.producer, Commit: c.commit, Bumps: c.bumps, Fresh: w.fresh})
		w.respond(c, e, func() {
			if !w.react(c, err) {
				return
			}
			if c.bumps {
				c.producer = p
			}
			w.notef("%s is notified: %s commit=%t", c.id, c.tag, c.commit)
			w.acknowledged(c)
			c.step = 1
		})
	}
}

// write appends a record to the added queue. The queue verifies with the coordinator, as it does before each
// transaction's first record, unless the record follows the addition in the same log.
func (w *world) write(c *client) {
	if c.behind == 0 {
		has, _, err := w.m.Verify(c.id, c.producer, []Member{{Queue: message.Queue{Number: c.queue}}})
		if err != nil || !has[0] {
			w.notef("%s %v may not write to %d: %v", c.id, c.producer, c.queue, err)
			c.step = 0
			return
		}
	}
	if c.queue != own {
		w.append(c)
		return
	}
	c.after, c.next = math.MaxUint64, func() {} // blocked until the log has the record
	w.writes = append(w.writes, step{do: func() {
		c.next = nil
		if c.behind > 0 && c.behind != w.term && !w.unbound {
			w.notef("%s %v has to retry", c.id, c.producer)
			c.step = 2
			return
		}
		w.append(c)
	}})
}

func (w *world) append(c *client) {
	q := w.queues[c.queue]
	if c.producer.Epoch < q.epoch[c.producer.ID] {
		w.notef("%s %v is fenced by queue %d", c.id, c.producer, c.queue)
		c.step = 0
		return
	}
	w.notef("%s %v writes %s to %d", c.id, c.producer, c.tag, c.queue)
	q.epoch[c.producer.ID] = c.producer.Epoch
	q.open[c.producer.ID] = append(q.open[c.producer.ID], c.tag)
	c.wrote = append(c.wrote, c.queue)
	c.step = 2
	if w.r.IntN(2) == 0 {
		c.step, c.commit = 4, w.r.IntN(3) > 0
	}
}

// react reports whether a request succeeded. A fenced client starts over.
func (w *world) react(c *client, err error) bool {
	switch {
	case err == nil:
		return true
	case errors.Is(err, ErrConcurrent):
	default:
		w.notef("%s %v is rejected: %v", c.id, c.producer, err)
		c.step = 0
	}
	return false
}

// acknowledged records the outcome that a client was promised.
func (w *world) acknowledged(c *client) { promises[c.tag] = promise{c.commit, c.wrote} }

type promise struct {
	commit bool
	wrote  []int32
}

var promises map[string]promise

// run plays a history and returns any violation found at its end.
func (w *world) run(steps int) error {
	promises = map[string]promise{}
	for _, id := range []string{"a", "a", "b", "c"} {
		w.clients = append(w.clients, &client{id: id, bumps: len(w.clients)%2 == 0})
	}
	for range steps {
		switch n := w.r.IntN(20); {
		case n < 9:
			if c := w.clients[w.r.IntN(len(w.clients))]; c.next == nil {
				w.act(c)
			}
		case n < 13:
			w.sync(w.r.IntN(len(w.writes) + 1))
		case n < 17:
			w.deliverSome()
		case n == 17:
			w.crash()
		case n == 18:
			w.now = w.now.Add(time.Duration(w.r.IntN(40)) * time.Second)
			e, _ := w.m.Timeouts(w.now)
			w.follow(e)
		}
	}
	return w.judge()
}

func (w *world) deliverSome() {
	if len(w.ends) == 0 {
		return
	}
	i := w.r.IntN(len(w.ends))
	e := &w.ends[i]
	switch {
	case len(e.late) > 0:
		q := e.late[0]
		e.late = e.late[1:]
		w.deliver(i, q)
	case len(e.left) > 0 && (e.Number <= w.durable || w.eager):
		if q := slices.Max(slices.Collect(maps.Keys(e.left))); q != own {
			w.deliver(i, q)
		}
	}
}

// judge lets all transactions finish and checks the queues' contents.
func (w *world) judge() error {
	for range 3 {
		w.now = w.now.Add(time.Hour)
		e, _ := w.m.Timeouts(w.now)
		w.follow(e)
		for len(w.writes) > 0 || slices.ContainsFunc(w.ends, func(e markerDelivery) bool { return len(e.left) > 0 }) {
			w.sync(len(w.writes))
			for i := range w.ends {
				for _, q := range slices.Sorted(maps.Keys(w.ends[i].left)) {
					if q != own {
						w.deliver(i, q)
					}
				}
			}
		}
	}
	found := map[string]map[int32]int{}
	for n, q := range w.queues {
		if len(q.open) > 0 {
			return fmt.Errorf("queue %d has open transactions for ever: %v", n, q.open)
		}
		for _, tag := range q.committed {
			if found[tag] == nil {
				found[tag] = map[int32]int{}
			}
			found[tag][int32(n)]++
		}
	}
	for tag, p := range promises {
		want := map[int32]int{}
		for _, q := range p.wrote {
			want[q]++
		}
		if p.commit && !maps.Equal(found[tag], want) || !p.commit && len(found[tag]) > 0 {
			return fmt.Errorf("%s: commit=%t was promised, it wrote %v and the queues have %v", tag, p.commit, want,
				found[tag])
		}
	}
	for _, l := range new(Filter).apply(w.m.longerThan(w.now, -1)) {
		if l.State == Ongoing || l.State.ending() {
			return fmt.Errorf("%v never ends", l)
		}
	}
	return nil
}

// TestModel plays random histories with crashes between any two steps.
func TestModel(t *testing.T) {
	for seed := range uint64(3000) {
		w := newWorld(t, seed, faults{})
		if err := w.run(300); err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, w.log.String())
		}
	}
}

// TestModelFindsFaults: the model detects the removal of each safeguard.
func TestModelFindsFaults(t *testing.T) {
	for name, f := range map[string]faults{
		"response before durability":                  {eager: true},
		"write stored without its preceding decision": {unbound: true},
	} {
		found := false
		for seed := uint64(0); seed < 3000 && !found; seed++ {
			found = newWorld(t, seed, f).run(300) != nil
		}
		if !found {
			t.Errorf("no history shows %s", name)
		}
	}
}
