package tiered

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/node"
)

func (w *world) options(dir string) node.Options {
	return node.Options{DataDir: dir, Env: w.minio.Env(), Args: []string{
		"--remote-log-storage-system-enable=true", "--remote-log-storage-url=" + w.url,
		"--remote-log-manager-task-interval-ms=100", "--remote-log-delete-delay-ms=300",
		"--remote-log-storage-request-timeout-ms=3000", "--remote-log-object-bytes=1048576",
		"--log-segment-bytes=1048576",
	}}
}

func (w *world) started(nodes []*node.Node, err error) []*node.Node {
	w.Helper()
	w.ok(err)
	w.Cleanup(func() {
		for _, n := range nodes {
			n.Kill()
			if w.Failed() {
				w.Logf("log of process %d:\n%s", n.PID(), n.Log())
			}
		}
	})
	return nodes
}

// awaitEviction waits until all records are only in the bucket.
func (w *world) awaitEviction(n *node.Node) {
	w.Helper()
	w.eventually("all records are evicted", func() bool {
		var t admin.Topic
		out, err := w.tryDuolog("topic", "describe", topic, "--bootstrap", n.Kafka, "-o", "json")
		return err == nil && json.Unmarshal([]byte(out), &t) == nil &&
			!slices.ContainsFunc(t.Partitions, func(p admin.Partition) bool {
				return p.Tiers == nil || p.Tiers.LocalStart < int64(w.written) || p.Tiers.RemoteBytes < p.Bytes
			})
	})
}

func (w *world) doctorSays(n *node.Node, text string) {
	w.Helper()
	w.eventually("doctor says "+text, func() bool {
		out, _ := w.tryDuolog("doctor", "--bootstrap", n.Kafka)
		return strings.Contains(out, text)
	})
}

type restored struct{ History string }

// restore starts a node from the bucket.
func (w *world) restore(args ...string) (*node.Node, restored) {
	w.Helper()
	var r restored
	dir := filepath.Join(w.TempDir(), "restored")
	out := w.duolog(append([]string{"restore", w.url, "--data-dir", dir, "-o", "json"}, args...)...)
	w.ok(json.Unmarshal([]byte(out), &r))
	return w.started(node.StartAll(w.ctx, []node.Options{w.options(dir)}))[0], r
}

func TestClusterIsRestoredFromBucket(t *testing.T) {
	w, dir := newWorld(t), t.TempDir()
	nodes := w.started(node.StartCluster(w.ctx, w.options(dir), 3))
	w.createTopic(nodes[0].Kafka, "local.retention.ms", "200")
	producer := w.kafka(nodes[0].Kafka)
	w.write(producer, 500)
	w.awaitEviction(nodes[0])
	w.doctorSays(nodes[1], "is readable")

	rocket, err := client.Dial(w.ctx, nodes[0].NameServer)
	w.ok(err)
	defer func() { _ = rocket.Close() }()
	// An id names the leader's address, and a new cluster may still move leaders to their preferred nodes.
	w.eventually("a message is found by its key and then by its id", func() bool {
		found, err := rocket.Find(w.ctx, topic, client.Query{Key: keyOf(1, 77)})
		if err != nil || len(found) != 1 || found[0].Offset != 77 {
			t.Logf("a search by key found %d messages: %v", len(found), err)
			return false
		}
		m, err := rocket.View(w.ctx, found[0].OffsetID)
		if err != nil {
			t.Logf("look-up by message id: %v", err)
		}
		return err == nil && m.Keys == keyOf(1, 77)
	})
	page, err := node.Get(w.ctx, nodes[2].HTTP, "/api/v1/topics/"+topic+"/messages?partition=2&offset=5&limit=1")
	if err != nil || !strings.Contains(string(page), keyOf(2, 5)) {
		t.Errorf("the HTTP API returned %.200s: %v", page, err)
	}

	w.ok(w.minio.Process.Signal(syscall.SIGSTOP))
	w.write(producer, 100)
	w.doctorSays(nodes[0], "upload failed")
	nodes[2].Kill() // with uploads in progress
	w.ok(w.minio.Process.Signal(syscall.SIGCONT))
	w.write(producer, 100)
	w.awaitEviction(nodes[0])

	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, 123, -1)
	w.ok(kadm.NewClient(producer).CommitAllOffsets(w.ctx, "billing", offsets))
	w.duolog("topic", "alter", topic, "--config", "local.retention.ms=3600000", "--bootstrap", nodes[0].Kafka)
	w.write(producer, 50) // these stay local
	acknowledged := time.Now()
	w.duolog("config", "set", "--all-nodes", "remote.backup.interval.ms=1000", "--bootstrap", nodes[0].Kafka)
	w.eventually("a scheduled backup is complete", func() bool {
		var all []struct{ Time time.Time }
		w.ok(json.Unmarshal([]byte(w.duolog("restore", w.url, "--list", "-o", "json")), &all))
		return len(all) > 1 && all[len(all)-1].Time.After(acknowledged)
	})
	for _, n := range nodes {
		n.Kill()
	}
	w.ok(os.RemoveAll(dir))

	n, _ := w.restore()
	w.readBack(n.Kafka, n.NameServer, w.written)
	committed, err := kadm.NewClient(w.kafka(n.Kafka)).FetchOffsets(w.ctx, "billing")
	if at, _ := committed.Lookup(topic, 0); err != nil || at.At != 123 {
		t.Errorf("the committed offset is %d: %v", at.At, err)
	}
}

func TestRestoredClusterDeletesNothingOfOriginal(t *testing.T) {
	w := newWorld(t)
	o := w.options(t.TempDir())
	o.Args = append(o.Args, "--remote-backup-retention-ms=1000")
	original := w.started(node.StartAll(w.ctx, []node.Options{o}))[0]
	w.createTopic(original.Kafka, "local.retention.ms", "200")
	w.write(w.kafka(original.Kafka), 300)
	w.awaitEviction(original)
	var first, second struct {
		ID            string
		Bytes, Copied int64
	}
	w.ok(json.Unmarshal([]byte(w.duolog("backup", w.url, "--bootstrap", original.Kafka, "-o", "json")), &first))
	w.ok(json.Unmarshal([]byte(w.duolog("backup", w.url, "--bootstrap", original.Kafka, "-o", "json")), &second))
	if second.Copied*2 > second.Bytes {
		t.Errorf("the second backup uploaded %d of %d bytes", second.Copied, second.Bytes)
	}
	objects := w.objects("data/")

	n, r := w.restore("--backup", first.ID)
	w.readBack(n.Kafka, n.NameServer, w.written)
	w.duolog("config", "set", "--all-nodes", "remote.log.sole.history="+r.History, "--bootstrap", n.Kafka) // mistakenly
	w.duolog("topic", "delete", topic, "--bootstrap", n.Kafka)
	// The copy deletes an orphan of its own only after two sweeps, so each round proves that it has swept.
	for range 5 {
		w.ok(w.store.Put(w.ctx, "data/"+r.History+"/0/orphan", []byte{1}))
		w.eventually("an orphan is deleted", func() bool { return len(w.objects("data/"+r.History+"/")) == 0 })
	}
	if left := w.objects("data/"); !slices.Equal(left, objects) {
		t.Fatalf("%d of the original's %d objects are left", len(left), len(objects))
	}
	w.readBack(original.Kafka, original.NameServer, w.written)

	original.Kill()
	w.eventually("the original's objects are deleted", func() bool {
		all, err := objectstore.All(w.ctx, w.store, "data/")
		return err == nil && len(all) == 0
	})
}
