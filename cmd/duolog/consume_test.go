package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
)

// kafkaRecords reads a topic's first n records with a Kafka consumer, ordered by partition.
func kafkaRecords(t *testing.T, address, topic string, n int) (records []*kgo.Record) {
	t.Helper()
	k, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic))
	must.OK(t, err)
	defer k.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for len(records) < n {
		fetches := k.PollFetches(ctx)
		must.OK(t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	return records
}

func partitionLeader(t *testing.T, address, topic string) int32 {
	t.Helper()
	k, err := kgo.NewClient(kgo.SeedBrokers(address))
	must.OK(t, err)
	defer k.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		topics, err := kadm.NewClient(k).ListTopics(ctx, topic)
		must.OK(t, err)
		if p, ok := topics[topic].Partitions[0]; ok && p.Leader > 0 {
			return p.Leader
		}
	}
}

func TestConsume(t *testing.T) {
	v, _, _ := mixedTopicNode(t)
	v.ok("produce", "orders", "-p", "1", "-k", "gone", "--tombstone")
	for flags, want := range map[string]string{
		"-e":                               "|from Kafka|from RocketMQ 0|from RocketMQ 1",
		"--from-beginning --follow=false":  "|from Kafka|from RocketMQ 0|from RocketMQ 1",
		"-e --since 7d -p 0":               "from RocketMQ 0|from RocketMQ 1",
		"-e --since 2100-01-01T00:00:00Z":  "",
		"--until 1h":                       "",
		"-e --offset end":                  "",
		"--offset end --idle-timeout 10ms": "",
		"-e --offset -1 --null NULL":       "NULL|from RocketMQ 1",
		"-p 0 --offset 1 -n 1":             "from RocketMQ 1",
		"--end-offset 1":                   "from Kafka|from RocketMQ 0",
		"-e --tag paid":                    "from Kafka|from RocketMQ 0",
		"-e --sql source='web'":            "from Kafka",
		`-e -p 1 -F %t/%p@%o,%k,%K,%V,%g,%h,%%\x0a`: "orders/1@0,order-42,8,10,paid,TAGS=paid,source=web,%|" +
			"orders/1@1,gone,4,-1,,,%",
		`-p 0 --count 1 -F %T,%d\n`: "1700000000000,2023-11-14T22:13:20.000Z",
	} {
		got := strings.Split(strings.TrimSuffix(v.ok(strings.Fields("consume orders "+flags)...), "\n"), "\n")
		slices.Sort(got)
		if strings.Join(got, "|") != want {
			t.Errorf("%s: %q, want %q", flags, got, want)
		}
	}
	if got := v.ok("consume", "orders", "--follow=false"); got != v.ok("tail", "orders", "--follow=false") ||
		!strings.Contains(got, "keys gone   (tombstone)\n") {
		t.Errorf("consume as the alias of tail: %s", got)
	}
	v.fails(1, "has no partition 2", "consume", "orders", "-p", "2")
	v.fails(1, `did you mean "orders"?`, "consume", "ordrs", "-e")
	v.fails(1, "a string was expected", "consume", "orders", "--offset", "end", "-e", "--sql", "TAGS IN (open)")
	v.fails(2, "unknown field", "consume", "orders", "-F", "%z")
	v.fails(2, "for a format, use -F", "consume", "orders", "-f", "%k")
	v.fails(2, "--partition cannot be combined with --group", "consume", "orders", "-p", "0", "-g", "g")
}

func TestConsumeGroup(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, "--num-partitions", "2")
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	v.pipe(numberLines(0, 100), "produce", "numbers")
	got := v.ok("consume", "numbers", "-g", "audit", "-n", "7")
	if lines := strings.Count(got, "\n"); lines != 7 {
		t.Errorf("-n 7 printed %d lines", lines)
	}

	// Two members share the rest.
	ctx, cancel := context.WithCancel(t.Context())
	out := &follower{lines: make(chan string, 200)}
	var members sync.WaitGroup
	for range 2 {
		members.Go(func() {
			if _, err := v.execute(ctx, nil, out, "consume", "numbers", "-g", "audit"); err != nil {
				t.Error(err)
				out.lines <- ""
			}
		})
	}
	for i := 7; i < 100 && !t.Failed(); i++ {
		got += <-out.lines
	}
	cancel()
	members.Wait()
	got += v.ok("consume", "numbers", "-g", "audit", "-e")
	if all := strings.Fields(got); len(out.lines) > 0 || len(all) != 100 ||
		len(slices.Compact(slices.Sorted(slices.Values(all)))) != 100 {
		t.Errorf("the group read %v and %d more", all, len(out.lines))
	}
}

func TestConsumeStopsBeforeOpenTransaction(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	v.ok("topic", "create", "orders")
	k, err := kgo.NewClient(kgo.SeedBrokers(v.bootstrap), kgo.TransactionalID("shop"))
	must.OK(t, err)
	defer k.Close()
	for _, state := range []string{"committed", "aborted", "open"} {
		must.OK(t, k.BeginTransaction())
		must.OK(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(state)}).FirstErr())
		if state != "open" {
			must.OK(t, k.EndTransaction(t.Context(), state == "committed"))
		}
	}
	if got := v.ok("consume", "orders", "-e"); got != "committed\n" {
		t.Errorf("got %q", got)
	}
}

// TestCopyIsLossless compares a topic and its copy through a Kafka consumer.
func TestCopyIsLossless(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, "--num-partitions", "2")
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	v.ok("produce", "source", "a RocketMQ message", "-k", "k1 k2", "--tag", "paid", "-H", "h=1", "-H", "h=2")
	k, err := kgo.NewClient(kgo.SeedBrokers(v.bootstrap), kgo.DefaultProduceTopic("source"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must.OK(t, err)
	defer k.Close()
	header := func(key, value string) kgo.RecordHeader { return kgo.RecordHeader{Key: key, Value: []byte(value)} }
	records := []*kgo.Record{
		{Key: []byte("tombstone"), Partition: 1},
		{Key: []byte("\x00\xff\x01\x02"), Value: []byte("\xc3\x28\n\x00"), Partition: 1},
		{Key: []byte{}, Value: []byte{}, Timestamp: time.UnixMilli(1)},
		{},
		{Value: []byte("<\u2028\x1b[2J>"), Headers: []kgo.RecordHeader{
			header("h", "2"), header("", ""), header("h", "\xff"), {Key: "null"}, header("\xfe", "x"), header("h", "2"),
		}},
		{Key: []byte("k"), Value: []byte("reserved names"), Headers: []kgo.RecordHeader{
			header("KEYS", "other"), header("UNIQ_KEY", "id"), header("CLUSTER", "c"), header("__kafka.null", "1"),
			header("TRAN_MSG", "true"), header("TAGS", "a"), header("TAGS", "b"),
		}},
		{Value: []byte("large header"), Headers: []kgo.RecordHeader{header("h", strings.Repeat("x", 40_000))}},
	}
	must.OK(t, k.ProduceSync(t.Context(), records...).FirstErr())
	v.pipe(v.ok("consume", "source", "-e", "-o", "json"), "produce", "copy", "--input", "json")
	show := func(r *kgo.Record) string {
		return fmt.Sprintf("%d@%d %d %#v %#v %#v", r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value,
			r.Headers)
	}
	copies := kafkaRecords(t, v.bootstrap, "copy", len(records)+1)
	for i, r := range kafkaRecords(t, v.bootstrap, "source", len(records)+1) {
		if got, want := show(copies[i]), show(r); got != want {
			t.Errorf("the copy is\n%.900s, want\n%.900s", got, want)
		}
	}
	got := v.ok("get", "source", "--key", "tombstone")
	if !strings.HasSuffix(got, "\n  (tombstone)\n") || strings.Contains(got, " = ") {
		t.Errorf("a tombstone without headers is shown as\n%s", got)
	}
}

func TestStreamsAreAuthorized(t *testing.T) {
	password := tempFile(t, "pencil")
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts+",SASL_PLAINTEXT://127.0.0.1:0",
		authorizerFlag, "--super-users", "User:ANONYMOUS")
	root, v := cliRunner{t, n.addresses["PLAINTEXT"]}, cliRunner{t, n.addresses["SASL_PLAINTEXT"]}
	root.ok("user", "add", "bob", "--password-file", password)
	root.ok("acl", "add", "user:bob", "describe", "topic:orders")
	for _, step := range []struct {
		line   string
		grants []string // the command is denied until it has the last of them
	}{
		{"produce orders a b", []string{"write topic:orders", "create topic:orders"}},
		{"consume orders -e", []string{"read topic:orders"}},
		{"consume orders -e -g audit", []string{"read group:audit"}},
	} {
		args := append(strings.Fields(step.line), "--login", "bob", "--login-password-file", password)
		for _, grant := range step.grants {
			if _, err := v.execute(t.Context(), nil, io.Discard, args...); err == nil || errorCode(err) != "forbidden" {
				t.Errorf("%s without %s: %v", step.line, grant, err)
			}
			if args[0] == "produce" && strings.Contains(root.ok("topic", "list"), "orders") {
				t.Errorf("the topic was created without %s", grant)
			}
			root.ok(strings.Fields("acl add user:bob " + grant)...)
		}
		if got := v.ok(args...); strings.Count(got, "\n") != 2 {
			t.Errorf("%s: %q", step.line, got)
		}
	}
}
