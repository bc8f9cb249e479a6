package broker

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/duolog/duolog/internal/testing/must"
)

// None of five nodes has a replica of every queue, but a group's total lag is still exported, exactly once.
func TestLagInAllQueues(t *testing.T) {
	nodes := openTogether(t, someNodes(t, 5))
	topic := ensure(t, nodes[0], "orders", 5)
	offsets := kadm.Offsets{}
	for number := range 5 {
		putAnywhere(t, nodes, topic, number)
		if number > 0 {
			offsets.AddOffset("orders", int32(number), 0, -1)
		}
	}
	offsets.AddOffset("orders", 0, 1, -1)
	if responses, err := operate(t, nodes[0]).CommitOffsets(testContext(t), "billing", offsets); err != nil ||
		responses.Error() != nil {
		t.Fatal(err, responses.Error())
	}
	var sums, parts []string
	await(t, "a node shows the group", func() bool { // followers receive the last records slightly later
		sums, parts = nil, nil
		for _, b := range nodes {
			sums, parts = append(sums, rowsOf(b, "duolog_group_lag_records")...),
				append(parts, rowsOf(b, "kafka_consumergroup_lag")...)
		}
		return slices.Equal(sums, []string{`{group="billing",topic="orders"} 4`})
	})
	if len(parts) != 5 || len(slices.Compact(parts)) != 5 {
		t.Errorf("partitions: %v", parts)
	}
	// RocketMQ's tools can ask any node, also one without a replica of the coordinator's shard.
	for _, b := range nodes {
		svc, total := b.fronts.service, int64(0)
		positions, err := svc.Lag.Positions(testContext(t), "billing")
		must.OK(t, err)
		lags, err := svc.Lag.Measure(testContext(t), positions)
		must.OK(t, err)
		for _, l := range lags {
			total += l.Behind
		}
		if total != 4 {
			t.Errorf("node %d measures a lag of %d", b.NodeID(), total)
		}
		await(t, "the node knows the group", func() bool { return svc.Lag.Knows(testContext(t), "billing") })
	}
}
