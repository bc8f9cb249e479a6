package kafkacompat

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// CreatePartitions, v0-v3 (KIP-195): adds partitions to each topic independently, and responds when they accept
// appends.
//
// v2 flexible; v1 and v3 change only throttling. The response has an entry for every requested topic.

func (f *Front) createPartitions(r *kafka.Request) kafka.Reply {
	req, caller := r.Body.(*kmsg.CreatePartitionsRequest), callerOf(r)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		ctx, cancel := context.WithTimeout(ctx, f.timeout(req.TimeoutMillis))
		defer cancel()
		resp := kmsg.NewPtrCreatePartitionsResponse()
		resp.Topics = make([]kmsg.CreatePartitionsResponseTopic, len(req.Topics))
		img := f.svc.Image()
		cmd := &controller.GrowTopics{ValidateOnly: req.ValidateOnly}
		var indexes []int // response index of each topic in the command
		setResult := func(i int, err error) {
			resp.Topics[i].ErrorCode = codeOf(err)
			resp.Topics[i].ErrorMessage = errorMessage(err)
		}
		for i := range req.Topics {
			requested := &req.Topics[i]
			resp.Topics[i].Topic = requested.Topic
			topic, err := f.topicFor(&caller, img, requested.Topic)
			if err == nil {
				err = checkNotInternal(topic.Name)
			}
			err = cmp.Or(checkCount(len(req.Topics), controller.MaxTopicsPerCommand, "topics"), err)
			if err == nil && int(requested.Count) > len(topic.Queues) {
				err = f.svc.Ordering.BeforeGrowth(ctx, topic, req.ValidateOnly)
			}
			if err != nil {
				setResult(i, err)
				continue
			}
			growth := controller.Growth{
				Name: topic.Name, Queues: requested.Count, Assigned: requested.Assignment != nil,
			}
			for n, a := range requested.Assignment {
				growth.Assignments = append(growth.Assignments, controller.Assignment{
					Partition: int32(len(topic.Queues) + n), Replicas: convertIDs[image.NodeID](a.Replicas),
				})
			}
			cmd.Topics = append(cmd.Topics, growth)
			indexes = append(indexes, i)
		}
		if len(indexes) > 0 {
			result, err := controller.Propose(ctx, f.svc, cmd)
			for n, i := range indexes {
				setResult(i, err)
				if err == nil {
					setResult(i, result.Topics[n].Err)
				}
			}
		}
		return resp, nil
	})
}
