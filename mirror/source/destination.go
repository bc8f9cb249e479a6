package source

import (
	"context"
	"errors"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Destination is the client through which a reversed mirror writes to its source. It is also a BatchWriter or a
// MessageWriter, and is safe for concurrent use. An error for a missing right names the right.
type Destination interface {
	// Layout returns the partitions of those of the named topics that exist.
	Layout(ctx context.Context, topics []string) (*Layout, error)
	// MissingRights lists the rights that writing to existing topics and groups needs and the user lacks, as far as the
	// source discloses them.
	MissingRights(ctx context.Context, topics, groups []string) ([]string, error)
	// Grow creates a topic or adds partitions to it, so that it has the queues. Settings apply only to a new topic.
	Grow(ctx context.Context, topic string, queues []Queue, settings *image.Settings) error
	// Scan reads a partition from an offset, including uncommitted records. It does not wait for new ones.
	Scan(ctx context.Context, at Address, from int64) (*Page, error)
	// Positions sets Committed or Err in each group.
	Positions(ctx context.Context, groups []*GroupAt) error
	// Commit stores offsets of a group that Positions has read. It returns ErrGroupActive instead of changing the
	// offsets of live members.
	Commit(ctx context.Context, g *GroupAt, offsets []Offset) error
	// Tools returns a client for duolog's own requests. Unless assume is set, it returns ErrNotDuolog for another
	// product, which it recognizes by a topic.
	Tools(ctx context.Context, topics []string, assume bool) (*client.Client, error)
	Close()
}

// BatchWriter appends Kafka batches.
type BatchWriter interface {
	// NewProducerID allocates the id of an idempotent producer.
	NewProducerID(ctx context.Context) (int64, error)
	// MaxBatchBytes returns the size limit of a partition's batches.
	MaxBatchBytes(ctx context.Context, at Address) (int, error)
	// Append stores a batch once, and returns its offset, also if an earlier request has stored it.
	Append(ctx context.Context, at Address, b message.Batch) (int64, error)
}

// MessageWriter sends RocketMQ messages.
type MessageWriter interface {
	// Send stores a message, and returns its offset. It never repeats a request that may have had an effect.
	Send(ctx context.Context, at Address, m *message.Message) (int64, error)
}

// OriginProperty marks a message that was copied back to RocketMQ. Its value is a hash of the local partition and the
// retry count, a slash, and the local offset.
const OriginProperty = "DUOLOG_REVERSE"

// Errors of a Destination.
var (
	// ErrRejected means that a write had no effect, and that repeating it unchanged is unlikely to help.
	ErrRejected    = errors.New("the source rejected the write")
	ErrGroupActive = errors.New("the group has members at the source")
	ErrNotDuolog   = errors.New("the source is not a duolog cluster")
)

// Address identifies a partition of the source.
type Address struct {
	Topic   string
	TopicID image.UUID // zero matches any
	Queue   Queue
}

// Layout is the result of Destination.Layout.
type Layout struct {
	Brokers []string // RocketMQ's broker names, sorted
	Topics  map[string][]Partition
}

// Page is the result of Destination.Scan.
type Page struct {
	Batches []rocketcore.MirrorBatch
	// Next is the offset after the batches and any gap. It is the requested offset if that is out of range.
	Next       int64
	Start, End int64
}

// GroupAt is a group at the source.
type GroupAt struct {
	Name string
	// Share and Settings apply if the source does not know the group. Positions corrects Share.
	Share    bool
	Settings controller.GroupSettings

	Committed map[Address]int64 // without topic ids
	Err       error
}
