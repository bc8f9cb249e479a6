package httpapi

import (
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

func TestUserWithOneTopic(t *testing.T) {
	_, root, alice := secured(t)
	root.want(200, `POST /topics {"name":"own.v1"}`)
	for _, topic := range []string{"own.v1", "orders", "orders"} {
		root.want(200, "POST /topics/"+topic+`/messages {"messages":[{"key":"now"},{"key":"later","delayMs":1800000}]}`)
	}
	root.want(200, `POST /acls {"user":"alice","action":"read","resource":"topic:own.v1"}`)

	root.want(200, "GET /session", `"alter","describe"`, `"canCreateTopics":true,"restricted":false`)
	alice.want(200, "GET /session", `"operations":[],"canCreateTopics":false,"restricted":true`)
	alice.want(200, "GET /topics?search=own_v1", `"total":1`)
	alice.want(200, "GET /topics/own_v1", `"operations":["read","describe"]`, `"own_v1":"own.v1"`, `!"bytes":0`)
	alice.want(200, "GET /trace?key=now", `"what":"stored"`, `"own_v1":"own.v1"`, "!orders")
	alice.want(200, "GET /trace?key=later", `"what":"waits"`, "!orders")
	alice.want(200, "GET /delayed", `"pending":1,`, "own.v1", "!orders")
	alice.want(200, "GET /delayed/due?buckets=1", `"counts":[1]`)
	root.want(200, "GET /delayed", `"pending":3,`)
	root.want(200, "GET /delayed/due?buckets=1", `"counts":[3]`)
	for _, topic := range []string{"orders", "missing"} {
		alice.want(403, "GET /delayed?topic="+topic)
		alice.want(403, "GET /delayed/due?topic="+topic)
	}

	recall := `POST /delayed/recall {"handles":["` + get[delayedList](alice, "/delayed").Delayed[0].Handle + `"]}`
	alice.want(403, recall)
	root.want(200, `POST /acls {"user":"alice","action":"write","resource":"topic:own.v1"}`)
	alice.want(200, recall)
	alice.want(200, "GET /delayed", `{"pending":0,"delayed":[]}`)

	root.want(200, `POST /acls {"user":"alice","action":"create","resource":"topic:own*"}`)
	alice.want(200, "GET /session", `"canCreateTopics":true`)
}

func TestConflictInHiddenTopicIsOmitted(t *testing.T) {
	_, root, alice := secured(t)
	root.want(200, `POST /topics {"name":"own.v1"}`)
	root.want(200, `POST /acls {"user":"alice","action":"read","resource":"topic:own.v1"}`)
	root.want(200, `POST /acls {"user":"alice","action":"read","resource":"group:g"}`)
	for id, tag := range map[string]string{"a": "paid", "b": "sent"} {
		c, err := client.Dial(t.Context(), root.address(config.RocketMQ))
		must.OK(t, err)
		t.Cleanup(func() { _ = c.Close() }) // the response has been read
		beat := remoting.NewRequest(remoting.HeartBeat)
		beat.Body = remoting.EncodeBody(remoting.Heartbeat{ClientID: id, Consumers: []remoting.ConsumerData{{
			Group: "g", Type: remoting.ConsumePassively, Model: remoting.Clustering,
			Subscriptions: []remoting.SubscriptionData{
				{Topic: "own_v1", Expression: "*"}, {Topic: "orders", Expression: tag},
			},
		}}})
		_, err = c.Call(t.Context(), beat)
		must.OK(t, err)
	}
	const shared = `{"topic":"own.v1","expressionType":"TAG","expression":"*","members":["a","b"],"conflict":false}`
	root.await(200, "GET /groups", `"clash":true`)
	root.want(200, "GET /group?group=g", `"type":"rocketmq"`, shared, `"paid","members":["a"],"conflict":true`)
	root.want(200, "GET /clients/by-id", `"clientId":"a"`, `5.3.3"]`)
	alice.want(200, "GET /groups", `"members":2`, "!clash")
	alice.want(200, "GET /group?group=g", shared, "!orders", "!paid")
}

func TestClientsAreGroupedByID(t *testing.T) {
	rows := groupClients([]stats.Client{
		{ClientID: "shop", Protocol: "kafka", Address: "10.0.0.2:1", Since: 2},
		{ClientID: "shop", Protocol: "kafka", Address: "[::1]:2", Since: 1, Software: "kgo", Version: "v1.2.3"},
		{Protocol: "rocketmq", Address: "10.0.0.2:3", Since: 3},
		{Protocol: "rocketmq", Address: "10.0.0.3:4", Since: 4},
	})
	if len(rows) != 3 || rows[0].Count != 2 || rows[0].Since != 1 || len(rows[0].Hosts) != 2 ||
		len(rows[0].Software) != 1 || rows[0].Software[0] != "kgo v1.2.3" {
		t.Errorf("got %+v", rows)
	}
	for ordinal, want := range map[string]string{
		"121": "3.x", "253": "4.2.0", "317": "4.5.2", "409": "4.9.8", "413": "5.0.0", "479": "5.3.3", "612": "", "": "",
	} {
		if got := rocketMQRelease(ordinal); got != want {
			t.Errorf("ordinal %q is %q, want %q", ordinal, got, want)
		}
	}
}
