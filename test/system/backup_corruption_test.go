package system

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/node"
)

// TestBackupOfCorruptReplica checks that the backup is taken from a healthy replica, and that the corrupt replica
// detects its corruption.
func TestBackupOfCorruptReplica(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	nodes, err := node.StartCluster(ctx,
		node.Options{DataDir: t.TempDir(), Args: []string{"--log-segment-bytes=1048576"}}, 3)
	must.OK(t, err)
	defer killAll(nodes)
	client := connect(t, kafkaOf(nodes), kgo.ProducerBatchCompression(kgo.NoCompression()))
	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, -1, nil, topic)
	must.OK(t, err)
	const needle = "the corrupt record"
	for i := range 30 {
		value := strings.Repeat("x", 100_000)
		if i == 2 {
			value = needle
		}
		must.OK(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
	backUp(t, t.TempDir(), nodes[0]) // the node has every record afterwards

	segments, err := filepath.Glob(filepath.Join(nodes[0].Again().DataDir, "shards/*/*/log/*.log"))
	must.OK(t, err)
	for _, name := range segments {
		data, err := os.ReadFile(name)
		must.OK(t, err)
		if at := bytes.Index(data, []byte(needle)); at >= 0 {
			f, err := os.OpenFile(name, os.O_WRONLY, 0)
			must.OK(t, err)
			_, err = f.WriteAt([]byte("?"), int64(at))
			must.OK(t, err)
			must.OK(t, f.Close())
		}
	}
	dir := t.TempDir()
	duolog(t, "log", "verify", "--data-dir", backUp(t, dir, nodes[0]).Directory)
	duolog(t, "restore", dir, "--data-dir", t.TempDir())
	eventually(ctx, t, "the node detects the corruption", func() bool {
		return strings.Contains(nodes[0].Log(), "corrupt file detected")
	})
}
