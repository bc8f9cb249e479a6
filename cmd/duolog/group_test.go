package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/must"
)

// cliRunner runs client commands against one node.
type cliRunner struct {
	t         *testing.T
	bootstrap string
}

// ok runs a command that must succeed and returns its output.
func (v cliRunner) ok(args ...string) string {
	v.t.Helper()
	code, stdout, stderr := command(v.t, append(args, "--bootstrap", v.bootstrap)...)
	if code != 0 {
		v.t.Fatalf("%s: code %d: %s", strings.Join(args, " "), code, stderr)
	}
	return stdout
}

// fails runs a command that must exit with code and an error message that contains words.
func (v cliRunner) fails(code int, words string, args ...string) {
	v.t.Helper()
	got, stdout, stderr := command(v.t, append(args, "--bootstrap", v.bootstrap)...)
	if got != code || !strings.Contains(stderr, words) || stdout != "" {
		v.t.Errorf("%s: code %d, %q, %q; want %d and %q", strings.Join(args, " "), got, stdout, stderr, code, words)
	}
}

// fields returns the first line that starts with begin, with whitespace normalized.
func fields(text, begin string) string {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, begin) {
			return strings.Join(strings.Fields(line), " ")
		}
	}
	return ""
}

func TestAddingPartitionsExplainsOrder(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	for topic, keepsNames := range map[string]bool{"orders": false, "mqtt": true} {
		v.ok("topic", "create", topic, "--partitions", "2")
		v.ok("produce", topic, "value")
		code, _, stderr := command(t, "topic", "alter", topic, "--partitions", "3", "--bootstrap", v.bootstrap)
		if code != 0 || !strings.Contains(stderr, "keys of "+topic+" will move") ||
			strings.Contains(stderr, "--delete-config ordering.partitions") != keepsNames {
			t.Errorf("%s: code %d, %q", topic, code, stderr)
		}
	}
}

func TestTopicIsAltered(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, "--log-retention-ms", "5000")
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	v.ok("topic", "create", "orders", "--partitions", "2", "--config", "retention.bytes=1000000")
	if got := v.ok("topic", "alter", "orders", "--partitions", "3", "--config", "max.message.bytes=2000",
		"--delete-config", "retention.bytes"); got !=
		"altered orders: 3 partitions, 2 configs changed\n" {
		t.Errorf("alter says %q", got)
	}
	configs := v.ok("topic", "config", "orders")
	if got := fields(configs, "max.message.bytes"); got != "max.message.bytes 2000 topic 4194304 2.0KiB" {
		t.Errorf("max.message.bytes: %q", got)
	}
	if got := fields(configs, "retention.ms"); got != "retention.ms 5000 node 604800000 5s" {
		t.Errorf("retention.ms: %q", got)
	}
	if strings.Contains(configs, "cleanup.policy") ||
		!strings.Contains(v.ok("topic", "config", "orders", "--all"), "cleanup.policy") {
		t.Errorf("defaults are shown only on demand:\n%s", configs)
	}
	var one []admin.Config
	if err := json.Unmarshal([]byte(v.ok("topic", "config", "orders", "cleanup.policy", "-o", "json")),
		&one); err != nil || len(one) != 1 ||
		one[0].Name != "cleanup.policy" || *one[0].Value != "delete" || one[0].IsSet || one[0].Doc == "" {
		t.Errorf("%+v, %v", one, err)
	}
	v.fails(2, "no changes", "topic", "alter", "orders")
	v.fails(2, "not of the form KEY=VALUE", "topic", "alter", "orders", "--config", "retention.ms")
	v.fails(1, `nearest "retention.ms"`, "topic", "alter", "orders", "--config", "retention.mss=1", "--partitions", "9")
	v.fails(1, "cannot be reduced to 2", "topic", "alter", "orders", "--partitions", "2")
	v.fails(1, "cannot be reduced to -2", "topic", "alter", "orders", "--partitions", "-2")
	v.fails(1, `did you mean "orders"`, "topic", "alter", "ordrs", "--partitions", "9")
	v.fails(1, `did you mean "orders"`, "topic", "config", "ordrs")
	if got := v.ok("topic", "describe", "orders", "-o", "json"); strings.Count(got, `"partition"`) != 3 {
		t.Errorf("after rejected commands the topic is %s", got)
	}

	set := v.ok("config", "diff")
	if got := fields(set, "log.retention.ms"); got != "log.retention.ms 5000 node 604800000 5s" {
		t.Errorf("settings that were given:\n%s", set)
	}
	if strings.Contains(set, "num.partitions") {
		t.Errorf("num.partitions was not given:\n%s", set)
	}
	if got := fields(v.ok("config", "get", "num.partitions"), "num.partitions"); got != "num.partitions 1 default 1" {
		t.Errorf("num.partitions: %q", got)
	}
}

func TestGroupIsReset(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, "--group-initial-rebalance-delay-ms", "0")
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	if got := v.ok("group", "list", "-o", "json"); got != "[]\n" {
		t.Errorf("no groups are %q", got)
	}
	v.ok("topic", "create", "orders", "--partitions", "2")
	begun := time.Now()
	member := consumeAs(t, v.bootstrap, "billing", "orders", 10)
	if got := fields(v.ok("group", "list"), "billing"); got != "billing consumer Stable 1 0 0s" {
		t.Errorf("list: %q", got)
	}
	if got := fields(v.ok("group", "list", "--lag"), "billing"); got != "billing consumer Stable 1 0 0s" {
		t.Errorf("list: %q", got)
	}
	if got := v.ok("group", "members", "billing"); !strings.Contains(got, "127.0.0.1") ||
		!strings.Contains(got, "orders:0,1") {
		t.Errorf("members:\n%s", got)
	}
	if got := fields(v.ok("group", "describe", "billing"), "billing"); got != "billing consumer Stable 1 0 0s" {
		t.Errorf("describe: %q", got)
	}
	v.fails(1, "1 member", "group", "reset", "billing", "--to-earliest")
	v.fails(1, `group "billing"`, "group", "delete", "billing")
	member.Close()
	if got := v.ok("group", "members", "billing"); got != "group billing has no members\n" {
		t.Errorf("members: %q", got)
	}
	if got := fields(v.ok("group", "list", "--state", "Empty"), "billing"); got != "billing consumer Empty 0 0 0s" {
		t.Errorf("list: %q", got)
	}

	moved := func(want string, args ...string) {
		t.Helper()
		if got := fields(v.ok(append([]string{"group", "reset", "billing"}, args...)...), "orders"); got != want {
			t.Errorf("%v: %q, want %q", args, got, want)
		}
	}
	moved("orders 0 5 0", "--to-earliest", "--dry-run")
	moved("orders 0 5 3", "--shift", "-2")
	moved("orders 0 3 0", "--shift", "-100", "--topic", "orders:0")
	moved("orders 0 0 5", "--to-latest")
	moved("orders 0 5 4", "--to-offset", "4")
	moved("orders 0 4 5", "--to-offset", "99")
	moved("orders 0 5 0", "--to-time", fmt.Sprint(begun.Add(-time.Hour).UnixMilli()), "--topic", "orders")
	moved("orders 0 0 5", "--to-time", time.Now().Add(time.Hour).Format(time.RFC3339))
	if got := fields(v.ok("group", "describe", "billing"), "billing"); got != "billing consumer Empty 0 0 0s" {
		t.Errorf("describe: %q", got)
	}
	v.fails(2, "specify exactly one of", "group", "reset", "billing")
	v.fails(2, "specify exactly one of", "group", "reset", "billing", "--to-latest", "--shift", "1")
	v.fails(2, "must not be negative", "group", "reset", "billing", "--to-offset", "-1")
	v.fails(2, "invalid --to-time", "group", "reset", "billing", "--to-time", "yesterday")
	v.fails(2, "invalid partition", "group", "reset", "billing", "--to-latest", "--topic", "orders:x")
	v.fails(1, "partition 7 does not exist", "group", "reset", "billing", "--to-latest", "--topic", "orders:7")
	v.fails(1, "specify topics", "group", "reset", "nobody", "--to-latest")
	v.fails(1, `did you mean "billing"`, "group", "describe", "biling")
	// Resetting offsets creates a group that does not exist.
	v.ok("group", "reset", "fresh", "--to-latest", "--topic", "orders:1")
	if got := strings.Join(strings.Fields(v.ok("group", "describe", "fresh")), " "); !strings.Contains(got,
		"orders 1 5 5 0 0s -") {
		t.Errorf("describe: %q", got)
	}
	v.ok("group", "reset", "fresh", "--to-earliest", "--topic", "orders:1")
	var late admin.GroupDescription
	if err := json.Unmarshal([]byte(v.ok("group", "describe", "fresh", "-o", "json")), &late); err != nil ||
		len(late.Offsets) != 2 ||
		late.Offsets[0].Committed != -1 || late.Offsets[0].Lag != 5 ||
		late.Offsets[1].Lag != 5 || late.Offsets[1].LagMs <= 0 ||
		late.Offsets[1].LagMs > time.Since(begun).Milliseconds() {
		t.Errorf("a group that is late is described as %+v, %v", late, err)
	}
	v.ok("group", "delete", "fresh")
	v.fails(1, "does not exist; there is 1 group", "group", "describe", "elsewhere")
	if got := v.ok("group", "delete", "billing", "-o", "json"); !strings.Contains(got, `"deleted": "billing"`) {
		t.Errorf("delete: %q", got)
	}
	v.fails(1, "does not exist; there are 0 groups", "group", "delete", "billing")
}

// consumeAs produces records evenly to a topic's two partitions, consumes them in a group and returns the consumer.
func consumeAs(t *testing.T, bootstrap, group, topic string, records int) *kgo.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	must.OK(t, err)
	t.Cleanup(c.Close)
	for i := range records {
		must.OK(t, c.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: int32(i % 2), Value: []byte("v")}).
			FirstErr())
	}
	for read := 0; read < records; {
		fetches := c.PollFetches(ctx)
		must.OK(t, fetches.Err())
		read += fetches.NumRecords()
	}
	must.OK(t, c.CommitUncommittedOffsets(ctx))
	return c
}
