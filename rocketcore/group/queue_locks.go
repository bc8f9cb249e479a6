package group

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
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
	if delete(shards, s.Shard); len(shards) == 0 {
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

// lockRecords is the key prefix of queue lock records.
const lockRecords = "rocketmq.locked/"

// LocksKey returns the record key of a group's queue locks in one shard. It starts with [LocksPrefix].
func LocksKey(shard int32, group string) string { return LocksPrefix(shard) + group }

// LocksPrefix returns the key prefix of all groups' queue locks in one shard.
func LocksPrefix(shard int32) string { return lockRecords + strconv.Itoa(int(shard)) + "/" }

// EachLocks yields all queue lock records of a shard. states is the shard's States method.
func EachLocks(
	states func(prefix string, yield func(key string, value []byte) error) error,
	yield func(group string, record []byte) error,
) error {
	return states(lockRecords, func(key string, value []byte) error {
		_, group, _ := strings.Cut(strings.TrimPrefix(key, lockRecords), "/")
		return yield(group, value)
	})
}

const locksVersion = 1

// ErrLockRecord means that a queue lock record cannot be decoded.
var ErrLockRecord = errors.New("malformed queue lock record")

// Encode encodes the record; docs/format/coordinate.md describes the format.
func (s *ShardLocks) Encode() []byte {
	le := binary.LittleEndian
	b := le.AppendUint32([]byte{locksVersion}, uint32(s.Shard))
	b = le.AppendUint64(le.AppendUint64(b, s.Term), s.Number)
	return AppendLocks(b, s.Locks)
}

// DecodeShardLocks decodes the output of Encode.
func DecodeShardLocks(b []byte) (*ShardLocks, error) {
	r := fields.Reader{Rest: b}
	version := r.U8()
	s := &ShardLocks{Shard: int32(r.U32()), Term: r.U64(), Number: r.U64()}
	if r.Failed || version != locksVersion {
		return nil, ErrLockRecord
	}
	var err error
	s.Locks, err = ReadLocks(r.Rest)
	return s, err
}

// AppendLocks encodes each lock as the topic id (16 bytes), the queue number (4), and the client id prefixed by its
// length (2).
func AppendLocks(b []byte, locks []QueueLock) []byte {
	for _, l := range locks {
		b = append(b, l.Queue.Topic[:]...)
		b = binary.LittleEndian.AppendUint32(b, uint32(l.Queue.Number))
		b = fields.AppendText(b, l.Client)
	}
	return b
}

// ReadLocks decodes the output of AppendLocks.
func ReadLocks(b []byte) (locks []QueueLock, err error) {
	r := fields.Reader{Rest: b}
	for len(r.Rest) > 0 && !r.Failed {
		var l QueueLock
		copy(l.Queue.Topic[:], r.Bytes(len(l.Queue.Topic)))
		l.Queue.Number, l.Client = int32(r.U32()), r.Text()
		locks = append(locks, l)
	}
	if r.Failed {
		return nil, ErrLockRecord
	}
	return locks, nil
}
