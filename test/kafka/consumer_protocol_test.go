package kafka

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/test/harness/embedded"
)

// openForConsumerGroups opens a broker with a very short heartbeat interval for the consumer protocol (KIP-848).
func openForConsumerGroups(t *testing.T) *embedded.Broker {
	t.Helper()
	const often = 20 * time.Millisecond
	return embedded.Open(t, config.Options{
		Kafka: config.KafkaOptions{
			Groups: group.Options{
				InitialRebalanceDelay: -1, MinSessionTimeout: 100 * time.Millisecond, ConsumerInterval: often,
				MinConsumerInterval: often,
			},
		},
	})
}

func describeConsumers(t *testing.T, n *embedded.Broker, name string) kadm.DescribedConsumerGroup {
	t.Helper()
	groups, err := groupAdmin(t, n).DescribeConsumerGroups(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	return groups[name]
}

// TestConsumerProtocol: unmodified franz-go members join and leave across a node restart, with server-side assignment.
// Every record is read once, no partition has two owners, and unchanged partitions are not revoked.
func TestConsumerProtocol(t *testing.T) {
	t.Parallel()
	n := openForConsumerGroups(t)
	create(t, n, "orders", 6)
	l := newLedger(t)
	produceMany(t, n, "orders", 0, 300)
	a := startFranz(t, n, l, "a", "billing", "orders", kgo.ServerSideBalancer())
	l.shared(map[string]int{"a": 6})
	startFranz(t, n, l, "b", "billing", "orders", kgo.ServerSideBalancer())
	l.shared(map[string]int{"a": 3, "b": 3})
	n.Restart()
	produceMany(t, n, "orders", 300, 600)
	startFranz(t, n, l, "c", "billing", "^ord.*", kgo.ConsumeRegex(), kgo.ServerSideBalancer())
	l.shared(map[string]int{"a": 2, "b": 2, "c": 2})
	l.mu.Lock()
	if l.revoked["a"] != 4 || l.revoked["b"] != 1 {
		t.Errorf("partitions were taken more often than needed: %v", l.revoked)
	}
	l.mu.Unlock()
	d := describeConsumers(t, n, "billing")
	if d.Err != nil || d.State != "Stable" || d.AssignorName != "uniform" || len(d.Members) != 3 ||
		len(d.AssignedPartitions()["orders"]) != 6 {
		t.Errorf("%+v", d)
	}
	a.stop()
	l.shared(map[string]int{"b": 3, "c": 3})
	produceMany(t, n, "orders", 600, 900)
	l.once(900)
}

// TestOnlineGroupMigration: a running group migrates to the consumer protocol and back, one member at a time.
func TestOnlineGroupMigration(t *testing.T) {
	for name, balancer := range map[string]kgo.GroupBalancer{"range": kgo.RangeBalancer(),
		"cooperative-sticky": kgo.CooperativeStickyBalancer()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := openForConsumerGroups(t)
			create(t, n, "orders", 6)
			l := newLedger(t)
			produceMany(t, n, "orders", 0, 100)
			classic, modern := kgo.Balancers(balancer), kgo.ServerSideBalancer()
			a := startFranz(t, n, l, "a", "billing", "orders", classic)
			b := startFranz(t, n, l, "b", "billing", "orders", classic)
			l.shared(map[string]int{"a": 3, "b": 3})
			c := startFranz(t, n, l, "c", "billing", "orders", modern)
			l.shared(map[string]int{"a": 2, "b": 2, "c": 2})
			if d := describeConsumers(t, n, "billing"); d.State != "Stable" || len(d.Members) != 3 {
				t.Errorf("%+v", d)
			}
			a.stop()
			b.stop()
			l.shared(map[string]int{"c": 6})
			produceMany(t, n, "orders", 100, 200)
			startFranz(t, n, l, "d", "billing", "orders", classic)
			l.shared(map[string]int{"c": 3, "d": 3})
			c.stop() // the last consumer protocol member
			l.shared(map[string]int{"d": 6})
			bubble.Eventually(t, func() bool {
				d := describeOne(t, groupAdmin(t, n), "billing")
				return d.State == "Stable" && len(d.Members) == 1
			})
			produceMany(t, n, "orders", 200, 300)
			l.once(300)
		})
	}
}
