package system

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// TestOffsetsOnMoreNodesThanReplicas uses four nodes, so one has no replica of the shards that store most groups'
// offsets. RocketMQ consumers and tools must still be able to commit, fetch and reset offsets at each queue's broker.
func TestOffsetsOnMoreNodesThanReplicas(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	c := startCluster(ctx, t)
	fourth := c.join(ctx, 4)
	rocketmq, err := client.Dial(ctx, fourth.node.NameServer)
	must.OK(t, err)
	defer func() { _ = rocketmq.Close() }()
	awaitBrokers(ctx, t, rocketmq, 4)
	admin := kadm.NewClient(connect(t, []string{fourth.kafka}))
	_, err = admin.CreateTopic(ctx, 4, -1, nil, "spread")
	must.OK(t, err)
	eventually(ctx, t, "each node leads a partition", func() bool {
		topics, err := admin.ListTopics(ctx, "spread")
		leaders := map[int32]bool{}
		for _, p := range topics["spread"].Partitions {
			leaders[p.Leader] = true
		}
		return err == nil && len(leaders) == 4
	})
	must.OK(t, rocketmq.CreateTopic(ctx, "four", 1))
	brokers, err := rocketmq.Brokers(ctx)
	must.OK(t, err)
	for _, b := range brokers {
		for i := range int64(12) {
			group := fmt.Sprint("group-", i)
			query := func(code remoting.RequestCode) *remoting.Command {
				return remoting.NewRequest(code).Field("consumerGroup", group).Field("topic", "four").
					IntField("queueId", 0)
			}
			committed := func(want int64) {
				t.Helper()
				response, err := rocketmq.CallBroker(ctx, b, query(remoting.QueryConsumerOffset))
				if err != nil || response.Reader().Int64("offset") != want {
					t.Errorf("broker %s, %s: %v, %v, want offset %d", b.Name, group, response, err, want)
				}
			}
			for _, offset := range []int64{i + 3, i + 2} {
				_, err := rocketmq.CallBroker(ctx, b,
					query(remoting.UpdateConsumerOffset).IntField("commitOffset", offset))
				must.OK(t, err)
				committed(offset)
			}
		}
	}
}
