package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/leader"
	"github.com/duolog/duolog/service/rpc"
)

// The leader of a slot's shard runs the current phase of the slot's move; see docs/decisions/coordinator-slots.md. It
// keeps no state of its own: after any failure, the shard's leader starts the phase again.

// SlotMoveSteps lists the steps of a successful move, in order.
var SlotMoveSteps = []string{"prepare", "seal", "import", "switch", "open", "drop", "finish"}

const (
	// slotStepTimeout limits one step. The slots are unavailable for that long if the target hangs.
	slotStepTimeout = 3 * time.Second
	// slotRetryInterval is the delay before a failed phase is repeated.
	slotRetryInterval = 200 * time.Millisecond
)

// slotMover holds the state of the moves that this node runs.
type slotMover struct {
	calls    *rpc.Method[slotRequest, struct{}]
	ended    func(result string, slots int)
	failures loglimit.Limit
}

// slotBatch identifies the slots that go through a phase together.
type slotBatch struct {
	shard, peer image.ShardID
	phase       image.SlotPhase
}

type slotRequest struct{ rocketcore.SlotChange }

// Bodies keeps the state out of the request's JSON.
func (r *slotRequest) Bodies() []*[]byte { return []*[]byte{&r.State} }

func (c *Service) initSlotMover(m *metrics.Registry) {
	c.mover.calls = rpc.Provide(c.env.Calls, "coordinator slots", c.serveSlotChange).Bulk()
	moves := m.Counters("duolog_coordinator_slot_moves_total",
		"Coordinator slots that this node has moved out of its shards, or whose move it has cancelled.", "result")
	moves.With("moved")
	moves.With("cancelled")
	c.mover.ended = func(result string, slots int) { moves.With(result).Add(float64(slots)) }
	m.GaugeFunc("duolog_coordinator_slots_moving", "Coordinator slots of the cluster whose move is not finished.",
		func() float64 { return float64(c.env.Image().MovingSlots()) })
	m.GaugeFunc("duolog_coordinator_slots", "Coordinator slots in the shards that this node leads.",
		func() (n float64) {
			img := c.env.Image()
			for slot := range img.Slots() {
				if s, ok := img.Shard(slot.Shard); ok && s.Leader == c.env.ID() {
					n++
				}
			}
			return n
		})
}

// slotBatches groups the moving slots.
func slotBatches(img *image.Image) map[slotBatch][]rocketcore.SlotEpoch {
	batches := map[slotBatch][]rocketcore.SlotEpoch{}
	for s := range img.Slots() {
		if s.Phase != image.SlotStable {
			b := slotBatch{s.Shard, s.Peer, s.Phase}
			batches[b] = append(batches[b], rocketcore.SlotEpoch{Number: s.Number, Epoch: s.Epoch})
		}
	}
	return batches
}

// moveSlots is the [leader.Task] that runs the phases of a shard's moving slots, one attempt per batch at a time.
func (c *Service) moveSlots(ctx context.Context, term leader.Term) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	var running sync.Map // slotBatch → nil
	start := func(img *image.Image) {
		for batch, slots := range slotBatches(img) {
			if batch.shard != term.Shard {
				continue
			}
			if _, busy := running.LoadOrStore(batch, nil); busy {
				continue
			}
			m := &slotMove{
				Service: c, slotBatch: batch, local: term.Store.Slots(), count: int32(img.SlotCount()),
				slots: slots,
			}
			attempts.Go(func() {
				defer running.Delete(batch)
				m.run(ctx)
			})
		}
	}
	for ctx.Err() == nil {
		img := c.env.Image()
		var retry <-chan time.Time
		if img.MovingSlots() > 0 {
			retry = time.After(slotRetryInterval)
			start(img)
		}
		select {
		case <-ctx.Done():
		case <-c.env.Changed(img.Version()):
		case <-retry:
		}
	}
}

// slotMove is one attempt at a phase.
type slotMove struct {
	*Service
	slotBatch
	local *rocketcore.Slots // of the shard that this node leads
	count int32
	slots []rocketcore.SlotEpoch
}

func (m *slotMove) run(ctx context.Context) {
	phase := m.copy
	if m.phase == image.SlotFinishing {
		phase = m.finish
	}
	err := phase(ctx)
	// A stale phase was completed by another attempt.
	stale := errors.Is(err, controller.ErrStalePlan) || errors.Is(err, rocketcore.ErrSlotMoved)
	if err == nil || stale || ctx.Err() != nil {
		return
	}
	if skipped, ok := m.mover.failures.Allow(m.env.Now()); ok {
		m.env.Log.Warn("coordinator slot move interrupted; retrying", "shard", m.shard, "peer", m.peer,
			"phase", m.phase, "err", err, "suppressed", skipped)
	}
}

// copy seals the slots, imports them into the target and switches. It cancels the move if the target fails.
func (m *slotMove) copy(ctx context.Context) error {
	if err := m.step(ctx, "prepare", m.atPeer(m.change(rocketcore.CloseSlots))); err != nil {
		return m.cancel(ctx, err)
	}
	began, bytes := m.env.Now(), 0
	var imports []*rocketcore.SlotChange
	if err := m.step(ctx, "seal", func(ctx context.Context) (err error) {
		imports, err = m.local.Seal(ctx, m.count, m.slots)
		return err
	}); err != nil {
		return err
	}
	for _, chunk := range imports {
		if err := m.step(ctx, "import", m.atPeer(chunk)); err != nil {
			return m.cancel(ctx, err)
		}
		bytes += len(chunk.State)
	}
	if err := m.step(ctx, "switch", m.advance(controller.SwitchSlots)); err != nil {
		return err
	}
	m.mover.ended("moved", len(m.slots))
	m.env.Log.Info("coordinator slots moved", "from", m.shard, "to", m.peer, "slots", len(m.slots), "bytes", bytes,
		"duration", m.env.Now().Sub(began).Round(time.Millisecond))
	return nil
}

func (m *slotMove) cancel(ctx context.Context, cause error) error {
	if err := m.step(ctx, "cancel", m.advance(controller.CancelSlots)); err != nil {
		return err
	}
	m.mover.ended("cancelled", len(m.slots))
	m.env.Log.Warn("coordinator slot move cancelled", "from", m.shard, "to", m.peer, "slots", len(m.slots),
		"err", cause)
	return nil
}

// finish opens the slots in their shard, and deletes the other shard's copy.
func (m *slotMove) finish(ctx context.Context) error {
	if err := m.step(ctx, "open", func(ctx context.Context) error {
		return m.local.Change(ctx, m.change(rocketcore.OpenSlots))
	}); err != nil {
		return err
	}
	if err := m.step(ctx, "drop", m.atPeer(m.change(rocketcore.DropSlots))); err != nil {
		return err
	}
	return m.step(ctx, "finish", m.advance(controller.FinishSlots))
}

func (m *slotMove) step(ctx context.Context, name string, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, slotStepTimeout)
	defer cancel()
	if err := do(ctx); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if m.AfterMoveStep != nil {
		m.AfterMoveStep(name)
	}
	return nil
}

func (m *slotMove) change(action rocketcore.SlotAction) *rocketcore.SlotChange {
	return &rocketcore.SlotChange{Action: action, Count: m.count, Slots: m.slots}
}

func (m *slotMove) atPeer(change *rocketcore.SlotChange) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := m.mover.calls.Call(ctx, m.peer, &slotRequest{*change})
		return err
	}
}

func (m *slotMove) advance(step controller.SlotStep) func(context.Context) error {
	cmd := &controller.AdvanceSlots{Step: step}
	for _, s := range m.slots {
		cmd.Slots = append(cmd.Slots, controller.SlotEpoch(s))
	}
	return func(ctx context.Context) error {
		_, err := m.env.Propose(ctx, cmd)
		return err
	}
}

func (c *Service) serveSlotChange(ctx context.Context, from rpc.Origin, r *slotRequest) (struct{}, error) {
	store, ok := c.env.Store(from.Shard)
	if !ok {
		return struct{}{}, rocketcore.ErrNotLeader
	}
	return struct{}{}, store.Slots().Change(ctx, &r.SlotChange)
}

// SettleSlots opens the slots that were moving in a backup, and deletes their second copies. The restore has already
// cancelled the moves that had not switched. This node must lead every shard.
func SettleSlots(ctx context.Context, img *image.Image, stores map[image.ShardID]*rocketcore.Store) error {
	for batch, slots := range slotBatches(img) {
		if batch.phase != image.SlotFinishing {
			continue
		}
		for shard, action := range map[image.ShardID]rocketcore.SlotAction{
			batch.shard: rocketcore.OpenSlots, batch.peer: rocketcore.DropSlots,
		} {
			store, ok := stores[shard]
			if !ok {
				return fmt.Errorf("shard %d of a moving coordinator slot is not open", shard)
			}
			change := &rocketcore.SlotChange{Action: action, Count: int32(img.SlotCount()), Slots: slots}
			if err := store.Slots().Change(ctx, change); err != nil {
				return err
			}
		}
	}
	return nil
}
