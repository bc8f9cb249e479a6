package kafkacompat

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/rocketcore/message"
)

// configureGroup sets group configs, given as pairs of name and value.
func configureGroup(d *testServer, name string, configs ...string) {
	change := controller.ConfigChange{Name: name}
	for i := 0; i < len(configs); i += 2 {
		change.Ops = append(change.Ops, controller.ConfigOp{Name: configs[i], Value: &configs[i+1]})
	}
	result := d.node.decide(&controller.AlterGroupConfigs{Groups: []controller.ConfigChange{change}})
	must.OK(d.node.t, result.(*controller.AlterConfigsResult).Outcomes[0].Err)
}

// pollRecords passes records to each until it has seen n.
func pollRecords(t *testing.T, client *kgo.Client, n int, each func(*kgo.Record)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for n > 0 {
		fetches := client.PollFetches(ctx)
		must.OK(t, fetches.Err())
		fetches.EachRecord(each)
		n -= fetches.NumRecords()
	}
}

// TestShareGroupDeadLetters runs franz-go against a node that has no RocketMQ front. A rejected record and one that
// reaches the delivery limit become dead letters, which a consumer then reads through its group's filter.
func TestShareGroupDeadLetters(t *testing.T) {
	for name, tc := range map[string]struct {
		configs []string
		topic   string
	}{
		"default topic": {topic: "dlq.billing"},
		"configured topic": {
			configs: []string{controller.DeadLetterTopic, "failed", controller.DeadLetterCopy, "true"},
			topic:   "failed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := openNode(t, setup{Groups: quickGroups()})
			orders := d.node.create("orders", 1)
			d.node.create("failed", 1, controller.TakesDeadLetters, "true")
			configureGroup(d, "billing",
				append(tc.configs, controller.ShareDeliveries, "2", controller.ShareReset, "earliest")...)
			configureGroup(d, "audit", controller.ConsumerFilter, "KEYS = 'us'")
			var records []message.Record
			for _, value := range []string{"eu accepted", "eu rejected", "us released"} {
				records = append(records, message.Record{Timestamp: -1, Key: []byte(value[:2]), Value: []byte(value)})
			}
			mustProduce(t, d.dial(t), orders, 0, message.Build(records, message.BuildOptions{}))

			member := franz(t, d, kgo.ShareGroup("billing"), kgo.ConsumeTopics("orders"),
				kgo.FetchMaxWait(50*time.Millisecond))
			outcomes := []kgo.AckStatus{kgo.AckAccept, kgo.AckReject, kgo.AckRelease} // by offset
			var deliveries []string
			pollRecords(t, member, 4, func(r *kgo.Record) {
				deliveries = append(deliveries, fmt.Sprintf("%d×%d", r.Offset, r.DeliveryCount()))
				r.Ack(outcomes[r.Offset])
			})
			must.OK(t, member.FlushAcks(t.Context()))
			if want := []string{"0×1", "1×1", "2×1", "2×2"}; !slices.Equal(deliveries, want) {
				t.Errorf("deliveries are %q, want %q", deliveries, want)
			}
			bubble.Eventually(t, func() bool {
				committed, ok := d.node.store.Load().Offsets().Get("billing", message.Queue{Topic: orders.ID})
				return ok && committed.Offset == 3
			})

			for clientID, want := range map[string][]string{
				"unfiltered": {"eu rejected", "us released"}, "audit": {"us released"},
			} {
				var got []string
				pollRecords(t, franz(t, d, kgo.ClientID(clientID), kgo.ConsumeTopics(tc.topic)), len(want),
					func(r *kgo.Record) { got = append(got, string(r.Value)) })
				if !slices.Equal(got, want) {
					t.Errorf("client %q reads the dead letters %q, want %q", clientID, got, want)
				}
			}
		})
	}
}

// A record whose consumers close without acknowledging it becomes a dead letter with the last close.
func TestClosingShareSessionCountsDelivery(t *testing.T) {
	t.Parallel()
	d := openNode(t, setup{})
	s := &shareClient{t: t, c: d.dial(t), topic: d.node.create("orders", 1)}
	configureGroup(d, "billing", controller.ShareReset, "earliest")
	mustProduce(t, s.c, s.topic, 0, aBatchNow(message.BuildOptions{}, "poison"))
	for attempt := 1; attempt <= 5; attempt++ {
		member := fmt.Sprint("member-", attempt)
		if got, want := s.fetch(member, 0, "", nil), fmt.Sprint("0-0×", attempt); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
		if got := s.acknowledge(member, -1, ""); got != "" {
			t.Fatalf("closing the session: %q", got)
		}
	}
	pollRecords(t, franz(t, d, kgo.ConsumeTopics("dlq.billing")), 1, func(r *kgo.Record) {
		if string(r.Value) != "poison" {
			t.Errorf("the dead letter is %q", r.Value)
		}
	})
	if got := s.fetch("last", 0, "", nil); got != "" {
		t.Errorf("got %q after the delivery limit", got)
	}
}
