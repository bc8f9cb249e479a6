package rocketcompat

import (
	"context"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
)

func queryRequest(topic, key string, changes ...remoting.Field) *remoting.Command {
	r := remoting.NewRequest(remoting.QueryMessage).Field("topic", topic).Field("key", key).Field("maxNum", "32").
		Field("beginTimestamp", "0").Field("endTimestamp", strconv.FormatInt(math.MaxInt64, 10))
	r.Fields = append(r.Fields, changes...)
	return r
}

// bodiesIn returns the bodies of a response's messages.
func bodiesIn(t *testing.T, response *remoting.Command) (list []string) {
	t.Helper()
	for _, m := range messages(t, response) {
		list = append(list, string(m.Body))
	}
	return list
}

func TestQueryMessage(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), func(o *env.Options) { o.QueryMessages = 5 })
	n.topic("T", 2)
	n.topic("empty", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	var sent []*remoting.Command
	for i, properties := range []string{"KEYS\x01order-1 pay-1\x02UNIQ_KEY\x017F01", "KEYS\x01order-1\x02",
		"UNIQ_KEY\x01order-1\x02TAGS\x01a\x02", ""} {
		response := c.call(sendV2("T", int32(i%2), fmt.Sprint("m", i), properties))
		wantCode(t, response, remoting.Success)
		sent = append(sent, response)
	}
	kafka := message.Build([]message.Record{
		{Timestamp: 5, Key: []byte("order-1"), Value: []byte("k0")},
		{
			Timestamp: 6, OffsetDelta: 1, Value: []byte("k1"),
			Headers: []message.Header{{Key: "KEYS", Value: []byte("x pay-1")}},
		},
	}, message.BuildOptions{})
	if _, err := n.store.Append(rocketcore.Append{Queue: queueOf(n, "T", 1), Batch: kafka}).
		Wait(context.Background()); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name    string
		request *remoting.Command
		want    []string
	}{
		{"keys of both protocols", queryRequest("T", "order-1"), []string{"k0", "m2", "m1", "m0"}},
		{"a part of KEYS", queryRequest("T", "pay-1"), []string{"k1", "m0"}},
		{"few", queryRequest("T", "order-1", with("maxNum", "2")), []string{"k0", "m2"}},
		{"unique id", queryRequest("T", "order-1", with("_UNIQUE_KEY_QUERY", "true")), []string{"m2"}},
		{"unique id of newer clients", queryRequest("T", "7F01", with("indexType", "U")), []string{"m0"}},
		{
			"keys of newer clients", queryRequest("T", "order-1", with("indexType", "K"), with("maxNum", "1")),
			[]string{"k0"},
		},
		{"as a key", queryRequest("T", "7F01"), []string{"m0"}},
	} {
		response := c.call(tt.request)
		wantCode(t, response, remoting.Success)
		if got := bodiesIn(t, response); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
		if number(t, response, "indexLastUpdateTimestamp") == 0 ||
			number(t, response, "indexLastUpdatePhyoffset") == 0 {
			t.Errorf("%s: %+v", tt.name, response.Fields)
		}
	}
	for name, tt := range map[string]struct {
		request *remoting.Command
		code    remoting.ResponseCode
	}{
		"unknown key":    {queryRequest("T", "nobody"), remoting.QueryNotFound},
		"unknown unique": {queryRequest("T", "pay-1", with("_UNIQUE_KEY_QUERY", "true")), remoting.QueryNotFound},
		"another topic":  {queryRequest("empty", "order-1"), remoting.QueryNotFound},
		"unknown topic":  {queryRequest("nothing", "order-1"), remoting.QueryNotFound},
		"long ago":       {queryRequest("T", "order-1", with("endTimestamp", "5")), remoting.QueryNotFound},
		"no time":        {queryRequest("T", "order-1", with("endTimestamp", "0")), remoting.QueryNotFound},
		"in the future": {
			queryRequest("T", "order-1", with("beginTimestamp", "9999999999999")), remoting.QueryNotFound,
		},
		"backwards": {
			queryRequest("T", "order-1", with("beginTimestamp", "7"), with("endTimestamp", "6")),
			remoting.QueryNotFound,
		},
		"by tag":           {queryRequest("T", "a", with("indexType", "T")), remoting.InvalidParameter},
		"empty key":        {queryRequest("T", ""), remoting.InvalidParameter},
		"no number":        {queryRequest("T", "k", with("maxNum", "x")), remoting.InvalidParameter},
		"half of a header": {remoting.NewRequest(remoting.QueryMessage).Field("topic", "T"), remoting.InvalidParameter},
	} {
		response := c.call(tt.request)
		if got := remoting.ResponseCode(response.Code); got != tt.code || response.Remark == "" ||
			len(response.Body) > 0 {
			t.Errorf("%s: %v %q %d bytes, want %v", name, got, response.Remark, len(response.Body), tt.code)
		}
	}
	m := messages(t, c.call(queryRequest("T", "7F01")))[0]
	if id := field(t, sent[0], "msgId"); rocketfmt.OffsetMessageID(m.StoreHost, m.PhysicalOffset) != id ||
		property(m.Properties, "UNIQ_KEY") != "7F01" ||
		m.Topic != "T" || property(m.Properties, "KEYS") != "order-1 pay-1" ||
		m.QueueOffset != number(t, sent[0], "queueOffset") ||
		m.StoreHost.String() != n.broker() {
		t.Errorf("found %+v, sent as %s", m, id)
	}
}

// TestQueryBySendersClock searches from the send time in a message id, which was set by a clock that runs ahead.
func TestQueryBySendersClock(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(sendV2("T", 0, "hello", "KEYS\x01order-1\x02UNIQ_KEY\x017F01\x02")), remoting.Success)
	hour := with("beginTimestamp", strconv.FormatInt(n.store.Now()+3600_000, 10))
	now := with("endTimestamp", strconv.FormatInt(n.store.Now()+1000, 10))
	for name, r := range map[string]*remoting.Command{
		"no end":           queryRequest("T", "7F01", hour, with("_UNIQUE_KEY_QUERY", "true")),
		"an end before it": queryRequest("T", "7F01", hour, now, with("_UNIQUE_KEY_QUERY", "true")),
		"of newer clients": queryRequest("T", "7F01", hour, with("indexType", "U")),
	} {
		response := c.call(r)
		wantCode(t, response, remoting.Success)
		if !slices.Equal(bodiesIn(t, response), []string{"hello"}) {
			t.Errorf("%s: found %v", name, bodiesIn(t, response))
		}
	}
	wantCode(t, c.call(queryRequest("T", "order-1", hour)), remoting.QueryNotFound)
	wantCode(t, c.call(queryRequest("T", "7F01", with("endTimestamp", "5"), with("_UNIQUE_KEY_QUERY", "true"))),
		remoting.QueryNotFound)
}

func TestQueryIsCapped(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), func(o *env.Options) { o.QueryMessages = 3 })
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingBinary)
	for i := range 5 {
		wantCode(t, c.call(sendV2("T", 0, fmt.Sprint(i), "KEYS\x01k\x02")), remoting.Success)
	}
	for _, limit := range []string{"1000", "0", "-1"} {
		if got := bodiesIn(t, c.call(queryRequest("T", "k", with("maxNum", limit)))); !slices.Equal(got,
			[]string{"4", "3", "2"}) {
			t.Errorf("maxNum %s: %v", limit, got)
		}
	}
	for i := range 5 { // more than fits into one response
		wantCode(t, c.call(sendV2("T", 0, strings.Repeat("x", 3<<20),
			fmt.Sprint("KEYS\x01large\x02UNIQ_KEY\x01", i, "\x02"))), remoting.Success)
	}
	found := messages(t, c.call(queryRequest("T", "large")))
	if len(found) != 2 || property(found[0].Properties, "UNIQ_KEY") != "4" ||
		property(found[1].Properties, "UNIQ_KEY") != "3" {
		t.Errorf("%d large messages in one response", len(found))
	}
}

func TestViewMessageByID(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 2)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	for i := range 3 {
		response := c.call(sendV2("T", int32(i%2), fmt.Sprint("m", i), "KEYS\x01k\x02"))
		wantCode(t, response, remoting.Success)
		host, at, err := rocketfmt.ParseOffsetMessageID(field(t, response, "msgId"))
		if err != nil || host != netip.MustParseAddrPort(n.broker()) {
			t.Fatal(host, err)
		}
		for _, topic := range []string{"", "T", "another"} {
			r := remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", at)
			if topic != "" {
				r.Field("topic", topic)
			}
			viewed := c.call(r)
			wantCode(t, viewed, remoting.Success)
			m := messages(t, viewed)[0]
			if string(m.Body) != fmt.Sprint("m", i) || m.Topic != "T" || m.QueueID != int32(i%2) ||
				rocketfmt.OffsetMessageID(m.StoreHost, m.PhysicalOffset) != field(t, response, "msgId") {
				t.Errorf("viewed %+v", m)
			}
		}
	}
	for name, r := range map[string]*remoting.Command{
		"beyond":   remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", 1<<50),
		"negative": remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", -1),
		"0":        remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", 0),
	} {
		if response := c.call(r); response.Code != int32(remoting.SystemError) ||
			!strings.Contains(response.Remark, "no message") {
			t.Errorf("%s: %d %q", name, response.Code, response.Remark)
		}
	}
	wantCode(t, c.call(remoting.NewRequest(remoting.ViewMessageByID)), remoting.InvalidParameter)
}

// TestViewDelayedAndTransactionalMessages checks that the ids returned for delayed and transactional sends resolve both
// before and after delivery.
func TestViewDelayedAndTransactionalMessages(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	view := func(sent *remoting.Command) *remoting.Command {
		t.Helper()
		_, at, err := rocketfmt.ParseOffsetMessageID(field(t, sent, "msgId"))
		must.OK(t, err)
		return c.call(remoting.NewRequest(remoting.ViewMessageByID).IntField("offset", at))
	}
	want := func(sent *remoting.Command, body string, offset int64, transaction int32) {
		t.Helper()
		response := view(sent)
		wantCode(t, response, remoting.Success)
		if m := messages(t, response)[0]; string(m.Body) != body || m.Topic != "T" || m.QueueOffset != offset ||
			m.SysFlag&rocketfmt.SysTransactional != transaction {
			t.Errorf("%s is shown as %+v", body, m)
		}
	}
	far, soon := c.call(sendV2("T", 0, "far", "TIMER_DELAY_SEC\x013600\x02")),
		c.call(sendV2("T", 0, "soon", "TIMER_DELAY_MS\x0150\x02"))
	half, dropped := c.prepare("T", "half"), c.prepare("T", "dropped")
	want(far, "far", -1, 0)
	want(half, "half", -1, rocketfmt.SysTransactionPrepared)
	if list := messages(t,
		c.call(pullRequest("T", 0, 0, remoting.Field{Name: "sysFlag", Value: "6"}))); len(list) != 1 {
		t.Fatal("it was not delivered")
	}
	want(soon, "soon", 0, 0)
	wantCode(t, c.call(end(t, half, rocketfmt.SysTransactionCommit)), remoting.Success)
	wantCode(t, c.call(end(t, dropped, rocketfmt.SysTransactionRollback)), remoting.Success)
	want(half, "half", 1, rocketfmt.SysTransactionCommit)
	wantCode(t, view(dropped), remoting.SystemError)
	recalled := c.call(remoting.NewRequest(remoting.RecallMessage).Field("producerGroup", "pg").Field("topic", "T").
		Field("recallHandle", field(t, far, "recallHandle")))
	wantCode(t, recalled, remoting.Success)
	wantCode(t, view(far), remoting.SystemError)
}
