//go:build upgrade

package system

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/upgrade"
	"github.com/duolog/duolog/test/harness/devices"
	"github.com/duolog/duolog/test/harness/load"
	"github.com/duolog/duolog/test/harness/node"
)

// rollbackLevel is the feature level of the oldest release to which an upgrade can be rolled back. Older releases are
// only upgraded, and get only the load that all of them support.
const rollbackLevel = 13

// TestUpgrade upgrades from the binary -older under load, rolls back, upgrades again and finalizes. Nothing may be
// lost, and the older binary must then reject the data directories without changing them.
func TestUpgrade(t *testing.T) {
	if *older == "" {
		t.Fatal("-older must name the binary of the previous release; run make upgrade")
	}
	level := olderLevel(t)
	for _, size := range []int{3, 1} {
		t.Run(fmt.Sprintf("nodes=%d", size), func(t *testing.T) {
			u := startUpgrade(t, size, level)
			u.upgradeAll()
			if level >= rollbackLevel {
				u.restoreWithOlder()
				// After SIGKILL the older binary replays this one's log; after SIGTERM it loads its checkpoints.
				u.rollBack(0, kill)
				if size == 1 {
					u.upgradeAll()
					u.rollBack(0, stop)
				} else {
					u.operate(u.nodes[1])
					u.rollBack(1, stop)
					u.rollBack(2, stop)
				}
				u.checkOperations()
				u.upgradeAll()
			}
			u.finalize()
			u.finishLoad()
			u.checkOlderIsRejected()
			u.checkLogs()
		})
	}
}

// olderLevel returns the feature level of a cluster that the older binary creates.
func olderLevel(t *testing.T) int32 {
	o := node.Options{Binary: *older, Older: true, DataDir: t.TempDir()}
	must.OK(t, start(t.Context(), t, o).Stop())
	n := start(t.Context(), t, node.Options{DataDir: o.DataDir})
	level := upgradeStatus(t, n).FeatureLevel
	must.OK(t, n.Stop())
	return level
}

func upgradeStatus(t *testing.T, n *node.Node) (status upgrade.Status) {
	t.Helper()
	must.OK(t, json.Unmarshal(duolog(t, "upgrade", "status", "-b", n.Kafka, "-o", "json"), &status))
	return status
}

// upgradeRun is a cluster under load whose nodes change their binary.
type upgradeRun struct {
	t     *testing.T
	level int32 // of the older release
	nodes []*node.Node
	logs  []string // file names, by node

	load       *load.Workload
	devices    *devices.Workload // nil below rollbackLevel
	grpc       *grpcLoad         // nil below rollbackLevel
	operations []*operations
}

func startUpgrade(t *testing.T, size int, level int32) *upgradeRun {
	ctx, u := t.Context(), &upgradeRun{t: t, level: level}
	allProtocols := level >= rollbackLevel
	o := node.Options{Binary: *older, Older: !allProtocols, MQTT: allProtocols, DataDir: t.TempDir(), Args: []string{
		"--log-segment-bytes=16777216", "--group-initial-rebalance-delay-ms=0", "--rocketmq-transaction-timeout-ms=500",
		"--rocketmq-transaction-check-interval-ms=1000", "--rocketmq-transaction-check-max=1000",
	}}
	var all []node.Options
	if size == 1 {
		o.Args = append(o.Args, "--shards-per-node=2") // for moves
		all = append(all, o)
	} else {
		controllers, err := node.FreeAddresses(size)
		must.OK(t, err)
		all, err = node.Members(o, controllers)
		must.OK(t, err)
	}
	for i := range all {
		log, err := os.Create(filepath.Join(t.ArtifactDir(), fmt.Sprintf("node-%d.log", i+1)))
		must.OK(t, err)
		t.Cleanup(func() { _ = log.Close() }) // diagnostics only
		all[i].Log, u.logs = log, append(u.logs, log.Name())
	}
	var err error
	u.nodes, err = node.StartAll(ctx, all)
	must.OK(t, err)
	t.Cleanup(func() {
		killAll(u.nodes)
		for i, n := range u.nodes {
			if t.Failed() {
				t.Logf("log of node %d:\n%s", i+1, n.Log())
			}
		}
	})

	u.load, err = load.Start(ctx, load.Config{
		File: filepath.Join(t.ArtifactDir(), "history.log"), Kafka: kafkaOf(u.nodes),
		NameServers: u.addresses(func(n *node.Node) string { return n.NameServer }),
		RocketMQ:    u.addresses(func(n *node.Node) string { return n.RocketMQ }),
		Replicas:    int16(size), Partitions: 6, Pause: 20 * time.Millisecond, NoTransactions: !allProtocols,
	})
	must.OK(t, err)
	if allProtocols {
		u.devices = startDevices(ctx, t, u.addresses(func(n *node.Node) string { return n.MQTT }))
		duolog(t, "topic", "create", grpcTopic, "--partitions", "6", "-b", u.nodes[0].Kafka)
		u.grpc = startGRPCLoad(t, u.nodes[0].GRPC)
	}
	u.awaitLoad("the older release runs")
	return u
}

func (u *upgradeRun) addresses(of func(*node.Node) string) (all []string) {
	for _, n := range u.nodes {
		all = append(all, of(n))
	}
	return all
}

// awaitLoad waits until the clients of all protocols make progress.
func (u *upgradeRun) awaitLoad(event string) {
	u.t.Helper()
	u.load.Note(event)
	ctx, cancel := context.WithTimeout(u.t.Context(), flowTimeout)
	defer cancel()
	began := time.Now()
	if _, err := u.load.Await(ctx, u.load.Watch()); err != nil {
		u.t.Fatalf("%s: %v", event, err)
	}
	if u.devices != nil {
		awaitDevices(ctx, u.t, u.devices)
		u.grpc.awaitFlow(ctx)
	}
	u.t.Logf("%s: %s; all clients made progress within %v", time.Now().Format(time.TimeOnly), event,
		time.Since(began).Round(time.Millisecond))
}

// shutdown is a way to end a node's process.
type shutdown func(*node.Node) error

func stop(n *node.Node) error { return n.Stop() }

func kill(n *node.Node) error {
	n.Kill()
	return nil
}

// startWith starts a stopped node with a binary, and waits until the next node may be stopped.
func (u *upgradeRun) startWith(i int, binary string) {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), testTimeout)
	defer cancel()
	o := u.nodes[i].Again()
	o.Binary = binary
	n, err := node.Start(ctx, o)
	must.OK(u.t, err)
	u.nodes[i] = n
	eventually(ctx, u.t, "the node is ready", func() bool {
		_, err := node.Get(ctx, n.HTTP, "/readyz")
		return err == nil
	})
}

// upgradeAll upgrades one node after the other, and checks that the feature level stays.
func (u *upgradeRun) upgradeAll() {
	u.t.Helper()
	began := time.Now()
	for i := range u.nodes {
		must.OK(u.t, u.nodes[i].Stop())
		u.startWith(i, node.Binary)
		u.awaitLoad(fmt.Sprintf("node %d is upgraded", i+1))
		if last := len(u.nodes) - 1; i == last-1 && u.level < controller.FeatureLevel {
			out, err := exec.Command(node.Binary, "upgrade", "finalize", "-b", u.nodes[last].Kafka).CombinedOutput()
			if err == nil || !strings.Contains(string(out), fmt.Sprintf("node %d supports only", last+1)) {
				u.t.Fatalf("finalizing with an older node: %v: %s", err, out)
			}
		}
	}
	// A stored setting that the older release does not know must not stop it.
	duolog(u.t, "config", "set", "upgrade.finalize.delay.ms=3600000", "--all-nodes", "-b", u.nodes[0].Kafka)
	u.operate(u.nodes[0])
	status := upgradeStatus(u.t, u.nodes[0])
	if status.FeatureLevel != u.level {
		u.t.Fatalf("the feature level has changed from %d: %+v", u.level, status)
	}
	for _, n := range status.Nodes {
		if status.State != upgrade.Finalized && n.UpgradedAt < began.UnixMilli() {
			u.t.Errorf("the time of an upgrade has survived a rollback: %+v", status)
		}
	}
}

// rollBack replaces a node's binary with the older one, which must be able to read all of its files.
func (u *upgradeRun) rollBack(i int, end shutdown) {
	u.t.Helper()
	must.OK(u.t, end(u.nodes[i]))
	must.OK(u.t, runProgram(*older, "log", "verify", "--data-dir", u.nodes[i].Again().DataDir))
	u.startWith(i, *older)
	u.awaitLoad(fmt.Sprintf("node %d is rolled back", i+1))
}

// restoreWithOlder checks that the older release restores and serves a backup of the upgraded cluster.
func (u *upgradeRun) restoreWithOlder() {
	u.t.Helper()
	backup, data := filepath.Join(u.t.TempDir(), "backup"), filepath.Join(u.t.TempDir(), "data")
	duolog(u.t, "backup", backup, "-b", u.nodes[0].Kafka)
	must.OK(u.t, runProgram(*older, "restore", backup, "--data-dir", data))
	n := start(u.t.Context(), u.t, node.Options{Binary: *older, DataDir: data})
	for _, o := range u.operations {
		o.check(n.Kafka)
	}
	must.OK(u.t, n.Stop())
}

// operate runs administrative operations through a node, if the older release supports them.
func (u *upgradeRun) operate(through *node.Node) {
	u.t.Helper()
	finalized := upgradeStatus(u.t, through).State == upgrade.Finalized
	if u.level < rollbackLevel && !finalized {
		return
	}
	name := fmt.Sprint("round-", len(u.operations))
	u.operations = append(u.operations, runOperations(u.t, through, name, finalized))
	u.awaitLoad("the operations are done")
}

func (u *upgradeRun) checkOperations() {
	u.t.Helper()
	for _, o := range u.operations {
		o.check(u.nodes[0].Kafka)
	}
}

func (u *upgradeRun) finalize() {
	u.t.Helper()
	duolog(u.t, "upgrade", "finalize", "-b", u.nodes[len(u.nodes)-1].Kafka)
	if status := upgradeStatus(u.t, u.nodes[0]); status.FeatureLevel != controller.FeatureLevel {
		u.t.Fatalf("after finalization: %+v", status)
	}
	u.operate(u.nodes[0]) // now with the stored forms of the new level
	u.checkOperations()
}

func (u *upgradeRun) finishLoad() {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), finishTimeout)
	defer cancel()
	if u.devices != nil {
		finishDevices(ctx, u.t, u.devices, kafkaOf(u.nodes))
		u.grpc.finish(ctx)
	}
	finish(ctx, u.t, u.load)
}

// checkOlderIsRejected starts the older binary on each finalized directory, and then this one again.
func (u *upgradeRun) checkOlderIsRejected() {
	u.t.Helper()
	if u.level == controller.FeatureLevel {
		return
	}
	// The first directory has the new level only in its log, and the others also in checkpoints.
	u.nodes[0].Kill()
	must.OK(u.t, node.StopAll(u.nodes[1:]))
	var again []node.Options
	for _, n := range u.nodes {
		o := n.Again()
		again = append(again, o)
		before := checksums(u.t, o.DataDir)
		o.Binary, o.Log = *older, nil
		ctx, cancel := context.WithTimeout(u.t.Context(), time.Minute)
		started, err := node.Start(ctx, o)
		cancel()
		if err == nil {
			started.Kill()
			u.t.Fatal("the older binary starts from a finalized directory")
		}
		reason := fmt.Sprintf("feature level %d: this release is too old", controller.FeatureLevel)
		if !strings.Contains(err.Error(), "node exited") || !strings.Contains(err.Error(), reason) {
			u.t.Errorf("the older binary does not give the reason: %v", err)
		}
		if after := checksums(u.t, o.DataDir); !maps.Equal(before, after) {
			u.t.Errorf("the older binary has changed the directory from\n%v\nto\n%v", before, after)
		}
	}
	nodes, err := node.StartAll(u.t.Context(), again)
	must.OK(u.t, err)
	u.nodes = nodes
	u.checkOperations()
}

// checksums returns those of the files in a data directory, except the two that describe the running process.
func checksums(t *testing.T, dir string) map[string]string {
	t.Helper()
	sums := map[string]string{}
	files := os.DirFS(dir)
	must.OK(t, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || slices.Contains([]string{"lock", "http.address"}, name) {
			return err
		}
		content, err := fs.ReadFile(files, name)
		sums[name] = fmt.Sprintf("%.4x", sha256.Sum256(content))
		return err
	}))
	return sums
}

// incompatibility matches the log of a node that cannot read a file, or applies a command differently. In a cluster
// such a node recovers by copying from the others, so the clients would not notice.
var incompatibility = regexp.MustCompile(`(?im)^.*(diverged|undecodable|corrupt|recreat|unknown (command|version)).*$`)

func (u *upgradeRun) checkLogs() {
	u.t.Helper()
	for i, name := range u.logs {
		log, err := os.ReadFile(name)
		must.OK(u.t, err)
		if line := incompatibility.Find(log); line != nil {
			u.t.Errorf("node %d: %s", i+1, line)
		}
	}
}
