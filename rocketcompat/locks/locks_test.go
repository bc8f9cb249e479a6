package locks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/env"
)

// lockShard is a fake shard replica that stores records. It decodes changes from the commands that a real replica would
// receive, using an engine store.
type lockShard struct {
	term    uint64
	lost    bool
	records map[string]string
}

func (*lockShard) Slots() *rocketcore.SlotView     { return nil }
func (s *lockShard) Records() lockRecords          { return s }
func (s *lockShard) Leadership() (uint64, bool)    { return s.term, !s.lost }
func (s *lockShard) Barrier(context.Context) error { return nil }

func (s *lockShard) Get(key string) ([]byte, bool) {
	value, ok := s.records[key]
	return []byte(value), ok
}

func (s *lockShard) Each(prefix string, yield func(string, []byte) error) error {
	for _, key := range slices.Sorted(maps.Keys(s.records)) {
		if strings.HasPrefix(key, prefix) {
			if err := yield(key, []byte(s.records[key])); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *lockShard) Write(_ context.Context, c *rocketcore.Change) error {
	return c.Each(func(key string, value []byte) {
		if value == nil {
			delete(s.records, key)
		} else {
			s.records[key] = string(value)
		}
	})
}

// do applies a coordinator's step.
func (s *lockShard) do(step group.Step) {
	switch step := step.(type) {
	case group.PutLocks:
		s.records[group.LocksKey(step.Shard, step.Group)] = string(step.Record)
	case group.DeleteLocks:
		delete(s.records, group.LocksKey(step.Shard, step.Group))
	}
}

// lockBench is a fake node with a clock. It leads a shard of queues and the shard of the group coordinator.
type lockBench struct {
	t        *testing.T
	shard    *lockShard
	groups   *lockShard
	tables   *group.LockTables // the coordinator's state
	requests int               // number of coordinator requests
	fail     error             // error that the coordinator returns
	unsure   bool              // the coordinator applies the request despite the error
	mixed    bool              // legacy nodes may be running
	clock    atomic.Int64      // in ns; also read by the locks' timers
	dead     map[clients.Session]bool
	notified chan string // groups that were told to rebalance
	locks    *Manager
}

const (
	queueShard image.ShardID = 1
	groupShard image.ShardID = 2
)

func newLockBench(t *testing.T) *lockBench {
	b := &lockBench{t: t, shard: &lockShard{term: 1, records: map[string]string{}},
		groups: &lockShard{term: 1, lost: true, records: map[string]string{}},
		tables: group.NewLockTables(), dead: map[clients.Session]bool{}, notified: make(chan string, 10)}
	b.pass(5000 * time.Second)
	b.forget()
	return b
}

func (b *lockBench) replicas(yield func(image.ShardID, lockStore) bool) {
	_ = yield(queueShard, b.shard) && yield(groupShard, b.groups)
}

func (b *lockBench) coordinates(string) image.ShardID    { return groupShard }
func (b *lockBench) oldNodes() bool                      { return b.mixed }
func (b *lockBench) awaitMetadata(context.Context) error { return nil }

func (b *lockBench) RequestLocks(_ context.Context, name string, r *group.LockRequest) ([]group.QueueLock, error) {
	b.requests++
	if b.fail != nil && !b.unsure {
		return nil, b.fail
	}
	o := group.Options{}.WithDefaults()
	kept, step, err := b.tables.Apply(name, r, &o)
	if err == nil {
		b.groups.do(step)
		err = b.fail
	}
	return kept, err
}

func (b *lockBench) now() time.Time       { return time.Unix(0, b.clock.Load()) }
func (b *lockBench) pass(d time.Duration) { b.clock.Add(int64(d)) }

// forget simulates a node restart by discarding in-memory state.
func (b *lockBench) forget() {
	o := env.DefaultOptions()
	o.MaxLocks = 100
	b.locks = newManager(b, func() *env.Options { return &o }, b.now,
		func(s clients.Session) bool { return !b.dead[s] },
		func(group string) {
			select {
			case b.notified <- group:
			default: // most tests do not read the channel
			}
		})
}

func (b *lockBench) lock(group string, h holder, queues ...message.Queue) (int, error) {
	s, err := b.locks.of(context.Background(), queueShard, b.shard)
	if err != nil {
		return 0, err
	}
	granted, err := b.locks.lock(context.Background(), s, group, queues, h)
	return len(granted), err
}

func (b *lockBench) unlock(group string, h holder, queues ...message.Queue) error {
	s, err := b.locks.of(context.Background(), queueShard, b.shard)
	if err != nil {
		return err
	}
	return b.locks.unlock(context.Background(), s, group, queues, h)
}

func (b *lockBench) want(description string, got int, err error, want int) {
	b.t.Helper()
	if err != nil || got != want {
		b.t.Errorf("%s: %d queues, %v; want %d", description, got, err, want)
	}
}

// Locks are persisted only when their holder changes, and survive a restart of the node that granted them.
func TestLocksSurviveRestart(t *testing.T) {
	b := newLockBench(t)
	a, other := holder{"a", &fakeSession{name: "a"}}, holder{"b", &fakeSession{name: "b"}}
	got, err := b.lock("g", a, lockQueue(0), lockQueue(1))
	b.want("a", got, err, 2)
	for range 3 {
		b.pass(20 * time.Second)
		got, err = b.lock("g", a, lockQueue(0), lockQueue(1))
		b.want("a again", got, err, 2)
	}
	if b.requests != 2 {
		t.Errorf("the coordinator received %d requests, want one to load the locks and one to store them",
			b.requests)
	}
	b.forget()
	b.shard.term++
	got, err = b.lock("g", other, lockQueue(0))
	b.want("b after a restart", got, err, 0)
	got, err = b.lock("h", other, lockQueue(0))
	b.want("another group", got, err, 1)
	again := holder{"a", &fakeSession{name: "a again"}}
	got, err = b.lock("g", again, lockQueue(0))
	b.want("a after a restart", got, err, 1)
	b.forget()
	b.shard.term++
	b.locks.sweep(t.Context()) // the sweep loads locks that no client renews
	b.pass(61 * time.Second)
	b.locks.sweep(t.Context())
	if len(b.groups.records) != 0 {
		t.Errorf("expired locks are still stored: %q", b.groups.records)
	}
	if s := b.locks.shards[queueShard]; len(s.groups) != 0 || s.held != 0 {
		t.Errorf("%d groups and %d locks are left in memory", len(s.groups), s.held)
	}
}

// Without a coordinator, a holder keeps its locks, even on a new connection or while requesting more. Free queues
// cannot be granted until a coordinator is available.
func TestLocksWithoutACoordinator(t *testing.T) {
	b := newLockBench(t)
	a, other := holder{"a", &fakeSession{name: "a"}}, holder{"b", &fakeSession{name: "b"}}
	got, err := b.lock("g", a, lockQueue(0), lockQueue(1))
	b.want("a", got, err, 2)
	b.fail = errors.New("there is no coordinator")
	requests := b.requests
	for range 5 {
		b.pass(20 * time.Second)
		got, err = b.lock("g", a, lockQueue(0), lockQueue(1))
		b.want("a again", got, err, 2)
		got, err = b.lock("g", other, lockQueue(0), lockQueue(1))
		b.want("b", got, err, 0)
	}
	b.dead[a.session] = true
	a.session = &fakeSession{name: "a again"}
	got, err = b.lock("g", a, lockQueue(0), lockQueue(1))
	b.want("a by another connection", got, err, 2)
	if b.requests != requests {
		t.Errorf("the coordinator received %d requests", b.requests-requests)
	}
	got, err = b.lock("g", a, lockQueue(0), lockQueue(1), lockQueue(2))
	b.want("a requests more queues", got, err, 2)
	if got, err = b.lock("g", other, lockQueue(2)); err == nil || got != 0 {
		t.Errorf("b locks a free queue: %d, %v", got, err)
	}
	if err := b.unlock("g", a, lockQueue(1)); err == nil {
		t.Error("unlock succeeded without confirmation from the coordinator")
	}
	if got, err = b.lock("g", a, lockQueue(1)); err == nil || got != 0 { // the coordinator may have applied it
		t.Errorf("a relocks a released queue: %d, %v", got, err)
	}
	busy, err := b.locks.busy(t.Context(), queueShard, b.shard, "g")
	if idle, failed := b.locks.busy(t.Context(), queueShard, b.shard, "h"); !busy || idle || err != nil ||
		failed != nil {
		t.Errorf("g has locks: %t, %v; h has: %t, %v", busy, err, idle, failed)
	}
	b.fail = nil
	got, err = b.lock("g", other, lockQueue(0), lockQueue(1), lockQueue(2))
	b.want("b with a coordinator", got, err, 2)
	b.forget()
	b.shard.term++
	if busy, err = b.locks.busy(t.Context(), queueShard, b.shard, "g"); !busy || err != nil {
		t.Errorf("the next leader says that g has locks: %t, %v", busy, err)
	}
}

// A deposed leader grants no locks, and a lock whose write has an unknown outcome is not granted.
func TestUnpersistedLocksAreNotGranted(t *testing.T) {
	b := newLockBench(t)
	a, other := holder{"a", &fakeSession{}}, holder{"b", &fakeSession{name: "b"}}
	b.fail, b.unsure = rocketcore.ErrUnknownOutcome, true
	if _, err := b.lock("g", a, lockQueue(0)); !errors.Is(err, rocketcore.ErrUnknownOutcome) {
		t.Error(err)
	}
	b.fail = nil
	got, err := b.lock("g", other, lockQueue(0))
	b.want("b", got, err, 1)
	got, err = b.lock("g", a, lockQueue(0))
	b.want("a after b", got, err, 0)
	b.shard.lost = true
	if _, err := b.lock("g", other, lockQueue(0)); !errors.Is(err, rocketcore.ErrNotLeader) {
		t.Error(err)
	}
	b.shard.lost = false
	for n := range int32(99) {
		got, err := b.lock("g", a, lockQueue(n+1))
		b.want("a", got, err, 1)
	}
	if _, err := b.lock("g", a, lockQueue(1000)); err == nil || !strings.Contains(err.Error(), "the limit is 100") {
		t.Errorf("beyond the limit: %v", err)
	}
	b.shard.records[records.RocketMQLegacyLocks+"bad"] = "?"
	if _, err := b.lock("bad", a, lockQueue(0)); !errors.Is(err, group.ErrLockRecord) {
		t.Errorf("a corrupt record: %v", err)
	}
}

// While legacy nodes may be running, locks are stored on the queues' shard. Afterwards they move to the coordinator,
// and none is lost.
func TestLocksMoveToTheCoordinator(t *testing.T) {
	for _, next := range []string{"the same leader", "another leader"} {
		b := newLockBench(t)
		b.mixed = true
		a, other := holder{"a", &fakeSession{name: "a"}}, holder{"b", &fakeSession{name: "b"}}
		got, err := b.lock("g", a, lockQueue(0))
		b.want("a", got, err, 1)
		if b.requests != 0 || len(b.shard.records) != 1 {
			t.Errorf("%s: %d coordinator requests, and the shard has %q", next, b.requests, b.shard.records)
		}
		b.mixed = false
		if next == "another leader" {
			b.forget()
			b.shard.term++
		}
		b.fail = errors.New("there is no coordinator")
		b.locks.sweep(t.Context())
		got, err = b.lock("g", a, lockQueue(0))
		b.want(next+": a without a coordinator", got, err, 1)
		got, err = b.lock("g", other, lockQueue(0))
		b.want(next+": b without a coordinator", got, err, 0)
		b.fail = nil
		b.locks.sweep(t.Context())
		if len(b.shard.records) != 0 || len(b.groups.records) != 1 {
			t.Errorf("%s: the shard of the queues has %q, the coordinator's %q", next, b.shard.records,
				b.groups.records)
		}
		b.forget()
		b.shard.term++
		got, err = b.lock("g", other, lockQueue(0))
		b.want(next+": b", got, err, 0)
		got, err = b.lock("g", a, lockQueue(0))
		b.want(next+": a", got, err, 1)
	}
}

// orderlyMember models a real client: it locks its assigned queues every 20 s, and consumes a queue only within 30 s of
// a granted lock.
type orderlyMember struct {
	holder
	alive     bool
	share     []int32
	locked    map[int32]time.Time // when each lock was last granted
	requested time.Time
}

// Members of an orderly group join, leave, crash and rejoin, and the node restarts. No queue ever has two consumers,
// and none is left unconsumed for longer than a lock term.
func TestOrderlyMembersNeverShareAQueue(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { orderlyHistory(t, rand.New(rand.NewPCG(seed, 1))) })
	}
}

func orderlyHistory(t *testing.T, random *rand.Rand) {
	const queues, second = 6, time.Second
	b := newLockBench(t)

	var members []*orderlyMember
	join := func(id string) {
		m := &orderlyMember{holder: holder{id, &fakeSession{name: id}}, alive: true, locked: map[int32]time.Time{}}
		members = append(members, m)

	}
	join("m0")
	join("m1")
	read, idle := [queues]int{}, [queues]time.Time{}
	for i := range idle {
		idle[i] = b.now()
	}
	rebalances := 0
	for rebalances < 20 {
		b.pass(second)
		if random.IntN(40) == 0 {
			rebalances++
			orderlyChange(b, &members, random, join)
		}
		anyone := false
		for _, m := range members {
			if m.alive {
				anyone = true
				m.step(b, members, queues)
			}
		}
		for q := range int32(queues) {
			readers := 0
			for _, m := range members {
				if m.reads(q, b.now()) {
					readers++
				}
			}
			if readers > 1 {
				t.Fatalf("queue %d is read by %d members", q, readers)
			}
			if readers == 1 {
				read[q]++
			}
			if readers == 1 || !anyone {
				idle[q] = b.now()
			}
			if since := b.now().Sub(idle[q]); since > 150*second {
				t.Fatalf("queue %d had no consumer for %v", q, since)
			}
		}
	}
	for q, n := range read {
		if n == 0 {
			t.Errorf("queue %d was never read", q)
		}
	}
}

// orderlyChange makes a member join, leave, crash or reconnect, or restarts the node.
func orderlyChange(b *lockBench, members *[]*orderlyMember, random *rand.Rand, join func(string)) {
	m := (*members)[random.IntN(len(*members))]
	switch random.IntN(5) {
	case 0:
		join(fmt.Sprintf("m%d", len(*members)))
	case 1: // it leaves
		if m.alive {
			m.alive = false
			for q := range m.locked {
				must.OK(b.t, b.unlock("g", m.holder, lockQueue(q)))
			}

			m.locked = map[int32]time.Time{}
		}
	case 2: // it loses its connection and keeps consuming until its locks expire
		b.dead[m.session] = true

		m.alive = false
	case 3: // it rejoins with the same client id
		if !m.alive {
			m.alive, m.session = true, &fakeSession{name: m.client}

		}
	case 4:
		b.forget()
		b.shard.term++
	}
}

// step simulates one second of a client.
func (m *orderlyMember) step(b *lockBench, members []*orderlyMember, queues int32) {
	var ids []string
	for _, other := range members {
		if other.alive {
			ids = append(ids, other.client)
		}
	}
	slices.Sort(ids)
	m.share = m.share[:0]
	for q := range queues {
		if ids[int(q)%len(ids)] == m.client {
			m.share = append(m.share, q)
		}
	}
	for q := range m.locked {
		if ids[int(q)%len(ids)] != m.client {
			delete(m.locked, q)
			must.OK(b.t, b.unlock("g", m.holder, lockQueue(q)))
		}
	}
	if b.now().Sub(m.requested) < 20*time.Second && len(m.locked) == len(m.share) {
		return
	}
	m.requested = b.now()
	for _, q := range m.share {
		if got, err := b.lock("g", m.holder, lockQueue(q)); err != nil {
			b.t.Fatal(err)
		} else if got == 1 {
			m.locked[q] = b.now()
		} else {
			delete(m.locked, q)
		}
	}
}

func (m *orderlyMember) reads(q int32, now time.Time) bool {
	since, ok := m.locked[q]
	return ok && now.Sub(since) < 30*time.Second
}

// A member that was denied a queue is notified when the queue is released or its lock expires.
func TestLockWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newLockBench(t)
		begin := time.Now()
		b.locks.now = time.Now
		a, other := holder{"a", &fakeSession{name: "a"}}, holder{"b", &fakeSession{name: "b"}}
		got, err := b.lock("g", a, lockQueue(0), lockQueue(1))
		b.want("a", got, err, 2)
		must.OK(t, b.unlock("g", a, lockQueue(1))) // no member is waiting for this queue
		got, err = b.lock("g", other, lockQueue(0), lockQueue(1))
		b.want("b", got, err, 1)
		must.OK(t, b.unlock("g", a, lockQueue(0)))
		if group := <-b.notified; group != "g" || time.Since(begin) != 0 {
			t.Errorf("%q was notified after %v that a queue is free", group, time.Since(begin))
		}
		got, err = b.lock("g", other, lockQueue(0))
		b.want("b again", got, err, 1)
		got, err = b.lock("g", a, lockQueue(0))
		b.want("a while b holds it", got, err, 0)
		<-b.notified // b has died
		if waited := time.Since(begin); waited != b.locks.options().LockExpiry {
			t.Errorf("the group was notified after %v, the lock expired after %v", waited, b.locks.options().LockExpiry)
		}
		if len(b.notified) != 0 {
			t.Errorf("the group was notified %d more times", len(b.notified))
		}
	})
}

// fakeSession is a session that only has an identity.
type fakeSession struct {
	clients.Session
	name string
}
