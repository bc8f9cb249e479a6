package consume

import (
	"context"
	"errors"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Ack acknowledges messages that one pop delivered from a queue or, with Extend, changes their leases.
type Ack struct {
	route.QueueRef
	Group   string
	Handle  rocketfmt.PopHandle // identifies the pop
	Offsets []int64
	// Extend makes the messages invisible for Invisible from now, to keep them or to delay their redelivery.
	Extend    bool
	Invisible time.Duration
	// Undelivered, with Extend, returns messages that never reached the consumer: they are available immediately, and
	// the delivery is not counted. Older leaders ignore it.
	Undelivered bool
	// Abandoned marks a release by the node itself. It needs no authorization, which the consumer may have lost.
	Abandoned bool
	// Redirected means that the queue is named by its current address, and not by the one in the handle.
	Redirected bool `json:",omitempty"`

	retried bool
}

// Acknowledge applies an acknowledgement. Duplicate acknowledgements are not errors.
func (s *Service) Acknowledge(ctx context.Context, a *Ack) error {
	if err := route.CheckGroup(a.Group); err != nil {
		return err
	}
	// Some clients name the retry topic; others indicate it only in the handle.
	img, ref := s.Image(), a.QueueRef
	if topic, named := route.PopRetryOrigin(a.Group, a.Topic.Name); named || a.Handle.Retry == rocketfmt.PopRetryV1 ||
		a.Handle.Retry == rocketfmt.PopRetryV2 {
		ref.Topic = route.ResolvePopRetry(img, a.Group, s.Resolve(img, topic), a.Handle.Retry)
	}
	if t := ref.Topic.Topic; t != nil && t.MoveEpoch > 0 && !a.Redirected {
		if moved, err := s.redirectAck(ctx, img, a, ref); moved || err != nil {
			return err
		}
	}
	at, err := s.Find(img, &ref)
	if err != nil || len(a.Offsets) == 0 {
		return err
	}
	b, err := at.Store.Bounds(at.Queue)
	if err != nil {
		return err
	}
	if first := message.Offset(a.Offsets[0]); len(a.Offsets) == 1 && (first < b.Start || first >= b.End) {
		return fault.New(fault.NotLeased, "queue %d of topic %q has offsets %d to %d; there is no message at offset %d",
			a.QueueID, at.Topic.Name, b.Start, b.End-1, first)
	}
	items := make([]rocketcore.Acknowledgement, len(a.Offsets))
	for i, offset := range a.Offsets {
		items[i] = rocketcore.Acknowledgement{Offset: message.Offset(offset), Holder: holderOf(&a.Handle),
			Do: rocketcore.Accept}
		if a.Extend && a.Undelivered {
			items[i].Do = rocketcore.Return
		} else if a.Extend {
			items[i].Do, items[i].For = rocketcore.Extend, a.Invisible.Milliseconds()
		}
	}
	errs, _, err := at.Store.Acknowledge(ctx, a.Group, at.Queue, items)
	if errors.Is(err, rocketcore.ErrMoving) && !a.retried {
		route.AwaitHandover(ctx, at.Store, at.Queue)
		again := *a
		again.Topic, again.retried = s.Resolve(s.Image(), a.Topic.Name), true
		return s.Acknowledge(ctx, &again)
	}
	switch {
	case errors.Is(err, rocketcore.ErrNotLeased):
		errs = []error{err}
	case err != nil:
		return err
	default:
		s.leases.CommitAcknowledged(&at, a.Group)
	}
	for i, err := range errs {
		if errors.Is(err, rocketcore.ErrNotLeased) || err != nil && a.Extend {
			return fault.New(fault.NotLeased,
				"the lease on the message at offset %d of queue %d of topic %q has expired; "+
					"the message may have been delivered to another consumer", a.Offsets[i], a.QueueID, at.Topic.Name)
		}
	}
	return nil
}

// redirectAck passes an acknowledgement on if a move has changed the address of its partition since the pop. ref is the
// queue that the handle names.
func (s *Service) redirectAck(ctx context.Context, img *image.Image, a *Ack, ref route.QueueRef) (bool, error) {
	shard, err := s.Shard(img, ref.Caller.Endpoint, ref.Broker)
	if err != nil {
		return false, err
	}
	number, moved, err := route.PartitionAt(ref.Topic.Topic, shard, ref.QueueID, a.Handle.PopTime)
	if !moved {
		return false, err
	}
	redirected := *a
	redirected.Redirected, redirected.Partition = true, nil
	s.Readdress(img, &redirected.QueueRef, ref.Topic.Topic, number)
	return true, s.RedirectAck(ctx, &redirected)
}
