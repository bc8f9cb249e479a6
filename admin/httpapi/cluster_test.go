package httpapi

import (
	"encoding/json"
	"fmt"
	"net"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/testing/loopback"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
)

// Any node serves requests for the whole cluster, as the caller's principal. Leaders may change at any time, so every
// step waits for its expected state.
func TestThreeNodes(t *testing.T) {
	controllers, err := loopback.FreeAddresses(3)
	must.OK(t, err)
	voters := fmt.Sprintf("controller.quorum.voters=1@%s,2@%s,3@%s", controllers[0], controllers[1], controllers[2])
	nodes := make([]caller, 3)
	var starting errgroup.Group
	for i := range nodes {
		starting.Go(func() (err error) {
			// Anonymous is a super user, so a node that lost the caller's principal would deny nothing and fail the
			// test.
			nodes[i], err = open(t, plainListeners+",CONTROLLER://"+controllers[i], voters, fmt.Sprint("node.id=", i+1),
				withAuthorizer, "super.users=User:ANONYMOUS")
			return err
		})
	}
	must.OK(t, starting.Wait())
	c := nodes[0]
	c.await(409, `POST /topics {"name":"orders","partitions":3}`)
	c.await(200, `POST /users {"user":"alice","password":"pencil"}`)
	for i := range 3 {
		c.await(200, fmt.Sprintf(`POST /topics/orders/messages {"messages":[{"partition":%d,"body":"in-%[1]d"}]}`, i))
	}
	alice := c.as("alice", "pencil")
	for i := range 6 {
		c.await(204, fmt.Sprintf(`POST /group/commit?group=g%d {"topic":"orders","cursor":"0-0.1-0.2-0"}`, i))
		alice.await(403, fmt.Sprint("GET /group?group=g", i))
	}
	alice.await(403, "GET /settings?node=3")
	alice.await(200, "GET /groups", `"total":0,"silent":[]`)
	c.await(204, `PATCH /settings?node=3 {"set":{"num.partitions":"17"}}`)
	nodes[1].await(200, "GET /settings?node=3", `"name":"num.partitions","value":"17"`)
	showsAll := func(n caller) {
		t.Helper()
		n.await(200, "GET /topics/orders/messages?limit=1000", "in-0", "in-1", "in-2", `"value":"in-0"`)
		n.await(200, "GET /topics/orders", `!"end":0`, `!"end":-1`)
		n.await(200, "GET /groups", `"total":6`, `!"lag":0`)
		n.await(200, "GET /group?group=g1", `"partition":2`, `!"lag":0`)
		n.await(200, "GET /transactions")
		n.await(200, "GET /delayed")
	}
	for _, n := range nodes {
		showsAll(n)
		n.await(200, "GET /overview", `"health":"ok"`)
		n.await(200, "GET /topics/orders/export", "in-0", "in-1", "in-2")
		for i := range 3 { // each partition is on another shard
			var m admin.Message
			found := c.await(200, fmt.Sprintf("GET /topics/orders/messages/%d/0", i))
			must.OK(t, json.Unmarshal([]byte(found.body), &m))
			n.await(200, "GET /topics/orders/messages?id="+m.OffsetID, *m.Body)
			n.await(200, "GET /trace?key="+m.OffsetID, *m.Body)
		}
	}

	conn, err := net.Dial("tcp", nodes[2].address(config.Kafka))
	must.OK(t, err)
	defer func() { _ = conn.Close() }() // already closed by the node
	c.await(200, "GET /clients", `"node":3,"address":"`+conn.LocalAddr().String())
	c.await(404, "DELETE /clients?node=3&address="+conn.LocalAddr().String())
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("the connection is still open")
	}

	must.OK(t, nodes[2].node.Close())
	c.await(200, "GET /overview", `"health":"warning"`, `{"code":"node_down","node":3}`, "under_replicated")
	c.await(200, "GET /topics", `"silent":[3]`)
	c.await(200, "GET /cluster", `"up":false`)
	c.await(503, "GET /settings?node=3")
	showsAll(c)
}

func TestHealth(t *testing.T) {
	all := []image.NodeID{1, 2, 3}
	o := overview{Nodes: []node{{ID: 1, Up: true}, {ID: 2}, {ID: 3}}}
	o.evaluate(false, []shard{{Leader: 1, Replicas: all, InSync: all, Partitions: 4}},
		[]stats.NodeStats{{ID: 1, DiskFull: true}})
	got := o.Health
	for _, p := range o.Problems {
		got += " " + p.Code
	}
	if want := "critical no_quorum partitions_offline disk_full node_down node_down"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
