package group

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
)

// An orderly RocketMQ consumer must hold the lock of each queue that it consumes. The leader of the queue's shard
// grants the lock, because it receives the renewals. The group's coordinator stores the lock holders and passes them to
// the next leader.

// QueueLock names the client that holds a queue's lock.
type QueueLock struct {
	Queue  message.Queue
	Client string
}

// ShardLocks are a group's queue locks in one shard, as granted by the shard's leader.
//
// Term is the leader's term, and Number orders its updates within that term. Both only increase, so that stale updates
// are rejected: those of a deposed leader, and those overtaken by a newer one from the same leader.
type ShardLocks struct {
	Shard        int32
	Term, Number uint64
	Locks        []QueueLock // ordered by queue
}

// LockRequest is a shard leader's update or query of a group's locks.
type LockRequest struct {
	ShardLocks
	Read bool // a query: Locks is ignored
}

// LockTables holds the queue locks of all of a coordinator's groups. It has no notion of time: the leader of a queue's
// shard expires locks that are not renewed.
type LockTables struct {
	groups map[string]map[int32]*ShardLocks // by group and shard
	count  int                              // total number of locks
}

// NewLockTables returns empty tables.
func NewLockTables() *LockTables { return &LockTables{groups: map[string]map[int32]*ShardLocks{}} }

var (
	// ErrLateLocks means that the coordinator already has a newer update of the locks.
	ErrLateLocks = errors.New("stale queue lock update")
	// ErrTooManyLocks means that the coordinator cannot accept more queue locks.
	ErrTooManyLocks = errors.New("coordinator has reached its maximum number of queue locks")
)

// Apply applies a request and returns the group's resulting locks in the shard. They must not be sent before the step
// is stored. A query has a step too, because a coordinator that can no longer write may have missed updates.
func (t *LockTables) Apply(group string, r *LockRequest, o *Options) ([]QueueLock, Step, error) {
	if err := checkName(group); err != nil {
		return nil, nil, err
	}
	current, next := t.groups[group][r.Shard], r.ShardLocks
	if current == nil {
		current = &ShardLocks{}
	}
	switch {
	case current.Term > r.Term, current.Term == r.Term && current.Number > r.Number:
		return nil, nil, ErrLateLocks
	case r.Read:
		next.Locks = current.Locks
	case t.count-len(current.Locks)+len(r.Locks) > o.MaxLocks && len(r.Locks) > len(current.Locks):
		return nil, nil, ErrTooManyLocks
	}
	if len(next.Locks) == 0 {
		t.set(group, &next)
		return nil, DeleteLocks{group, r.Shard}, nil
	}
	record := next.Encode()
	if len(record) > o.MaxGroupBytes {
		return nil, nil, ErrTooLarge
	}
	t.set(group, &next)
	return next.Locks, PutLocks{group, r.Shard, record}, nil
}

func (t *LockTables) set(group string, s *ShardLocks) {
	shards := t.groups[group]
	if current := shards[s.Shard]; current != nil {
		t.count -= len(current.Locks)
	}
	t.count += len(s.Locks)
	if len(s.Locks) > 0 {
		if shards == nil {
			shards = map[int32]*ShardLocks{}
			t.groups[group] = shards
		}
		shards[s.Shard] = s
		return
	}
	// An empty entry needs no fencing: no client relies on it, so any leader may send the next update.
	delete(shards, s.Shard)
	if len(shards) == 0 {
		delete(t.groups, group)
	}
}

// Load restores locks from their record.
func (t *LockTables) Load(group string, record []byte) error {
	s, err := DecodeShardLocks(record)
	if err == nil {
		t.set(group, s)
	}
	return err
}

// forget deletes a group's locks.
func (t *LockTables) forget(group string) (steps []Step) {
	for shard, s := range t.groups[group] {
		t.count -= len(s.Locks)
		steps = append(steps, DeleteLocks{group, shard})
	}
	delete(t.groups, group)
	return steps
}

func (t *LockTables) has(group string) bool { return t.groups[group] != nil }

// of returns the locked queues of each client in a group.
func (t *LockTables) of(group string) map[string][]message.Queue {
	held := map[string][]message.Queue{}
	for _, s := range t.groups[group] {
		for _, l := range s.Locks {
			held[l.Client] = append(held[l.Client], l.Queue)
		}
	}
	for _, queues := range held {
		slices.SortFunc(queues, message.Queue.Compare)
	}
	return held
}

// SyncLocks stores or queries a group's queue locks in one shard.
func (h *Host) SyncLocks(group string, r *LockRequest) Future[LocksResult] {
	a := newFuture[LocksResult]()
	absent := h.with(func(l *leadership) {
		locks, step, err := l.locks.Apply(group, r, &h.opts)
		if err != nil {
			a.c <- LocksResult{Err: err}
			return
		}
		h.enqueue(l, item{decided: true, steps: []Step{step}, done: func(err error) { a.c <- LocksResult{locks, err} }})
	})
	if absent != nil {
		a.c <- LocksResult{Err: absent}
	}
	return a
}

// LocksResult is the result of SyncLocks.
type LocksResult struct {
	Locks []QueueLock
	Err   error
}

// LocksKey returns the record key of a group's queue locks in one shard. It starts with [LocksPrefix].
func LocksKey(shard int32, group string) string { return LocksPrefix(shard) + group }

// LocksPrefix returns the key prefix of all groups' queue locks in one shard.
func LocksPrefix(shard int32) string { return records.RocketMQLocks + strconv.Itoa(int(shard)) + "/" }

// EachLocks yields all queue lock records of a shard. states is the shard's States method.
func EachLocks(
	states func(prefix string, yield func(key string, value []byte) error) error,
	yield func(group string, record []byte) error,
) error {
	return states(records.RocketMQLocks, func(key string, value []byte) error {
		_, group, _ := strings.Cut(strings.TrimPrefix(key, records.RocketMQLocks), "/")
		return yield(group, value)
	})
}

const locksVersion = 1

// ErrLockRecord means that a queue lock record cannot be decoded.
var ErrLockRecord = errors.New("malformed queue lock record")

// Encode encodes the record; docs/format/coordinate.md describes the format.
func (s *ShardLocks) Encode() []byte { return fields.Encode(nil, s.fields) }

func (s *ShardLocks) fields(f *fields.Codec) {
	f.Version(locksVersion)
	fields.Int32(f, &s.Shard)
	fields.Int64(f, &s.Term, &s.Number)
	lockFields(f, &s.Locks)
}

func lockFields(f *fields.Codec, locks *[]QueueLock) {
	fields.Rest(f, locks, func(l *QueueLock) {
		l.Queue.Fields(f)
		f.Text(&l.Client)
	})
}

// DecodeShardLocks decodes the output of Encode.
func DecodeShardLocks(b []byte) (*ShardLocks, error) {
	s := &ShardLocks{}
	if !fields.Decode(b, s.fields) {
		return nil, ErrLockRecord
	}
	return s, nil
}

// AppendLocks encodes locks as at the end of a record.
func AppendLocks(b []byte, locks []QueueLock) []byte {
	return fields.Encode(b, func(f *fields.Codec) { lockFields(f, &locks) })
}

// ReadLocks decodes the output of AppendLocks.
func ReadLocks(b []byte) (locks []QueueLock, err error) {
	if !fields.Decode(b, func(f *fields.Codec) { lockFields(f, &locks) }) {
		return nil, ErrLockRecord
	}
	return locks, nil
}
