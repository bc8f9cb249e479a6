package rocketcompat

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
)

// lockRequest builds a request to lock or unlock queues of T, encoded as Java does.
func lockRequest(code remoting.RequestCode, client, group string, queues ...int) *remoting.Command {
	r := remoting.NewRequest(code)
	r.Body = fmt.Appendf(nil, `{"clientId":%q,"consumerGroup":%q,"mqSet":[`, client, group)
	for i, q := range queues {
		if i > 0 {
			r.Body = append(r.Body, ',')
		}
		r.Body = fmt.Appendf(r.Body, `{"brokerName":"broker-a","queueId":%d,"topic":"T"}`, q)
	}
	r.Body = append(r.Body, `],"onlyThisBroker":false}`...)
	return r
}

// locked returns the queues that a response grants.
func locked(t *testing.T, response *remoting.Command) []int {
	t.Helper()
	wantCode(t, response, remoting.Success)
	var granted struct {
		Queues []remoting.MessageQueue `json:"lockOKMQSet"`
	}
	if err := json.Unmarshal(response.Body, &granted); err != nil || granted.Queues == nil {
		t.Fatalf("%s: %v", response.Body, err)
	}
	ids := []int{}
	for _, q := range granted.Queues {
		if q.Broker != "broker-a" || q.Topic != "T" {
			t.Errorf("granted %+v", q)
		}
		ids = append(ids, int(q.QueueID))
	}
	return ids
}

func wantLocked(t *testing.T, response *remoting.Command, want ...int) {
	t.Helper()
	if got := locked(t, response); !slices.Equal(got, want) {
		t.Errorf("granted %v, want %v", got, want)
	}
}

// A queue has one lock holder. Other clients must wait for it to be unlocked, even after a node restart.
func TestQueueLocks(t *testing.T) {
	disk := vfs.NewMemory()
	n := openNode(t, disk, nil)
	n.topic("T", 3)
	a, b := dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.broker(), remoting.EncodingBinary)
	wantCode(t, a.call(heartbeatRequest("a@1", "g", "*")), remoting.Success)
	wantCode(t, b.call(heartbeatRequest("b@1", "g", "*")), remoting.Success)
	wantLocked(t, a.call(lockRequest(remoting.LockBatchMQ, "a@1", "g", 0, 1, 9)), 0, 1)
	wantLocked(t, b.call(lockRequest(remoting.LockBatchMQ, "b@1", "g", 0, 1, 2)), 2)
	wantLocked(t, b.call(lockRequest(remoting.LockBatchMQ, "a@1", "g", 0)))
	wantLocked(t, b.call(lockRequest(remoting.LockBatchMQ, "b@1", "other", 0)), 0)
	wantCode(t, b.call(lockRequest(remoting.UnlockBatchMQ, "b@1", "g", 0)), remoting.Success)
	wantLocked(t, b.call(lockRequest(remoting.LockBatchMQ, "b@1", "g", 0)))
	wantCode(t, a.call(lockRequest(remoting.UnlockBatchMQ, "a@1", "g", 0)), remoting.Success)
	wantLocked(t, b.call(lockRequest(remoting.LockBatchMQ, "b@1", "g", 0)), 0)
	wantCode(t, a.call(lockRequest(remoting.LockBatchMQ, "", "g", 0)), remoting.InvalidParameter)
	wantCode(t, a.call(lockRequest(remoting.LockBatchMQ, "a@1", "no group", 0)), remoting.InvalidParameter)
	n.close()

	n = openNode(t, disk, nil)
	a, b = dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.broker(), remoting.EncodingBinary)
	wantLocked(t, b.call(lockRequest(remoting.LockBatchMQ, "b@1", "g", 0, 1, 2)), 0, 2)
	wantLocked(t, a.call(lockRequest(remoting.LockBatchMQ, "a@1", "g", 1)), 1)
}

// A version 2 client omits unchanged subscriptions, and a node that does not have them requests them.
func TestHeartbeatsWithoutSubscriptions(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	beat := func(c *testClient, print int, without bool) (again bool) {
		t.Helper()
		r := remoting.NewRequest(remoting.HeartBeat)
		subscriptions := `{"topic":"T","subString":"a","subVersion":7}`
		if without {
			subscriptions = ""
		}
		r.Body = fmt.Appendf(nil,
			`{"clientID":"a@1","consumerDataSet":[{"groupName":"cg","consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING",`+
				`"consumeFromWhere":"CONSUME_FROM_LAST_OFFSET","subscriptionDataSet":[%s]}],"producerDataSet":[],"heartbeatFingerprint":%d,"withoutSub":%v}`,
			subscriptions, print, without)
		response := c.call(r)
		wantCode(t, response, remoting.Success)
		if field(t, response, "IS_SUPPORT_HEART_BEAT_V2") != "true" {
			t.Error("version 2 is not announced")
		}
		return field(t, response, "IS_SUB_CHANGE") == "true"
	}
	pullCode := func(c *testClient) remoting.ResponseCode {
		return remoting.ResponseCode(c.call(pullRequest("T", 0, 0, with("sysFlag", "0"))).Code)
	}
	c := dial(t, n.broker(), remoting.EncodingJSON)
	if beat(c, 5, false) || beat(c, 5, true) {
		t.Error("known subscriptions are requested")
	}
	if got := pullCode(c); got != remoting.PullNotFound {
		t.Errorf("a pull by the heartbeat's subscription: %v", got)
	}
	if !beat(c, 6, true) {
		t.Error("other subscriptions are not requested")
	}
	c = dial(t, n.broker(), remoting.EncodingJSON)
	if !beat(c, 5, true) {
		t.Error("subscriptions of a new connection are not requested")
	}
	if got := pullCode(c); got != remoting.PullNotFound {
		t.Errorf("a pull before they came, beside a member that has them: %v", got)
	}
	if beat(c, 5, false) || beat(c, 5, true) {
		t.Error("known subscriptions are requested")
	}
}
