package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/service/route"
)

// DeleteTopics, v1-v6: deletes each topic independently, and responds when the topics are removed from the metadata.
//
// v3 TOPIC_DELETION_DISABLED; v4 flexible; v5 error messages; v6 by name or by id.

func (f *Front) deleteTopics(r *kafka.Request) kafka.Reply {
	req, caller := r.Body.(*kmsg.DeleteTopicsRequest), callerOf(r)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		ctx, cancel := context.WithTimeout(ctx, f.timeout(req.TimeoutMillis))
		defer cancel()
		requested := topicsToDelete(req)
		results := make([]kmsg.DeleteTopicsResponseTopic, len(requested))
		var refs []controller.TopicRef
		var indexes []int // response index of each entry in refs
		counts := map[string]int{}
		for _, t := range requested {
			counts[topicKey(t)]++
		}
		for i, t := range requested {
			results[i] = kmsg.NewDeleteTopicsResponseTopic()
			results[i].Topic, results[i].TopicID = t.Topic, t.TopicID
			ref, err := f.refToDelete(&caller, req.Version, len(requested), t)
			if counts[topicKey(t)] > 1 { // none of the duplicates is deleted
				err = faultf(invalidRequest, "duplicate topic in request")
			}
			if err != nil {
				results[i].ErrorCode = codeOf(err)
				results[i].ErrorMessage = errorMessage(err)
				continue
			}
			refs, indexes = append(refs, ref), append(indexes, i)
		}
		if len(refs) > 0 {
			result, err := controller.Propose(ctx, f.svc, &controller.DeleteTopics{Topics: refs})
			for i, at := range indexes {
				if err == nil {
					setTopicDeleteResult(&results[at], &result.Topics[i])
				} else {
					results[at].ErrorCode = codeOf(err)
					results[at].ErrorMessage = errorMessage(err)
				}
			}
		}
		resp := kmsg.NewPtrDeleteTopicsResponse()
		resp.Topics = results
		return resp, nil
	})
}

// topicsToDelete converts both forms of the request to the v6 form.
func topicsToDelete(req *kmsg.DeleteTopicsRequest) []kmsg.DeleteTopicsRequestTopic {
	if req.Version >= 6 {
		return req.Topics
	}
	topics := make([]kmsg.DeleteTopicsRequestTopic, len(req.TopicNames))
	for i := range req.TopicNames {
		topics[i].Topic = &req.TopicNames[i]
	}
	return topics
}

// topicKey returns the name or id by which a request identifies a topic.
func topicKey(t kmsg.DeleteTopicsRequestTopic) string {
	if t.Topic != nil {
		return *t.Topic
	}
	return string(t.TopicID[:])
}

func (f *Front) refToDelete(
	c *route.Caller, version int16, requested int, t kmsg.DeleteTopicsRequestTopic,
) (controller.TopicRef, error) {
	byID := t.TopicID != (image.UUID{})
	switch {
	case f.options().NoDeleteTopics && version >= 3:
		return controller.TopicRef{}, faultf(topicDeletionDisabled, "topic deletion is disabled (delete.topic.enable)")
	case f.options().NoDeleteTopics:
		return controller.TopicRef{}, faultf(invalidRequest, "topic deletion is disabled (delete.topic.enable)")
	case requested > controller.MaxTopicsPerCommand:
		return controller.TopicRef{}, checkCount(requested, controller.MaxTopicsPerCommand, "topics")
	case byID == (t.Topic != nil):
		return controller.TopicRef{}, faultf(invalidRequest, "specify either the topic name or the topic id")
	case byID:
		if topic, err := topicWithID(f.svc.Image(), t.TopicID); err == nil && checkNotInternal(topic.Name) != nil {
			return controller.TopicRef{}, checkNotInternal(topic.Name)
		}
		return controller.TopicRef{ID: t.TopicID}, nil
	}
	// Accept only the topic's Kafka name; the controller would also accept its RocketMQ alias.
	topic, err := f.topicFor(c, f.svc.Image(), *t.Topic)
	if err != nil {
		return controller.TopicRef{}, err
	}
	return controller.TopicRef{Name: topic.Name}, checkNotInternal(topic.Name)
}

// setTopicDeleteResult sets the result in a response entry and, on success, the topic's id and name.
func setTopicDeleteResult(out *kmsg.DeleteTopicsResponseTopic, t *controller.DeletedTopic) {
	out.ErrorCode = codeOf(t.Err)
	out.ErrorMessage = errorMessage(t.Err)
	if t.Err == nil {
		out.TopicID = t.ID
		if out.Topic == nil {
			out.Topic = &t.Name
		}
	}
}
