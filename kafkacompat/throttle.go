package kafkacompat

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
)

// A client that exceeds its quota gets an immediate response with a throttle time. Most clients honor it; to enforce
// it, the node also stops reading from the connection for that time (KIP-219). A debt belongs to the client, so a new
// connection waits for it too.

// throttled adds quota enforcement to each handler of an API table.
func (f *Front) throttled(apis []kafka.API) []kafka.API {
	for i := range apis {
		apis[i].Handle = f.throttle(apis[i].Handle)
	}
	return apis
}

func (f *Front) throttle(handle kafka.Handler) kafka.Handler {
	return func(r *kafka.Request) kafka.Reply {
		meter := f.meterOf(r)
		if meter == nil {
			return handle(r)
		}
		debt, produced := meter.Debt(controller.RequestPercentage), 0
		if req, ok := r.Body.(*kmsg.ProduceRequest); ok {
			debt = max(debt, meter.Debt(controller.ProducerByteRate))
			produced = recordBytes(req)
		}
		rejectsSince, mutates := quotaErrorSince[kmsg.Key(r.Key)]
		// Metadata reports a topic that was not auto-created as unknown, and the client asks again.
		meter.RejectMutations = r.Version >= rejectsSince
		if !meter.RejectMutations {
			debt = max(debt, meter.Debt(controller.MutationRate))
		}
		r.Hold(debt)
		meter.Produced(produced)
		began := time.Now()
		reply := handle(r)
		meter.Worked(r.Decoding + time.Since(began))
		r.Conn.Pause(meter.Throttle())
		r.Encoded = meter.Worked
		return reply.Instead(func(ctx context.Context) (response kafka.Response, err error) {
			meter.Run(ctx, func(ctx context.Context) { response, err = reply.Await(ctx) })
			wait := meter.Throttle()
			if mutates {
				wait = max(wait, meter.MutationThrottle())
			}
			if read, ok := response.(interface{ readThrottle() time.Duration }); ok {
				wait = max(wait, read.readThrottle())
			}
			r.Conn.Pause(wait)
			if throttled, ok := response.(interface{ SetThrottle(ms int32) }); ok && wait > 0 {
				throttled.SetThrottle(int32((wait + time.Millisecond - 1).Milliseconds()))
			}
			return response, err
		})
	}
}

// quotaErrorSince has the requests that change topics, with their first version that supports
// THROTTLING_QUOTA_EXCEEDED.
var quotaErrorSince = map[kmsg.Key]int16{kmsg.CreateTopics: 6, kmsg.DeleteTopics: 5, kmsg.CreatePartitions: 3}

// meterOf returns nil if no quota applies to a request.
func (f *Front) meterOf(r *kafka.Request) *access.Meter {
	if !f.svc.Image().HasQuotas() {
		return nil
	}
	caller := callerOf(r)
	return f.svc.Guard.KafkaMeter(&caller)
}

// budgetOf returns the quota budget of a fetch. Like callerOf, it must run on the goroutine that reads requests.
func (f *Front) budgetOf(r *kafka.Request) *access.Budget {
	if !f.svc.Image().HasQuotas() {
		return nil
	}
	caller := callerOf(r)
	return f.svc.Guard.KafkaBudget(&caller)
}

func recordBytes(r *kmsg.ProduceRequest) (bytes int) {
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			bytes += len(r.Topics[i].Partitions[j].Records)
		}
	}
	return bytes
}

// admit charges a read's batches to the quota, and removes those that it does not allow. It also moves Next back, or
// stamp would take them for compacted and advance the consumer past them.
func (x *fetch) admit(got *rocketcore.ReadResult, from message.Offset) {
	for i := range got.Batches {
		if !x.budget.Take(len(got.Batches[i].Batch)) {
			x.urgent = true
			got.Batches = got.Batches[:i]
			got.Next = from
			return
		}
		from = got.Batches[i].End()
	}
}

func (x *fetch) readThrottle() time.Duration      { return x.budget.Throttle() }
func (x *shareFetch) readThrottle() time.Duration { return x.budget.Throttle() }

// SetThrottle sets the response's throttle time.
func (x *fetch) SetThrottle(ms int32) { x.throttled = ms }
