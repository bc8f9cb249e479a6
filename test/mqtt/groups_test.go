package mqtt

import (
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

const (
	workers      = "$share/workers/jobs/#"
	workersQuery = "?group=%24share%2Fworkers%2Fjobs%2F%23"
)

// An offline session stays subscribed when its group is deleted. It must not receive finished messages again.
func TestDeleteSharedSubscription(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		c.createTopic("mqtt", 4)
		a, b := c.connect(0, "a", persistent).subscribe(workers, 1), c.connect(1, "b").subscribe(workers, 1)
		c.api("GET /group"+workersQuery, `"type":"mqtt"`, `"state":"Stable"`, `"id":"a"`, `"id":"b"`, "!incomplete")
		c.api("DELETE /group"+workersQuery, "409", "2 MQTT clients")
		b.disconnect()
		bubble.Sleep(time.Second)
		p := c.connect(2, "p").publish(1, numbered("jobs/%d=done", 8)...)
		a.receiveUnordered(numbered("jobs/%d=done q1", 8)...).disconnect()

		p.publish(1, "jobs/1=skipped")
		bubble.Sleep(5 * time.Second)
		c.api("DELETE /group" + workersQuery)
		c.api("GET /group"+workersQuery, "404")
		p.publish(1, "jobs/1=new")
		c.resume(1, "a").receive("jobs/1=new q1").expectNothing(time.Minute)
	})
}

// A subscription can be paused before it exists, like any other group.
func TestPauseNewSharedSubscription(t *testing.T) {
	run(t, 1, nil, func(c *cluster) {
		c.createTopic("mqtt", 1)
		c.api("POST /group/pause" + workersQuery)
		member := c.connect(0, "member").subscribe(workers, 1)
		c.connect(0, "p").publish(1, "jobs/1=x")
		member.expectNothing(10 * time.Second)
		c.api("GET /group"+workersQuery, `"paused":true`, `"id":"member"`, `"lag":1`)
		c.api("GET /groups", `"type":"mqtt"`, `"members":1`, `"paused":true`)
		c.api("POST /group/resume" + workersQuery)
		member.receive("jobs/1=x q1")
	})
}
