// Package tiered tests tiered storage and backups end to end, against a MinIO server on 127.0.0.1. `make test-tiered`
// installs the server and runs it.
package tiered

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

const (
	topic       = "orders"
	partitions  = 3
	valueBytes  = 4 << 10
	testTimeout = 4 * time.Minute // generous for busy machines
)

func TestMain(m *testing.M) { node.Main(m) }

// world is a MinIO server and the records that a test has written.
type world struct {
	*testing.T
	ctx     context.Context
	minio   *peers.MinIO
	store   *s3.Store
	url     string
	written int
}

func newWorld(t *testing.T) *world {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	program, err := clients.MinIO(ctx, "../../.cache", t.Output())
	must.OK(t, err)
	w := &world{T: t, ctx: ctx}
	w.minio, err = peers.StartMinIO(ctx, program, t.TempDir())
	must.OK(t, err)
	t.Cleanup(w.minio.Stop)
	config := w.minio.Config("some prefix/ü")
	w.url = config.URL
	w.store, err = s3.Open(config)
	must.OK(t, err)
	t.Cleanup(w.store.Close)
	return w
}

func (w *world) ok(err error) {
	w.Helper()
	must.OK(w, err)
}

func (w *world) eventually(description string, is func() bool) {
	w.Helper()
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	for !is() {
		select {
		case <-again.C:
		case <-w.ctx.Done():
			w.Fatalf("timed out waiting until %s", description)
		}
	}
}

func (w *world) objects(prefix string) []objectstore.Object {
	all, err := objectstore.All(w.ctx, w.store, prefix)
	w.ok(err)
	return all
}

func (w *world) tryDuolog(args ...string) (string, error) {
	cmd := exec.CommandContext(w.ctx, node.Binary, args...)
	cmd.Env = append(os.Environ(), w.minio.Env()...)
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("duolog %s: %w: %s%s", strings.Join(args, " "), err, out, &said)
	}
	return string(out), err
}

func (w *world) duolog(args ...string) string {
	w.Helper()
	out, err := w.tryDuolog(args...)
	w.ok(err)
	return out
}

func (w *world) kafka(address string, options ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond))...)
	w.ok(err)
	w.Cleanup(k.Close)
	return k
}

func (w *world) createTopic(address string, local ...string) {
	_, err := kadm.NewClient(w.kafka(address)).CreateTopic(w.ctx, partitions, -1,
		map[string]*string{"remote.storage.enable": new("true"), local[0]: &local[1]}, topic)
	w.ok(err)
}

// valueOf returns the value of the record at an offset.
func valueOf(partition int32, offset int64) []byte {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(offset)<<8|uint64(partition))
	value := make([]byte, valueBytes)
	_, _ = rand.NewChaCha8(seed).Read(value) // cannot fail
	return value
}

func keyOf(partition int32, offset int64) string { return fmt.Sprintf("key-%d-%d", partition, offset) }

// write appends records to every partition.
func (w *world) write(k *kgo.Client, count int) {
	w.Helper()
	for end := w.written + count; w.written < end; {
		var records []*kgo.Record
		for last := min(w.written+50, end); w.written < last; w.written++ {
			for p := range int32(partitions) {
				offset := int64(w.written)
				records = append(records,
					&kgo.Record{Topic: topic, Partition: p, Key: []byte(keyOf(p, offset)), Value: valueOf(p, offset)})
			}
		}
		w.ok(k.ProduceSync(w.ctx, records...).FirstErr())
	}
}

// readBack checks that both protocols return the first count records of every partition.
func (w *world) readBack(kafka, nameServer string, count int) {
	w.Helper()
	k := w.kafka(kafka, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var next [partitions]int64
	for min(next[0], next[1], next[2]) < int64(count) {
		fetches := k.PollFetches(w.ctx)
		w.ok(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset != next[r.Partition] || !bytes.Equal(r.Value, valueOf(r.Partition, r.Offset)) {
				w.Fatalf("fetched a wrong record at offset %d of partition %d", r.Offset, r.Partition)
			}
			next[r.Partition]++
		})
	}
	rocket, err := client.Dial(w.ctx, nameServer)
	w.ok(err)
	defer func() { _ = rocket.Close() }()
	queues, err := rocket.Queues(w.ctx, topic)
	w.ok(err)
	if len(queues) != partitions {
		w.Fatalf("the route has %d queues", len(queues))
	}
	for _, q := range queues {
		for offset := int64(0); offset < int64(count); {
			page, err := rocket.Pull(w.ctx, q, client.PullOptions{Offset: offset, Max: 32})
			w.ok(err)
			for _, m := range page.Messages {
				if m.Offset != offset || !bytes.Equal([]byte(m.Body), valueOf(m.Partition, offset)) {
					w.Fatalf("pulled a wrong message at offset %d of partition %d", m.Offset, m.Partition)
				}
				offset++
			}
		}
	}
}
