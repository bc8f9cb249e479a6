package locks

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
)

// Manager grants the queues of orderly groups to their members (class RebalanceLockManager). The leader of a queue's
// shard decides, because it receives all requests and is the only node that sees renewals. The group's coordinator
// persists each decision before the client learns of it, so that neither a restart nor a leader change grants the queue
// to a second member. Apache RocketMQ does not persist locks.
//
// Two invariants let a member keep exclusive access without the coordinator:
//   - Every lock in a table is also stored by the coordinator, whatever updates are in flight. It can therefore be
//     renewed locally.
//   - A new leader gives every lock a full term. No lock is granted unless a majority of the shard's replicas confirmed
//     this node's leadership less than a third of a term ago.
type Manager struct {
	host lockHost
	now  func() time.Time
	// options supplies the lock expiry and the per-shard lock limit.
	options func() *env.Options
	live    func(clients.Session) bool
	notify  func(group string) // tells the group to rebalance

	mu     sync.Mutex
	shards map[image.ShardID]*shardLocks // guarded by mu
}

// lockHost is the node on which locks are granted. Tests use a fake.
type lockHost interface {
	Coordinator
	// replicas yields the replicas of shards that this node has.
	replicas(yield func(image.ShardID, lockStore) bool)
	// coordinates returns the shard that coordinates a group.
	coordinates(group string) image.ShardID
	// oldNodes reports whether older nodes, which do not store locks on coordinators, may be running. awaitMetadata
	// brings that result up to date.
	oldNodes() bool
	awaitMetadata(ctx context.Context) error
}

// Coordinator sends queue lock decisions to group coordinators. Package coordinator implements it.
type Coordinator interface {
	// RequestLocks sends a request to a group's coordinator, on any node, and waits for a coordinator until ctx is
	// done. After an error, the request may have been applied or may still be applied.
	RequestLocks(ctx context.Context, name string, r *group.LockRequest) ([]group.QueueLock, error)
}

// lockStore is a replica of a shard.
type lockStore interface {
	Leadership() (term uint64, leads bool)
	Barrier(ctx context.Context) error
	Slots() *rocketcore.SlotView
	Records() lockRecords
}

// lockRecords is the coordinator records of a shard; see rocketcore.Records.
type lockRecords interface {
	Get(key string) ([]byte, bool)
	Each(prefix string, yield func(key string, value []byte) error) error
	Write(ctx context.Context, c *rocketcore.Change) error
}

// shardLocks holds the locks of one shard's queues for one leader term.
type shardLocks struct {
	id         image.ShardID
	store      lockStore
	leadership uint64

	mu        sync.Mutex // guards the fields below; acquired before clients.mu
	confirmed time.Time  // a majority confirmed leadership at or after this time
	sequence  uint64     // sequence number of requests to coordinators
	groups    map[string]*groupLocks
	waits     map[string]*lockWaiter // by group
	held      int                    // locks in all tables
}

// groupLocks holds one group's locks. turn holds a token while no change is in progress; renewals do not take it. All
// other fields are guarded by shardLocks.mu. Without the token, only a lock's expiry may be changed.
type groupLocks struct {
	turn    chan struct{}
	changes int       // in progress or waiting for the token
	table   lockTable // copy-on-write, except for renewals
	read    bool      // the table has been loaded from the coordinator
	unsure  bool      // the coordinator may have locks that are not in the table
	legacy  bool      // the queues' shard may have a legacy record; see legacy_locks.go
}

func newManager(
	host lockHost, options func() *env.Options, now func() time.Time, live func(clients.Session) bool,
	notify func(group string),
) *Manager {
	return &Manager{
		host: host, now: now, options: options, live: live, notify: notify, shards: map[image.ShardID]*shardLocks{},
	}
}

// of returns the locks of a shard that this node leads.
func (l *Manager) of(ctx context.Context, id image.ShardID, store lockStore) (*shardLocks, error) {
	leadership, leads := store.Leadership()
	if !leads {
		return nil, rocketcore.ErrNotLeader
	}
	l.mu.Lock()
	s := l.shards[id]
	l.mu.Unlock()
	if s != nil && s.store == store && s.leadership == leadership {
		return s, nil
	}
	begun := &shardLocks{
		id: id, store: store, leadership: leadership, groups: map[string]*groupLocks{}, waits: map[string]*lockWaiter{},
	}
	if err := l.confirmLeadership(ctx, begun, 0); err != nil {
		return nil, err
	}
	if l.host.oldNodes() {
		if err := l.host.awaitMetadata(ctx); err != nil {
			return nil, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.shards[id]; s != nil && s.store == store && s.leadership >= leadership {
		return s, nil // another goroutine got there first
	}
	l.shards[id] = begun
	return begun, nil
}

// confirmLeadership verifies that this node led the shard at some time within the last maxAge or, if maxAge is 0, after
// the call began.
func (l *Manager) confirmLeadership(ctx context.Context, s *shardLocks, maxAge time.Duration) error {
	begin := l.now()
	s.mu.Lock()
	proven := begin.Sub(s.confirmed) < maxAge
	s.mu.Unlock()
	if proven {
		return nil
	}
	if err := s.store.Barrier(ctx); err != nil {
		return err
	}
	if term, leads := s.store.Leadership(); !leads || term != s.leadership {
		return rocketcore.ErrNotLeader // the barrier was served in another term
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if begin.After(s.confirmed) {
		s.confirmed = begin
	}
	return nil
}

// renewedWait is the coordinator timeout for a request that has also renewed locks. Java clients time out after a
// second and would then lose the renewed locks too.
const renewedWait = 500 * time.Millisecond

// lock grants h the queues that no other client holds. Locks that h already holds are renewed without contacting the
// coordinator.
func (l *Manager) lock(
	ctx context.Context, s *shardLocks, name string, queues []message.Queue, h holder,
) ([]message.Queue, error) {
	term := l.options().LockExpiry
	if err := l.confirmLeadership(ctx, s, term/3); err != nil {
		return nil, err
	}
	has, open := s.renew(name, queues, h, l.now(), term, l.live)
	if len(open) > 0 {
		if len(has) > 0 {
			short, cancel := context.WithTimeout(ctx, renewedWait)
			defer cancel()
			ctx = short
		}
		granted, err := l.take(ctx, s, name, open, h, term)
		switch {
		case err == nil:
			has = append(has, granted...)
		case len(has) == 0:
			return nil, err
		default:
			return has, nil
		}
	}
	if len(has) < len(queues) {
		held := slices.SortedFunc(slices.Values(has), message.Queue.Compare)
		l.waitFor(s, name, slices.DeleteFunc(slices.Clone(queues), func(q message.Queue) bool {
			_, found := slices.BinarySearchFunc(held, q, message.Queue.Compare)
			return found
		}))
	}
	return has, nil
}

// renew extends h's locks, including expired ones that no other client has acquired. It returns them, and the queues
// with no known holder.
func (s *shardLocks) renew(
	name string, queues []message.Queue, h holder, now time.Time, term time.Duration, lives func(clients.Session) bool,
) (has, open []message.Queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[name]
	if g == nil || !g.read {
		return nil, queues
	}
	for _, q := range queues {
		switch l, held := g.table[q]; {
		case !g.table.free(q, h, now, lives):
		case held && l.client == h.client:
			g.table[q] = queueLock{h.client, h.session, now.Add(term)}
			has = append(has, q)
		default:
			open = append(open, q)
		}
	}
	return has, open
}

func (l *Manager) take(
	ctx context.Context, s *shardLocks, name string, queues []message.Queue, h holder, term time.Duration,
) (granted []message.Queue, err error) {
	err = l.change(ctx, s, name, func(t lockTable) (lockTable, bool, error) {
		var next lockTable
		var changed bool
		granted, next, changed = t.take(queues, h, l.now(), term, l.live)
		if s.held-len(t)+len(next) > l.options().MaxLocks {
			return t, false, fault.New(fault.Busy, "the broker holds %d queue locks, the limit is %d", s.held,
				l.options().MaxLocks)
		}
		return next, changed, nil
	})
	return granted, err
}

func (l *Manager) unlock(ctx context.Context, s *shardLocks, name string, queues []message.Queue, h holder) error {
	err := l.change(ctx, s, name, func(t lockTable) (lockTable, bool, error) {
		next, changed := t.release(queues, h, l.now(), l.live)
		return next, changed, nil
	})
	l.freed(s, name)
	return err
}

// change computes a group's next table and persists it before it takes effect. Until then, and permanently if
// persisting fails, only the locks in both tables are valid. Those can be renewed in the meantime.
func (l *Manager) change(
	ctx context.Context, s *shardLocks, name string, decide func(lockTable) (next lockTable, changed bool, err error),
) error {
	defer worktime.Pause(ctx).Resume()
	g := s.begin(name)
	defer s.end(name, g)
	select {
	case <-g.turn:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { g.turn <- struct{}{} }()
	if err := l.read(ctx, s, name, g); err != nil {
		return err
	}
	s.mu.Lock()
	next, changed, err := decide(g.table)
	changed = changed || g.unsure || g.legacy && !l.host.oldNodes()
	if err == nil && changed {
		s.replace(g, g.table.common(next))
		g.unsure = true
	}
	s.mu.Unlock()
	if err != nil || !changed {
		return err
	}
	if err := l.persist(ctx, s, name, g, next); err != nil {
		return err
	}
	if err := l.confirmLeadership(ctx, s, 0); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for q, renewed := range g.table {
		if next[q].until.Before(renewed.until) {
			next[q] = renewed
		}
	}
	s.replace(g, next)
	g.unsure = false
	return nil
}

// begin finds or creates a group's locks and registers a pending change.
func (s *shardLocks) begin(name string) *groupLocks {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[name]
	if g == nil {
		g = &groupLocks{turn: make(chan struct{}, 1), table: lockTable{}}
		g.turn <- struct{}{}
		s.groups[name] = g
	}
	g.changes++
	return g
}

// end finishes a change, and drops a group that has no locks and no pending changes.
func (s *shardLocks) end(name string, g *groupLocks) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g.changes--
	if g.changes == 0 && len(g.table) == 0 && !g.unsure {
		delete(s.groups, name)
	}
}

// replace replaces a group's table. The caller must hold mu.
func (s *shardLocks) replace(g *groupLocks, t lockTable) {
	s.held += len(t) - len(g.table)
	g.table = t
}

// read loads a group's locks, once per leader term. They are valid for a full term from then, because their holders may
// have renewed them on the previous leader.
func (l *Manager) read(ctx context.Context, s *shardLocks, name string, g *groupLocks) error {
	if g.read {
		return nil
	}
	kept, old, err := s.readLegacy(name, l.host.oldNodes())
	if err == nil && !old {
		kept, err = l.callCoordinator(ctx, s, name, &group.LockRequest{Read: true})
	}
	if err != nil {
		return err
	}
	t := tableOf(kept, l.now().Add(l.options().LockExpiry))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replace(g, t)
	g.read, g.legacy = true, old
	return nil
}

// persist stores a group's locks on its coordinator.
func (l *Manager) persist(ctx context.Context, s *shardLocks, name string, g *groupLocks, t lockTable) error {
	if l.host.oldNodes() {
		return s.persistLegacy(ctx, name, t.list())
	}
	if _, err := l.callCoordinator(ctx, s, name,
		&group.LockRequest{ShardLocks: group.ShardLocks{Locks: t.list()}}); err != nil || !g.legacy {
		return err
	}
	if err := s.persistLegacy(ctx, name, nil); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	g.legacy = false
	return nil
}

func (l *Manager) callCoordinator(
	ctx context.Context, s *shardLocks, name string, r *group.LockRequest,
) ([]group.QueueLock, error) {
	s.mu.Lock()
	s.sequence++
	r.Shard = int32(s.id)
	r.Term = s.leadership
	r.Number = s.sequence
	s.mu.Unlock()
	return l.host.RequestLocks(ctx, name, r)
}

// busy reports whether a group holds any lock on a shard. If no lock has been requested in this leader term, the local
// replica of the coordinator's shard is accurate enough.
func (l *Manager) busy(ctx context.Context, id image.ShardID, store lockStore, name string) (bool, error) {
	s, err := l.of(ctx, id, store)
	if err != nil {
		return false, err
	}
	if busy, known := s.busy(name, l.now()); known {
		return busy, nil
	}
	if _, found := store.Records().Get(records.RocketMQLegacyLocks + name); found {
		return true, nil
	}
	for shard, replica := range l.host.replicas {
		if shard == l.host.coordinates(name) {
			_, found := replica.Records().Get(group.LocksKey(int32(id), name))
			return found, nil
		}
	}
	held := false
	err = l.change(ctx, s, name, func(t lockTable) (lockTable, bool, error) {
		held = t.busy(l.now())
		return t, false, nil
	})
	return held, err
}

func (s *shardLocks) busy(name string, now time.Time) (busy, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groups[name]; g != nil && g.read {
		return g.table.busy(now), true
	}
	return false, false
}
