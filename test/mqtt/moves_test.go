package mqtt

import (
	"fmt"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

// Subscriptions and retained messages follow the partitions of a topic to other shards.
func TestPartitionMoves(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		c.createTopic("mqtt", 3)
		online := c.connect(0, "online").subscribe("a/#", 1)
		member := c.connect(1, "member").subscribe("$share/g/a/#", 1)
		c.connect(2, "offline", persistent).subscribe("a/#", 1).disconnect()
		p := c.connect(2, "p").retain(numbered("kept/%d=v", 10)...)
		for round := range 3 {
			format := "a/%d=" + fmt.Sprint(round)
			before, after := numbered(format+"-before", 10), numbered(format+"-after", 10)
			p.publish(2, before...)
			c.api(fmt.Sprintf(`POST /topics/mqtt/moves {"partitions":[0,1,2],"shard":"broker-%d"}`, round))
			p.publish(1, after...)
			bubble.Sleep(5 * time.Second)
			c.api("GET /topics/mqtt/placement", `!"move"`, fmt.Sprintf(`!"shard":"broker-%d"`, (round+1)%3))

			want := append(numbered(format+"-before q1", 10), numbered(format+"-after q1", 10)...)
			online.receiveUnordered(want...)
			member.receiveUnordered(want...)
			c.resume(round, "offline").receiveUnordered(want...).disconnect()
			c.connect(round, "new").subscribe("kept/#", 1).receiveUnordered(numbered("kept/%d=v q1 retain", 10)...).
				disconnect()
		}
		c.api("DELETE /topics/mqtt/moves", "409", "is moving")
	})
}
