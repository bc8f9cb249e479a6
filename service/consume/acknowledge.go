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
}

// Acknowledge applies an acknowledgement. Duplicate acknowledgements are not errors.
func (s *Service) Acknowledge(ctx context.Context, a *Ack) error {
	if err := route.CheckGroup(a.Group); err != nil {
		return err
	}
	img := s.env.Image()
	at, err := s.router.Find(img, s.queueOf(img, a))
	if err != nil || len(a.Offsets) == 0 {
		return err
	}
	if at.ReaddressedSince(img, a.Handle.PopTime) {
		return fault.New(fault.NotLeased, "the receipt handle is older than the move of a partition that changed "+
			"queue %d of topic %q; the message will be delivered again", a.QueueID, at.Topic.Name)
	}
	b, err := at.Store.Bounds(at.Queue)
	if err != nil {
		return at.Explain(err)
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
	errs, _, err := at.Store.Leases().Acknowledge(ctx, a.Group, at.Queue, items)
	switch {
	case errors.Is(err, rocketcore.ErrNotLeased):
		errs = []error{err}
	case err != nil:
		return at.Explain(err)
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

// queueOf returns the queue of the acknowledged messages. Some clients name a retry topic; others indicate it only in
// the handle.
func (s *Service) queueOf(img *image.Image, a *Ack) *route.QueueRef {
	ref := a.QueueRef
	if topic, named := route.PopRetryOrigin(a.Group, a.Topic.Name); named || a.Handle.Retry == rocketfmt.PopRetryV1 ||
		a.Handle.Retry == rocketfmt.PopRetryV2 {
		ref.Topic = route.ResolvePopRetry(img, a.Group, s.router.Resolve(img, topic), a.Handle.Retry)
	}
	return &ref
}

// RelayOfAck is route.Router.RelayOf for an acknowledgement.
func (s *Service) RelayOfAck(a *Ack) *route.Relay {
	ref := s.queueOf(s.env.Image(), a)
	relay := s.router.RelayOf(ref)
	a.Target = ref.Target
	return relay
}
