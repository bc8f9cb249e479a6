package sharesession

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/rocketcore/message"
)

// Errors of requests.
var (
	// ErrNotFound says that the member has no session here: it opens one.
	ErrNotFound = errors.New("the member has no share session on this node")
	// ErrEpoch says that this is not the session's next request: the member opens a new one.
	ErrEpoch = errors.New("the epoch is not the next one of the share session")
	// ErrAcknowledges says that a request opens a session and acknowledges records, of which its member can't have any.
	ErrAcknowledges = errors.New("a request that opens a share session can't acknowledge records")
	// ErrTooLarge says that a session would have more than maxPartitions.
	ErrTooLarge = fmt.Errorf("a share session can have %d partitions at most", maxPartitions)
	// ErrFull says that there are as many sessions as there may be.
	ErrFull = errors.New("the node has as many share sessions as it may (group.share.max.share.sessions)")
)

// Epochs with a meaning; others count the requests of a session.
const (
	First = 0  // opens a session, in place of one that the member has
	Last  = -1 // closes it
)

// maxPartitions bounds what a member can make a node remember, request by request.
const maxPartitions = 100_000

// Key names a session.
type Key struct{ Group, Member string }

// Request is what a member's request says of its session.
type Request struct {
	Key
	Epoch        int32
	Add, Forget  []message.Queue
	Acknowledges bool
	// Conn is the connection by which the request came. Lost is called when it ends and the session that the request has opened is still there.
	Conn context.Context
	Lost func(opened uint64)
}

// session is owned by its Sessions.
type session struct {
	epoch      int32           // of the next request
	partitions []message.Queue // in the order in which they came
	has        map[message.Queue]bool
	opened     uint64
	stop       func() bool // the waiting for the end of its connection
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

// Sessions are those of a node. They are safe for concurrent use.
type Sessions struct {
	mu     sync.Mutex // guards what follows
	most   int
	all    map[Key]*session
	opened uint64
	count  metrics.Gauge
}

// New returns a node's sessions: at most so many.
func New(most int, r *metrics.Registry) *Sessions {
	return &Sessions{most: most, all: map[Key]*session{}, count: r.Gauge("duolog_kafka_share_sessions", "Members of share groups that fetch from this node.")}
}

// SetMost changes how many there may be. Those that are there stay.
func (s *Sessions) SetMost(most int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.most = most
}

// Fetch takes in a request that fetches, and returns the partitions of the session in order.
func (s *Sessions) Fetch(r *Request) ([]message.Queue, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	had := s.all[r.Key]
	switch {
	case r.Epoch == First:
		return s.open(r)
	case had == nil:
		return nil, ErrNotFound
	case r.Epoch == Last:
		return nil, nil
	case r.Epoch != had.epoch:
		return nil, ErrEpoch
	}
	had.next()
	had.add(r.Add)
	had.forget(r.Forget)
	if len(had.partitions) > maxPartitions {
		had.forget(r.Add)
		return nil, ErrTooLarge
	}
	return slices.Clone(had.partitions), nil
}

func (s *Sessions) open(r *Request) ([]message.Queue, error) {
	if r.Acknowledges {
		return nil, ErrAcknowledges
	}
	s.delete(r.Key)
	if len(s.all) >= s.most {
		return nil, ErrFull
	}
	s.opened++
	began := &session{epoch: 1, has: make(map[message.Queue]bool, len(r.Add)), opened: s.opened}
	began.add(r.Add)
	began.stop = context.AfterFunc(r.Conn, func() { r.Lost(began.opened) })
	s.all[r.Key] = began
	s.count.Set(float64(len(s.all)))
	return slices.Clone(began.partitions), nil
}

func (s *Sessions) delete(k Key) {
	if had := s.all[k]; had != nil {
		had.stop()
		delete(s.all, k)
		s.count.Set(float64(len(s.all)))
	}
}

// Acknowledge takes in a request that only acknowledges.
func (s *Sessions) Acknowledge(k Key, epoch int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	had := s.all[k]
	switch {
	case epoch == First:
		return ErrEpoch
	case had == nil:
		return ErrNotFound
	case epoch == Last:
		return nil
	case epoch != had.epoch:
		return ErrEpoch
	}
	had.next()
	return nil
}

func (s *session) next() {
	if s.epoch == math.MaxInt32 {
		s.epoch = First
	}
	s.epoch++
}

// Close ends a member's session, and returns its partitions. With a number, it ends only the one that has it.
func (s *Sessions) Close(k Key, opened uint64) []message.Queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	had := s.all[k]
	if had == nil || opened != 0 && had.opened != opened {
		return nil
	}
	s.delete(k)
	return had.partitions
}
