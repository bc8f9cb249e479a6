package rocketcompat

import (
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/route"
)

const preparedProperties = "TRAN_MSG\x01true\x02PGROUP\x01pg\x02UNIQ_KEY\x01U1\x02TAGS\x01paid\x02KEYS\x01k1\x02DELAY\x013\x02"

// prepare sends a half message and returns the response.
func (c *testClient) prepare(topic, body string) *remoting.Command {
	c.t.Helper()
	response := c.call(sendV2(topic, 0, body, preparedProperties))
	wantCode(c.t, response, remoting.Success)
	return response
}

// end builds the END_TRANSACTION request for the half message in a send response or a transaction check.
func end(t testing.TB, received *remoting.Command, decision int32, changes ...remoting.Field) *remoting.Command {
	t.Helper()
	number, position := "", ""
	if id, ok := received.Fields.Get("commitLogOffset"); ok {
		number, position = field(t, received, "tranStateTableOffset"), id
	} else {
		_, at, err := rocketfmt.ParseOffsetMessageID(field(t, received, "msgId"))
		must.OK(t, err)
		number, position = field(t, received, "queueOffset"), strconv.FormatInt(at, 10)
	}
	r := remoting.NewRequest(remoting.EndTransaction).Field("producerGroup", "pg").
		Field("tranStateTableOffset", number).
		Field("commitLogOffset", position).IntField("commitOrRollback", int64(decision)).
		Field("fromTransactionCheck", "false").
		Field("msgId", "U1").Field("transactionId", "U1").Field("bname", "broker-a")
	r.Fields = append(r.Fields, changes...)
	return r
}

func pulledFrom(t testing.TB, c *testClient, topic string, offset int64) []remoting.Message {
	t.Helper()
	return messages(t, c.call(pullRequest(topic, 0, offset)))
}

func TestHalfMessage(t *testing.T) {
	for _, encoding := range []remoting.Encoding{remoting.EncodingJSON, remoting.EncodingBinary} {
		n := openNode(t, vfs.NewMemory(), nil)
		n.topic("T", 1)
		c := dial(t, n.broker(), encoding)
		first, second := c.prepare("T", "first"), c.prepare("T", "second")
		if number(t, first, "queueOffset") != 0 || number(t, second, "queueOffset") != 1 ||
			field(t, first, "transactionId") != "U1" {
			t.Errorf("responses are %+v and %+v", first.Fields, second.Fields)
		}
		wantCode(t, c.call(pullRequest("T", 0, 0)), remoting.PullNotFound)
		wantCode(t, c.call(end(t, first, 0)), remoting.Success)
		wantCode(t, c.call(pullRequest("T", 0, 0)), remoting.PullNotFound)

		wantCode(t, c.call(end(t, second, rocketfmt.SysTransactionCommit)), remoting.Success)
		wantCode(t, c.call(end(t, first, rocketfmt.SysTransactionRollback)), remoting.Success)
		wantCode(t, c.call(sendV2("T", 0, "plain", "")), remoting.Success)
		got := pulledFrom(t, c, "T", 0)
		if len(got) != 2 || string(got[0].Body) != "second" || string(got[1].Body) != "plain" {
			t.Fatalf("the queue shows %+v", got)
		}
		_, half, _ := rocketfmt.ParseOffsetMessageID(field(t, second, "msgId"))
		m := got[0]
		if m.SysFlag != rocketfmt.SysTransactionCommit || m.PreparedOffset != half || m.PhysicalOffset == half ||
			m.QueueOffset != 0 ||
			m.BornTime != 1700000000000 || m.Flag != 7 {
			t.Errorf("the message is %+v, its half message at %d", m, half)
		}
		for name, want := range map[string]string{
			"UNIQ_KEY": "U1", "PGROUP": "pg", "TAGS": "paid", "KEYS": "k1", "__transactionId__": "U1",
			"TRAN_MSG": "true", "DELAY": "", "REAL_TOPIC": "",
		} {
			if got := property(m.Properties, name); got != want {
				t.Errorf("property %s is %q, want %q", name, got, want)
			}
		}
		if tagged := messages(t,
			c.call(pullRequest("T", 0, 0, remoting.Field{Name: "subscription", Value: "paid"}))); len(tagged) != 1 {
			t.Errorf("%d messages have the tag", len(tagged))
		}

		wantCode(t, c.call(end(t, second, rocketfmt.SysTransactionCommit)), remoting.Success)
		wantCode(t, c.call(end(t, first, rocketfmt.SysTransactionRollback)), remoting.Success)
		for decided, other := range map[*remoting.Command]int32{first: rocketfmt.SysTransactionCommit,
			second: rocketfmt.SysTransactionRollback} {
			response := c.call(end(t, decided, other))
			wantCode(t, response, remoting.SystemError)
			if !strings.Contains(response.Remark, "already decided") {
				t.Errorf("remark %q", response.Remark)
			}
		}
		if got := pulledFrom(t, c, "T", 0); len(got) != 2 {
			t.Errorf("%d messages are there after they were decided about again", len(got))
		}
		n.close()
	}
}

func TestHalfMessageRejections(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingBinary)
	half := c.prepare("T", "x")
	commit := rocketfmt.SysTransactionCommit
	change := func(name, value string) *remoting.Command {
		return end(t, half, commit, remoting.Field{Name: name, Value: value})
	}
	batch := sendV2("T", 0, "", "")
	batch.Code = int32(remoting.SendBatchMessage)
	batch.Body = remoting.AppendBatchItem(nil, remoting.BatchItem{Body: []byte("x"), Properties: preparedProperties})
	batch.Field("m", "true")
	for name, c2 := range map[string]struct {
		request *remoting.Command
		code    remoting.ResponseCode
		remark  string
	}{
		"another group": {
			change("producerGroup", "other"), remoting.SystemError, "belongs to producer group \"pg\"",
		},
		"another number": {change("tranStateTableOffset", "7"), remoting.SystemError, "tranStateTableOffset is 7"},
		"another position": {
			change("commitLogOffset", "77777777"), remoting.SystemError, "no undecided transactional message",
		},
		"no position": {
			change("commitLogOffset", "-1"), remoting.InvalidParameter, "not a valid message position",
		},
		"no decision":      {change("commitOrRollback", "5"), remoting.InvalidParameter, "invalid commitOrRollback 5"},
		"no number at all": {change("commitLogOffset", "x"), remoting.InvalidParameter, "commitLogOffset"},
		"timer": {
			sendV2("T", 0, "x", preparedProperties+"TIMER_DELAY_MS\x0150\x02"), remoting.MessageIllegal,
			"cannot be delayed",
		},
		"batch": {batch, remoting.MessageIllegal, "a batch cannot contain transactional messages"},
		"server-to-client request": {
			remoting.NewRequest(remoting.CheckTransactionState), remoting.RequestCodeNotSupported, "producers",
		},
	} {
		response := c.call(c2.request)
		wantCode(t, response, c2.code)
		if !strings.Contains(response.Remark, c2.remark) {
			t.Errorf("%s: remark %q", name, response.Remark)
		}
	}
	wantCode(t, c.call(pullRequest("T", 0, 0)), remoting.PullNotFound)
	// An old client names no broker and may omit optional fields.
	old := remoting.NewRequest(remoting.EndTransaction)
	for _, f := range end(t, half, commit).Fields[:4] {
		old.Field(f.Name, f.Value)
	}
	wantCode(t, c.call(old), remoting.Success)
	if got := pulledFrom(t, c, "T", 0); len(got) != 1 {
		t.Errorf("%d messages are there", len(got))
	}
}

func TestRejectedTransactions(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), func(o *env.Options) { o.RejectTransactions = true })
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(sendV2("T", 0, "x", preparedProperties)), remoting.NoPermission)
	wantCode(t, c.call(sendV2("T", 0, "x", "TRAN_MSG\x01false\x02")), remoting.Success)
}

// heartbeatOf registers the connection as a producer of group pg.
func (c *testClient) heartbeatOf(id string) {
	c.t.Helper()
	beat := remoting.NewRequest(remoting.HeartBeat)
	beat.Body = []byte(`{"clientID":"` + id + `","producerDataSet":[{"groupName":"pg"}],"consumerDataSet":[]}`)
	wantCode(c.t, c.call(beat), remoting.Success)
}

// TestProducerIsChecked checks that transaction checks continue until the producer decides, across a node restart.
func TestProducerIsChecked(t *testing.T) {
	fs := vfs.NewMemory()
	options := func(o *env.Options) {
		o.TransactionTimeout, o.TransactionInterval, o.TransactionChecks = 20*time.Millisecond, 30*time.Millisecond,
			1000
	}
	n := openNode(t, fs, options)
	n.topic("T", 1)
	sender := dial(t, n.broker(), remoting.EncodingBinary)
	half := sender.prepare("T", "asked about")
	c := dial(t, n.broker(), remoting.EncodingJSON)
	c.heartbeatOf("p@1")
	for range 2 {
		check := c.awaitPush()
		if remoting.RequestCode(check.Code) != remoting.CheckTransactionState || !check.IsOneWay() {
			t.Fatalf("the server sent the request %+v", check)
		}
		for name, want := range map[string]string{
			"topic": "T", "msgId": "U1", "transactionId": "U1", "bname": "broker-a",
			"offsetMsgId": field(t, half, "msgId"), "tranStateTableOffset": "0",
		} {
			if got := field(t, check, name); got != want {
				t.Errorf("field %s is %q, want %q", name, got, want)
			}
		}
		m, rest, err := remoting.DecodeMessage(check.Body)
		if err != nil || len(rest) != 0 || m.Topic != "T" || m.QueueID != 0 || string(m.Body) != "asked about" ||
			m.SysFlag&rocketfmt.SysTransactional != 0 {
			t.Fatalf("the question brings %+v, %v", m, err)
		}
		if property(m.Properties, "PGROUP") != "pg" || property(m.Properties, "TRAN_MSG") != "true" ||
			property(m.Properties, "TAGS") != "paid" ||
			property(m.Properties, "REAL_TOPIC") != "T" || property(m.Properties, "REAL_QID") != "0" {
			t.Errorf("the question's properties are %q", m.Properties)
		}
		if times, err := strconv.Atoi(property(m.Properties, "TRANSACTION_CHECK_TIMES")); err != nil || times < 1 {
			t.Errorf("the transaction was checked %d times, %v", times, err)
		}
		wantCode(t, c.call(end(t, check, 0)), remoting.Success) // outcome still unknown
	}
	n.close()
	checks := 0
	func() {
		n = openNode(t, fs, options)
		c = dial(t, n.broker(), remoting.EncodingJSON)
		c.heartbeatOf("p@2")
		check := c.awaitPush()
		m, _, err := remoting.DecodeMessage(check.Body)
		must.OK(t, err)
		checks, _ = strconv.Atoi(property(m.Properties, "TRANSACTION_CHECK_TIMES"))
		wantCode(t, c.call(end(t, check, rocketfmt.SysTransactionCommit,
			remoting.Field{Name: "fromTransactionCheck", Value: "true"})), remoting.Success)
	}()
	if checks < 3 {
		t.Errorf("after the restart this is check %d", checks)
	}
	if got := pulledFrom(t, c, "T", 0); len(got) != 1 || string(got[0].Body) != "asked about" {
		t.Errorf("the queue shows %+v", got)
	}
}

// TestUndecidedMessageIsDiscarded checks that a message with no connected producer is discarded at the check limit.
func TestUndecidedMessageIsDiscarded(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), func(o *env.Options) {
		o.TransactionTimeout, o.TransactionInterval, o.TransactionChecks = 10*time.Millisecond, 10*time.Millisecond, 2
	})
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingBinary)
	half := c.prepare("T", "undecided")
	got := c.awaitDiscarded()
	if string(got.Body) != "undecided" || got.Topic != route.DiscardTopic ||
		got.SysFlag&rocketfmt.SysTransactional != 0 {
		t.Fatalf("the topic shows %+v", got)
	}
	if p := got.Properties; property(p, "REAL_TOPIC") != "T" || property(p, "REAL_QID") != "0" ||
		property(p, "UNIQ_KEY") != "U1" {
		t.Errorf("its properties are %q", p)
	}
	if response := c.call(end(t, half, rocketfmt.SysTransactionCommit)); !strings.Contains(response.Remark, "discard") {
		t.Errorf("a late commit returned %d %q", response.Code, response.Remark)
	}
	wantCode(t, c.call(pullRequest("T", 0, 0)), remoting.PullNotFound)
}

// TestDiscardedMessageIsCheckedAgain checks that an operator can resume the checks of a discarded message.
func TestDiscardedMessageIsCheckedAgain(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), func(o *env.Options) {
		o.TransactionTimeout, o.TransactionInterval, o.TransactionChecks = 10*time.Millisecond, 10*time.Millisecond, 1
	})
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingBinary)
	c.prepare("T", "forgotten")
	discarded := c.awaitDiscarded()
	patient := *n.service.Options()
	patient.TransactionChecks = 1000
	must.OK(t, n.service.Configure(patient))

	producer := dial(t, n.broker(), remoting.EncodingJSON)
	producer.heartbeatOf("p@1")
	resume := func(position int64) *remoting.Command {
		host := netip.MustParseAddrPort(n.broker())
		return remoting.NewRequest(remoting.ResumeCheckHalfMessage).Field("topic", route.DiscardTopic).
			Field("msgId", rocketfmt.OffsetMessageID(host, position))
	}
	wantCode(t, c.call(resume(discarded.PhysicalOffset)), remoting.Success)
	check := producer.awaitPush()
	m, _, err := remoting.DecodeMessage(check.Body)
	if err != nil || remoting.RequestCode(check.Code) != remoting.CheckTransactionState || m.Topic != "T" ||
		string(m.Body) != "forgotten" {
		t.Fatalf("the producer received the check %+v for %+v, %v", check, m, err)
	}
	wantCode(t, producer.call(end(t, check, rocketfmt.SysTransactionCommit,
		remoting.Field{Name: "fromTransactionCheck", Value: "true"})), remoting.Success)
	got := pulledFrom(t, c, "T", 0)
	if len(got) != 1 || string(got[0].Body) != "forgotten" || property(got[0].Properties, "UNIQ_KEY") != "U1" ||
		property(got[0].Properties, "TAGS") != "paid" {
		t.Errorf("the queue shows %+v", got)
	}
	if response := c.call(resume(got[0].PhysicalOffset)); remoting.ResponseCode(response.Code) !=
		remoting.SystemError || !strings.Contains(response.Remark, "discarded") {
		t.Errorf("response for a message that was never discarded: %d %q", response.Code, response.Remark)
	}
}

// awaitDiscarded waits for the first discarded half message.
func (c *testClient) awaitDiscarded() remoting.Message {
	c.t.Helper()
	suspend := []remoting.Field{{Name: "sysFlag", Value: "6"}, {Name: "suspendTimeoutMillis", Value: "20000"}}
	response := c.call(pullRequest(route.DiscardTopic, 0, 0, suspend...))
	for remoting.ResponseCode(response.Code) == remoting.TopicNotExist { // the topic is created by the first discard
		runtime.Gosched()
		response = c.call(pullRequest(route.DiscardTopic, 0, 0, suspend...))
	}
	got := messages(c.t, response)
	if len(got) != 1 {
		c.t.Fatalf("the topic shows %+v", got)
	}
	return got[0]
}

// TestTooManyHalfMessages checks the error for a shard that has reached its limit of half messages.
func TestTooManyHalfMessages(t *testing.T) {
	code, text := translate.Explain(&rocketcore.TooManyPreparedError{Limit: 5})
	if code != remoting.SystemBusy || !strings.Contains(text, "5 undecided transactional messages") ||
		!strings.Contains(text, "rocketmq.transaction.pending.max") {
		t.Errorf("%v %q", code, text)
	}
}
