package locks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
)

// lockWorld simulates a cluster with orderly consumers: three nodes, one of which leads the queues' shard, and two more
// nodes, one of which is the coordinator. Other events can occur during every wait, so messages are lost or delayed,
// and deposed or stalled nodes keep running without noticing.
type lockWorld struct {
	random *rand.Rand
	clock  atomic.Int64 // in ns; also read by the locks' timers
	depth  int          // nesting depth of events during waits
	bad    string       // the first invariant violation

	nodes        [3]*lockWorldNode
	leader       int // index of the actual leader of the queues' shard
	term         uint64
	records      map[string]string // of that shard
	upgraded     bool              // no legacy nodes can be running
	coordinators [2]*lockWorldCoordinator
	coordinating int
	groups       lockShard // the coordinators' shard; its term is that of the actual coordinator
	late         []func()  // delayed requests
	members      []*lockWorldMember

	// Safeguards that a test can disable.
	noOrder, noProof bool
	number           uint64
}

// lockWorldNode has a replica of the queues' shard and acts on its possibly stale state.
type lockWorldNode struct {
	w *lockWorld
	lockShard
	upgraded    bool
	locks       *Manager
	waitingTerm uint64 // term in which it is waiting for a coordinator while serving other requests; 0 if not waiting
	hangs       bool
}

type lockWorldCoordinator struct {
	term   uint64
	tables *group.LockTables // nil: not loaded
}

// lockWorldMember behaves like a RocketMQ orderly consumer.
type lockWorldMember struct {
	holder
	node  int                 // the node that it sends requests to
	until map[int32]time.Time // until when it may consume each queue
}

const (
	worldQueues = 3
	// memberTerm is how long a member consumes a queue after a lock is granted, and memberTimeout is its request
	// timeout.
	memberTerm, memberTimeout = 30 * time.Second, 3 * time.Second
)

func newLockWorld(seed uint64, upgraded bool) *lockWorld {
	w := &lockWorld{random: rand.New(rand.NewPCG(seed, 7)), term: 1, records: map[string]string{}, upgraded: upgraded,
		groups: lockShard{term: 1, records: map[string]string{}}}
	w.clock.Store(int64(5000 * time.Second))
	for i := range w.nodes {
		w.nodes[i] = &lockWorldNode{w: w}
		w.restart(i)
	}
	for i := range w.coordinators {
		w.coordinators[i] = &lockWorldCoordinator{}
	}
	w.coordinators[0].term = 1
	for i := range 3 {
		name := fmt.Sprint("m", i)
		w.members = append(w.members,
			&lockWorldMember{holder: holder{name, &fakeSession{name: name}}, until: map[int32]time.Time{}})
	}
	w.elect(0)
	return w
}

func (w *lockWorld) now() time.Time { return time.Unix(0, w.clock.Load()) }

// restart discards a node's in-memory state.
func (w *lockWorld) restart(i int) {
	o := env.DefaultOptions()
	n := w.nodes[i]
	n.lost, n.upgraded = true, w.upgraded
	n.locks = newManager(n, func() *env.Options { return &o }, w.now, func(s clients.Session) bool {
		return slices.ContainsFunc(w.members, func(m *lockWorldMember) bool { return m.session == s })
	}, func(string) {})
}

// elect makes another node the leader of the queues' shard. The previous leader is not informed.
func (w *lockWorld) elect(i int) {
	if w.nodes[i].hangs {
		return
	}
	w.term++
	w.leader = i
	w.nodes[i].lockShard = lockShard{term: w.term, records: maps.Clone(w.records)}
}

func (w *lockWorld) leads(n *lockWorldNode) bool { return w.nodes[w.leader] == n && n.term == w.term }

// coordinate makes another node the coordinator. The previous coordinator is not informed.
func (w *lockWorld) coordinate(i int) {
	w.groups.term++
	w.coordinating = i
	*w.coordinators[i] = lockWorldCoordinator{term: w.groups.term}
}

// wait lets other events occur during a blocking call.
func (w *lockWorld) wait() {
	if w.depth > 2 || w.random.IntN(3) > 0 {
		return
	}
	events := 1 + w.random.IntN(4)
	if w.random.IntN(10) == 0 {
		events = 60
	}
	w.depth++
	for range events {
		w.event()
	}
	w.depth--
}

// event runs one random event.
func (w *lockWorld) event() {
	w.clock.Add(int64(time.Duration(w.random.IntN(4000)) * time.Millisecond))
	switch n := w.random.IntN(100); {
	case n < 4:
		w.elect(w.random.IntN(len(w.nodes)))
	case n < 5:
		if i := w.random.IntN(len(w.nodes)); w.nodes[i].waitingTerm == 0 && !w.nodes[i].hangs {
			w.restart(i)
		}
	case n < 8:
		w.coordinate(w.random.IntN(len(w.coordinators)))
	case n < 12: // a node learns the current leader
		if n := w.nodes[w.random.IntN(len(w.nodes))]; !w.leads(n) {
			n.lost = true
		}
	case n < 16 && len(w.late) > 0:
		i := w.random.IntN(len(w.late))
		arrive := w.late[i]
		w.late = slices.Delete(w.late, i, i+1)
		arrive()
	case n < 18: // a node learns of the upgrade
		w.upgraded = w.upgraded || w.random.IntN(4) == 0
		w.nodes[w.random.IntN(len(w.nodes))].upgraded = w.upgraded
	case n < 24:
		if n := w.nodes[w.random.IntN(len(w.nodes))]; !n.lost && n.waitingTerm == 0 && !n.hangs {
			n.locks.sweep(context.Background())
		}
	case n < 26: // a member restarts with the same client id
		m := w.members[w.random.IntN(len(w.members))]
		m.session = &fakeSession{name: m.client}
		clear(m.until)
	default:
		w.members[w.random.IntN(len(w.members))].step(w)
	}
	w.check()
}

// check detects queues that two members consume at once.
func (w *lockWorld) check() {
	for q := range int32(worldQueues) {
		var by []string
		for _, m := range w.members {
			if w.now().Before(m.until[q]) {
				by = append(by, m.client)
			}
		}
		if len(by) > 1 && w.bad == "" {
			w.bad = fmt.Sprintf("queue %d is consumed by %v", q, by)
		}
	}
}

// step locks some queues or unlocks one.
func (m *lockWorldMember) step(w *lockWorld) {
	if w.random.IntN(8) == 0 {
		m.node = w.leader
	} else if w.random.IntN(40) == 0 {
		m.node = w.random.IntN(len(w.nodes))
	}
	n := w.nodes[m.node]
	if n.hangs || n.lost || n.waitingTerm != 0 && n.waitingTerm != n.term {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if n.waitingTerm != 0 { // a request that would wait for the turn times out
		cancel()
	}
	begin, session := w.now(), m.session
	s, err := n.locks.of(ctx, queueShard, n)
	if err != nil {
		return
	}
	q := int32(w.random.IntN(worldQueues))
	if w.random.IntN(12) == 0 {
		delete(m.until, q)
		_ = n.locks.unlock(ctx, s, "g", []message.Queue{lockQueue(q)}, m.holder) // clients ignore the result
		return
	}
	queues := []message.Queue{lockQueue(q)}
	for had := range worldQueues {
		if _, ok := m.until[int32(had)]; ok && int32(had) != q {
			queues = append(queues, lockQueue(int32(had)))
		}
	}
	granted, err := n.locks.lock(ctx, s, "g", queues, m.holder)
	if err != nil || w.now().Sub(begin) > memberTimeout || m.session != session {
		return
	}
	for _, q := range queues {
		if slices.Contains(granted, q) {
			m.until[q.Number] = w.now().Add(memberTerm)
		} else {
			delete(m.until, q.Number)
		}
	}
	w.check()
}

func (n *lockWorldNode) replicas(yield func(image.ShardID, lockStore) bool) {
	_ = yield(queueShard, n) && yield(groupShard, &lockShard{lost: true, records: n.w.groups.records})
}

func (n *lockWorldNode) coordinates(string) image.ShardID { return groupShard }
func (n *lockWorldNode) oldNodes() bool                   { return !n.upgraded }

func (n *lockWorldNode) awaitMetadata(context.Context) error {
	n.upgraded = n.w.upgraded
	return nil
}

// Barrier succeeds if the node is still the leader when it starts. The node may stall before or after that.
func (n *lockWorldNode) Barrier(context.Context) error {
	hung := n.hangs
	n.hangs = true
	defer func() { n.hangs = hung }()
	n.w.wait()
	leads := n.w.leads(n)
	n.w.wait()
	if !leads && !n.w.noProof {
		n.lost = true
		return rocketcore.ErrNotLeader
	}
	return nil
}

func (n *lockWorldNode) Records() lockRecords { return n }

// Write stores a record in the queues' shard if the node still leads it.
func (n *lockWorldNode) Write(ctx context.Context, c *rocketcore.Change) error {
	if !n.w.leads(n) {
		return rocketcore.ErrNotLeader
	}
	if n.w.random.IntN(8) == 0 {
		return rocketcore.ErrUnknownOutcome
	}
	err := n.lockShard.Write(ctx, c)
	n.w.records = maps.Clone(n.records)
	if n.w.random.IntN(8) == 0 {
		return rocketcore.ErrUnknownOutcome
	}
	return err
}

var errLostMessage = errors.New("the message is lost")

// RequestLocks may or may not reach a coordinator.
func (n *lockWorldNode) RequestLocks(_ context.Context, name string, r *group.LockRequest) ([]group.QueueLock, error) {
	w, was := n.w, n.waitingTerm
	n.waitingTerm = n.term
	defer func() { n.waitingTerm = was }()
	w.wait()
	to := w.coordinating
	if w.random.IntN(5) == 0 {
		to = 1 - to
	}
	copied := *r
	late := func() { _, _ = w.handle(to, name, copied) } // the caller has timed out
	switch w.random.IntN(12) {
	case 0:
		return nil, errLostMessage
	case 1:
		w.late = append(w.late, late)
		return nil, errLostMessage
	case 2:
		w.late = append(w.late, late) // duplicate delivery
	}
	kept, err := w.handle(to, name, copied)
	w.wait()
	if w.random.IntN(12) == 0 {
		return nil, errLostMessage
	}
	return kept, err
}

// handle processes a request on a coordinator, which must persist the change before it responds.
func (w *lockWorld) handle(to int, name string, r group.LockRequest) ([]group.QueueLock, error) {
	c := w.coordinators[to]
	if c.term == 0 {
		return nil, group.ErrNotCoordinator
	}
	if c.tables == nil {
		c.tables = group.NewLockTables()
		if err := group.EachLocks(w.groups.Each, c.tables.Load); err != nil {
			return nil, err
		}
	}
	if w.noOrder {
		w.number++
		r.Term, r.Number = 1, w.number
	}
	o := group.Options{}.WithDefaults()
	kept, step, err := c.tables.Apply(name, &r, &o)
	if err != nil {
		return nil, err
	}
	if c.term != w.groups.term {
		*c = lockWorldCoordinator{}
		return nil, group.ErrNotCoordinator
	}
	w.groups.do(step)
	return kept, nil
}

// play runs the given number of events, stops at the first invariant violation, and returns it.
func (w *lockWorld) play(events int) string {
	for range events {
		w.event()
		if w.bad != "" {
			break
		}
	}
	return w.bad
}

const lockEvents = 3000

// No queue ever has two consumers, despite leader changes, coordinator changes, stalls and stale state.
func TestLocksAreExclusiveUnderFaults(t *testing.T) {
	granted := 0
	for seed := range uint64(100) {
		w := newLockWorld(seed, seed%2 == 0)
		if bad := w.play(lockEvents); bad != "" {
			t.Errorf("seed %d: %s", seed, bad)
		}
		for _, m := range w.members {
			granted += len(m.until)
		}
	}
	if granted < 50 {
		t.Errorf("members hold only %d queues at the end of all histories: too few locks are granted", granted)
	}
}

// With either safeguard disabled, two members do consume one queue. This shows that the previous test can detect
// violations.
func TestLocksNeedTheirSafeguards(t *testing.T) {
	for description, remove := range map[string]func(w *lockWorld){
		"the order of requests":       func(w *lockWorld) { w.noOrder = true },
		"the proof that a node leads": func(w *lockWorld) { w.noProof = true },
	} {
		bad := ""
		for seed := uint64(0); seed < 100 && bad == ""; seed++ {
			w := newLockWorld(seed, true)
			remove(w)
			bad = w.play(lockEvents)
		}
		if bad == "" {
			t.Errorf("no history detects the absence of %s", description)
		} else {
			t.Logf("without %s %s", description, bad)
		}
	}
}
