package mqtt

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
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
			must.OK(c.t, k.ProduceSync(c.t.Context(), r).FirstErr())
		}
		c.connect(0, "again").subscribe("$share/ended/#", 1).idle()
		c.connect(1, "new").subscribe("$share/new/#", 1).idle()
		c.api(`POST /topics/mqtt/moves {"partitions":[0,1,2],"shard":"broker-0"}`)
		want := numbered("%d=v q1", 3)
		c.connect(2, "joiner").subscribe("$share/g/#", 1).receiveUnordered(want...)
		c.resume(0, "offline").receiveUnordered(want...)
	})
}

// Topic names stay in their partitions when the topic grows, so no subscriber ends on a stale value.
func TestAddedPartitionsKeepOrder(t *testing.T) {
	const names, rounds = 8, 3
	for _, counts := range [][rounds]int{{1, 4, 8}, {2, 3, 5}} {
		run(t, 3, nil, func(c *cluster) {
			c.createTopic("mqtt", counts[0])
			live := c.connect(0, "live", window(1)).subscribe("#", 1)
			c.connect(1, "offline", persistent).subscribe("#", 1).disconnect()
			c.connect(2, "member", persistent).subscribe("$share/g/#", 1).disconnect()
			p := c.connect(2, "p")
			for round, partitions := range counts {
				if round > 0 {
					c.grow(partitions)
				}
				p.retain(numbered("v/%d="+fmt.Sprint(round), names)...)
			}
			c.connect(1, "device", will("v/0", 0)).drop()
			for _, subscriber := range []*client{live, c.resume(0, "offline"), c.resume(1, "member")} {
				got := subscriber.collect(names*rounds + 1)
				for name := range names {
					prefix := fmt.Sprintf("v/%d=", name)
					values := slices.DeleteFunc(slices.Clone(got), func(m string) bool { return !strings.HasPrefix(m, prefix) })
					equal(c.t, values[:rounds], numbered(prefix+"%d q1", rounds))
				}
			}
			c.connect(0, "new").subscribe("#", 1).receiveUnordered(numbered("v/%d=2 q1 retain", names)...).disconnect()
			if used := c.usedPartitions(); used != counts[0] {
				c.t.Errorf("the names use %d partitions, want %d", used, counts[0])
			}

			c.api(`PATCH /topics/mqtt {"set":{"ordering.partitions":"-1"}}`)
			p.retain(numbered("v/%d=spread", names)...)
			c.connect(0, "new").subscribe("#", 1).receiveUnordered(numbered("v/%d=spread q1 retain", names)...)
			if used := c.usedPartitions(); used <= counts[0] {
				c.t.Errorf("the names use %d partitions without a limit", used)
			}
		})
	}
}

// usedPartitions counts the partitions of the topic mqtt that have records.
func (c *cluster) usedPartitions() (used int) {
	ends, err := kadm.NewClient(c.kafka()).ListEndOffsets(c.t.Context(), "mqtt")
	must.OK(c.t, err)
	for _, end := range ends["mqtt"] {
		if end.Offset > 0 {
			used++
		}
	}
	return used
}
