package rocketcore

import (
	"context"
	"fmt"

	"github.com/duolog/duolog/rocketcore/internal/state"
)

// Slots opens and closes the coordinator slots of a shard, which is how groups and transactional ids move between
// shards.
type Slots struct {
	machine   *machine
	log       *commitLog
	admission *admission
	options   *Options
}

// Slots returns the shard's coordinator slots.
func (s *Store) Slots() *Slots { return s.slots }

// SlotView is an immutable view of the coordinator slots that a shard serves. A new view replaces it whenever a slot is
// closed or opened. A nil SlotView holds every name.
type SlotView struct {
	table   state.Slots
	current context.Context // done when the view is replaced
	replace context.CancelFunc
}

func newSlotView(table state.Slots) *SlotView {
	v := &SlotView{table: table}
	v.current, v.replace = context.WithCancel(context.Background())
	return v
}

// Holds reports whether the shard serves a group, transactional id or MQTT client id that the metadata assigns to it.
// It is false while the name's slot moves, and after it has left.
func (v *SlotView) Holds(name string) bool { return v == nil || v.table.Holds(name) }

// Epoch returns the coordinator epoch for a raft term. A write that is bound to it fails after a leader change, and
// after the view is replaced. The epochs in which a name is served increase, also across shards.
func (v *SlotView) Epoch(term uint64) uint64 {
	if v == nil {
		return term
	}
	return term + v.table.Offset
}

// Replaced is closed when the view is no longer current.
func (v *SlotView) Replaced() <-chan struct{} { return v.current.Done() }

// publishSlots replaces the view if a slot was closed or opened. The caller holds mu.
func (m *machine) publishSlots() {
	if was := m.slots.Load(); was.table.Offset != m.state.Slots.Offset {
		m.slots.Store(newSlotView(m.state.Slots))
		was.replace()
	}
}

// View returns the current view of the shard's slots, as applied on this replica.
func (s *Slots) View() *SlotView { return s.machine.slots.Load() }

// CoordinatorEpoch is Store.Leadership for the commands that are bound to a coordinator epoch.
func (s *Slots) CoordinatorEpoch() (epoch uint64, leads bool) {
	term, leads := s.log.leadership()
	return s.View().Epoch(term), leads
}

// Lead is Store.Lead for a coordinator of the slots in a view. f gets the coordinator epoch, and Lead also returns
// when the view is replaced.
func (s *Slots) Lead(ctx context.Context, v *SlotView, f func(ctx context.Context, epoch uint64)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(v.current, cancel)()
	s.log.lead(ctx, func(ctx context.Context, term uint64) { f(ctx, v.Epoch(term)) })
}

// SlotChange is a step of a move of coordinator slots.
type SlotChange = state.ChangeSlots

// SlotEpoch is a slot with the epoch of its move's phase.
type SlotEpoch = state.SlotEpoch

// SlotAction is the effect of a SlotChange.
type SlotAction = state.SlotAction

// The actions.
const (
	CloseSlots = state.CloseSlots
	OpenSlots  = state.OpenSlots
	DropSlots  = state.DropSlots
)

// Change stores a step of a move. Errors: ErrSlotMoved if the step is stale, and the log's errors.
func (s *Slots) Change(ctx context.Context, c *SlotChange) error {
	if err := s.admission.admitToReserve(); err != nil && len(c.State) > 0 {
		return fmt.Errorf("import coordinator slots: %w", err)
	}
	if _, err := s.log.run(ctx, c); err != nil {
		return fmt.Errorf("change coordinator slots: %w", err)
	}
	return nil
}

// slotChunkBytes limits the state in one command of an import.
const slotChunkBytes = 512 << 10

// Seal closes slots, and returns the steps that import their state into another shard.
func (s *Slots) Seal(ctx context.Context, count int32, slots []SlotEpoch) ([]*SlotChange, error) {
	seal := &SlotChange{Action: CloseSlots, Count: count, Slots: slots}
	if err := s.Change(ctx, seal); err != nil {
		return nil, err
	}
	floor, leads := s.CoordinatorEpoch()
	if !leads {
		return nil, ErrNotLeader
	}
	s.machine.mu.RLock()
	sealed := s.machine.state // stays intact if a snapshot replaces it
	s.machine.mu.RUnlock()
	var imports []*SlotChange
	chunkBytes := min(slotChunkBytes, s.options.Log.CommandBytes/2)
	for _, chunk := range sealed.ExportSlots(s.machine.mu.RLocker(), seal, chunkBytes) {
		imports = append(imports,
			&SlotChange{Action: CloseSlots, Count: count, Slots: slots, Floor: floor, State: chunk})
	}
	return imports, nil
}
