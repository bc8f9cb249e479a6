package rocketcompat

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
)

// A reply is delivered unchanged to the requesting producer and is also stored, even if topic auto-creation is
// disabled.
func TestReply(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), func(o *Options) { o.AutoCreate = false })
	asker, answerer := dial(t, n.broker(), remoting.EncodingBinary), dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, asker.call(heartbeatRequest("asker@1", "g", "*")), remoting.Success)
	asker.awaitPush() // notification of its own join
	const topic = "duolog_REPLY_TOPIC"
	wantCode(t, answerer.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", topic)), remoting.Success)
	reply := func(client string) *remoting.Command {
		r := sendV2(topic, 0, "the answer", "CORRELATION_ID\x01c1\x02MSG_TYPE\x01reply\x02POP_CK\x01forged\x02")
		r.Code = int32(remoting.SendReplyMessageV2)
		if client != "" {
			r.Field("i", "CORRELATION_ID\x01c1\x02MSG_TYPE\x01reply\x02POP_CK\x01forged\x02REPLY_TO_CLIENT\x01"+client+"\x02")
		}
		return r
	}
	replying := answerer.start(reply("asker@1"))
	got := asker.awaitPush()
	if remoting.RequestCode(got.Code) != remoting.PushReplyMessageToClient || string(got.Body) != "the answer" || field(t, got, "flag") != "7" ||
		field(t, got, "topic") != topic || field(t, got, "bornHost") != answerer.conn.LocalAddr().String() || number(t, got, "storeTimestamp") == 0 {
		t.Errorf("the client gets %+v", got)
	}
	properties := field(t, got, "properties")
	if property(properties, "CORRELATION_ID") != "c1" || property(properties, "PUSH_REPLY_TIME") == "" || property(properties, "POP_CK") != "" {
		t.Errorf("properties are %q", properties)
	}
	asker.reply(got.Answer(remoting.Success, ""))
	answer := answerer.answer(replying)
	wantCode(t, answer, remoting.Success)
	if number(t, answer, "queueOffset") != 0 || field(t, answer, "msgId") == "0" {
		t.Errorf("answer is %+v", answer)
	}
	if stored := messages(t, answerer.call(pullRequest(topic, 0, 0))); len(stored) != 1 || string(stored[0].Body) != "the answer" {
		t.Errorf("stored is %+v", stored)
	}
	replying = answerer.start(reply("asker@1"))
	asker.reply(asker.awaitPush().Answer(remoting.SystemError, "too late"))
	if answer := answerer.answer(replying); remoting.ResponseCode(answer.Code) != remoting.SystemError || !strings.Contains(answer.Remark, "too late") {
		t.Errorf("answer is %+v", answer)
	}
	for want, r := range map[string]*remoting.Command{"does not name the requesting client": reply(""), "not connected": reply("nobody@1")} {
		answer := answerer.call(r)
		wantCode(t, answer, remoting.SystemError)
		if !strings.Contains(answer.Remark, want) {
			t.Errorf("remark is %q", answer.Remark)
		}
	}
}

// A request message registers its client, but does not override a registration from a heartbeat.
func TestAQuestionNamesItsClient(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	asker, answerer := dial(t, n.broker(), remoting.EncodingJSON), dial(t, n.broker(), remoting.EncodingJSON)
	question := "CORRELATION_ID\x01c1\x02REPLY_TO_CLIENT\x01asker@1\x02"
	wantCode(t, asker.call(sendV2("T", 0, "What time is it?", question)), remoting.Success)
	wantCode(t, answerer.call(heartbeatRequest("answerer@1", "g", "*")), remoting.Success)
	answerer.awaitPush()                                                                       // notification of its own join
	wantCode(t, answerer.call(sendV2("T", 0, "What time is it?", question)), remoting.Success) // relays the request
	r := sendV2("duolog_REPLY_TOPIC", 0, "noon", question+"MSG_TYPE\x01reply\x02")
	r.Code = int32(remoting.SendReplyMessageV2)
	replying := answerer.start(r)
	got := asker.awaitPush()
	if string(got.Body) != "noon" {
		t.Errorf("the client gets %+v", got)
	}
	asker.reply(got.Answer(remoting.Success, ""))
	wantCode(t, answerer.answer(replying), remoting.Success)
}

// The trace topic is created when a client requests its route.
func TestTraceTopic(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), func(o *Options) { o.AutoCreate = false })
	c := dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "RMQ_SYS_TRACE_TOPIC")), remoting.Success)
	wantCode(t, c.call(sendV2("RMQ_SYS_TRACE_TOPIC", 0, "Pub\x01…", "KEYS\x01id\x02")), remoting.Success)
	wantCode(t, c.call(sendV2("RMQ_SYS_OTHER", 0, "x", "")), remoting.TopicNotExist)
	without := openNode(t, vfs.NewMemory(), func(o *Options) { o.TraceTopic = false })
	c = dial(t, without.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "RMQ_SYS_TRACE_TOPIC")), remoting.TopicNotExist)
}

// A subscription is validated before a client starts with it.
func TestCheckClientConfig(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	check := func(kind, expression string) *remoting.Command {
		return c.call(groupRequest(remoting.CheckClientConfig, `{"clientId":"a@1","group":"g","subscriptionData":{"topic":"T","subString":"`+expression+`","expressionType":"`+kind+`"}}`))
	}
	wantCode(t, check("TAG", "a || b"), remoting.Success)
	wantCode(t, check("TAG", " || "), remoting.SubscriptionParseFailed)
	wantCode(t, check("SQL92", "a > 1"), remoting.Success)
	wrong := check("SQL92", "a > 1 und b = 2")
	wantCode(t, wrong, remoting.SubscriptionParseFailed)
	if !strings.Contains(wrong.Remark, `at character 7: AND or OR was expected, not "und"`) {
		t.Errorf("the client is told %q", wrong.Remark)
	}
}
