package group

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/message"
)

var consumerSeeds = flag.Int("consumer.seeds", 10, "random histories that TestConsumerHistories runs")

// TestConsumerHistories runs random histories of one group with every kind of consumer: consumer protocol and classic,
// eager and cooperative, dynamic and static. Consumers join, leave, crash, hang and revoke slowly; responses are lost;
// the coordinator crashes between any two writes; topics are created and expanded. Two members must never consume the
// same partition, and once the group is quiet every partition must have a consumer.
func TestConsumerHistories(t *testing.T) {
	for seed := range *consumerSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, seed)
			for round := range 6 {
				w.round = round
				for range 150 {
					w.event()
					w.run(time.Duration(w.rng.IntN(3000)) * time.Millisecond)
					if t.Failed() {
						return
					}
				}
				w.settle()
			}
		})
	}
}

// world is a group with its coordinator, consumers and topics.
type world struct {
	t      *testing.T
	rng    *rand.Rand
	now    time.Time
	opts   Options
	m      *Machine
	disk   *fakeStorage
	topics fixedTopics
	keeps  time.Duration // the group's assignment interval
	all    []*actor      // running consumers, in start order
	calls  map[Call]func(body any, lost bool)
	last   Call
	ids    int
	quiet  bool // no more faults are injected
	round  int
}

func newWorld(t *testing.T, seed int) *world {
	w := &world{
		t: t, rng: rand.New(rand.NewPCG(uint64(seed), 848)), now: epoch, disk: newFakeStorage(),
		calls: map[Call]func(any, bool){},
	}
	w.opts = Options{InitialRebalanceDelay: -1, MinSessionTimeout: time.Second}.WithDefaults()
	w.m, w.keeps = New(w.opts), time.Duration(seed%3)*time.Second
	w.topics = fixedTopics{version: 1, topics: []Topic{{"orders", message.TopicID{1}, 4}}}
	return w
}

// fixedTopics is a Topics whose regular expressions match every topic.
type fixedTopics struct {
	version uint64
	topics  []Topic
}

func (f fixedTopics) Version() uint64 { return f.version }

func (f fixedTopics) Named(name string) (Topic, bool) {
	i := slices.IndexFunc(f.topics, func(t Topic) bool { return t.Name == name })
	if i < 0 {
		return Topic{}, false
	}
	return f.topics[i], true
}

func (f fixedTopics) Name(id message.TopicID) (string, bool) {
	i := slices.IndexFunc(f.topics, func(t Topic) bool { return t.ID == id })
	if i < 0 {
		return "", false
	}
	return f.topics[i].Name, true
}

func (f fixedTopics) Matching(string) ([]Topic, error) { return f.topics, nil }

// event applies one random event to the group.
func (w *world) event() {
	switch n := w.rng.IntN(20); {
	case n < 4 && len(w.all) < 7:
		w.ids++
		c := &actor{w: w, id: fmt.Sprint("m", w.ids), kind: kind(w.rng.IntN(3)), due: w.now, regex: w.rng.IntN(4) == 0}
		if w.rng.IntN(4) == 0 {
			c.instance = fmt.Sprint("i", w.rng.IntN(3))
			w.all = slices.DeleteFunc(w.all, func(o *actor) bool { // the instance's previous process has exited
				if o.instance == c.instance {
					o.end(true)
				}
				return o.instance == c.instance
			})
		}
		w.all = append(w.all, c)
	case n < 7 && len(w.all) > 0:
		i := w.rng.IntN(len(w.all))
		c := w.all[i]
		w.all = slices.Delete(w.all, i, i+1)
		c.end(w.rng.IntN(3) > 0)
	case n == 7 && len(w.all) > 0: // hangs, possibly beyond its session timeout
		if c := w.all[w.rng.IntN(len(w.all))]; c.due.Before(w.now.Add(time.Hour)) { // it is not waiting for a response
			c.due = w.now.Add(time.Duration(w.rng.IntN(60)) * time.Second)
		}
	case n == 8:
		w.restart()
	case n == 9 && len(w.topics.topics) < 4:
		id := byte(len(w.topics.topics) + 1)
		w.topics = fixedTopics{
			w.topics.version + 1, append(slices.Clone(w.topics.topics),
				Topic{fmt.Sprint("t", id), message.TopicID{id}, 1 + w.rng.Int32N(5)}),
		}
	case n == 10:
		w.topics = fixedTopics{w.topics.version + 1, slices.Clone(w.topics.topics)}
		w.topics.topics[w.rng.IntN(len(w.topics.topics))].Partitions++
	}
}

// run advances the clock.
func (w *world) run(d time.Duration) {
	end := w.now.Add(d)
	for !w.t.Failed() {
		next, c := end, (*actor)(nil)
		for _, o := range w.all {
			if o.due.Before(next) {
				next, c = o.due, o
			}
		}
		if at, ok := w.m.Next(); ok && at.Before(next) {
			w.now = at
			w.take(w.m.Tick(at))
			w.check()
			continue
		}
		w.now = next
		if c == nil {
			return
		}
		c.act()
		w.check()
	}
}

// call submits a request to the machine. The response may be lost.
func (w *world) call(decide func(c Call) Effects, done func(body any, lost bool)) {
	w.last++
	w.calls[w.last] = done
	w.take(decide(w.last))
}

// take stores the machine's writes and then delivers its replies, or crashes the coordinator first.
func (w *world) take(e Effects) {
	if !w.quiet && len(e.Writes) > 0 && w.rng.IntN(60) == 0 {
		w.restart()
		return
	}
	for _, write := range e.Writes {
		for _, s := range itemOf(write).steps {
			w.disk.step(s)
		}
	}
	for _, r := range e.Replies {
		done := w.calls[r.Call]
		delete(w.calls, r.Call)
		done(r.Body, !w.quiet && w.rng.IntN(30) == 0)
	}
}

func (w *world) restart() {
	w.m = New(w.opts)
	must := func(err error) {
		if err != nil {
			w.t.Fatal(err)
		}
	}
	must(w.disk.Records(func(name string, record []byte) error { return w.m.Load(w.now, name, record) }))
	must(w.disk.Members(func(name, member string, record []byte) error {
		return w.m.LoadMember(w.now, name, member, record)
	}))
	waiting := w.calls
	w.calls = map[Call]func(any, bool){}
	for _, c := range slices.Sorted(maps.Keys(waiting)) {
		waiting[c](nil, true)
	}
	w.take(w.m.RebalanceOversized(w.now))
}

// check compares the members' partitions with each other and with the machine's state.
func (w *world) check() {
	if err := checkMachine(w.m); err != nil {
		w.t.Fatalf("round %d, %v: %v", w.round, w.now.Sub(epoch), err)
	}
	d, _ := w.m.Describe("g")
	readers := map[message.Queue]*actor{}
	for _, c := range w.all {
		if !slices.ContainsFunc(d.Members, func(m DescribedMember) bool { return m.ID == c.id }) {
			continue // it does not know yet that it was removed
		}
		for q := range c.has {
			if o := readers[q]; o != nil {
				w.t.Fatalf("round %d, %v: %v is read by %v and %v\n%s", w.round, w.now.Sub(epoch), q, o, c,
					describeGroup(w.m))
			}
			readers[q] = c
		}
	}
}

// settle waits until the group is quiet, and checks that every partition is consumed.
func (w *world) settle() {
	w.quiet = true
	defer func() { w.quiet = false }()
	w.run(10 * time.Minute) // sessions of crashed members expire, and hung members recover
	if w.t.Failed() || len(w.all) == 0 {
		return
	}
	read := 0
	for _, c := range w.all {
		read += len(c.has)
	}
	want := 0
	for _, t := range w.topics.topics {
		if t.Name == "orders" ||
			slices.ContainsFunc(w.all, func(c *actor) bool { return c.regex && c.kind == modern }) {
			want += int(t.Partitions)
		}
	}
	if d, _ := w.m.Describe("g"); d.State != Stable || read != want || len(d.Members) != len(w.all) {
		w.t.Fatalf("round %d: %d of %d partitions are read by %v\n%s", w.round, read, want, w.all, describeGroup(w.m))
	}
}

func describeGroup(m *Machine) (out string) {
	d, _ := m.Describe("g")
	out = fmt.Sprintf("%v, consumer protocol %v, epoch %d, assigned %d\n", d.State, d.Consumer, d.Generation,
		d.Assigned)
	for _, mem := range d.Members {
		if mem.Subscriber != nil {
			out += fmt.Sprintf("  %s %s epoch %d classic %v has %v target %v\n", mem.ID, mem.Instance, mem.Epoch,
				mem.Classic, mem.Has, mem.Target)
		}
	}
	return out
}

type kind int

const (
	modern kind = iota // the consumer protocol
	eager
	cooperative
)

// actor is a simulated Kafka consumer. It acts when its timer is due.
type actor struct {
	w            *world
	id, instance string
	kind         kind
	regex        bool
	epoch        int32 // 0: not a member
	has          map[message.Queue]bool
	assigned     []message.Queue // the assignment in its last response
	due          time.Time
	next         func() // runs instead of the next heartbeat
	ended        bool
}

func (c *actor) String() string {
	return fmt.Sprintf("%s/%s kind %d epoch %d with %d", c.id, c.instance, c.kind, c.epoch, len(c.has))
}

func (c *actor) in(d time.Duration, next func()) { c.due, c.next = c.w.now.Add(d), next }

func (c *actor) act() {
	next := c.next
	if next == nil {
		next = c.beat
	}
	c.in(5*time.Second, nil)
	next()
}

// asleep suspends a consumer until its response arrives.
func (c *actor) asleep() { c.in(24*time.Hour, nil) }

// lose abandons all partitions immediately.
func (c *actor) lose() {
	c.epoch, c.has, c.assigned = 0, nil, nil
	c.in(100*time.Millisecond, nil)
}

func (c *actor) end(leaves bool) {
	c.ended, c.has = true, nil
	if !leaves || c.epoch == 0 {
		return
	}
	ignore := func(any, bool) {}
	if c.kind == modern {
		h := &ConsumerHeartbeat{Group: "g", Member: c.id, Instance: c.instance, Epoch: -1, Metadata: c.w.topics}
		if c.instance != "" && c.w.rng.IntN(2) == 0 {
			h.Epoch = leftForNow
		}
		c.w.call(func(call Call) Effects { return c.w.m.ConsumerHeartbeat(c.w.now, call, h) }, ignore)
	} else if c.instance == "" {
		c.w.call(func(call Call) Effects {
			return c.w.m.Leave(c.w.now, call, &Leave{Group: "g", Members: []LeavingMember{{Member: c.id}}})
		}, ignore)
	}
}

func (c *actor) beat() {
	switch {
	case c.kind == modern:
		c.beatModern()
	case c.epoch == 0:
		c.join()
	default:
		err := c.w.m.Heartbeat(c.w.now, &Heartbeat{Group: "g", Member: c.id, Instance: c.instance, Generation: c.epoch})
		c.w.take(c.w.m.take())
		c.react(err)
	}
}

func (c *actor) react(err error) {
	switch {
	case err == nil:
		c.in(time.Second, nil)
	case errors.Is(err, ErrRebalanceInProgress):
		if c.kind == eager {
			c.has = nil
		}
		c.in(10*time.Millisecond, c.join)
	default:
		c.lose()
	}
}

func (c *actor) beatModern() {
	h := &ConsumerHeartbeat{
		Group: "g", Member: c.id, Instance: c.instance, Epoch: c.epoch, Rebalance: 20 * time.Second,
		Session: 45 * time.Second, Interval: 5 * time.Second,
		AssignmentInterval: c.w.keeps, Topics: []string{"orders"}, Subscribes: true, Owned: c.owned(),
		Metadata: c.w.topics,
	}
	if c.regex {
		h.Regex = new(".*")
	}
	c.w.call(func(call Call) Effects { return c.w.m.ConsumerHeartbeat(c.w.now, call, h) }, func(body any, lost bool) {
		if lost || c.ended {
			return
		}
		result := body.(HeartbeatResult)
		switch {
		case errors.Is(result.Err, ErrUnreleasedInstance):
			c.in(time.Second, nil)
			return
		case result.Err != nil:
			c.lose()
			return
		}
		c.epoch = result.Epoch
		c.in(result.Interval, nil)
		if result.Assigned {
			c.assigned = result.Queues
		}
		c.take()
	})
}

// take applies the consumer's assignment: it first revokes partitions, which may take a while, and then confirms that.
func (c *actor) take() {
	gives := false
	for q := range c.has {
		gives = gives || !slices.Contains(c.assigned, q)
	}
	reported := c.assigned
	if gives {
		c.in(time.Duration(c.w.rng.IntN(4000))*time.Millisecond, func() {
			maps.DeleteFunc(c.has, func(q message.Queue, _ bool) bool { return !slices.Contains(reported, q) })
			c.beat()
		})
		return
	}
	for _, q := range c.assigned {
		if c.has == nil {
			c.has = map[message.Queue]bool{}
		}
		c.has[q] = true
	}
}

func (c *actor) owned() Owned {
	return Owned{Known: true, Queues: slices.SortedFunc(maps.Keys(c.has), message.Queue.Compare)}
}

func (c *actor) join() {
	m := kmsg.NewConsumerMemberMetadata()
	m.Version, m.Topics = 1, []string{"orders"}
	for _, q := range c.owned().Queues {
		if name, ok := c.w.topics.Name(q.Topic); ok {
			m.OwnedPartitions = append(m.OwnedPartitions,
				kmsg.ConsumerMemberMetadataOwnedPartition{Topic: name, Partitions: []int32{q.Number}})
		}
	}
	j := &Join{
		Group: "g", Member: c.id, Instance: c.instance, ClientID: "c", ClientHost: "/h",
		SessionTimeout: 10 * time.Second, RebalanceTimeout: 20 * time.Second,
		ProtocolType: ConsumerType, Protocols: []Protocol{{"range", m.AppendTo(nil)}}, NewID: c.id, KnowsRequired: true,
		KnowsSkip: true, Metadata: c.w.topics,
	}
	if c.epoch == 0 {
		c.w.ids++
		j.Member, j.NewID = "", fmt.Sprint(c.w.ids)
	}
	c.asleep()
	c.w.call(func(call Call) Effects { return c.w.m.Join(c.w.now, call, j) }, func(body any, lost bool) {
		if c.ended {
			return
		}
		if lost {
			c.in(time.Second, c.join)
			return
		}
		joined := body.(Joined)
		switch {
		case errors.Is(joined.Err, ErrMemberIDRequired):
			c.id, c.epoch = joined.Member, -1
			c.in(0, c.join)
		case joined.Err != nil:
			c.react(joined.Err)
		default:
			c.id, c.epoch = joined.Member, joined.Generation
			c.in(0, func() { c.sync(&joined) })
		}
	})
}

func (c *actor) sync(joined *Joined) {
	s := &Sync{Group: "g", Member: c.id, Instance: c.instance, Generation: c.epoch, Metadata: c.w.topics}
	if joined.Leader == c.id && !joined.Skip {
		s.Assignments = c.assign(joined.Members)
	}
	c.asleep()
	c.w.call(func(call Call) Effects { return c.w.m.Sync(c.w.now, call, s) }, func(body any, lost bool) {
		if c.ended {
			return
		}
		synced, _ := body.(Synced)
		if lost {
			synced.Err = ErrRebalanceInProgress
		}
		if synced.Err != nil {
			c.react(synced.Err)
			return
		}
		c.assigned = readAssignment(synced.Assignment, c.w.topics)
		gives := false
		for q := range c.has {
			if !slices.Contains(c.assigned, q) {
				delete(c.has, q)
				gives = true
			}
		}
		c.take()
		c.in(time.Second, nil)
		if gives {
			c.in(0, c.join) // as cooperative consumers do
		}
	})
}

// assign is the classic leader's assignor. It never assigns a partition that another member still owns.
func (c *actor) assign(members []JoinedMember) (out []Assignment) {
	owners := map[int32]string{}
	for _, m := range members {
		s, _ := readEmbedded(m.Metadata, c.w.topics)
		for _, q := range s.owned.Queues {
			owners[q.Number] = m.ID
		}
	}
	orders, _ := c.w.topics.Named("orders")
	shares := map[string][]int32{}
	for n := range orders.Partitions {
		to := members[int(n)%len(members)].ID
		if had := owners[n]; had == "" || had == to {
			shares[to] = append(shares[to], n)
		}
	}
	for _, m := range members {
		a := kmsg.NewConsumerMemberAssignment()
		if len(shares[m.ID]) > 0 {
			a.Topics = []kmsg.ConsumerMemberAssignmentTopic{{Topic: "orders", Partitions: shares[m.ID]}}
		}
		out = append(out, Assignment{m.ID, a.AppendTo(nil)})
	}
	return out
}
