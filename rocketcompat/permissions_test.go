package rocketcompat

import (
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// TestEveryCodeHasPermission checks that every supported code has an entry in permissions.
func TestEveryCodeHasPermission(t *testing.T) {
	for code, e := range table {
		p, known := permissions[code]
		if known != e.served || known && p.description == "" {
			t.Errorf("%v: served %v, in the table of permissions %v", code, e.served, known)
		}
	}
}

// genericRequest builds a request that names a topic and a group in every field that any request uses for them.
func genericRequest(code remoting.RequestCode) *remoting.Command {
	r := remoting.NewRequest(code)
	for _, name := range []string{"topic", "b"} {
		r.Field(name, "orders")
	}
	for _, name := range []string{"consumerGroup", "group", "groupName", "srcGroup", "destGroup", "producerGroup"} {
		r.Field(name, "billing")
	}
	r.Body = []byte(`{"clientID":"c","groupName":"billing","consumerGroup":"billing","mode":"PULL",
		"consumerDataSet":[{"groupName":"billing","subscriptionDataSet":[{"topic":"orders","subString":"*"}]}],
		"mqSet":[{"topic":"orders","brokerName":"broker-a","queueId":0}],"groupConfigList":[{"groupName":"billing"}],"topicConfigList":[{"topicName":"orders"}],
		"topic":"orders","acks":[{"c":"billing","t":"orders"}]}`)
	return r
}

// openGuarded opens a node with authorization enabled and two clients: one without ACLs and one super user.
func openGuarded(t *testing.T) (n *testNode, guest, root *testClient) {
	t.Helper()
	n = openNode(t, vfs.NewMemory(), nil)
	n.authorizer.Configure(authorizer.Settings{On: true, SuperUsers: []string{"User:root"}})
	n.principals.Store(&map[string]string{"ROCKETMQ": "User:nobody", "NAMESRV": "User:root"})
	return n, dial(t, n.listeners[0].Addr().String(), remoting.EncodingJSON), dial(t, n.listeners[1].Addr().String(),
		remoting.EncodingJSON)
}

// allow gives User:nobody an ACL.
func (n *testNode) allow(o image.Operation, kind image.ResourceType, name string) {
	n.t.Helper()
	acl := image.ACL{Pattern: image.Pattern{Type: kind, Match: image.Literal, Name: name},
		Rule: image.Rule{Principal: "User:nobody", Host: "*", Operation: o, Permission: image.Allow}}
	_, err := n.Propose(n.t.Context(), &controller.CreateACLs{ACLs: []image.ACL{acl}})
	must.OK(n.t, err)
}

func codeOf(response *remoting.Command) remoting.ResponseCode {
	return remoting.ResponseCode(response.Code)
}

// TestEveryCodeIsAuthorized checks that a client without ACLs is denied and a super user is not.
func TestEveryCodeIsAuthorized(t *testing.T) {
	_, guest, root := openGuarded(t)
	// END_TRANSACTION needs an existing message; see TestDecisionsNeedPermission.
	open := []remoting.RequestCode{remoting.CheckClientConfig, remoting.ReleasePort, remoting.EndTransaction}
	for code, e := range table {
		if !e.served || code == remoting.ListMQTTRetained || code == remoting.DeleteMQTTRetained {
			continue // the MQTT front authorizes these two; see test/isolation
		}
		if got := codeOf(guest.call(genericRequest(code))); (got == remoting.NoPermission) == slices.Contains(open,
			code) && code != remoting.ReleasePort {
			t.Errorf("%v: %v without permission", code, got)
		}
		if slices.Contains([]remoting.RequestCode{remoting.ReleasePort, remoting.OfferBackup, remoting.ReadBackup,
			remoting.UpdateBrokerConfig,
			remoting.UpdateNameServerConfig, remoting.UpdateControllerConfig, remoting.ListMQTTSessions,
			remoting.DescribeMQTTSession, remoting.DeleteMQTTSession, remoting.DeleteMQTTSubscription}, code) {
			continue // rejected for other reasons
		}
		if got := codeOf(root.call(genericRequest(code))); got == remoting.NoPermission {
			t.Errorf("%v: %v for a super user", code, got)
		}
	}
}

// TestACLsApplyToBothProtocols checks that an ACL for Kafka clients also authorizes RocketMQ clients.
func TestACLsApplyToBothProtocols(t *testing.T) {
	n, alice, root := openGuarded(t)
	if code := codeOf(root.call(genericRequest(remoting.GetTopicConfig))); code != remoting.TopicNotExist {
		t.Errorf("%v", code)
	}
	route := func() remoting.ResponseCode {
		return codeOf(alice.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "orders")))
	}
	const want = `User:nobody is not authorized to Describe Topic "orders" (duolog acl explain says why)`
	if response := alice.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).
		Field("topic", "orders")); codeOf(response) != remoting.NoPermission || response.Remark != want {
		t.Errorf("without a rule: %v %q", codeOf(response), response.Remark)
	}
	n.allow(image.Write, image.TopicResource, "orders")
	if code := route(); code != remoting.TopicNotExist {
		t.Errorf("with Write: %v", code)
	}
	beat := func() remoting.ResponseCode { return codeOf(alice.call(genericRequest(remoting.HeartBeat))) }
	if code := beat(); code != remoting.NoPermission {
		t.Errorf("a consumer without a rule: %v", code)
	}
	n.allow(image.Read, image.TopicResource, "orders")
	n.allow(image.Read, image.GroupResource, "billing")
	if code := beat(); code == remoting.NoPermission {
		t.Errorf("a consumer with Read: %v", code)
	}
	// The retry topic belongs to the group.
	if code := codeOf(alice.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).
		Field("topic", "%RETRY%billing"))); code == remoting.NoPermission {
		t.Errorf("the group's retry topic: %v", code)
	}
}

// TestDecisionsNeedPermission checks that END_TRANSACTION is authorized by the message's topic, not by the topic in the
// request.
func TestDecisionsNeedPermission(t *testing.T) {
	n, guest, root := openGuarded(t)
	n.topic("T", 1)
	received := root.prepare("T", "paid")
	claim := remoting.Field{Name: "topic", Value: "mine"}
	if code := codeOf(guest.call(end(t, received, rocketfmt.SysTransactionCommit, claim))); code !=
		remoting.NoPermission {
		t.Errorf("%v", code)
	}
	wantCode(t, root.call(end(t, received, rocketfmt.SysTransactionCommit)), remoting.Success)
}

// TestMessagesByPositionNeedPermission checks that a lookup by position is authorized by the message's topic.
func TestMessagesByPositionNeedPermission(t *testing.T) {
	n, guest, root := openGuarded(t)
	n.topic("T", 1)
	_, at, err := rocketfmt.ParseOffsetMessageID(field(t, root.call(sendV2("T", 0, "secret", "")), "msgId"))
	must.OK(t, err)
	view := func() *remoting.Command { return remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", at) }
	wantCode(t, root.call(view()), remoting.Success)
	if response := guest.call(view()); codeOf(response) != remoting.NoPermission || len(response.Body) > 0 {
		t.Errorf("%+v", response)
	}
}

// TestSendingBackNeedsTheTopic checks that a send-back needs Read on the topic. Otherwise a group could copy any
// message to its retry topic and read it there.
func TestSendingBackNeedsTheTopic(t *testing.T) {
	n, guest, root := openGuarded(t)
	n.topic("T", 1)
	_, at, err := rocketfmt.ParseOffsetMessageID(field(t, root.call(sendV2("T", 0, "secret", "")), "msgId"))
	must.OK(t, err)
	n.allow(image.Read, image.GroupResource, "billing")
	wantCode(t, guest.call(sendBackRequest("billing", at, 1)), remoting.NoPermission)
	n.allow(image.Read, image.TopicResource, "T")
	wantCode(t, guest.call(sendBackRequest("billing", at, 1)), remoting.Success)
}

// TestHandlesNeedTheirTopic checks that early delivery of a delayed message needs Alter on the topic in its handle.
func TestHandlesNeedTheirTopic(t *testing.T) {
	n, guest, _ := openGuarded(t)
	n.topic("T", 1)
	n.allow(image.Alter, image.TopicResource, "mine")
	deliver := func(topic string) *remoting.Command {
		return guest.call(remoting.NewRequest(remoting.DeliverDelayed).Field("topic", topic).
			Field("handle", produce.RecallHandle("T", "broker-a", 1, "U1")))
	}
	wantCode(t, deliver(""), remoting.NoPermission)
	wantCode(t, deliver("mine"), remoting.NoPermission)
	n.allow(image.Alter, image.TopicResource, "T")
	wantCode(t, deliver(""), remoting.Success)
}

// TestOnlyWritersGetTransactionChecks checks that the rotation of checks over a producer group skips members without
// Write permission.
func TestOnlyWritersGetTransactionChecks(t *testing.T) {
	n, guest, root := openGuarded(t)
	o := *n.service.Options()
	o.TransactionTimeout, o.TransactionInterval, o.TransactionChecks = 10*time.Millisecond, 10*time.Millisecond, 1000
	must.OK(t, n.service.Configure(o))
	n.topic("T", 1)
	guest.heartbeatOf("stranger")
	root.heartbeatOf("shop")
	root.prepare("T", "secret")
	for _, want := range []string{"1", "2"} {
		m, _, err := remoting.DecodeMessage(root.awaitPush().Body)
		must.OK(t, err)
		if got := property(m.Properties, delivery.CheckTimes); got != want {
			t.Errorf("the producer gets question %s, want %s", got, want)
		}
	}
}

// TestForwardedRequestsAreAuthorized checks that the serving node authorizes a forwarded request as the original
// client.
func TestForwardedRequestsAreAuthorized(t *testing.T) {
	n, _, _ := openGuarded(t)
	n.topic("T", 1)
	forward := func(principal string, c *remoting.Command) *remoting.Command {
		return n.front.serveForwarded(&route.Caller{Principal: principal, Endpoint: testEndpoint("ROCKETMQ")},
			&silentSession{}, c).Await(t.Context())
	}
	for code, e := range table {
		if e.broker == nil || code == remoting.EndTransaction {
			continue
		}
		for _, principal := range []string{"User:unknown", sasl.Anonymous} {
			if response := forward(principal, genericRequest(code)); !unauthorized(codeOf(response), response.Remark) {
				t.Errorf("%v of %q: %v %s", code, principal, codeOf(response), response.Remark)
			}
		}
	}
	wantCode(t, forward("User:root", remoting.NewRequest(remoting.HeartBeat)), remoting.RequestCodeNotSupported)
	// A request message names the client that waits for the reply, but that client has no connection to this node.
	wantCode(t, forward("User:root", sendV2("T", 0, "paid?", replyTo+"\x01asker\x02")), remoting.Success)
	if _, known := n.clients.Producer("asker"); known {
		t.Error("a client of another node is taken for one of this node")
	}
}

// TestToolsReadWithoutAGroup checks that tools need only Read on a topic to browse it.
func TestToolsReadWithoutAGroup(t *testing.T) {
	n, guest, root := openGuarded(t)
	n.topic("T", 1)
	wantCode(t, root.call(sendV2("T", 0, "paid", "")), remoting.Success)
	pull := func(group, flags string) *remoting.Command {
		return guest.call(pullRequest("T", 0, 0, with("consumerGroup", group), with("sysFlag", flags)))
	}
	wantCode(t, pull(route.ToolsGroup, "4"), remoting.NoPermission)
	n.allow(image.Read, image.TopicResource, "T")
	wantCode(t, pull(route.ToolsGroup, "4"), remoting.Success)
	wantCode(t, pull(route.ToolsGroup, "5"), remoting.NoPermission)
	wantCode(t, pull("billing", "4"), remoting.NoPermission)
}
