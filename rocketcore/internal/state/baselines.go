package state

import (
	"math"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// A group's baseline in a topic is the number of partitions that the topic had when the group began to consume it. It
// is a row of the Offsets table, so that it is committed, moved and deleted with the group's offsets. Its queue number
// is BaselineNumber, and its offset is the partition count. A commit can only lower it, and it yields no Change.

// BaselineNumber is the queue number of a baseline. Any other number, including -1, is that of a committed offset.
const BaselineNumber = math.MinInt32

// IsBaseline reports whether the key names a baseline instead of a committed offset.
func (k OffsetKey) IsBaseline() bool { return k.Queue.Number == BaselineNumber }

// commitBaseline stores a baseline, or renews the commit time of a lower one.
func (s *applyContext) commitBaseline(k OffsetKey, partitions message.Offset) {
	if stored, ok := s.Offsets.Get(k); ok {
		partitions = min(partitions, stored.Offset)
	}
	s.setBaseline(k, partitions)
}

func (s *applyContext) setBaseline(k OffsetKey, partitions message.Offset) {
	o := Offset{Offset: partitions, LeaderEpoch: -1, Time: s.time}
	s.Offsets.commit(k, o, true)
	s.mixCommit(k, &o)
}

// adjustBaselines follows the deletion of offsets, whether or not they existed. A partition whose offset was deleted no
// longer counts as added, and a group without offsets in a topic is new to it.
func (s *applyContext) adjustBaselines(deleted []OffsetKey) {
	var baselines []OffsetKey
	for _, k := range deleted {
		key := OffsetKey{k.Group, message.Queue{Topic: k.Queue.Topic, Number: BaselineNumber}}
		stored, ok := s.Offsets.Get(key)
		if !ok {
			continue
		}
		if partitions := message.Offset(k.Queue.Number) + 1; partitions > stored.Offset {
			s.setBaseline(key, partitions)
		}
		if !slices.Contains(baselines, key) {
			baselines = append(baselines, key)
		}
	}
	for _, key := range baselines {
		if !s.Offsets.hasAny(key.Group, func(q message.Queue) bool { return q.Topic == key.Queue.Topic }) {
			s.forget(key)
		}
	}
}
