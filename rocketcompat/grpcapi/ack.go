package grpcapi

import (
	"context"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/deadletter"
)

// lease identifies a message that is in flight to a consumer.
type lease struct{ group, topic, handle string }

// maxHandle exceeds the length of any receipt handle that a node issues.
const maxHandle = 512

// AckMessage acknowledges consumed messages (class AckMessageActivity).
func (s *messaging) AckMessage(ctx context.Context, r *v2.AckMessageRequest) (*v2.AckMessageResponse, error) {
	c, err := s.server.client(ctx)
	if err == nil {
		err = c.resolveSubscription(ctx, r.GetTopic(), r.GetGroup())
	}
	if err == nil && len(r.GetEntries()) == 0 {
		err = reject(v2.Code_BAD_REQUEST, "the request contains no entries")
	}
	if err != nil {
		return &v2.AckMessageResponse{Status: statusOf(err)}, nil
	}
	response := &v2.AckMessageResponse{}
	for _, e := range r.GetEntries() {
		response.Entries = append(response.Entries,
			&v2.AckMessageResultEntry{MessageId: e.GetMessageId(), ReceiptHandle: e.GetReceiptHandle()})
	}
	each(response.Entries, func(e *v2.AckMessageResultEntry) {
		e.Status = statusOf(c.ack(ctx, &lease{nameOf(r.GetGroup()), nameOf(r.GetTopic()), e.ReceiptHandle}))
	})
	for _, e := range response.Entries {
		response.Status = combineStatus(response.Status, e.Status)
	}
	return response, nil
}

// ChangeInvisibleDuration extends a lease, or delays redelivery after a failure. The handle does not change.
func (s *messaging) ChangeInvisibleDuration(
	ctx context.Context, r *v2.ChangeInvisibleDurationRequest,
) (*v2.ChangeInvisibleDurationResponse, error) {
	c, err := s.server.client(ctx)
	if err == nil {
		err = c.resolveSubscription(ctx, r.GetTopic(), r.GetGroup())
	}
	lasts := r.GetInvisibleDuration().AsDuration()
	if err == nil && (lasts < 0 || lasts > longestInvisible) {
		err = reject(v2.Code_ILLEGAL_INVISIBLE_TIME, "the invisible duration must be between 0 and %v, not %v",
			longestInvisible, lasts)
	}
	if err == nil {
		if e, remote := c.stopRenewal(r.GetReceiptHandle()); remote {
			s.server.announce(ctx, e) // a later renewal would overwrite the change
		}
		err = c.setInvisible(ctx, &lease{nameOf(r.GetGroup()), nameOf(r.GetTopic()), r.GetReceiptHandle()}, lasts)
	}
	return &v2.ChangeInvisibleDurationResponse{Status: statusOf(err), ReceiptHandle: r.GetReceiptHandle()}, nil
}

// ForwardMessageToDeadLetterQueue moves a message to its group's dead-letter topic (class ForwardMessageToDLQActivity).
func (s *messaging) ForwardMessageToDeadLetterQueue(
	ctx context.Context, r *v2.ForwardMessageToDeadLetterQueueRequest,
) (*v2.ForwardMessageToDeadLetterQueueResponse, error) {
	c, err := s.server.client(ctx)
	if err == nil {
		err = c.resolveSubscription(ctx, r.GetTopic(), r.GetGroup())
	}
	if err == nil {
		err = c.deadLetter(ctx, &lease{nameOf(r.GetGroup()), nameOf(r.GetTopic()), r.GetReceiptHandle()})
	}
	return &v2.ForwardMessageToDeadLetterQueueResponse{Status: statusOf(err)}, nil
}

// ackOf returns the acknowledgement of a leased message.
func (c *client) ackOf(l *lease) (*consume.Ack, error) {
	h, err := rocketfmt.ParsePopHandle(l.handle)
	if err != nil {
		return nil, reject(v2.Code_INVALID_RECEIPT_HANDLE, "%v", err)
	}
	return &consume.Ack{QueueRef: c.ref(l.topic, h.Broker, h.QueueID), Group: l.group, Handle: h,
		Offsets: []int64{h.Offset}}, nil
}

func (c *client) ack(ctx context.Context, l *lease) error {
	a, err := c.ackOf(l)
	if err == nil {
		_, err = onLeader(ctx, c.server, c.server.service.Acknowledge.Do, a)
	}
	// Clients retry a failed acknowledgement, but the lease must not outlast one that gives up.
	if e, remote := c.stopRenewal(l.handle); remote {
		c.server.announceLater(e)
	}
	return err
}

// stopRenewal ends the automatic renewal of a lease. If another node may be renewing it, it returns the event for the
// other nodes and true.
func (c *client) stopRenewal(handle string) (e event, remote bool) {
	if c.session != nil && c.session.renewals.stop(handle) || len(handle) > maxHandle {
		return e, false
	}
	h, err := rocketfmt.ParsePopHandle(handle)
	return event{Key: c.key(), Settled: handle, at: time.Now()},
		err == nil && h.InvisibleMillis == renewedFor.Milliseconds()
}

// setInvisible makes a message invisible for the given duration from now.
func (c *client) setInvisible(ctx context.Context, l *lease, lasts time.Duration) error {
	a, err := c.ackOf(l)
	if err == nil {
		a.Extend, a.Invisible = true, lasts
		_, err = onLeader(ctx, c.server, c.server.service.Acknowledge.Do, a)
	}
	return err
}

// deadLetter stores the dead letter before it acknowledges the message. A failure in between causes a redelivery, and
// the dead letter is stored only once.
func (c *client) deadLetter(ctx context.Context, l *lease) error {
	a, err := c.ackOf(l)
	if err != nil {
		return err
	}
	b := &deadletter.SendBack{QueueRef: a.QueueRef, Group: l.group, Position: a.Handle.Position, Level: -1}
	if a.Handle.Retry == rocketfmt.PopNormal {
		b.Offset = new(message.Offset(a.Handle.Offset))
	}
	if _, err := onLeader(ctx, c.server, c.server.service.SendBack.Do, b); err != nil {
		return err
	}
	return c.ack(ctx, l)
}
