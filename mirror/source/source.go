// Package source defines the view of another cluster that a mirror needs. A Source only reads; a
// reversed mirror writes through a Destination.
package source

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore"
)

// Config holds the connection settings of a source.
type Config struct {
	Addresses                 []string
	Dial                      func(ctx context.Context, address string) (net.Conn, error) // includes TLS
	User, Password, Mechanism string
	ClientID                  string
	Clusters                  []string // of a RocketMQ name server; empty means all
}

// RequestTimeout limits one request to the source.
const RequestTimeout = 15 * time.Second

// Source is a client of another cluster. It is safe for concurrent use.
type Source interface {
	// Catalog describes the selected topics.
	Catalog(ctx context.Context, s *Selection) (*Catalog, error)
	// Groups returns all consumer groups with their committed offsets.
	Groups(ctx context.Context) ([]Group, error)
	// Members sets the Reads of groups that Groups has returned.
	Members(ctx context.Context, groups []Group) error
	// Access returns the ACLs and quotas.
	Access(ctx context.Context) (*Access, error)
	// Lanes divides cursors into groups that are read together. It sets Cursor.Err for those in no lane.
	Lanes(ctx context.Context, cursors []*Cursor) ([]Lane, error)
	Close()
}

// Selection selects topics by their names at the source.
type Selection struct {
	Includes, Excludes func(name string) bool
	Named              []string // the topics that are selected by name, or already copied
	Open               bool     // other topics may be selected too
	Promoted           bool     // some topics are promoted, so their pending messages matter
}

// Skipped returns the entry of a topic that is not selected.
func (s *Selection) Skipped(name string) mirrorapi.SkippedTopic {
	if s.Excludes(name) {
		return mirrorapi.SkippedTopic{Name: name, Reason: "excluded"}
	}
	return mirrorapi.SkippedTopic{Name: name, Reason: "not selected"}
}

// Selects reports whether a topic is included and not excluded.
func (s *Selection) Selects(name string) bool { return s.Includes(name) && !s.Excludes(name) }

// Catalog is the result of Source.Catalog.
type Catalog struct {
	ClusterID string                   // empty if the source has none
	Topics    []Topic                  // by name
	Skipped   []mirrorapi.SkippedTopic // all other topics
	Hidden    []string                 // those of Selection.Named that the user may not describe
	// Brokers and Clusters list, in order, the selected brokers and all clusters that a RocketMQ name server knows.
	Brokers, Clusters []string
	// Pending is the total of a RocketMQ source. Unattributed is the part of it whose topics are unknown.
	Pending      *mirrorapi.Pending
	Unattributed mirrorapi.Pending
	// Gaps names the parts of the source that could not be inspected.
	Gaps     []mirrorapi.Finding
	Warnings []string
}

// Unlisted stands, in the topics of a finding, for topics whose names are unknown. Such a finding concerns only the
// mirror as a whole.
const Unlisted = "*"

// DataConfigs are the topic configs that decide which records are accepted and kept. A copy gets their effective values
// as its own configs, so that the defaults of neither cluster matter.
var DataConfigs = []string{
	image.CleanupPolicy, image.RetentionMs, image.RetentionBytes, image.SegmentMs, image.SegmentBytes,
	image.DeleteRetentionMs, image.MinCompactionLagMs, image.MaxCompactionLagMs, image.DirtyRatio,
	image.MaxMessageBytes, image.CompressionType,
	image.TimestampType, image.TimestampBeforeMaxMs, image.TimestampAfterMaxMs,
}

// Topic is a topic of the source.
type Topic struct {
	Name       string // of the copy
	SourceName string
	ID         image.UUID // zero if the source has no topic ids
	Epoch      int32      // the highest leader epoch of its partitions
	Replicas   int
	Partitions []Partition // by broker and queue
	Configs    map[string]string
	Pending    mirrorapi.Pending
	// Unsupported, if set, says why the topic cannot be copied.
	Unsupported string
}

// Queue identifies a partition within a topic of the source. Broker is empty for Kafka.
type Queue struct {
	Broker string
	Number int32
}

// String formats the queue for reports.
func (q Queue) String() string {
	if q.Broker == "" {
		return fmt.Sprint(q.Number)
	}
	return fmt.Sprintf("%s/%d", q.Broker, q.Number)
}

// Partition is a queue with its offsets, which are -1 if it is unavailable.
type Partition struct {
	Queue
	Start, End int64
	// Oldest is the store time of a RocketMQ queue's first message in ms, or 0. ReadOnly is set if producers do not
	// select the queue.
	Oldest   int64
	ReadOnly bool
}

// Group is a consumer group of the source.
type Group struct {
	Name    string
	Offsets []Offset
	Share   bool              // it is a share group
	Configs map[string]string // to copy; nil if there are none
	// Defaults holds the values of a Kafka group's other configs. ConfigsErr says why its configs are unknown.
	Defaults   map[string]string
	ConfigsErr error
	Warning    string
	Denied     bool // the user may not describe the group
	// Reads lists the topics that the group's members consume, possibly with duplicates. Lookup is private to the
	// source, and tells Source.Members how to find them.
	Reads  []string
	Lookup string
}

// Offset is a committed offset.
type Offset struct {
	Topic    string // name at the source
	Queue    Queue
	Offset   int64
	Metadata string
	// Acknowledged counts the records from Offset on that a share group has acknowledged; -1 is unknown.
	Acknowledged int64
}

// Access is the result of Source.Access. HasACLs and HasQuotas are false if the source does not disclose them.
type Access struct {
	ACLs                     []image.ACL
	Quotas                   []image.Quota
	HasACLs, HasQuotas       bool
	DeniesACLs, DeniesQuotas bool // the user lacks the right to read them
	Warnings                 []string
}

// Cursor is a read position in a partition.
type Cursor struct {
	Topic   string
	TopicID image.UUID
	Queue   Queue
	Offset  int64
	// Epoch is the leader epoch of the batch before Offset, or -1. Timestamp is that of the record before Offset, or 0.
	// The first read of a lane uses them to detect that the source has replaced copied records.
	Epoch     int32
	Timestamp int64
	Err       error
}

// Lane is a group of cursors that one request reads.
type Lane struct {
	Cursors []*Cursor
	Bytes   int // the largest useful size of a read
	// Read reads about maxBytes from some of the lane's cursors, without moving them. It waits briefly if there are no
	// new records. After an error, also of one chunk, the affected cursors need a new lane.
	Read func(ctx context.Context, cursors []*Cursor, maxBytes int) ([]Chunk, error)
}

// Chunk is the result of a read for one cursor.
type Chunk struct {
	Cursor  *Cursor
	Batches []rocketcore.MirrorBatch
	// Next is the offset after the batches and any gap behind them, or 0 if the batches tell.
	Next int64
	// Start and End are the partition's offsets. If Start is beyond the cursor, there are no batches.
	Start, End int64
	// Produced is the offset after the last RocketMQ message that a producer has just sent, or 0 if the source has only
	// released delayed messages, retries and checked transactions.
	Produced int64
	// Oversized lists the offsets of the messages that are too large for this cluster to deliver.
	Oversized []int64
	Err       error
}

// BrokenError means that the copy of a partition cannot continue, now or later.
type BrokenError struct{ Reason string }

func (e *BrokenError) Error() string { return e.Reason }

// Brokenf returns a *BrokenError.
func Brokenf(format string, args ...any) error { return &BrokenError{fmt.Sprintf(format, args...)} }

// Truncated returns the error for a source that has lost the records from an offset on, which the copy has.
func Truncated(c *Cursor, from int64) error {
	return Brokenf("the source was truncated or recreated: it no longer has the copied offsets %d to %d", from,
		c.Offset-1)
}

// ErrRecreated means that the source's topic has another id than when it was first copied.
var ErrRecreated = Brokenf("the topic was deleted and recreated at the source")

// ErrDenied means that the mirror's user may not read a topic.
var ErrDenied = errors.New("the source denies Read on the topic")
