package main

import (
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
)

func TestPartitionCommands(t *testing.T) {
	node := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, "--log-segment-bytes", "1048576",
		"--shards-per-node", "2")
	for _, test := range []struct {
		command string
		code    int
		want    string
	}{
		{"topic create orders -p 2", 0, "created"},
		{"partition move orders 0,1 --shard broker-1", 0, "1 yes broker-0 -"},
		{"partition move orders 1 --shard broker-0 --confirm-rocketmq", 0, "1 broker-0 0 1 yes broker-"},
		{"partition list orders", 0, "ROCKETMQ BROKER MOVE 0 broker-1 0 1 yes broker-"},
		{"partition list orders -o json", 0, `"shard": "broker-1", "broker": "broker-`},
		{"partition moves", 0, "no partition is moving"},
		{"partition moves -o json", 0, "[]"},
		{"node rebalance --dry-run", 0, "pinned: 2 partitions"},
		{"partition unpin orders 1", 0, "1 broker-0 0 1 no broker-"},
		{"node rebalance --dry-run", 0, "pinned: 1 partition"},
		{"partition move orders 0 --shard broker-0 --unpinned", 0, "0 broker-0 0 1 no broker-"},
		{"partition unpin orders 2", 1, "partition 2 does not exist"},
		{"partition cancel orders", 1, "no partition of topic \"orders\" is moving"},
		{"partition cancel orders 1", 1, "partition 1 of \"orders\" is not moving"},
		{"partition move orders 2 --node 1", 1, "partition 2 does not exist"},
		{"partition move other 0 --node 1", 1, "topic \"other\" does not exist"},
		{"partition move orders 0 --node 7", 1, "node 7 is not the preferred leader"},
		{"partition move orders 0 --shard west", 1, "shard \"west\" does not exist"},
		{"partition move orders 0", 2, "either --shard or --node"},
		{"partition move orders first --node 1", 2, "not a partition number"},
	} {
		code, stdout, stderr := command(t, append(strings.Fields(test.command), "-b", node.addresses["PLAINTEXT"])...)
		if got := strings.Join(strings.Fields(stdout+stderr), " "); code != test.code ||
			!strings.Contains(got, test.want) {
			t.Errorf("%s: exit status %d, %s; want %d, %s", test.command, code, got, test.code, test.want)
		}
	}
}

// TestBackupDuringPartitionMove restores backups in which both shards have the partition.
func TestBackupDuringPartitionMove(t *testing.T) {
	dir := t.TempDir()
	o, err := config.MergeSettings([]config.GivenSetting{
		{Name: "log.dirs", Value: dir + "/data"}, {Name: "listeners", Value: freePorts},
		{Name: "log.segment.bytes", Value: "1048576"}, {Name: "shards.per.node", Value: "2", Source: "the test"},
	})
	must.OK(t, err)
	succeed := func(args ...string) string {
		code, stdout, stderr := command(t, args...)
		if code != 0 {
			t.Errorf("%v: exit status %d: %s", args, code, stderr)
		}
		return stdout
	}
	address, backups := make(chan string, 1), map[string]func(){}
	for _, step := range []string{"records copied", "state installed", "partition switched"} {
		backups[step] = sync.OnceFunc(func() {
			a := <-address
			succeed("backup", filepath.Join(dir, step), "-b", a)
			address <- a
		})
	}
	o.Logger = slog.New(slog.DiscardHandler)
	o.Faults.AfterMoveStep = func(step string) {
		if backup := backups[step]; backup != nil {
			backup()
		}
	}
	node, err := broker.Open(t.Context(), o, nil)
	must.OK(t, err)
	defer func() { must.OK(t, node.Close()) }()
	kafka := node.Addresses()[0].Bound
	address <- kafka
	produceNumbered(t, kafka, 0, 3)
	target := "broker-1"
	if strings.Contains(succeed("partition", "list", "orders", "-b", kafka), target) {
		target = "broker-0"
	}
	succeed("partition", "move", "orders", "0", "--shard", target, "-b", kafka)
	for step, backup := range backups {
		backup() // waits for the one in progress
		data := filepath.Join(dir, step+" restored")
		succeed("restore", filepath.Join(dir, step), "--data-dir", data)
		restored := smallNode(t, data)
		at := restored.addresses["PLAINTEXT"]
		produceNumbered(t, at, 3, 4)
		if got := succeed("partition", "list", "orders", "-b", at); strings.Contains(got, target) !=
			(step == "partition switched") {
			t.Errorf("restored after %q:\n%s", step, got)
		}
		if got := strings.Join(strings.Fields(succeed("topic", "list", "-b", at)), " "); !strings.Contains(got,
			"orders 1 4 ") {
			t.Errorf("restored after %q, the topic does not have 4 records: %s", step, got)
		}
		restored.stop()
	}
}
