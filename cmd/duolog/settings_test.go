package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
)

// TestConfigCommands explains a setting, changes it at run time, and checks that it persists across a restart.
func TestConfigCommands(t *testing.T) {
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "server.properties")
	writeFile(t, file, "# mine\nnum.partitions=6\n")
	n := startNode(t, "--data-dir", dir, "--listeners", freePorts, "--config", file)
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	reported := v.ok("config", "explain", "defaultTopicQueueNums")
	for _, part := range []string{"num.partitions\n", "default number of partitions", "1 to 100000", "immediately",
		file + " (line 2)"} {
		if !strings.Contains(reported, part) {
			t.Errorf("explained without %q:\n%s", part, reported)
		}
	}
	if got := fields(v.ok("config", "set", "num.partitions=7", "fileReservedTime=2"),
		"log.retention.ms"); got != "log.retention.ms 7200000 node, while it runs 604800000 2h" {
		t.Errorf("set: %s", got)
	}
	n.stop()
	n = startNode(t, "--data-dir", dir, "--listeners", freePorts, "--config", file)
	v = cliRunner{t, n.addresses["PLAINTEXT"]}
	v.ok("topic", "create", "orders")
	if got := v.ok("topic", "describe", "orders", "-o", "json"); strings.Count(got, `"partition"`) != 7 {
		t.Errorf("after a restart a topic is %s", got)
	}
	var e explanation
	if err := json.Unmarshal([]byte(v.ok("config", "explain", "num.partitions", "-o", "json")), &e); err != nil ||
		*e.Value != "7" ||
		!strings.Contains(e.SetBy, "administrator") || e.Default != "1" {
		t.Errorf("%+v, %v", e, err)
	}
	if got := fields(v.ok("config", "unset", "num.partitions"), "num.partitions"); got != "num.partitions 6 node 1" {
		t.Errorf("unset: %s", got)
	}
	if got := fields(v.ok("config", "set", "--all-nodes", "group.max.size=9"),
		"group.max.size"); got != "group.max.size 9 all nodes 2147483647" {
		t.Errorf("set on all nodes: %s", got)
	}
	v.fails(1, "is a static setting", "config", "set", "data.dir=elsewhere")
	v.fails(1, `nearest "num.partitions"`, "config", "set", "num.partition=3")
	v.fails(1, "duolog topic config --bootstrap "+v.bootstrap+" NAME retention.ms",
		"config", "explain", "retention.ms")
	v.fails(1, `did you mean "listeners"?`, "config", "get", "listener")
	v.fails(2, "KEY=VALUE", "config", "set", "num.partitions")
}

// TestDynamicLogSettings changes the settings for the commitlog, for logging, and for the RocketMQ cluster name.
func TestDynamicLogSettings(t *testing.T) {
	dir := t.TempDir()
	n := startNode(t, "--data-dir", dir, "--listeners", freePorts, "--message-max-bytes", "1000000",
		"--log-segment-bytes", "5000000")
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	v.ok("topic", "create", "orders")
	v.ok("config", "set", "log.segment.bytes=7000000", "flush=async", "cluster.name=shop", "log.format=json",
		"log.level=info")
	if route := rocketRoute(t, n.addresses["NAMESRV"], "orders"); !strings.Contains(route, `"cluster":"shop"`) {
		t.Errorf("route returned to a RocketMQ client is %s", route)
	}
	async := filepath.Join(dir, "shards", "0", "async")
	if _, err := os.Stat(async); err != nil {
		t.Errorf("flush=async does not hold: %v", err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(v.bootstrap), kgo.ProducerBatchCompression(kgo.NoCompression()))
	must.OK(t, err)
	defer client.Close()
	for range 14 {
		must.OK(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, 900_000)}).
			FirstErr())
	}
	if got := v.ok("config", "set", "flush=sync"); !strings.Contains(got, "sync") {
		t.Errorf("set: %s", got)
	}
	if _, err := os.Stat(async); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("flush=sync does not hold: %v", err)
	}
	segments, err := filepath.Glob(filepath.Join(dir, "shards", "0", "1", "log", "*.log"))
	if err != nil || len(segments) != 3 {
		t.Fatalf("the segments are %v, %v", segments, err)
	}
	for i, want := range []int64{5001216, 7000064, 7000064} {
		if s, err := os.Stat(segments[i]); err != nil || s.Size() != want {
			t.Errorf("segment %d: %+v, %v; want %d bytes", i, s, err, want)
		}
	}
	_, stderr := n.stop()
	if !strings.Contains(stderr, `"msg":"shutting down`) || !strings.Contains(stderr, `"msg":"shutdown complete"`) {
		t.Errorf("log.format=json does not hold:\n%s", stderr)
	}
}

// TestConfigExplainWithoutNode checks that config explain works without a running node.
func TestConfigExplainWithoutNode(t *testing.T) {
	code, stdout, stderr := command(t, "config", "explain", "flush", "--bootstrap", "127.0.0.1:1")
	if code != 0 || !strings.Contains(stdout, "sync, async") || !strings.Contains(stderr, "current value unavailable") {
		t.Errorf("%d\n%s\n%s", code, stdout, stderr)
	}
}

// TestAdvertisedListenersChange changes advertised.listeners after startup, as Testcontainers does, by command and in
// the configuration file. Clients of all protocols must receive the new addresses.
func TestAdvertisedListenersChange(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	writeFile(t, file, "listeners="+freePorts+"\n")
	n := startNode(t, "--data-dir", t.TempDir(), "--config", file)
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	v.ok("topic", "create", "orders")
	v.ok("config", "set", "advertised.listeners=PLAINTEXT://mapped.example:32781,ROCKETMQ://mapped.example:32782")
	if got := kafkaAddress(t, n.addresses["PLAINTEXT"]); got != "mapped.example:32781" {
		t.Errorf("address advertised to a Kafka client is %s", got)
	}
	if route := rocketRoute(t, n.addresses["NAMESRV"], "orders"); !strings.Contains(route, `"mapped.example:32782"`) {
		t.Errorf("route returned to a RocketMQ client is %s", route)
	}
	v.ok("config", "unset", "advertised.listeners")
	if got := kafkaAddress(t, n.addresses["PLAINTEXT"]); got != n.addresses["PLAINTEXT"] {
		t.Errorf("address advertised to a Kafka client is %s", got)
	}
	writeFile(t, file,
		"listeners="+freePorts+"\nadvertised.listeners=PLAINTEXT://file.example:1\nbrokerIP1=rocket.example\n")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for kafkaAddress(t, n.addresses["PLAINTEXT"]) != "file.example:1" {
		if ctx.Err() != nil {
			t.Fatal("the file has changed and nothing follows")
		}
	}
	if route := rocketRoute(t, n.addresses["NAMESRV"], "orders"); !strings.Contains(route, `"rocket.example:`) {
		t.Errorf("route returned to a RocketMQ client is %s", route)
	}
}

// TestUpdateBrokerConfig checks that mqadmin updateBrokerConfig changes the same settings under their RocketMQ names.
func TestUpdateBrokerConfig(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	update := func(text string) *remoting.Command {
		t.Helper()
		request := remoting.NewRequest(remoting.UpdateBrokerConfig)
		request.Body = []byte(text)
		return callRocketMQ(t, n.addresses["ROCKETMQ"], request)
	}
	if response := update("fileReservedTime=3\ndefaultTopicQueueNums=9\n"); response.Code != 0 {
		t.Fatalf("%+v", response)
	}
	if got := fields(v.ok("config", "get", "log.retention.ms"),
		"log.retention.ms"); got != "log.retention.ms 10800000 node, while it runs 604800000 3h" {
		t.Error(got)
	}
	if response := update("defaultTopicQueueNums=3\nlistenPort=1"); response.Code == 0 ||
		!strings.Contains(response.Remark, "is a static setting") {
		t.Errorf("%+v", response)
	}
	if got := fields(v.ok("config", "get", "num.partitions"), "num.partitions"); !strings.HasPrefix(got,
		"num.partitions 9 ") {
		t.Errorf("after a rejection: %s", got)
	}
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	must.OK(t, os.WriteFile(name, []byte(text), 0o600))
}
