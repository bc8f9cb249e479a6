package system

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/load"
	"github.com/duolog/duolog/test/harness/node"
)

// TestBackupOfTransactions checks that no restored transaction blocks read_committed consumers indefinitely. Shards are
// copied at different times, so a partition may contain a transaction that is unknown to its coordinator.
func TestBackupOfTransactions(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	nodes, err := node.StartCluster(ctx, node.Options{DataDir: t.TempDir()}, members)
	must.OK(t, err)
	defer killAll(nodes)
	l, err := load.Start(ctx,
		load.Config{File: filepath.Join(t.TempDir(), "history.log"), Kafka: kafkaOf(nodes), Partitions: 2 * members})
	must.OK(t, err)
	if _, err := l.Await(ctx, l.Watch()); err != nil {
		t.Fatal(err)
	}
	var backups []string
	for range 3 {
		dir := filepath.Join(t.TempDir(), "backups")
		backUp(t, dir, nodes[0])
		backups = append(backups, dir)
	}
	finish(ctx, t, l)
	killAll(nodes)

	for i, dir := range backups {
		data := filepath.Join(t.TempDir(), "data")
		duolog(t, "restore", dir, "--data-dir", data)
		n := start(ctx, t, node.Options{DataDir: data})
		admin := kadm.NewClient(connect(t, []string{n.Kafka}))
		limited, stop := context.WithTimeout(ctx, time.Minute)
		eventually(limited, t, "all transactions are over", func() bool {
			ends, err := admin.ListEndOffsets(ctx, "appends")
			must.OK(t, err)
			committed, err := admin.ListCommittedOffsets(ctx, "appends")
			must.OK(t, err)
			over := true
			ends.Each(func(o kadm.ListedOffset) {
				stable, _ := committed.Lookup(o.Topic, o.Partition)
				over = over && stable.Offset == o.Offset
			})
			return over
		})
		stop()
		t.Logf("backup %d is whole", i+1)
		n.Kill()
	}
}
