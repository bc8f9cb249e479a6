package image

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/internal/enc"
)

// Move is the move of a partition to another shard, from its start until it switches or is cancelled. See
// docs/decisions/partition-moves.md.
type Move struct {
	Partition int32
	ID        uint64 // a value of Topic.MoveEpoch
	To        ShardID
	Reason    MoveReason
	Started   int64 // log time, ms
	// Confirmed and Withdrawn apply only below PermanentAddressesLevel; see legacy_moves.go.
	Confirmed bool
	Withdrawn int64
	// Attempt is the only handover that may switch the partition, or 0 if there is none. It is a value of
	// Topic.MoveEpoch.
	Attempt uint64
}

// MoveReason is why a partition is moved.
type MoveReason string

// The reasons. They are stored in records.
const (
	MoveByOperator MoveReason = "operator"
	MoveUnpinned   MoveReason = "unpinned" // by an operator, without a pin
	MoveToRetire   MoveReason = "retire"   // its shard is surplus
	MoveForCount   MoveReason = "count"
	MoveForTraffic MoveReason = "traffic"
	MoveForBytes   MoveReason = "bytes"
)

// MoveReasons lists all reasons.
var MoveReasons = []MoveReason{MoveByOperator, MoveUnpinned, MoveToRetire, MoveForCount, MoveForTraffic, MoveForBytes}

// ByBalancer reports whether a move was started without an operator.
func (r MoveReason) ByBalancer() bool { return r != MoveByOperator && r != MoveUnpinned }

// Departure is a completed move. It is kept for RouteLifetime, for requests that were sent before it.
type Departure struct {
	Partition int32
	From, To  ShardID
	// LocalID, Vacated and Renumbered apply only unless KeptAddress is set; see legacy_moves.go.
	LocalID, Vacated, Renumbered int32
	Time                         int64  // log time, ms
	Version                      uint64 // the last image version without the move
	KeptAddress                  bool   // set from PermanentAddressesLevel on
}

// RouteLifetime is how long clients normally take to learn of a move, in ms. No guarantee depends on it.
const RouteLifetime = 90_000

// PermanentAddressesLevel is the feature level from which a partition keeps its RocketMQ address when it moves.
const PermanentAddressesLevel = 14

// KeepsAddresses reports whether partitions keep their RocketMQ addresses when they move.
func (i *Image) KeepsAddresses() bool { return i.FeatureLevel() >= PermanentAddressesLevel }

// Topic configs that affect partition moves.
const (
	ReadQueues  = "rocketmq.read.queues"
	WriteQueues = "rocketmq.write.queues"
	// TakesDeadLetters makes a topic grow to every shard that stores a dead letter in it.
	TakesDeadLetters = "errors.deadletterqueue.group.enable"
)

// MoveOf returns the move of a partition, if it has one.
func (t *Topic) MoveOf(partition int32) (*Move, bool) {
	i, ok := slices.BinarySearchFunc(t.Moves, partition, func(m Move, p int32) int {
		return cmp.Compare(m.Partition, p)
	})
	if !ok {
		return nil, false
	}
	return &t.Moves[i], true
}

// HasMoves reports whether a partition is moving or has moved within RouteLifetime.
func (t *Topic) HasMoves() bool { return len(t.Moves)+len(t.Departures) > 0 }

// OnEveryShard reports whether the topic gets a partition on every shard that needs one, so that balancing its
// partitions would make it grow.
func (t *Topic) OnEveryShard() bool { return t.Internal || t.Configs[TakesDeadLetters] == "true" }

// UsesQueueIDs reports whether RocketMQ clients may address the topic's partitions by broker and queue id.
func (t *Topic) UsesQueueIDs() bool { return t.RocketMQ || t.Internal }

// AnchorsHomes reports whether the homes of the topic's partitions must not be retired, because keys select its queues
// and clients may store offsets by address. Neither applies to retry and dead-letter topics.
func (t *Topic) AnchorsHomes() bool { return t.RocketMQ && !t.Internal }

// MoveObstacle explains why no partition of a topic can move, or returns "".
func (i *Image) MoveObstacle(t *Topic) string {
	if t.Name == OffsetsTopic {
		return "each of its partitions presents the groups of one shard"
	}
	if m, ok := i.MirrorOf(t); ok {
		return fmt.Sprintf("its topic belongs to mirror %q; promote the topic and delete the mirror first", m.Mirror)
	}
	if r, _ := i.Reversed(t.ID); r != nil {
		return fmt.Sprintf("mirror %q copies its topic back; delete the mirror first", r.Mirror)
	}
	if t.Internal {
		return ""
	}
	if t.Configs[MessageType] == PriorityMessages {
		return "its queue ids are message priorities (message.type=PRIORITY)"
	}
	if !i.KeepsAddresses() {
		return hiddenQueuesObstacle(t)
	}
	return ""
}

// TopicsWithMoves yields the topics for which HasMoves is true, by id.
func (i *Image) TopicsWithMoves() iter.Seq[*Topic] { return i.moving.Values() }

// HasMoves reports whether Topic.HasMoves is true for any topic.
func (i *Image) HasMoves() bool { return i.moving.Len() > 0 }

// MoveEpochs changes whenever a move of any topic starts, is attempted or switches.
func (i *Image) MoveEpochs() uint64 { return i.moveEpochs }

// needsMovesVersion reports whether the record has a field that the first version lacks.
func (t *Topic) needsMovesVersion() bool {
	return t.RocketMQ || t.MoveEpoch > 0 || slices.ContainsFunc(t.Queues, func(p Placement) bool { return p.Pinned })
}

// needsHomesVersion reports whether the record has a field that movesVersion lacks.
func (t *Topic) needsHomesVersion() bool {
	return t.hasAwayQueues() || slices.ContainsFunc(t.Departures, func(d Departure) bool { return d.KeptAddress })
}

// maxReasonBytes bounds a MoveReason.
const maxReasonBytes = 32

// ReasonFields describes a reason, in a record or a command.
func ReasonFields(e *enc.Codec, r *MoveReason) { enc.String(e, r, maxReasonBytes) }

func (t *Topic) moveFields(e *enc.Codec) {
	for i := range t.Queues {
		enc.NonNegative(e, &t.Queues[i].Since)
		enc.Bool(e, &t.Queues[i].Pinned)
	}
	enc.Bool(e, &t.RocketMQ)
	enc.Uint(e, &t.MoveEpoch)
	last := int64(len(t.Queues)) - 1
	enc.List(e, &t.Moves, MaxQueues, func(m *Move) {
		enc.IntBetween(e, &m.Partition, 0, last)
		enc.Uint(e, &m.ID)
		enc.NonNegative(e, &m.To)
		ReasonFields(e, &m.Reason)
		enc.Bool(e, &m.Confirmed)
		enc.Int(e, &m.Started)
		enc.Int(e, &m.Withdrawn)
		enc.Uint(e, &m.Attempt)
	})
	enc.List(e, &t.Departures, MaxQueues, func(d *Departure) {
		enc.IntBetween(e, &d.Partition, 0, last)
		enc.NonNegative(e, &d.From)
		enc.NonNegative(e, &d.To)
		enc.NonNegative(e, &d.LocalID)
		enc.NonNegative(e, &d.Vacated)
		enc.IntBetween(e, &d.Renumbered, 0, last)
		enc.Int(e, &d.Time)
		enc.Uint(e, &d.Version)
	})
}

func (t *Topic) homeFields(e *enc.Codec) {
	for i := range t.Queues {
		p := &t.Queues[i]
		enc.Bool(e, &p.Away)
		if p.Away {
			enc.NonNegative(e, &p.AwayFrom)
		}
	}
	for i := range t.Departures {
		enc.Bool(e, &t.Departures[i].KeptAddress)
	}
}

func describeMoves(b *strings.Builder, t *Topic) {
	if t.RocketMQ {
		b.WriteString(" rocketmq")
	}
	if t.MoveEpoch > 0 {
		fmt.Fprintf(b, " move-epoch=%d", t.MoveEpoch)
	}
	for _, m := range t.Moves {
		fmt.Fprintf(b, " move=%+v", m)
	}
	for _, d := range t.Departures {
		fmt.Fprintf(b, " departure=%+v", d)
	}
}
