package rocketcompat

import (
	"context"
	"math/bits"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/fault"
)

// decodeAck reads the fields that name a popped message.
func decodeAck(r *handler.Request, fields *remoting.FieldReader) (a *consume.Ack, err error) {
	a = &consume.Ack{QueueRef: r.Queue(fields), Group: fields.String("consumerGroup")}
	info := fields.String("extraInfo")
	a.Offsets = []int64{fields.Int64("offset")}
	if fields.Err() != nil {
		return nil, fields.Err()
	}
	a.Handle, err = rocketfmt.ParsePopHandle(info)
	return a, err
}

// acknowledge applies an acknowledgement where its partition is stored. A batch can have several such places.
func acknowledge(ctx context.Context, r *handler.Request, a *consume.Ack) error {
	_, err := r.Node.Acknowledge.Dispatch(a)(ctx)
	return err
}

// ackMessage serves ACK_MESSAGE (class AckMessageProcessor).
func ackMessage(ctx context.Context, r *handler.Request) *remoting.Command {
	a, err := decodeAck(r, r.Reader())
	if err != nil {
		return r.Fail(err)
	}
	return r.Done(acknowledge(ctx, r, a))
}

// maxAckBits limits the messages in one entry of a batch acknowledgement. A pop delivers at most 32 per queue.
const maxAckBits = 1 << 16

// ackMessages serves BATCH_ACK_MESSAGE. As in Apache RocketMQ, a message whose lease is lost is not an error.
func ackMessages(ctx context.Context, r *handler.Request) *remoting.Command {
	var batch remoting.BatchAck
	if err := remoting.DecodeBody(r.Body, &batch); err != nil {
		return r.Fail(err)
	}
	if len(batch.Acks) == 0 {
		return r.Fail(fault.New(fault.NotLeased, "the request contains no acknowledgements"))
	}
	for i := range batch.Acks {
		e := &batch.Acks[i]
		if len(e.Bits)*8 > maxAckBits {
			return r.Fail(fault.New(fault.Invalid, "%d messages in one acknowledgement; the limit is %d",
				len(e.Bits)*8, maxAckBits))
		}
		a := &consume.Ack{
			QueueRef: r.Ref(e.Topic, batch.Broker, e.QueueID), Group: e.Group,
			Handle: rocketfmt.PopHandle{PopTime: e.PopTime, ReviveQueue: e.ReviveQueue, Retry: e.Retry},
		}
		for n, set := range e.Bits {
			for ; set != 0; set &= set - 1 {
				a.Offsets = append(a.Offsets, e.StartOffset+int64(8*n+bits.TrailingZeros8(set)))
			}
		}
		if len(a.Offsets) == 0 {
			continue
		}
		if err := acknowledge(ctx, r, a); err != nil && fault.KindOf(err) != fault.NotLeased {
			return r.Fail(err)
		}
	}
	return r.OK()
}

// changeInvisibleTime serves CHANGE_MESSAGE_INVISIBLETIME (class ChangeInvisibleTimeProcessor). A consumer uses it to
// extend a lease, or to delay redelivery after a failure. The handle does not change.
func changeInvisibleTime(ctx context.Context, r *handler.Request) *remoting.Command {
	fields := r.Reader()
	invisible := fields.Int64("invisibleTime")
	a, err := decodeAck(r, fields)
	if err != nil {
		return r.Fail(err)
	}
	if invisible < 0 {
		return r.Fail(fault.New(fault.Invalid, "invalid invisible time: %d ms", invisible))
	}
	a.Extend, a.Invisible = true, handler.Milliseconds(invisible)
	if err := acknowledge(ctx, r, a); err != nil {
		return r.Fail(err)
	}
	until := r.Node.Now().Add(a.Invisible).UnixMilli()
	return r.OK().IntField("popTime", a.Handle.PopTime).IntField("invisibleTime", max(until-a.Handle.PopTime, 0)).
		IntField("reviveQid", int64(a.Handle.ReviveQueue))
}
