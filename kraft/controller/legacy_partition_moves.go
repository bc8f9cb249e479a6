package controller

import (
	"context"
	"fmt"
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// Below image.PermanentAddressesLevel, a move changes RocketMQ addresses. These rules replay such moves, and complete
// those that a node of version 0.2 has started. They rely on a timer, so this version starts no such move for a topic
// that RocketMQ clients use.

// CheckAddressKept rejects a move that would change an address that RocketMQ clients use. It is for proposers: the
// state machine must decide as older nodes do.
func CheckAddressKept(img *image.Image, m *PartitionMove) error {
	t, ok := img.TopicByID(m.Topic)
	if !ok || img.KeepsAddresses() || !t.UsesQueueIDs() || m.Partition < 0 || int(m.Partition) >= len(t.Queues) {
		return nil
	}
	own := t.Queues[m.Partition].Shard
	to := m.To
	if len(m.Nodes) > 0 {
		to = shardOnNodes(img, t, own, m.Nodes)
	} else if to == image.NoShard { // a cancellation
		return nil
	}
	if to == own {
		return nil
	}
	return reject(ErrUnconfirmedMove, "RocketMQ clients use topic %q, and at feature level %d a move would change the "+
		"broker name and queue id of partition %d: upgrade all nodes and run \"duolog upgrade finalize\" first",
		t.Name, img.FeatureLevel(), m.Partition)
}

// ProposeMoves proposes the moves that pass CheckAddressKept, and returns an error or nil for each move, in order.
func ProposeMoves(
	ctx context.Context, p Proposer, img *image.Image, reason image.MoveReason, moves []PartitionMove,
) ([]error, error) {
	errs := make([]error, len(moves))
	cmd := &MovePartitions{Reason: reason}
	var proposed []int
	for i := range moves {
		errs[i] = CheckAddressKept(img, &moves[i])
		if errs[i] == nil {
			cmd.Moves = append(cmd.Moves, moves[i])
			proposed = append(proposed, i)
		}
	}
	if len(proposed) == 0 {
		return errs, nil
	}
	result, err := Propose(ctx, p, cmd)
	if err != nil {
		return nil, err
	}
	for n, i := range proposed {
		errs[i] = result.Errs[n]
	}
	return errs, nil
}

// checkConfirmed rejects a change of addresses that the operator has not accepted.
func checkConfirmed(t *image.Topic, partition int32, confirmed bool) error {
	if t.NeedsConfirmation() && !confirmed {
		return reject(ErrUnconfirmedMove, "RocketMQ clients use topic %q, and moving partition %d would change its "+
			"broker name and queue id: upgrade all nodes and run \"duolog upgrade finalize\" first", t.Name, partition)
	}
	return nil
}

// checkWithdrawable rejects the one move whose queue id cannot be hidden from consumers first: they ignore a route
// without readable queues.
func checkWithdrawable(t *image.Topic, partition int32) error {
	placed := t.Queues[partition]
	on := t.OnShard(placed.Shard)
	if !t.UsesQueueIDs() || placed.LocalID > 0 || len(on) == 1 || len(on) < len(t.Queues) {
		return nil
	}
	return reject(ErrInvalidAssignment, "partition %d of %q is queue 0 of the topic's only broker, and RocketMQ "+
		"consumers cannot be made to release it: move another partition first, such as %d", partition, t.Name,
		on[len(on)-1])
}

// renumberingWait returns why a move cannot switch yet, and withdraws its queue id if that is necessary. An error
// cancels the move.
func (e *moveEdit) renumberingWait(m *image.Move) (string, error) {
	t := e.before
	if !t.UsesQueueIDs() {
		return "", nil
	}
	placed := t.Queues[m.Partition]
	on := t.OnShard(placed.Shard)
	if last := on[len(on)-1]; last != m.Partition {
		if _, moving := t.MoveOf(last); moving {
			return fmt.Sprintf("partition %d moves first, so that no queue id changes", last), nil
		}
		if err := checkWithdrawable(t, m.Partition); err != nil && len(t.Moves) > 1 {
			return "the topic's other partitions move first", nil
		} else if err != nil {
			return "", err
		}
		if m.Withdrawn == 0 {
			m.Withdrawn = e.now
		}
		if e.now < m.Withdrawn+image.RouteLifetime {
			return fmt.Sprintf("RocketMQ consumers get %d s to release queues whose ids change", routeSeconds), nil
		}
	}
	if reusesQueueID(t, m.To, int32(len(t.OnShard(m.To))), m.Partition, e.now) {
		return fmt.Sprintf("RocketMQ clients get %d s to forget a queue that has left the target", routeSeconds), nil
	}
	return "", nil
}

const routeSeconds = image.RouteLifetime / 1000

// reusesQueueID reports whether clients may still take a queue id on a shard for another partition.
func reusesQueueID(t *image.Topic, shard image.ShardID, id, partition int32, now int64) bool {
	return slices.ContainsFunc(t.Departures, func(d image.Departure) bool {
		return !d.KeptAddress && d.From == shard && d.Vacated == id && d.Renumbered != partition &&
			now < d.Time+image.RouteLifetime
	})
}

// checkGrowth rejects new partitions that would get a recently vacated queue id.
func checkGrowth(t *image.Topic, added []image.Placement, now int64) error {
	for _, p := range added {
		if t.UsesQueueIDs() && reusesQueueID(t, p.Shard, p.LocalID, -1, now) {
			return reject(ErrInvalidRequest, "topic %q: RocketMQ clients may still use the queue id of a partition "+
				"that has just moved; add partitions %d s after the move", t.Name, routeSeconds)
		}
	}
	return nil
}

// renumber gives a departing partition the next queue id of its target, and its former id to the source's last queue.
func (e *moveEdit) renumber(to *image.Placement, d *image.Departure) {
	t := e.before
	on := t.OnShard(d.From)
	d.LocalID = t.Queues[d.Partition].LocalID
	d.Vacated = int32(len(on) - 1)
	d.Renumbered = on[d.Vacated]
	last := &e.next.Queues[d.Renumbered]
	last.LocalID, last.Since = d.LocalID, e.now
	to.LocalID = int32(len(t.OnShard(d.To)))
}
