package consume

import (
	"context"
	"time"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// GroupOffset is a request for a group's committed offset in a queue, or to commit one.
type GroupOffset struct {
	route.QueueRef
	Group string
	// Offset is the offset to commit. Routine marks a commit by a member rather than an operator; such a commit cannot
	// lower the offset while other members use POP.
	Offset  int64
	Routine bool
	// ZeroIfNone lets a group without a committed offset start at offset 0 of a young queue
	// (ConsumerManageProcessor.queryConsumerOffset).
	ZeroIfNone bool
}

// Committed returns a group's committed offset in a queue, or the start of an added queue. If there is neither, the
// error is of kind NotFound, and the client uses its configured start position.
func (s *Service) Committed(ctx context.Context, r *GroupOffset) (int64, error) {
	if err := route.CheckGroup(r.Group); err != nil {
		return 0, err
	}
	at, err := s.router.Find(s.env.Image(), &r.QueueRef)
	if isUnknown(err) {
		err = fault.New(fault.NotFound,
			"group %q has no committed offset in queue %d of topic %q: the queue does not exist",
			r.Group, r.QueueID, fault.Clip(r.Topic.Name))
	}
	if err != nil {
		return 0, err
	}
	store, err := s.offsets.Of(r.Group)
	if err != nil {
		return 0, err
	}
	s.leases.CommitAcknowledged(&at, r.Group)
	had, err := store.One(ctx, r.Group, at.Queue)
	if err != nil {
		return 0, err
	}
	if had != nil && !had.Added && had.Offset >= 0 { // Kafka's clients may commit -1 for "none"
		return had.Offset, nil
	}
	b, err := at.Store.Bounds(at.Queue)
	if had != nil && had.Added {
		return int64(b.Start), at.Explain(err)
	}
	if err != nil || r.ZeroIfNone && s.startsAtZero(&at, r.Group, b) {
		return 0, at.Explain(err)
	}
	return 0, fault.New(fault.NotFound, "group %q has no committed offset in queue %d of topic %q", r.Group, r.QueueID,
		at.Topic.Name)
}

// startsAtZero reports whether a new group reads a queue from its start, regardless of the client's setting.
func (s *Service) startsAtZero(at *route.Queue, group string, b rocketcore.Bounds) bool {
	return route.GroupSettings(s.env.Image(), group, at.Home().Name).FromMin && b.Start == 0 &&
		b.Bytes <= s.env.Options().YoungQueueBytes
}

// Commit commits a group's offset in a queue. The offset may be lower than the previous one, which is how clients reset
// it. It is stored in a batch within a second, or immediately by Flush. The call does not block, so a client's commits
// are applied in arrival order.
func (s *Service) Commit(r *GroupOffset) error {
	if r.Offset < 0 {
		return fault.New(fault.Invalid, "offset %d is negative", r.Offset)
	}
	if err := route.CheckGroup(r.Group); err != nil {
		return err
	}
	at, err := s.router.Find(s.env.Image(), &r.QueueRef)
	if err != nil {
		return err
	}
	rewind := !r.Routine || !s.leases.FollowsLeases(&at, r.Group, r.Offset)
	return s.leases.CommitPulled(&at, r.Group, r.Offset, rewind)
}

// commitWait is the timeout of a synchronous commit. Clients time out after three to five seconds.
const commitWait = 5 * time.Second

// Flush waits until all offsets passed to Commit for a group are stored. A disconnect does not cancel it, because a
// consumer commits its final offsets just before closing its connection.
func (s *Service) Flush(ctx context.Context, group string) error {
	store, err := s.offsets.Of(group)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitWait)
	defer cancel()
	return store.Flush(ctx)
}

// Boundary selects an offset of a queue.
type Boundary uint8

// Boundaries. Times are store times.
const (
	Start      Boundary = iota // the first retained message
	End                        // after the last message, including all that were acknowledged before the call
	AtOrAfter                  // the first message stored at or after a time, or End
	AtOrBefore                 // the last message stored at or before a time, or Start
)

// Seek is a request for an offset of a queue.
type Seek struct {
	route.QueueRef
	Boundary Boundary
	Time     int64 // ms
}

// Seek returns an offset of a queue. Unknown topics and queues count as empty, as in Apache RocketMQ's store.
func (s *Service) Seek(ctx context.Context, r *Seek) (int64, error) {
	at, err := s.router.Find(s.env.Image(), &r.QueueRef)
	var offset message.Offset
	if err == nil {
		offset, err = seek(ctx, &at, r)
		err = at.Explain(err)
	}
	if isUnknown(err) {
		return 0, nil
	}
	return int64(offset), err
}

func seek(ctx context.Context, at *route.Queue, r *Seek) (offset message.Offset, err error) {
	switch r.Boundary {
	case End:
		err = at.Store.Barrier(ctx)
	case AtOrAfter:
		offset, _, err = at.Store.Search().OffsetAtStoreTime(ctx, at.Queue, r.Time)
		return offset, err
	case AtOrBefore:
		offset, _, err = at.Store.Search().OffsetAtStoreTime(ctx, at.Queue, r.Time+1)
	}
	if err != nil {
		return 0, err
	}
	b, err := at.Store.Bounds(at.Queue)
	if r.Boundary == End {
		return b.Stable, err
	}
	return max(offset-1, b.Start), err
}

// isUnknown reports whether an error of Find means that the topic or the queue does not exist.
func isUnknown(err error) bool {
	kind := fault.KindOf(err)
	return kind == fault.UnknownTopic || kind == fault.Invalid
}
