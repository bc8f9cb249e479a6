package consume

import (
	"hash/fnv"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/internal/rocketfmt"
)

// pops is the in-memory state of POP consumers.
type pops struct {
	times   popTimes
	mu      sync.Mutex
	polling map[pollKey]int // guarded by mu; number of waiting requests
}

// pollKey identifies a long poll: a group, a topic, and a queue, or any queue if negative.
type pollKey struct {
	group, topic string
	queue        int32
}

// maxPolls limits the waiting requests per pollKey (popPollingSize).
const maxPolls = 1024

// enter registers a waiting request. It returns false if the limit is reached.
func (p *pops) enter(k pollKey) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.polling[k] >= maxPolls {
		return false
	}
	p.polling[k]++
	return true
}

func (p *pops) leave(k pollKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.polling[k]--
	if p.polling[k] == 0 {
		delete(p.polling, k)
	}
}

// WaitingPops returns the number of a group's pops that wait for a queue, or for any queue if queueID is negative.
func (s *Service) WaitingPops(group, topic string, queueID int32) int {
	s.pops.mu.Lock()
	defer s.pops.mu.Unlock()
	return s.pops.polling[pollKey{group, topic, max(queueID, -1)}]
}

// maxPopMessages is Apache RocketMQ's limit.
const maxPopMessages = 32

// attemptNumber is a hash of an attempt's name.
func attemptNumber(name string) uint64 {
	if name == "" {
		return 0
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(name)) // cannot fail
	return h.Sum64() | 1
}

// popNumbers is the number of pops per millisecond that get distinct handles. Ordered pops share one number, by which
// clients recognize them.
const popNumbers = rocketfmt.OrderedPop

// popTimes assigns each pop a unique time and number, so that a consumer cannot acknowledge a message whose lease it
// has lost.
type popTimes struct{ last atomic.Int64 }

func (t *popTimes) next(now int64) (ms int64, number int32) {
	for {
		last := t.last.Load()
		if next := max(now*popNumbers, last+1); t.last.CompareAndSwap(last, next) {
			return next / popNumbers, int32(next % popNumbers)
		}
	}
}

// handle returns the handle for a new pop.
func (p *pops) handle(now int64, ordered bool) rocketfmt.PopHandle {
	ms, number := p.times.next(now)
	if ordered {
		number = rocketfmt.OrderedPop
	}
	return rocketfmt.PopHandle{PopTime: ms, ReviveQueue: number}
}

// holderOf returns the lease holder id for a pop's handle, or 0 if duolog did not issue the handle.
func holderOf(h *rocketfmt.PopHandle) uint64 {
	if h.PopTime <= 0 || h.PopTime >= 1<<48 || h.ReviveQueue < 0 || h.ReviveQueue > rocketfmt.OrderedPop {
		return 0
	}
	return uint64(h.PopTime)<<10 | uint64(h.ReviveQueue)
}
