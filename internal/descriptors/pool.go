package descriptors

import (
	"container/list"
	"sync"
	"time"
)

// Pool limits the number of open connections of one kind. It is safe for concurrent use.
type Pool struct {
	size func() int

	mu      sync.Mutex    // guards the fields below, and those of its slots
	held    list.List     // of *Slot, oldest first
	idle    list.List     // of *Slot, longest idle first
	changed chan struct{} // closed when a slot is released or becomes idle; nil without waiters
}

// Slot is one connection's place in a Pool.
type Slot struct {
	pool      *Pool
	evict     func()
	held      *list.Element // nil after Release
	idle      *list.Element // nil while the connection is in use
	idleSince time.Time
}

// NewPool returns a pool whose size may change at any time.
func NewPool(size func() int) *Pool { return &Pool{size: size} }

// Len returns the number of connections.
func (p *Pool) Len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held.Len()
}

// TryAcquire returns a slot, or nil if the pool is full. The pool calls evict to close the connection if it takes the
// slot back.
func (p *Pool) TryAcquire(evict func()) *Slot {
	size := p.size()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held.Len() >= size {
		return nil
	}
	s := &Slot{pool: p, evict: evict}
	s.held = p.held.PushBack(s)
	return s
}

// evictAfter is the time that a connection has to send its request before a new connection can replace it. It is short
// because a backlog of idle connections is worked off at one pool per evictAfter.
const evictAfter = 50 * time.Millisecond

// Acquire returns a slot that is marked idle. If the pool is full, it evicts the connection that has been idle longest,
// or waits for one. It returns nil if done is closed first.
func (p *Pool) Acquire(done <-chan struct{}, evict func()) *Slot {
	for {
		changed := p.nextChange()
		if s := p.TryAcquire(evict); s != nil {
			s.SetIdle(true)
			return s
		}
		victim, wait := p.takeIdle()
		if victim != nil {
			victim.evict()
			continue
		}
		select {
		case <-changed:
		case <-time.After(wait):
		case <-done:
			return nil
		}
	}
}

func (p *Pool) nextChange() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	return p.changed
}

// notify wakes the callers of Acquire. The caller holds mu.
func (p *Pool) notify() {
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// takeIdle releases and returns the slot that has been idle longest, or returns when to try again.
func (p *Pool) takeIdle() (*Slot, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle.Len() == 0 {
		return nil, time.Second // the size may grow
	}
	s := p.idle.Front().Value.(*Slot)
	if wait := evictAfter - time.Since(s.idleSince); wait > 0 {
		return nil, wait
	}
	s.release()
	return s, 0
}

// Trim evicts the newest connections until the pool exceeds its size by at most tolerance. It returns their number.
func (p *Pool) Trim(tolerance int) int {
	keep := p.size() + tolerance
	var victims []*Slot
	p.mu.Lock()
	for p.held.Len() > keep {
		s := p.held.Back().Value.(*Slot)
		s.release()
		victims = append(victims, s)
	}
	p.mu.Unlock()
	for _, s := range victims {
		s.evict()
	}
	return len(victims)
}

// SetIdle sets whether Acquire may evict the connection.
func (s *Slot) SetIdle(idle bool) {
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	s.clearIdle()
	if idle && s.held != nil {
		s.idle = p.idle.PushBack(s)
		s.idleSince = time.Now()
		p.notify()
	}
}

// Release frees the slot. It may be called more than once, and on nil.
func (s *Slot) Release() {
	if s == nil {
		return
	}
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	s.release()
}

func (s *Slot) release() {
	if s.held == nil {
		return
	}
	s.clearIdle()
	s.pool.held.Remove(s.held)
	s.held = nil
	s.pool.notify()
}

func (s *Slot) clearIdle() {
	if s.idle != nil {
		s.pool.idle.Remove(s.idle)
		s.idle = nil
	}
}
