package offsets

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/message"
)

// Resets tracks pending offset resets until a member pulls from the new offset. Commits until then predate the reset
// and are ignored (ConsumerOffsetManager.assignResetOffset). This state is in memory only: the offset itself is stored,
// and a new member starts from it.
type Resets struct {
	some atomic.Bool // true if targets may be non-empty; read without mu

	mu      sync.Mutex
	targets map[resetKey]resetTarget

	Changed notify.Broadcast // wakes held pulls to check for a reset
}

type resetKey struct {
	group string
	queue message.Queue
}

type resetTarget struct {
	offset int64
	since  time.Time
	stored bool
}

const (
	// maxResets limits the queues with a pending reset. Further queues are reset without being tracked.
	maxResets = 100_000
	// resetMemory is how long a reset stays pending without a pull from the new offset.
	resetMemory = 10 * time.Minute
)

func (r *Resets) set(k resetKey, offset int64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.targets == nil {
		r.targets = map[resetKey]resetTarget{}
	}
	if len(r.targets) < maxResets {
		r.targets[k] = resetTarget{offset: offset, since: now}
		r.some.Store(true)
	}
	r.Changed.Notify()
}

// Pending returns the offset to which a group was reset in a queue; false if no reset is pending. A pull from that
// offset ends the reset.
func (r *Resets) Pending(group string, q message.Queue, at int64) (int64, bool) {
	k := resetKey{group, q}
	if !r.some.Load() {
		return 0, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	target, ok := r.targets[k]
	if ok && target.offset == at {
		delete(r.targets, k)
		r.some.Store(len(r.targets) > 0)
		return 0, false
	}
	return target.offset, ok
}

// markStored records that the offset of a pending reset is stored.
func (r *Resets) markStored(k resetKey, offset int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if target, ok := r.targets[k]; ok && target.offset == offset {
		target.stored = true
		r.targets[k] = target
	}
}

// stored returns a pending reset whose offset has been stored.
func (r *Resets) stored(k resetKey) (resetTarget, bool) {
	if !r.some.Load() {
		return resetTarget{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	target := r.targets[k]
	return target, target.stored
}

// cancel drops a pending reset, unless another has replaced it.
func (r *Resets) cancel(k resetKey, target resetTarget) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.targets[k] == target {
		delete(r.targets, k)
		r.some.Store(len(r.targets) > 0)
	}
}

// Voids reports whether a commit predates a pending reset.
func (r *Resets) Voids(group string, q message.Queue, offset int64) bool {
	k := resetKey{group, q}
	if !r.some.Load() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	target, ok := r.targets[k]
	return ok && target.offset != offset
}

// expire drops resets that no member has picked up in time.
func (r *Resets) expire(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.targets, func(_ resetKey, t resetTarget) bool { return now.Sub(t.since) > resetMemory })
	r.some.Store(len(r.targets) > 0)
}

// Reset stores a group's offsets, and redirects its consumers to them.
func (s *Service) Reset(ctx context.Context, group string, queues map[message.Queue]int64) error {
	store, err := s.Of(group)
	if err != nil {
		return err
	}
	for q, at := range queues {
		s.Resets.set(resetKey{group, q}, at, s.env.Now())
	}
	if err := store.Set(ctx, group, queues); err != nil {
		return err
	}
	for q, at := range queues {
		s.Resets.markStored(resetKey{group, q}, at)
	}
	return nil
}

// DropSupersededReset ends a pending reset if the group's offset has since been changed in another way, such as by a
// Kafka commit or by the deletion of the group. A consumer would otherwise be sent back to the reset's offset.
func (s *Service) DropSupersededReset(ctx context.Context, group string, q message.Queue) error {
	k := resetKey{group, q}
	target, ok := s.Resets.stored(k)
	if !ok {
		return nil
	}
	store, err := s.Of(group)
	if err != nil {
		return err
	}
	committed, err := store.One(ctx, group, q)
	if err == nil && (committed == nil || committed.Offset != target.offset) {
		s.Resets.cancel(k, target)
	}
	return err
}
