package coordinator

import (
	"context"
	"errors"

	"github.com/duolog/duolog/rocketcore"
)

// slotStorage is a shard as seen by the coordinators of one view of its slots. Their term is the coordinator epoch.
type slotStorage struct {
	store *rocketcore.Store
	slots *rocketcore.SlotView
}

func currentSlots(store *rocketcore.Store) slotStorage {
	return slotStorage{store, store.Slots().View()}
}

func (k slotStorage) Leadership() (term uint64, leads bool) {
	term, leads = k.store.Leadership()
	return k.slots.Epoch(term), leads
}

// Lead runs f for each term in which this node leads the shard, until the slots change.
func (k slotStorage) Lead(ctx context.Context, f func(ctx context.Context, term uint64)) {
	k.store.Slots().Lead(ctx, k.slots, f)
}

// Barrier waits until all committed entries are applied, and fails if they have changed the slots.
func (k slotStorage) Barrier(ctx context.Context) error {
	err := k.store.Barrier(ctx)
	if err == nil && k.store.Slots().View() != k.slots {
		return rocketcore.ErrSlotMoved
	}
	return err
}

// lostCoordination reports whether a write failed because another coordinator has taken over.
func lostCoordination(err error) bool {
	return errors.Is(err, rocketcore.ErrNotLeader) || errors.Is(err, rocketcore.ErrClosed) ||
		errors.Is(err, rocketcore.ErrSlotMoved)
}
