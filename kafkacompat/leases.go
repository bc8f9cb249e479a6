package kafkacompat

import (
	"context"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// LeaseManager is the logic that share groups have in common with RocketMQ POP consumers: members of both protocols
// lease the same records (rocketcore.Store.Acquire) and share the group's committed offsets. This node must lead the
// queues. Package broker implements it with the RocketMQ front.
type LeaseManager interface {
	// LeaseStartOffsets reconciles leases with committed offsets, then returns the group's start offset for each queue
	// without lease state. It calls first for queues without a committed offset.
	LeaseStartOffsets(
		ctx context.Context, group string, queues []message.Queue, first func(message.Queue) (int64, error),
	) (map[message.Queue]message.Offset, error)
	// CommitAcknowledged asynchronously commits the offset up to which a group has acknowledged a queue.
	CommitAcknowledged(group string, q message.Queue)
	// DeadLetter stores records that have reached the delivery limit as the group's dead letters.
	DeadLetter(ctx context.Context, group string, q message.Queue, exhausted []rocketcore.ExhaustedRecord)
}

// servesShares reports whether share groups are enabled, which requires all nodes to support them.
func (f *Front) servesShares(img *image.Image) bool {
	return f.options().LeaseManager != nil && controller.Leases(img)
}
