package sharesession

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/rocketcore/message"
)

// Session errors.
var (
	// ErrNotFound means that the member has no session on this node and must open one.
	ErrNotFound = errors.New("share session not found")
	// ErrEpoch means that the request is out of sequence. The member must open a new session.
	ErrEpoch = errors.New("invalid share session epoch")
	// ErrAcknowledges means that a request opens a session and acknowledges records, which its member cannot hold yet.
	ErrAcknowledges = errors.New("a request that opens a share session cannot acknowledge records")
	// ErrTooLarge means that a session would exceed maxPartitions.
	ErrTooLarge = fmt.Errorf("share session exceeds the limit of %d partitions", maxPartitions)
	// ErrFull means that the node has reached its session limit.
	ErrFull = errors.New("share session limit reached (group.share.max.share.sessions)")
)

// Epochs with a special meaning. Other epochs number the requests of a session.
const (
	First = 0  // opens a session, replacing the member's existing one
	Last  = -1 // closes the session
)

// maxPartitions limits the partitions that a member can accumulate in a session.
const maxPartitions = 100_000

// idleAfter is the time without requests after which a session may be evicted for a new one. The member's records are
// released when their locks expire.
const idleAfter = 2 * time.Minute

// Key identifies a session.
type Key struct{ Group, Member string }

// Request holds the session fields of a member's request.
type Request struct {
	Key
	Epoch        int32
	Add, Forget  []message.Queue
	Acknowledges bool
	// Conn is the context of the request's connection. Lost is called if it ends while the session that this request
	// opened still exists.
	Conn context.Context
	Lost func(opened uint64)
}

// session is owned by its Sessions.
type session struct {
	epoch      int32           // expected epoch of the next request
	partitions []message.Queue // in insertion order
	has        map[message.Queue]bool
	opened     uint64
	used       time.Time   // of the last request
	stop       func() bool // cancels the watch on the connection
}

func (s *session) add(partitions []message.Queue) {
	for _, q := range partitions {
		if !s.has[q] {
			s.has[q] = true
			s.partitions = append(s.partitions, q)
		}
	}
}

func (s *session) forget(partitions []message.Queue) {
	if len(partitions) == 0 {
		return
	}
	for _, q := range partitions {
		delete(s.has, q)
	}
	s.partitions = slices.DeleteFunc(s.partitions, func(q message.Queue) bool { return !s.has[q] })
}

// Sessions holds a node's share sessions. It is safe for concurrent use.
type Sessions struct {
	mu            sync.Mutex // guards the fields below
	limit         int
	all           map[Key]*session
	size, maxSize int // partitions of all sessions
	opened        uint64
	count         metrics.Gauge
}

// New returns an empty set of at most limit sessions, with at most the given number of partitions together.
func New(limit, partitions int, r *metrics.Registry) *Sessions {
	return &Sessions{
		limit: limit, maxSize: partitions, all: map[Key]*session{},
		count: r.Gauge("duolog_kafka_share_sessions",
			"Active share sessions: share group members that fetch from this node."),
	}
}

// SetLimit changes the session limit. Existing sessions are kept.
func (s *Sessions) SetLimit(limit int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limit = limit
}

// Fetch applies a ShareFetch request and returns the session's partitions in order.
func (s *Sessions) Fetch(r *Request) ([]message.Queue, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	existing := s.all[r.Key]
	switch {
	case r.Epoch == First:
		return s.open(r)
	case existing == nil:
		return nil, ErrNotFound
	case r.Epoch == Last:
		return nil, nil
	case r.Epoch != existing.epoch:
		return nil, ErrEpoch
	}
	existing.next()
	before := len(existing.partitions)
	existing.add(r.Add)
	existing.forget(r.Forget)
	tooLarge := len(existing.partitions) > maxPartitions
	if tooLarge {
		existing.forget(r.Add)
	}
	s.size += len(existing.partitions) - before
	if tooLarge {
		return nil, ErrTooLarge
	}
	return s.fit(r.Key)
}

// fit evicts the largest sessions until all partitions are within the limit, and returns the partitions of k.
func (s *Sessions) fit(k Key) ([]message.Queue, error) {
	for s.size > s.maxSize {
		largest := k
		for other, o := range s.all {
			if len(o.partitions) > len(s.all[largest].partitions) {
				largest = other
			}
		}
		s.delete(largest)
		if largest == k {
			return nil, ErrFull
		}
	}
	return slices.Clone(s.all[k].partitions), nil
}

func (s *Sessions) evictIdle() {
	idle := time.Now().Add(-idleAfter)
	for k, existing := range s.all {
		if existing.used.Before(idle) {
			s.delete(k)
		}
	}
}

func (s *Sessions) open(r *Request) ([]message.Queue, error) {
	if r.Acknowledges {
		return nil, ErrAcknowledges
	}
	s.delete(r.Key)
	if len(s.all) >= s.limit {
		s.evictIdle()
	}
	if len(s.all) >= s.limit {
		return nil, ErrFull
	}
	s.opened++
	began := &session{epoch: 1, has: make(map[message.Queue]bool, len(r.Add)), opened: s.opened, used: time.Now()}
	began.add(r.Add)
	began.stop = context.AfterFunc(r.Conn, func() { r.Lost(began.opened) })
	s.all[r.Key] = began
	s.count.Set(float64(len(s.all)))
	s.size += len(began.partitions)
	return s.fit(r.Key)
}

func (s *Sessions) delete(k Key) {
	if existing := s.all[k]; existing != nil {
		existing.stop()
		s.size -= len(existing.partitions)
		delete(s.all, k)
		s.count.Set(float64(len(s.all)))
	}
}

// Acknowledge applies a ShareAcknowledge request.
func (s *Sessions) Acknowledge(k Key, epoch int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	existing := s.all[k]
	switch {
	case epoch == First:
		return ErrEpoch
	case existing == nil:
		return ErrNotFound
	case epoch == Last:
		return nil
	case epoch != existing.epoch:
		return ErrEpoch
	}
	existing.next()
	return nil
}

func (s *session) next() {
	if s.epoch == math.MaxInt32 {
		s.epoch = First
	}
	s.epoch++
	s.used = time.Now()
}

// Close closes a member's session and returns its partitions. If opened is not 0, it closes the session only if it has
// that number.
func (s *Sessions) Close(k Key, opened uint64) []message.Queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	existing := s.all[k]
	if existing == nil || opened != 0 && existing.opened != opened {
		return nil
	}
	s.delete(k)
	return existing.partitions
}
