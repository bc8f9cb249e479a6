package route

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/fault"
)

// Below image.PermanentAddressesLevel, a move changes the address of its partition and of one other. This version
// starts no such move under RocketMQ clients, but completes those that a node of version 0.2 has started.

// withdrawn returns how many of a topic's queues on a shard are hidden from consumers, because a move will give one of
// their ids to another partition. They are the last ones.
func withdrawn(img *image.Image, t *image.Topic, s *image.Shard) (n int) {
	if img.KeepsAddresses() {
		return 0
	}
	for i := range t.Moves {
		if p := t.Queues[t.Moves[i].Partition]; t.Moves[i].Withdrawn != 0 && p.Shard == s.ID {
			n = max(n, len(t.OnShard(s.ID))-int(p.LocalID))
		}
	}
	return n
}

// ReaddressedSince reports whether a move has changed the queue's address at or after a time, in ms.
func (q *Queue) ReaddressedSince(img *image.Image, ms int64) bool {
	number := q.Queue.Number
	if !img.KeepsAddresses() {
		since := q.Topic.Queues[number].Since
		return since > 0 && since >= ms
	}
	return slices.ContainsFunc(q.Topic.Departures, func(d image.Departure) bool {
		return !d.KeptAddress && d.Time >= ms && (d.Partition == number || d.Renumbered == number)
	})
}

// isVacated reports whether a broker has recently lost a queue id.
func isVacated(t *image.Topic, s *image.Shard, queueID int32) bool {
	return slices.ContainsFunc(t.Departures, func(d image.Departure) bool {
		return !d.KeptAddress && d.From == s.ID && d.Vacated == queueID
	})
}

// CheckPartition rejects a reference whose queue id no longer denotes the partition that it names.
func CheckPartition(t *image.Topic, s *image.Shard, ref *QueueRef) error {
	if ref.Partition == nil || t.MoveEpoch == 0 {
		return nil
	}
	if number, ok := t.Partition(s.ID, ref.QueueID); ok && number == *ref.Partition {
		return nil
	}
	return fault.New(fault.NotLeader, "partition %d of topic %q is not queue %d of broker %q; refresh routes",
		*ref.Partition, t.Name, ref.QueueID, s.Name)
}
