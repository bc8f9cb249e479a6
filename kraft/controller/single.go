package controller

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/kraft/image"
)

// Metadata is a Proposer whose image includes every completed proposal.
type Metadata interface {
	Proposer
	Image() *image.Image
}

// EnsureTopic creates a topic unless it exists, and returns it. Concurrent callers get the same topic.
func EnsureTopic(ctx context.Context, m Metadata, topic NewTopic, origin image.Origin) (*image.Topic, error) {
	result, err := Propose(ctx, m, &CreateTopics{Topics: []NewTopic{topic}, Origin: origin})
	if err != nil {
		return nil, err
	}
	if err := result.Topics[0].Err; err != nil && !errors.Is(err, ErrTopicExists) {
		return nil, err
	}
	return existing(m, topic.Name)
}

// GrowTopic adds queues to a topic, and returns it.
func GrowTopic(ctx context.Context, m Metadata, growth Growth) (*image.Topic, error) {
	result, err := Propose(ctx, m, &GrowTopics{Topics: []Growth{growth}})
	if err != nil {
		return nil, err
	}
	if err := result.Topics[0].Err; err != nil {
		return nil, err
	}
	return existing(m, growth.Name)
}

func existing(m Metadata, name string) (*image.Topic, error) {
	t, ok := m.Image().Resolve(name)
	if !ok {
		return nil, fmt.Errorf("topic %q: %w", name, ErrUnknownTopic)
	}
	return t, nil
}

// AlterTopic changes a topic's configs.
func AlterTopic(ctx context.Context, p Proposer, change ConfigChange) error {
	result, err := Propose(ctx, p, &AlterTopicConfigs{Topics: []ConfigChange{change}})
	if err != nil {
		return err
	}
	return result.Outcomes[0].Err
}

// AlterGroup changes a consumer group's configs.
func AlterGroup(ctx context.Context, p Proposer, change ConfigChange) error {
	result, err := Propose(ctx, p, &AlterGroupConfigs{Groups: []ConfigChange{change}})
	if err != nil {
		return err
	}
	return result.Outcomes[0].Err
}

// DeleteTopic deletes a topic by name on one RocketMQ broker, or on all if broker is "".
func DeleteTopic(ctx context.Context, p Proposer, name, broker string) error {
	result, err := Propose(ctx, p, &DeleteTopics{Topics: []TopicRef{{Name: name}}, Broker: broker})
	if err != nil {
		return err
	}
	return result.Topics[0].Err
}
