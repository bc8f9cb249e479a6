package mqtt

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/mqtt"
)

func (c *cluster) grow(partitions int) {
	c.t.Helper()
	c.api(fmt.Sprintf(`PATCH /topics/mqtt {"partitions":%d}`, partitions))
}

// Subscribers receive the records that reached an added partition while they were offline. So does a shared
// subscription that a new member joins first, but not one that begins later.
func TestSubscribersReadAddedPartitions(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		c.createTopic("mqtt", 1)
		c.connect(0, "offline", persistent).subscribe("#", 1).disconnect()
		c.connect(1, "member", persistent).subscribe("$share/g/#", 1).disconnect()
		c.connect(2, "left").subscribe("$share/ended/#", 1).
			send(&mqtt.Unsubscribe{ID: 2, Filters: []string{"$share/ended/#"}}).expect("UNSUBACK 0")
		c.grow(3)
		k := c.kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for partition := range int32(3) {
			r := &kgo.Record{Topic: "mqtt", Partition: partition, Key: fmt.Append(nil, partition), Value: []byte("v")}
			must.OK(t, k.ProduceSync(t.Context(), r).FirstErr())
		}
		c.connect(0, "again").subscribe("$share/ended/#", 1).idle()
		c.connect(1, "new").subscribe("$share/new/#", 1).idle()
		c.api(`POST /topics/mqtt/moves {"partitions":[0,1,2],"shard":"broker-0"}`)
		want := numbered("%d=v q1", 3)
		c.connect(2, "joiner").subscribe("$share/g/#", 1).receiveUnordered(want...)
		c.resume(0, "offline").receiveUnordered(want...)
	})
}
