package kafkacompat

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// CreateTopics, v2-v7: creates each topic independently, and responds when they accept appends. Partitions may be
// assigned manually.
//
// v4 -1 selects the default partition count and replication factor (KIP-464); v5 flexible, configs in the response
// (KIP-525); v6 may be throttled; v7 topic ids. kraft/controller validates the topics when it applies the command.

func (f *Front) createTopics(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.CreateTopicsRequest)
	ctx, cancel := context.WithTimeout(ctx, f.timeout(req.TimeoutMillis))
	defer cancel()
	resp := kmsg.NewPtrCreateTopicsResponse()
	result, err := proposeUpTo(ctx, f, f.createCommand(req), len(req.Topics), controller.MaxTopicsPerCommand, "topics")
	for i := range req.Topics {
		switch {
		case err != nil:
			resp.Topics = append(resp.Topics, notCreated(req.Topics[i].Topic, err))
		case result.Topics[i].Err != nil:
			resp.Topics = append(resp.Topics, notCreated(req.Topics[i].Topic, result.Topics[i].Err))
		default:
			resp.Topics = append(resp.Topics, f.created(&result.Topics[i]))
		}
	}
	return resp, nil
}

func (f *Front) createCommand(req *kmsg.CreateTopicsRequest) *controller.CreateTopics {
	cmd := &controller.CreateTopics{Origin: image.ByKafka, Defaults: f.defaults(), ValidateOnly: req.ValidateOnly}
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := controller.NewTopic{
			Name: t.Topic, Queues: t.NumPartitions, Replicas: t.ReplicationFactor,
		}
		for _, a := range t.ReplicaAssignment {
			topic.Assignments = append(topic.Assignments,
				controller.Assignment{Partition: a.Partition, Replicas: convertIDs[image.NodeID](a.Replicas)})
		}
		for _, c := range t.Configs {
			topic.Configs = append(topic.Configs, controller.Config{Name: c.Name, Value: c.Value})
		}
		cmd.Topics = append(cmd.Topics, topic)
	}
	return cmd
}

func notCreated(name string, err error) kmsg.CreateTopicsResponseTopic {
	out := kmsg.NewCreateTopicsResponseTopic()
	out.Topic = name
	out.ErrorCode = codeOf(err)
	out.ErrorMessage = errorMessage(err)
	if errors.Is(err, controller.ErrTopicExists) {
		out.ErrorMessage = kmsg.StringPtr("Topic '" + name + "' already exists.") // Kafka's wording: scripts match it
	}
	out.NumPartitions, out.ReplicationFactor = -1, -1
	return out
}

func (f *Front) created(t *controller.CreatedTopic) kmsg.CreateTopicsResponseTopic {
	out := kmsg.NewCreateTopicsResponseTopic()
	out.Topic, out.TopicID = t.Name, t.ID
	out.NumPartitions, out.ReplicationFactor = t.Queues, t.Replicas
	out.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
	for _, c := range f.configs().topicConfigs(t.Configs) {
		out.Configs = append(out.Configs, kmsg.CreateTopicsResponseTopicConfig{
			Name: c.name, Value: c.shown(c.value()), Source: int8(c.source()), ReadOnly: c.fixed, IsSensitive: c.secret,
		})
	}
	return out
}
