package group

import "github.com/duolog/duolog/rocketcore/message"

// Placeholders for the position of a group in a partition in which it has not committed an offset. Nodes exchange them.
const (
	// StartAtBeginning is the position of consumers that start at the first record, or do not report where they start.
	StartAtBeginning message.Offset = -1
	// StartAtEndIfTrimmed is the position of RocketMQ consumers with CONSUME_FROM_LAST_OFFSET, which start at the end
	// only if the partition's first records have been deleted.
	StartAtEndIfTrimmed message.Offset = -2
	// StartAtEnd is the position of share groups that start at the latest offset.
	StartAtEnd message.Offset = -3
)

// Backlog is a group's backlog in one partition.
type Backlog struct {
	Next    message.Offset // offset of the first record that the group has yet to consume
	Lag     int64          // records from Next to the end
	Skipped int64          // records after the group's position that were deleted before it consumed them
}

// BacklogOf defines lag for all tools and metrics. position is a committed offset or a placeholder, and start and end
// are the partition's bounds.
func BacklogOf(position, start, end message.Offset) Backlog {
	b := Backlog{Next: min(max(position, start), end)}
	switch {
	case position >= 0:
		b.Skipped = int64(max(start-position, 0))
	case position == StartAtEnd, position == StartAtEndIfTrimmed && start > 0:
		b.Next = end
	}
	b.Lag = int64(end - b.Next)
	return b
}
