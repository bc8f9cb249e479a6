package main

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// TestTxnCommands lists half messages, commits one, rolls one back, and checks that the decisions are final.
func TestTxnCommands(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	v := cliRunner{t, n.addresses["ROCKETMQ"]}
	(cliRunner{t, n.addresses["PLAINTEXT"]}).ok("topic", "create", "orders", "--partitions", "1")
	for _, id := range []string{"first", "second", "third"} {
		prepare(t, n.addresses["ROCKETMQ"], id)
	}
	list := func(args ...string) (prepared []remoting.PreparedMessage) {
		t.Helper()
		must.OK(t, json.Unmarshal([]byte(v.ok(append([]string{"txn", "list", "-o", "json"}, args...)...)), &prepared))
		return prepared
	}
	all := list()
	if len(all) != 3 || all[0].UniqKey != "first" || all[0].Keys != "k-first" || all[0].Topic != "orders" ||
		all[0].Group != "tellers" {
		t.Fatalf("listed %+v", all)
	}
	if got := list("--limit", "2"); len(got) != 2 || got[1].Position != all[1].Position {
		t.Errorf("two of them are %+v", got)
	}
	if got := list("--group", "nobody"); len(got) != 0 {
		t.Errorf("of another group there are %+v", got)
	}
	if text := v.ok("txn", "list"); !strings.Contains(text, all[2].Position) ||
		!strings.Contains(text, "PRODUCER GROUP") {
		t.Errorf("the list says %q", text)
	}
	if got := v.ok("txn", "resolve", all[1].Position,
		"--commit"); got != "committed "+all[1].Position+" of topic orders\n" {
		t.Errorf("commit says %q", got)
	}
	if got := v.ok("txn", "resolve", all[0].Position,
		"--rollback"); got != "rolled back "+all[0].Position+" of topic orders\n" {
		t.Errorf("rollback says %q", got)
	}
	v.fails(1, "no pending transactional message", "txn", "resolve", all[0].Position, "--commit")
	v.fails(2, "either --commit or --rollback", "txn", "resolve", all[2].Position)
	v.fails(2, "either --commit or --rollback", "txn", "resolve", all[2].Position, "--commit", "--rollback")
	if left := list(); len(left) != 1 || left[0].UniqKey != "third" {
		t.Errorf("left are %+v", left)
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(n.addresses["PLAINTEXT"]), kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	must.OK(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	records := c.PollFetches(ctx).Records()
	if len(records) != 1 || string(records[0].Value) != "body-second" {
		t.Errorf("delivered %v", records)
	}
}

// TestTxnListHasBothKinds checks that in JSON, Kafka transactions follow the half messages and do not change their
// format.
func TestTxnListHasBothKinds(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	kafka := cliRunner{t, n.addresses["PLAINTEXT"]}
	kafka.ok("topic", "create", "orders", "--partitions", "1")
	prepare(t, n.addresses["ROCKETMQ"], "first")
	before := kafka.ok("txn", "list", "-o", "json")

	c, err := kgo.NewClient(kgo.SeedBrokers(n.addresses["PLAINTEXT"]), kgo.TransactionalID("payments-1"),
		kgo.DefaultProduceTopic("orders"))
	must.OK(t, err)
	defer c.Close()
	must.OK(t, c.BeginTransaction())
	must.OK(t, c.ProduceSync(t.Context(), kgo.StringRecord("paid")).FirstErr())
	for _, v := range []cliRunner{kafka, {t, n.addresses["ROCKETMQ"]}} {
		var rows []map[string]any
		text := v.ok("txn", "list", "-o", "json")
		must.OK(t, json.Unmarshal([]byte(text), &rows))
		if len(rows) != 2 || rows[0]["uniqKey"] != "first" || rows[1]["transactionalId"] != "payments-1" ||
			rows[1]["state"] != "Ongoing" {
			t.Fatalf("listed %s", text)
		}
		if message := strings.TrimSuffix(strings.TrimSpace(before), "]"); !strings.HasPrefix(text,
			strings.TrimSpace(message)) {
			t.Errorf("the message was listed as\n%s\nand is now\n%s", before, text)
		}
	}
	if text := kafka.ok("txn", "list", "-o", "json", "--group", "tellers"); text != before {
		t.Errorf("of a group of RocketMQ's there is\n%s\nwant\n%s", text, before)
	}
	must.OK(t, c.EndTransaction(t.Context(), kgo.TryCommit))
	// As in Kafka, a commit is acknowledged when the decision is stored. It is open until its markers are written.
	bubble.Eventually(t, func() bool {
		described, err := kadm.NewClient(c).DescribeTransactions(t.Context(), "payments-1")
		must.OK(t, err)
		return described["payments-1"].State == "CompleteCommit"
	})
	if text := kafka.ok("txn", "list", "-o", "json"); text != before {
		t.Errorf("after the transaction ended, the list is\n%s\nwant\n%s", text, before)
	}
}

// TestTxnListWithoutKafka checks that half messages are listed on a node without a Kafka listener.
func TestTxnListWithoutKafka(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", "ROCKETMQ://127.0.0.1:0,NAMESRV://127.0.0.1:0")
	v := cliRunner{t, n.addresses["ROCKETMQ"]}
	if text := v.ok("txn", "list", "-o", "json"); strings.TrimSpace(text) != "[]" {
		t.Errorf("listed %q", text)
	}
	if text := v.ok("txn", "list"); !strings.Contains(text, "PRODUCER GROUP") {
		t.Errorf("the list says %q", text)
	}
}

// prepare sends a half message and leaves it unresolved.
func prepare(t *testing.T, address, id string) {
	t.Helper()
	c, err := rocketclient.Dial(t.Context(), address)
	must.OK(t, err)
	defer func() { _ = c.Close() }() // all responses have been read
	r := remoting.NewRequest(remoting.SendMessageV2).Field("a", "tellers").Field("b", "orders").Field("c", "TBW102").
		Field("d", "4").
		Field("e", "0").Field("f", "4").Field("g", "1700000000000").Field("h", "0").
		Field("i", "TRAN_MSG\x01true\x02PGROUP\x01tellers\x02UNIQ_KEY\x01"+id+"\x02KEYS\x01k-"+id+"\x02").
		Field("j", "0").Field("k", "false")
	r.Body = []byte("body-" + id)
	if _, err := c.Call(t.Context(), r); err != nil {
		t.Fatal(err)
	}
}
