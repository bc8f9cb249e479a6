package kafkacompat

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// DeleteTopics, v1-v6: deletes each topic independently, and responds when the topics are removed from the metadata.
//
// v3 TOPIC_DELETION_DISABLED; v4 flexible; v5 error messages; v6 by name or by id.

func (f *Front) deleteTopics(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.DeleteTopicsRequest)
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		ctx, cancel := context.WithTimeout(ctx, f.timeout(req.TimeoutMillis))
		defer cancel()
		asked := topicsToDelete(req)
		answers := make([]kmsg.DeleteTopicsResponseTopic, len(asked))
		var refs []controller.TopicRef
		var place []int // response index of each entry in refs
		again := repeated(asked)
		for i, t := range asked {
			answers[i] = kmsg.NewDeleteTopicsResponseTopic()
			answers[i].Topic, answers[i].TopicID = t.Topic, t.TopicID
			ref, err := f.refToDelete(req.Version, len(asked), t)
			if again[topicKey(t)] {
				err = faultf(invalidRequest, "duplicate topic in request")
			}
			if err != nil {
				answers[i].ErrorCode, answers[i].ErrorMessage = codeOf(err), sentence(err)
				continue
			}
			refs, place = append(refs, ref), append(place, i)
		}
		if len(refs) > 0 {
			result, err := controller.Propose(ctx, f.node, &controller.DeleteTopics{Topics: refs})
			for i, at := range place {
				if err == nil {
					answerDeleted(&answers[at], &result.Topics[i])
				} else {
					answers[at].ErrorCode, answers[at].ErrorMessage = codeOf(err), sentence(err)
				}
			}
		}
		resp := kmsg.NewPtrDeleteTopicsResponse()
		resp.Topics = answers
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

// duplicateTopics returns the topics that appear more than once in a request. They are not deleted.
func repeated(topics []kmsg.DeleteTopicsRequestTopic) map[string]bool {
	seen, again := map[string]bool{}, map[string]bool{}
	for _, t := range topics {
		key := topicKey(t)
		again[key] = again[key] || seen[key]
		seen[key] = true
	}
	return again
}

func (f *Front) refToDelete(version int16, asked int, t kmsg.DeleteTopicsRequestTopic) (controller.TopicRef, error) {
	byID := t.TopicID != (image.UUID{})
	switch {
	case f.options().NoDeleteTopics && version >= 3:
		return controller.TopicRef{}, faultf(topicDeletionDisabled, "topic deletion is disabled (delete.topic.enable)")
	case f.options().NoDeleteTopics:
		return controller.TopicRef{}, faultf(invalidRequest, "topic deletion is disabled (delete.topic.enable)")
	case asked > controller.MaxTopicsPerCommand:
		return controller.TopicRef{}, faultf(invalidRequest, "request has %d topics, the limit is %d", asked, controller.MaxTopicsPerCommand)
	case byID == (t.Topic != nil):
		return controller.TopicRef{}, faultf(invalidRequest, "specify either the topic name or the topic id")
	case byID:
		if topic, ok := f.node.Image().TopicByID(t.TopicID); ok && keptByNode(topic.Name) != nil {
			return controller.TopicRef{}, keptByNode(topic.Name)
		}
		return controller.TopicRef{ID: t.TopicID}, nil
	}
	// Accept only the topic's Kafka name; the controller would also accept its RocketMQ alias.
	topic, err := f.topicNamed(f.node.Image(), *t.Topic)
	if err != nil {
		return controller.TopicRef{}, err
	}
	return controller.TopicRef{Name: topic.Name}, keptByNode(topic.Name)
}

// setTopicDeleteResult sets the result in a response entry and, on success, the topic's id and name.
func answerDeleted(out *kmsg.DeleteTopicsResponseTopic, t *controller.DeletedTopic) {
	out.ErrorCode, out.ErrorMessage = codeOf(t.Err), sentence(t.Err)
	if t.Err == nil {
		out.TopicID = t.ID
		if out.Topic == nil {
			out.Topic = &t.Name
		}
	}
}
