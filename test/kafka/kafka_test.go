// Package kafka tests a broker with unmodified Kafka clients: all of sarama's features in all its versions, and groups
// of sarama and franz-go members. Single-request tests with franz-go are in kafkacompat, next to the handlers.
package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"sort"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/test/harness/embedded"
)

// hangTimeout ends a hanging test. It is generous because a loaded machine is slow.
const hangTimeout = 5 * time.Minute

// openForGroups opens a broker with fast rebalances and expirations.
func openForGroups(t *testing.T) *embedded.Broker {
	t.Helper()
	return embedded.Open(t,
		config.Options{
			Kafka: config.KafkaOptions{
				Groups: group.Options{InitialRebalanceDelay: -1, MinSessionTimeout: 100 * time.Millisecond},
			},
		})
}

// franz connects a franz-go client that is closed when the test ends.
func franz(t *testing.T, n *embedded.Broker, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.Kafka), kgo.MetadataMinAge(50 * time.Millisecond)},
		options...)...)
	must.OK(t, err)
	t.Cleanup(client.Close)
	return client
}

func create(t *testing.T, n *embedded.Broker, topic string, partitions int32) {
	t.Helper()
	if _, err := kadm.NewClient(franz(t, n)).CreateTopic(t.Context(), partitions, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
}

// waitForCoordinator waits until the broker has loaded its groups, so that it can report a group as unknown.
func waitForCoordinator(t *testing.T, n *embedded.Broker) {
	t.Helper()
	admin := kadm.NewClient(franz(t, n))
	bubble.Eventually(t, func() bool {
		described, err := admin.DescribeGroups(t.Context(), "nobody")
		return err == nil &&
			(described["nobody"].Err == nil || errors.Is(described["nobody"].Err, kerr.GroupIDNotFound))
	})
}

// heartbeat registers a RocketMQ consumer in a group. It is a member until the connection is closed.
func heartbeat(t *testing.T, n *embedded.Broker, id, group string) *client.Client {
	t.Helper()
	consumer, err := client.Dial(t.Context(), n.RocketMQ)
	must.OK(t, err)
	t.Cleanup(func() { _ = consumer.Close() }) // it may be closed already
	beat := remoting.NewRequest(remoting.HeartBeat)
	beat.Body, err = json.Marshal(remoting.Heartbeat{ClientID: id, Consumers: []remoting.ConsumerData{{
		Group: group, Type: remoting.ConsumePassively, Model: remoting.Clustering, From: remoting.ConsumeFromLast,
		Subscriptions: []remoting.SubscriptionData{{Topic: "orders", Expression: "*"}}}}})
	must.OK(t, err)
	if _, err := consumer.Call(t.Context(), beat); err != nil {
		t.Fatal(err)
	}
	return consumer
}

// consume reads the given number of records from the start of a topic, and returns their values in order.
func consume(t *testing.T, n *embedded.Broker, topic string, records int) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	defer cancel()
	client := franz(t, n, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(time.Second))
	var got []string
	for len(got) < records {
		fetches := client.PollFetches(ctx)
		must.OK(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	sort.Strings(got)
	return got
}
