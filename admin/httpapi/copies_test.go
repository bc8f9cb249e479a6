package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// guardedNode is a node with authorization, whose unauthenticated clients are super users.
type guardedNode struct {
	caller
	root *client.Client
}

// guardedUser is a user with a client of each protocol.
type guardedUser struct {
	caller
	rocket *client.Client
	login  []kgo.Opt
}

func startGuarded(t *testing.T) guardedNode {
	key := filepath.Join(t.TempDir(), "key")
	must.OK(t, os.WriteFile(key, []byte(strings.Repeat("A", 43)+"=\n"), 0o600))
	n := guardedNode{caller: start(t, plainListeners+",SASL_PLAINTEXT://127.0.0.1:0", withAuthorizer,
		"super.users=User:ANONYMOUS", "rocketmq.password.key.file="+key)}
	n.root = n.dial(client.Identity{})
	return n
}

func (n guardedNode) dial(as client.Identity) *client.Client {
	c, err := client.DialAs(n.t.Context(), func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}, as, n.address(config.RocketMQ))
	must.OK(n.t, err)
	n.t.Cleanup(func() { _ = c.Close() }) // all responses have been read
	return c
}

// user creates a user with rules of the form "[deny] ACTION RESOURCE".
func (n guardedNode) user(name string, rules ...string) guardedUser {
	n.want(200, fmt.Sprintf(`POST /users {"user":%q,"password":"pencil","rocketmq":true}`, name))
	for _, rule := range rules {
		rule, deny := strings.CutPrefix(rule, "deny ")
		action, resource, _ := strings.Cut(rule, " ")
		n.want(200, fmt.Sprintf(`POST /acls {"user":%q,"action":%q,"resource":%q,"deny":%v}`, name, action, resource,
			deny))
	}
	all := n.node.Addresses()
	return guardedUser{n.as(name, "pencil"), n.dial(client.Identity{AccessKey: name, Secret: "pencil"}), []kgo.Opt{
		kgo.SeedBrokers(all[slices.IndexFunc(all, func(a listeners.Address) bool { return a.SASL })].Bound),
		kgo.SASL(scram.Auth{User: name, Pass: "pencil"}.AsSha256Mechanism()),
	}}
}

func (u guardedUser) kafka(options ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(options, u.login...)...)
	must.OK(u.t, err)
	u.t.Cleanup(k.Close)
	return k
}

// poll returns the values that a Kafka consumer receives, up to the value last.
func (u guardedUser) poll(last string, options ...kgo.Opt) (values []string) {
	ctx, cancel := context.WithTimeout(u.t.Context(), time.Minute)
	defer cancel()
	for k := u.kafka(append(options, kgo.FetchMaxWait(50*time.Millisecond))...); !slices.Contains(values, last); {
		fetches := k.PollFetches(ctx)
		must.OK(u.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

func (n guardedNode) queue(topic string) client.Queue {
	queues, err := n.root.Queues(n.t.Context(), topic)
	must.OK(n.t, err)
	return queues[0]
}

func outgoing(body string, properties ...string) *client.Outgoing {
	m := &client.Outgoing{Body: []byte(body), Properties: []client.Property{{Name: "KEYS", Value: "k"}}}
	for pair := range slices.Chunk(properties, 2) {
		m.Properties = append(m.Properties, client.Property{Name: pair[0], Value: pair[1]})
	}
	return m
}

func sendBack(t *testing.T, c *client.Client, group, offsetID string, level int64) error {
	_, position, err := rocketfmt.ParseOffsetMessageID(offsetID)
	must.OK(t, err)
	_, err = c.Call(t.Context(), remoting.NewRequest(remoting.ConsumerSendMessageBack).Field("group", group).
		IntField("offset", position).IntField("delayLevel", level))
	return err
}

// fail sends a message that a group then fails to consume. Level -1 makes it a dead letter.
func (n guardedNode) fail(topic, group string, level int64, m *client.Outgoing) {
	q := n.queue(topic)
	offset, err := n.root.Send(n.t.Context(), q, m)
	must.OK(n.t, err)
	page, err := n.root.Pull(n.t.Context(), q, client.PullOptions{Offset: offset, Max: 1})
	must.OK(n.t, err)
	must.OK(n.t, sendBack(n.t, n.root, group, page.Messages[0].OffsetID, level))
}

func bodiesOf(messages []client.Message) (bodies []string) {
	for i := range messages {
		bodies = append(bodies, string(messages[i].Body))
	}
	return bodies
}

func wantBodies(t *testing.T, reader string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s returns %q, want %q", reader, got, want)
	}
}

func wantDenied(t *testing.T, request string, err error) {
	t.Helper()
	rejection, ok := errors.AsType[*client.ResponseError](err)
	if !errors.Is(err, kerr.TopicAuthorizationFailed) && (!ok || rejection.Code != remoting.NoPermission) {
		t.Errorf("%s: %v, want a denial", request, err)
	}
}

func TestAliasAuthorization(t *testing.T) {
	n := startGuarded(t)
	n.want(200, `POST /topics {"name":"secret.v1"}`)
	n.want(200, `POST /topics/secret.v1/messages {"messages":[{"body":"CANARY"}]}`)
	dave := n.user("dave", "all topic:*", "deny read topic:secret_v1")
	for _, name := range []string{"secret.v1", "secret_v1"} {
		dave.want(403, "GET /topics/"+name+"/messages")
		n.want(200, "GET /acls/explain?user=dave&action=read&resource=topic:"+name, `"allowed":false`, "secret_v1")
		n.want(200, "GET /acls?resource=topic:"+name, `"topic:secret_v1"`)
	}
	dave.want(403, `PATCH /topics/secret.v1 {"set":{"rocketmq.alias":"open"}}`) // it would escape the deny rule

	alice := n.user("alice", "all topic:alice.*", "create topic:mine")
	alice.want(403, `POST /topics {"name":"alice.x","configs":{"rocketmq.alias":"invoices"}}`)
	alice.want(200, `POST /topics {"name":"alice.x","configs":{"errors.deadletterqueue.group.enable":"true"}}`)
	alice.want(403, `PATCH /topics/alice.x {"set":{"rocketmq.alias":"invoices"}}`)
	_, err := alice.rocket.Call(t.Context(), remoting.NewRequest(remoting.UpdateAndCreateTopic).
		Field("topic", "alice_x").IntField("readQueueNums", 1).IntField("writeQueueNums", 1).
		Field("attributes", "+rocketmq.alias=invoices"))
	wantDenied(t, "setting an alias as an attribute", err)
	alice.want(200, `PATCH /topics/alice.x {"set":{"rocketmq.alias":"mine"}}`)
	alice.want(403, `PATCH /topics/alice.x {"set":{"errors.deadletterqueue.group.enable":"false"}}`)
}

func TestCopiesRequireReadOnSource(t *testing.T) {
	n, ctx := startGuarded(t), t.Context()
	n.want(200, `POST /topics {"name":"secret.v1"}`)
	n.want(200, `POST /topics {"name":"open"}`)
	n.fail("open", "billing", -1, outgoing("first"))
	n.fail("secret_v1", "billing", -1, outgoing("CANARY", "RETRY_TOPIC", "open"))
	n.fail("secret_v1", "billing", 18, outgoing("CANARY", "KEYS", "CANARY"))
	hidden := &kgo.Record{Topic: "dlq.billing", Value: []byte("CANARY"),
		Headers: []kgo.RecordHeader{{Key: "RETRY_TOPIC", Value: []byte("secret.v1")}}}
	must.OK(t, n.caller.kafka(). // one batch, because both records wait for the metadata
					ProduceSync(ctx, hidden, &kgo.Record{Topic: "dlq.billing", Value: []byte("last")}).FirstErr())
	carol := n.user("carol", "read,delete group:*", "read topic:*", "deny all topic:secret.v1", "describe cluster")
	dead := n.queue("%DLQ%billing")

	n.want(200, "GET /delayed", "CANARY")
	carol.want(200, "GET /delayed", "!CANARY")
	carol.want(200, "GET /topics/dlq.billing/messages", "first", "last", "!CANARY")
	n.want(204, `PATCH /group/configs?group=share {"set":{"share.auto.offset.reset":"earliest"}}`)
	for reader, option := range map[string]kgo.Opt{
		"Fetch": kgo.ClientID("c"), "Fetch v3": kgo.MaxVersions(oldFetch()), "ShareFetch": kgo.ShareGroup("share"),
	} {
		wantBodies(t, reader, carol.poll("last", kgo.ConsumeTopics("dlq.billing"), option), "first", "last")
	}
	var popped []string
	must.OK(t, carol.rocket.Pop(ctx, dead, client.PopOptions{Group: "pop", Max: 9, Invisible: time.Minute},
		func(_ rocketfmt.PopHandle, body []byte) { popped = append(popped, string(body)) }))
	wantBodies(t, "POP", popped, "first", "last")
	popped = nil
	must.OK(t, n.root.Pop(ctx, dead, client.PopOptions{Group: "pop", Max: 9, Invisible: time.Minute},
		func(_ rocketfmt.PopHandle, body []byte) { popped = append(popped, string(body)) }))
	wantBodies(t, "POP by an authorized member", popped, "CANARY", "CANARY")

	all, err := n.root.Pull(ctx, dead, client.PullOptions{Max: 9})
	must.OK(t, err)
	wantBodies(t, "a super user's pull", bodiesOf(all.Messages), "first", "CANARY", "CANARY", "last")
	_, err = carol.rocket.View(ctx, all.Messages[1].OffsetID)
	wantDenied(t, "viewing by id", err)
	wantDenied(t, "sending back", sendBack(t, carol.rocket, "own", all.Messages[1].OffsetID, -1))

	n.want(204, "DELETE /topics/secret.v1") // the rule still protects the copies
	page, err := carol.rocket.Pull(ctx, dead, client.PullOptions{Max: 9})
	must.OK(t, err)
	wantBodies(t, "a pull", bodiesOf(page.Messages), "first", "last")
	found, err := carol.rocket.Find(ctx, "%DLQ%billing", client.Query{Key: "k", Max: 9})
	must.OK(t, err)
	wantBodies(t, "a key search", bodiesOf(found), "first")

	if sent, _, err := admin.ResendDeadLetters(ctx, carol.rocket, "billing", "", nil); sent != 1 || err == nil ||
		!strings.Contains(err.Error(), "/0@1 requires read") {
		t.Errorf("resend sent %d: %v, want 1 and an error", sent, err)
	}
	n.want(200, "GET /topics/dlq.billing/messages", "!first", "CANARY", "last")
}

// Message sets cannot advance a consumer, so the node must read past hidden records itself.
func TestOldFetchSkipsHiddenCopies(t *testing.T) {
	n := startGuarded(t)
	n.want(200, `POST /topics {"name":"open"}`)
	n.fail("open", "billing", -1, outgoing("first"))
	carol, k := n.user("carol", "read group:*", "read topic:open"), n.caller.kafka()
	letter := func(value, source string) *kgo.Record {
		return &kgo.Record{Topic: "dlq.billing", Value: []byte(value),
			Headers: []kgo.RecordHeader{{Key: "RETRY_TOPIC", Value: []byte(source)}}}
	}
	hidden := strings.Repeat("CANARY", 100) // its batch is compressed
	for _, batch := range [][]*kgo.Record{
		{letter("second", "open"), letter(hidden, "secret")}, {letter(hidden, "secret")}, {letter("last", "open")},
	} {
		must.OK(t, k.ProduceSync(t.Context(), batch...).FirstErr())
	}
	wantBodies(t, "Fetch v3", carol.poll("last", kgo.ConsumeTopics("dlq.billing"), kgo.MaxVersions(oldFetch()),
		kgo.FetchMaxPartitionBytes(1)), "first", "second", "last")
}

// Transaction markers and aborted records have offsets, but are not dead letters.
func TestResendSkipsOffsetsWithoutMessages(t *testing.T) {
	n, ctx := startGuarded(t), t.Context()
	n.want(200, `POST /topics {"name":"open"}`)
	n.fail("open", "billing", -1, outgoing("first"))
	k := n.caller.kafka(kgo.TransactionalID("mover"))
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		must.OK(t, k.BeginTransaction())
		must.OK(t, k.ProduceSync(ctx, &kgo.Record{Topic: "dlq.billing", Value: []byte("moved")}).FirstErr())
		must.OK(t, k.EndTransaction(ctx, commit))
	}
	n.fail("open", "billing", -1, outgoing("last"))
	n.await(200, "GET /topics/dlq.billing/messages", "last")
	if sent, _, err := admin.ResendDeadLetters(ctx, n.root, "billing", "open", nil); sent != 3 || err != nil {
		t.Errorf("resend sent %d: %v, want 3", sent, err)
	}
	n.want(200, "GET /topics/dlq.billing/messages", "!first", "!moved", "!last")
}

func TestStuckProducerGroupLeavesCapacity(t *testing.T) {
	n := guardedNode{caller: start(t, plainListeners, "rocketmq.transaction.pending.max=10")}
	n.root = n.dial(client.Identity{})
	n.want(200, `POST /topics {"name":"orders"}`)
	for _, want := range []struct {
		group  string
		stored int
	}{{"stuck", 9}, {"healthy", 1}} {
		stored := 0
		for range 11 {
			_, err := n.root.Send(t.Context(), n.queue("orders"),
				outgoing("v", "TRAN_MSG", "true", "PGROUP", want.group))
			if err == nil {
				stored++
			}
		}
		if stored != want.stored {
			t.Errorf("group %s stored %d half messages, want %d", want.group, stored, want.stored)
		}
	}
}

func oldFetch() *kversion.Versions {
	v := kversion.Stable()
	v.SetMaxKeyVersion(1, 3)
	return v
}

func TestCopiesCannotBeForged(t *testing.T) {
	n, ctx := startGuarded(t), t.Context()
	n.want(200, `POST /topics {"name":"open"}`)
	must.OK(t, n.root.CreateTopic(ctx, "shop%orders", 1))
	n.fail("open", "billing", -1, outgoing("dead"))
	n.fail("open", "billing", 18, outgoing("retried"))
	member := n.user("member", "read group:*", "read topic:open", "read topic:shop%*")
	writer := n.user("writer", "write topic:*")
	for _, tc := range []struct {
		user          guardedUser
		topic, source string
		allowed       bool
	}{
		{member, "%RETRY%billing", "open", true},
		{member, "%RETRY%shop%billing", "orders", true},
		{member, "%RETRY%billing", "secret", false},
		{member, "%RETRY%billing", "", false},
		{member, "retry.billing", "secret", false},
		{member, "retry.billing", "", false},
		{member, "%DLQ%billing", "open", false},
		{member, "dlq.billing", "open", false},
		{writer, "dlq.billing", "", true},
		{writer, "dlq.billing", "open", false},
		{writer, "%RETRY%new", "", false},
	} {
		m, record := outgoing("forged"), &kgo.Record{Topic: tc.topic}
		if tc.source != "" {
			m = outgoing("forged", "RETRY_TOPIC", tc.source)
			record.Headers = []kgo.RecordHeader{{Key: "RETRY_TOPIC", Value: []byte(tc.source)}}
		}
		_, err := tc.user.rocket.Send(ctx, new(n.queue("open")).Beside(tc.topic), m)
		errs := []error{err}
		if !strings.Contains(tc.topic, "%") {
			errs = append(errs, tc.user.kafka(kgo.DisableIdempotentWrite()).ProduceSync(ctx, record).FirstErr())
		}
		for _, err := range errs {
			if request := fmt.Sprintf("writing a copy from %q to %s", tc.source, tc.topic); !tc.allowed {
				wantDenied(t, request, err)
			} else if err != nil {
				t.Errorf("%s: %v", request, err)
			}
		}
	}
}

func TestTracesRequireReadOnTracedTopic(t *testing.T) {
	n, ctx := startGuarded(t), t.Context()
	for _, topic := range []string{"open", "secret", "shop%orders"} {
		must.OK(t, n.root.CreateTopic(ctx, topic, 1))
		must.OK(t, n.root.StartGroup(ctx, n.queue(topic), "of-"+topic, 0))
	}
	sent := func(topic string) string { return "Pub\x011\x01r\x01p\x01" + topic + "\x01id\x01\x01k\x02" }
	consumed := func(group string) string { return "SubBefore\x011\x01r\x01" + group + "\x01q\x01id\x010\x01k\x02" }
	traces := []string{
		sent("open"), consumed("of-open"), sent("secret"), sent("open") + sent("secret"), sent("orders"),
		consumed("of-secret"), consumed("unknown"), "malformed",
	}
	q := n.queue("RMQ_SYS_TRACE_TOPIC")
	for _, trace := range traces {
		_, err := n.root.Send(ctx, q, outgoing(trace))
		must.OK(t, err)
	}
	for want, user := range map[int]guardedUser{
		2:           n.user("carol", "read topic:*", "deny read topic:secret", "deny read topic:shop%*"),
		len(traces): n.user("auditor", "read topic:*"),
	} {
		page, err := user.rocket.Pull(ctx, q, client.PullOptions{Max: 32})
		must.OK(t, err)
		wantBodies(t, "a pull of traces", bodiesOf(page.Messages), traces[:want]...)
	}
}

func TestGroupsHaveTheirOwnDeadLetters(t *testing.T) {
	n, ctx := startGuarded(t), t.Context()
	groups := []string{"shop.billing", "shop_billing", "订单", "支付"}
	for i, group := range groups {
		topic := fmt.Sprint("jobs", i)
		n.want(200, fmt.Sprintf(`POST /topics {"name":%q}`, topic))
		n.want(200, fmt.Sprintf(`POST /topics/%s/messages {"messages":[{"body":%q}]}`, topic, group))
		n.want(204, "PATCH /group/configs?group="+url.QueryEscape(group)+
			` {"set":{"share.auto.offset.reset":"earliest"}}`)
		k := n.caller.kafka(kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(50*time.Millisecond))
		for rejected := false; !rejected; {
			fetches := k.PollFetches(ctx)
			must.OK(t, fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject); rejected = true })
		}
		must.OK(t, k.FlushAcks(ctx))
		n.await(200, "GET /dlq", fmt.Sprintf(`"group":%q,"messages":1`, group))
	}
	wantLetters := func(c *client.Client, group string, want ...string) {
		t.Helper()
		found, _, err := admin.DeadLetters(ctx, c, group, 9)
		must.OK(t, err)
		wantBodies(t, "dlq show "+group, slices.Sorted(slices.Values(bodiesOf(found))), want...)
	}
	for _, group := range groups {
		wantLetters(n.root, group, group)
	}
	member := n.user("member", "read group:shop.billing", "read topic:jobs*")
	wantLetters(member.rocket, "shop.billing", "shop.billing")
	member.want(200, "GET /topics/dlq.shop.billing/messages", `"body":"shop.billing"`)
	member.want(403, "GET /topics/dlq.shop_billing/messages")

	// Below feature level 10, both Chinese groups wrote to this topic.
	n.fail("jobs2", "______", -1, outgoing("older"))
	n.await(200, "GET /group?group="+url.QueryEscape("订单"), "jobs2")
	wantLetters(n.root, "订单", "older", "订单")
	wantLetters(n.root, "支付", "支付")
	n.fail("jobs3", "______", -1, outgoing("other"))
	wantLetters(n.root, "订单", "订单")
	wantLetters(n.root, "______", "older", "other")
}
