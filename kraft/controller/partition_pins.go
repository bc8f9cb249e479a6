package controller

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// UnpinPartitions lets the balancer move partitions of a topic again. An operator's move of one of them continues, and
// does not pin it. Its result is nil.
type UnpinPartitions struct {
	Topic      image.UUID
	Partitions []int32
}

// Kind implements Command.
func (*UnpinPartitions) Kind() Kind { return KindUnpinPartitions }

func (c *UnpinPartitions) fields(e *enc.Codec) {
	enc.UUID(e, &c.Topic)
	enc.List(e, &c.Partitions, MaxQueuesPerCommand, func(partition *int32) { enc.Int(e, partition) })
}

func (c *UnpinPartitions) decide(d *draft) any {
	t, err := find(d.img, TopicRef{ID: c.Topic})
	if err != nil {
		return err
	}
	e := newMoveEdit(d, t)
	for _, partition := range c.Partitions {
		if partition < 0 || int(partition) >= len(t.Queues) {
			return reject(ErrUnknownTopic, "topic %q has %d partitions, partition %d does not exist", t.Name,
				len(t.Queues), partition)
		}
		e.next.Queues[partition].Pinned = false
		if m, moving := e.moves[partition]; moving && m.Reason == image.MoveByOperator {
			m.Reason = image.MoveUnpinned
			e.moves[partition] = m
		}
	}
	e.save()
	return nil
}
