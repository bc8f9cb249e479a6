package broker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
)

// Brokers that lose the metadata quorum report it and keep serving, even across a shard leader change that they cannot
// report.
func TestBrokersServeWithoutController(t *testing.T) {
	options := someNodes(t, 4)
	for i := range options {
		options[i].Cluster.Voters, options[i].Role = options[i].Cluster.Voters[:1], image.BrokerRole
	}
	options[0].Role = image.ControllerRole
	options[0].Listeners = slices.DeleteFunc(options[0].Listeners, func(l config.Listener) bool {
		return l.Protocol != config.Controller
	})
	nodes := openTogether(t, options)
	brokers := nodes[1:]
	topic := ensure(t, brokers[0], "orders", 3)
	for number := range topic.Queues {
		putAnywhere(t, brokers, topic, number)
	}
	for s := range brokers[0].meta.Image().Shards() {
		if _, here := s.ReplicaOn(1); here || len(s.Replicas) != 3 {
			t.Errorf("shard %d has the replicas %+v", s.ID, s.Replicas)
		}
	}
	if q := (node{brokers[0]}).Quorum(); len(q.Voters) != 1 || len(q.Observers) != 3 || q.Leader != 1 {
		t.Errorf("the quorum is %+v", q)
	}

	must.OK(t, nodes[0].Close())
	until := func(description string, is func() bool) {
		t.Helper()
		for ctx := testContext(t); !is(); {
			select {
			case <-time.After(10 * time.Millisecond):
			case <-ctx.Done():
				t.Fatalf("%s: that did not come about", description)
			}
		}
	}
	id := topic.Queues[0].Shard
	leader := func(b *Broker) image.NodeID {
		s, _ := node{b}.Image().Shard(id)
		return s.Leader
	}
	for _, b := range brokers {
		until("a broker reports the missing quorum leader", func() bool {
			return strings.Contains(b.quorumProblem(), "no reachable leader")
		})
	}
	before := leader(brokers[0])
	for _, b := range brokers {
		if b.id() == before {
			store, _ := node{b}.Store(id)
			must.OK(t, store.Log().Transfer(testContext(t), 0))
		}
	}
	until("all brokers know the shard's new leader", func() bool {
		now := leader(brokers[0])
		return now != before && now == leader(brokers[1]) && now == leader(brokers[2])
	})
	for number := range topic.Queues {
		putAnywhere(t, brokers, topic, number)
	}
}
