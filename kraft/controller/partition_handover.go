package controller

import (
	"math"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// AdvanceMove is a shard leader's step in the handover of a moving partition. It fails with ErrStalePlan if the move
// or the attempt is no longer current. Its result is *AdvanceMoveResult.
type AdvanceMove struct {
	Topic     image.UUID
	Partition int32
	Move      uint64
	Step      MoveStep
	Attempt   uint64 // for AbandonHandover and SwitchShard
	Term      int64  // for SwitchShard: the source's term when it was sealed
}

// MoveStep is a step of AdvanceMove.
type MoveStep uint8

// The steps. Their numbers are stored in commands.
const (
	// BeginHandover invalidates the current attempt, and issues another unless the move has to wait.
	BeginHandover MoveStep = iota
	// AbandonHandover invalidates an attempt, so that the source may accept writes again.
	AbandonHandover
	// SwitchShard completes the move.
	SwitchShard
)

// AdvanceMoveResult has the attempt that BeginHandover has issued, or the reason why the step has to wait.
type AdvanceMoveResult struct {
	Attempt uint64
	Waiting string
}

// epochMargin is the distance of a moved partition's leader epoch from its last one. The source may hold elections
// before it learns of the switch, and clients ignore a leader whose epoch is below one that they have seen.
const epochMargin = 64

// Kind implements Command.
func (*AdvanceMove) Kind() Kind { return KindAdvanceMove }

func (c *AdvanceMove) fields(e *enc.Codec) {
	enc.UUID(e, &c.Topic)
	enc.NonNegative(e, &c.Partition)
	enc.Uint(e, &c.Move)
	enc.UintUpTo(e, &c.Step, SwitchShard)
	enc.Uint(e, &c.Attempt)
	enc.NonNegative(e, &c.Term)
}

func (c *AdvanceMove) decide(d *draft) any {
	t, err := find(d.img, TopicRef{ID: c.Topic})
	if err != nil {
		return err
	}
	current, ok := t.MoveOf(c.Partition)
	if !ok || current.ID != c.Move || c.Step != BeginHandover && (c.Attempt == 0 || c.Attempt != current.Attempt) {
		return reject(ErrStalePlan, "the move of partition %d of %q was cancelled, completed or attempted again",
			c.Partition, t.Name)
	}
	e := newMoveEdit(d, t)
	m := *current
	result := &AdvanceMoveResult{}
	defer e.save()
	m.Attempt = 0
	if c.Step != AbandonHandover {
		if result.Waiting, err = e.handoverWait(&m); err != nil {
			delete(e.moves, m.Partition)
			return err
		}
	}
	switch {
	case c.Step == AbandonHandover || result.Waiting != "":
	case c.Step == SwitchShard:
		e.switchShard(&m, c.Term)
		return result
	default:
		m.Attempt = e.nextEpoch()
		result.Attempt = m.Attempt
	}
	e.moves[m.Partition] = m
	return result
}

// handoverWait returns why a move cannot switch yet. An error cancels the move.
func (e *moveEdit) handoverWait(m *image.Move) (string, error) {
	if err := checkMovable(e.img, e.before, m.Partition, m.Confirmed); err != nil || e.img.KeepsAddresses() {
		return "", err
	}
	return e.renumberingWait(m)
}

// switchShard gives the partition to the move's target. It keeps its RocketMQ address.
func (e *moveEdit) switchShard(m *image.Move, sealedTerm int64) {
	from := e.next.Queues[m.Partition]
	to := image.Placement{
		Shard: m.To, LocalID: from.LocalID, EpochBase: movedEpochBase(e.img, from, sealedTerm, m.To),
		Since: e.now, Pinned: m.Reason == image.MoveByOperator,
	}
	departure := image.Departure{
		Partition: m.Partition, From: from.Shard, To: m.To, Time: e.now, Version: e.img.Version(),
		KeptAddress: e.img.KeepsAddresses(),
	}
	if !departure.KeptAddress {
		e.renumber(&to, &departure)
	} else if m.To != from.Home() {
		to.Away, to.AwayFrom = true, from.Home()
	}
	e.next.Queues[m.Partition] = to
	delete(e.moves, m.Partition)
	e.nextEpoch()
	kept := unexpired(e.before.Departures, e.now)
	e.next.Departures = append(kept[max(len(kept)+1-image.MaxQueues, 0):], departure)
}

// movedEpochBase returns the epoch base that continues a partition's leader epochs on another shard.
func movedEpochBase(img *image.Image, from image.Placement, term int64, to image.ShardID) int32 {
	if source, ok := img.Shard(from.Shard); ok {
		term = max(term, source.Term)
	}
	base := int64(from.EpochBase) + term + epochMargin
	if target, ok := img.Shard(to); ok {
		base -= target.Term
	}
	return int32(min(max(base, 0), math.MaxInt32))
}

func unexpired(departures []image.Departure, now int64) (kept []image.Departure) {
	for _, d := range departures {
		if now < d.Time+image.RouteLifetime {
			kept = append(kept, d)
		}
	}
	return kept
}

// ExpireDepartures drops the departures that are older than image.RouteLifetime. Its result is nil.
type ExpireDepartures struct{}

// Kind implements Command.
func (*ExpireDepartures) Kind() Kind { return KindExpireDepartures }

func (*ExpireDepartures) fields(*enc.Codec) {}

func (*ExpireDepartures) decide(d *draft) any {
	for t := range d.img.TopicsWithMoves() {
		if kept := unexpired(t.Departures, d.now); len(kept) < len(t.Departures) {
			next := *t
			next.Departures = kept
			d.put(&next)
		}
	}
	return nil
}
