package broker

import (
	"errors"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// A RocketMQ client that sends no request after finalization, such as a consumer in a long poll, still protects its
// topic from the balancer.
func TestRocketMQClientsAreRecordedAtFinalization(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Cluster.InitialFeatureLevel = 8
	b := open(t, o)
	for _, name := range []string{"orders", "clicks"} {
		_, err := controller.EnsureTopic(testContext(t), node{b},
			controller.NewTopic{Name: name, Queues: 1, Replicas: -1, ID: b.meta.NewID()}, image.ByKafka)
		must.OK(t, err)
	}
	shard, _ := b.meta.Image().Shard(0)
	dialRocket(t, b, "producer").must(sendTo(shard.Name, "", "hello"))
	recorded := func(name string) bool {
		topic, _ := b.meta.Image().Topic(name)
		return topic.UsesQueueIDs()
	}
	if recorded("orders") {
		t.Fatal("the topic is recorded at feature level 8")
	}
	must.OK(t, b.FinalizeUpgrade(testContext(t)))
	await(t, "the topic is recorded", func() bool { return recorded("orders") })
	if recorded("clicks") {
		t.Error("a topic without RocketMQ clients is recorded")
	}
}

func TestPlannedStopBlocksFinalization(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Cluster.InitialFeatureLevel = controller.FinalizationLevel - 1
	b := open(t, o)
	b.health.SetStopping()
	if err := b.FinalizeUpgrade(testContext(t)); !errors.Is(err, controller.ErrUpgradeBlocked) {
		t.Errorf("finalizing during a stop: %v", err)
	}
}
