package group

import (
	"context"

	"github.com/duolog/duolog/rocketcore/message"
)

// Storage is a Host's view of the shard that stores its groups. All methods are safe for concurrent use; those without
// a context are fast.
type Storage interface {
	// Leadership returns the term in which this node leads the shard, or false if it is not the leader.
	Leadership() (term uint64, leads bool)
	// Lead calls f for each term in which this node leads the shard, with a context that is canceled when that
	// leadership ends. It returns when ctx is done.
	Lead(ctx context.Context, f func(ctx context.Context, term uint64))
	// Barrier returns when all committed entries have been applied locally.
	Barrier(ctx context.Context) error
	// Records yields the group records.
	Records(yield func(group string, record []byte) error) error
	// Pending yields the records of pending transactional offsets.
	Pending(yield func(group string, producerID int64, record []byte) error) error
	// Members yields the member records of consumer groups.
	Members(yield func(group, member string, record []byte) error) error
	// Locks yields the queue lock records.
	Locks(yield func(group string, record []byte) error) error
	// Store applies the steps atomically and in order, and returns when the outcome is known or ctx is done. If the
	// shard's term has changed, nothing is stored and the error is ErrNotCoordinator.
	Store(ctx context.Context, term uint64, steps []Step) error

	// Flush stores the offsets that were committed without acknowledgement.
	Flush(ctx context.Context) error
	// Progress returns a group's offset in a queue.
	Progress(group string, q message.Queue) (Progress, bool)
	// GroupOffsets returns all of a group's offsets.
	GroupOffsets(group string) []Progress
	// HasOffsets reports whether a group has offsets.
	HasOffsets(group string) bool
	// Groups lists the groups that have offsets.
	Groups() []string
}

// Progress is a committed offset.
type Progress struct {
	Queue       message.Queue
	Offset      message.Offset // the next offset to consume
	LeaderEpoch int32          // as sent by the client; -1: unknown
	Metadata    string
	CommitTime  int64 // log time in ms
	Expires     int64 // Never, ByGroup, or a time in ms
}

// Step is one change that a Storage applies: a PutRecord, DeleteRecord, PutMember, DeleteMember, PutPending,
// DeletePending, PutLocks, DeleteLocks, PutProgress, ForgetProgress or ForgetGroup.
type Step interface{ bytes() int }

// PutRecord creates or replaces a group's record.
type PutRecord struct {
	Group  string
	Record []byte
}

// DeleteRecord deletes a group's record.
type DeleteRecord struct{ Group string }

// PutPending creates or replaces the record of a producer's pending transactional offsets.
type PutPending struct {
	Group      string
	ProducerID int64
	Record     []byte
}

// DeletePending deletes the record of a producer's pending transactional offsets.
type DeletePending struct {
	Group      string
	ProducerID int64
}

// PutLocks creates or replaces the record of a group's queue locks in one shard.
type PutLocks struct {
	Group  string
	Shard  int32
	Record []byte
}

// DeleteLocks deletes the record of a group's queue locks in one shard, if it exists.
type DeleteLocks struct {
	Group string
	Shard int32
}

// PutProgress stores an offset.
type PutProgress struct {
	Group    string
	Progress Progress
}

// ForgetProgress deletes an offset if its commit time equals Time.
type ForgetProgress struct {
	Group string
	Queue message.Queue
	Time  int64 // ms; 0 deletes unconditionally
}

// PutMember creates or replaces the record of a consumer group member.
type PutMember struct {
	Group string
	MemberRecord
}

// DeleteMember deletes a member's record.
type DeleteMember struct{ Group, Member string }

// ForgetGroup deletes all of a group's offsets.
type ForgetGroup struct{ Group string }

// stepCost is a step's fixed overhead in bytes.
const stepCost = 64

func (s PutRecord) bytes() int      { return stepCost + len(s.Group) + len(s.Record) }
func (s PutMember) bytes() int      { return stepCost + len(s.Group) + len(s.Member) + len(s.Record) }
func (s DeleteMember) bytes() int   { return stepCost + len(s.Group) + len(s.Member) }
func (s DeleteRecord) bytes() int   { return stepCost + len(s.Group) }
func (s PutPending) bytes() int     { return stepCost + len(s.Group) + len(s.Record) }
func (s DeletePending) bytes() int  { return stepCost + len(s.Group) }
func (s PutLocks) bytes() int       { return stepCost + len(s.Group) + len(s.Record) }
func (s DeleteLocks) bytes() int    { return stepCost + len(s.Group) }
func (s PutProgress) bytes() int    { return stepCost + len(s.Group) + len(s.Progress.Metadata) }
func (s ForgetProgress) bytes() int { return stepCost + len(s.Group) }
func (s ForgetGroup) bytes() int    { return stepCost + len(s.Group) }
