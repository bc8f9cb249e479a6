package rocketcore

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// SetFrozen freezes or thaws a queue. A frozen queue rejects new messages with ErrReadOnly, except those under a key
// of records.MirrorLate. Its open transactions can still end, and its delayed messages are still delivered.
func (ms *Mirrors) SetFrozen(ctx context.Context, q message.Queue, frozen bool) error {
	c := &state.ControlMirror{Do: state.ThawQueue, Queue: q, Generation: 1}
	if frozen {
		c.Do = state.FreezeQueue
	}
	if _, err := ms.log.propose(state.Propose(c)).Wait(ctx); err != nil {
		return fmt.Errorf("freeze or thaw queue %s: %w", q, fromLog(err))
	}
	return nil
}

// IsFrozen reports whether a queue is frozen, as applied on this replica.
func (ms *Mirrors) IsFrozen(q message.Queue) bool {
	ms.machine.mu.RLock()
	defer ms.machine.mu.RUnlock()
	m := ms.machine.state.Mirrors.Get(q)
	return m != nil && m.Frozen
}
