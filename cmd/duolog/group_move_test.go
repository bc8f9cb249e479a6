package main

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
)

// TestBackupDuringGroupMove takes a backup after each step of a move, and restores it to two directories.
func TestBackupDuringGroupMove(t *testing.T) {
	dir := t.TempDir()
	o, err := config.MergeSettings([]config.GivenSetting{
		{Name: "log.dirs", Value: dir + "/a," + dir + "/b"}, {Name: "listeners", Value: freePorts},
		{Name: "log.segment.bytes", Value: "1048576"},
	})
	must.OK(t, err)
	succeed := func(args ...string) string {
		code, stdout, stderr := command(t, args...)
		if code != 0 {
			t.Errorf("%v: code %d: %s", args, code, stderr)
		}
		return stdout
	}
	address, finished := make(chan string, 1), make(chan struct{})
	var steps []string
	o.Logger = slog.New(slog.DiscardHandler)
	o.Faults.AfterMoveStep = func(step string) {
		a := <-address
		steps = append(steps, step)
		succeed("backup", filepath.Join(dir, step), "-b", a)
		address <- a
		if step == "finish" {
			close(finished)
		}
	}
	node, err := broker.Open(t.Context(), o, nil)
	must.OK(t, err)
	defer func() { must.OK(t, node.Close()) }()
	kafka := node.Addresses()[0].Bound
	address <- kafka
	produceNumbered(t, kafka, 0, 3)
	succeed("group", "reset", "billing", "--topic", "orders", "--to-offset", "2", "-b", kafka)
	// FNV-1a puts billing into slot 28, which starts in the first shard.
	if out := succeed("group", "move", "billing", "--shard", "broker-1", "-b", kafka); t.Failed() ||
		!strings.Contains(out, "coordinated by shard broker-1") {
		t.Fatal(out)
	}
	<-finished
	if len(steps) != 7 {
		t.Fatalf("the move had the steps %v", steps)
	}
	for _, step := range steps {
		first, second := filepath.Join(dir, step+"-1"), filepath.Join(dir, step+"-2")
		succeed("restore", filepath.Join(dir, step), "--data-dir", first, "--data-extra-dirs", second)
		if out := succeed("log", "verify", "--data-dir", second); !strings.Contains(out, "shards/") {
			t.Errorf("after %s, the second directory has no shard: %s", step, out)
		}
		restored := startNode(t, "--data-dir", first, "--data-extra-dirs", second, "--listeners", freePorts,
			"--log-segment-bytes", "1048576")
		got := succeed("group", "describe", "billing", "-b", restored.addresses["PLAINTEXT"])
		if !strings.Contains(strings.Join(strings.Fields(got), " "), "orders 0 2 3") {
			t.Errorf("restored after %s, the group is not at offset 2 of 3:\n%s", step, got)
		}
		restored.stop()
	}
}
