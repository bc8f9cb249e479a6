package topics

import (
	"context"
	"errors"
	"iter"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/route"
)

// Kafka's and MQTT's fronts have their own auto-creation setting and timeout. They check the first, and pass the second
// in the context.

// Creatable returns the names that are valid for Kafka and belong to no topic, each once, and no more than one command
// can create.
func Creatable(img *image.Image, names iter.Seq[string]) (missing []string) {
	seen := map[string]bool{}
	for name := range names {
		if len(missing) == controller.MaxTopicsPerCommand {
			break
		}
		if seen[name] || route.ResolveKafka(img, name).Topic != nil {
			continue
		}
		seen[name] = true
		if controller.CheckTopicName(name, image.ByKafka, false) == nil {
			missing = append(missing, name)
		}
	}
	return missing
}

// AutoCreateAll creates the topics of a Kafka client's request in one command. It returns the errors of the topics that
// were rejected. A topic that was created concurrently is not among them.
func AutoCreateAll(
	ctx context.Context, p controller.Proposer, names []string, partitions int32,
) (rejected []error, err error) {
	create := &controller.CreateTopics{Origin: image.ByKafka, Defaults: controller.Defaults{Queues: partitions}}
	for _, name := range names {
		create.Topics = append(create.Topics, controller.NewTopic{Name: name, Queues: -1, Replicas: -1})
	}
	result, err := controller.Propose(ctx, p, create)
	if err != nil {
		return nil, err
	}
	for _, t := range result.Topics {
		if t.Err != nil && !errors.Is(t.Err, controller.ErrTopicExists) {
			rejected = append(rejected, t.Err)
		}
	}
	return rejected, nil
}

// AutoCreateMapped creates a topic to which an operator has mapped MQTT topic names, unless it exists, and returns it.
func AutoCreateMapped(ctx context.Context, m controller.Metadata, name string, partitions int32) (*image.Topic, error) {
	return controller.EnsureTopic(ctx, m, controller.NewTopic{Name: name, Queues: partitions, Replicas: -1},
		image.ByKafka)
}

// CreateOffsetsTopic creates Kafka's offsets topic. It returns controller.ErrTopicExists if the topic exists.
func CreateOffsetsTopic(ctx context.Context, p controller.Proposer, partitions int32, d controller.Defaults) error {
	topic := controller.NewTopic{Name: image.OffsetsTopic, Queues: partitions, Replicas: -1, Internal: true}
	result, err := controller.Propose(ctx, p,
		&controller.CreateTopics{Origin: image.ByBroker, Defaults: d, Topics: []controller.NewTopic{topic}})
	if err != nil {
		return err
	}
	return result.Topics[0].Err
}
