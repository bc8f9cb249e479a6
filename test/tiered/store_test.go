package tiered

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/test/harness/embedded"
)

func TestS3Store(t *testing.T) {
	w := newWorld(t)
	var names []string
	var puts errgroup.Group
	puts.SetLimit(16)
	for i := range objectstore.PageSize + 5 {
		name := fmt.Sprintf("p/%04d", i)
		names = append(names, name)
		puts.Go(func() error { return w.store.Put(w.ctx, name, []byte(name)) })
	}
	w.ok(puts.Wait())
	if all := w.objects("p/"); len(all) != len(names) || all[1002] != (objectstore.Object{Name: "p/1002", Bytes: 6}) {
		t.Errorf("listed %d of %d objects", len(all), len(names))
	}
	if got, err := w.store.Get(w.ctx, "p/0123", 3, 2); err != nil || string(got) != "12" {
		t.Errorf("range: %q, %v", got, err)
	}
	if _, err := w.store.Get(w.ctx, "p/0123", 3, 9); err == nil {
		t.Error("a range beyond the end was read")
	}
	w.ok(objectstore.DeleteAll(w.ctx, w.store, append(names, "missing")))
	if _, err := w.store.Get(w.ctx, "p/0123", 0, 1); !errors.Is(err, objectstore.ErrNotFound) ||
		len(w.objects("")) > 0 {
		t.Errorf("after the deletion: %v, %d objects", err, len(w.objects("")))
	}
	for code, spoil := range map[string]func(*s3.Config){
		"SignatureDoesNotMatch": func(c *s3.Config) { c.SecretKey = "wrong" },
		"NoSuchBucket":          func(c *s3.Config) { c.URL = "s3://missing" },
	} {
		c := w.minio.Config("p")
		spoil(&c)
		s, err := s3.Open(c)
		w.ok(err)
		_, list := s.List(w.ctx, "", "")
		_, get := s.Get(w.ctx, "x", 0, 1)
		for _, err := range []error{list, get, s.Put(w.ctx, "x", []byte{1}), s.Delete(w.ctx, []string{"x"})} {
			if err == nil || !strings.Contains(err.Error(), code) {
				t.Errorf("got %v, want %s", err, code)
			}
		}
		s.Close()
	}
}

func TestTopicTenTimesTheDisk(t *testing.T) {
	const diskBytes = 32 << 20
	w, disk := newWorld(t), vfs.NewFault(1)
	disk.SetCapacity(diskBytes)
	b := embedded.Open(t, config.Options{
		FS: disk, DataDir: "data",
		Remote: config.Remote{
			Enable: true, S3: w.minio.Config("node"), ObjectBytes: 4 << 20, Interval: 200 * time.Millisecond,
		},
		Storage: config.StorageOptions{SegmentBytes: 1 << 20, DiskReserve: 4 << 20},
		Topics:  config.TopicOptions{MaxMessageBytes: 512 << 10},
	})
	w.createTopic(b.Kafka, "local.retention.bytes", "1000000")
	w.write(w.kafka(b.Kafka), 10*diskBytes/partitions/valueBytes+1)
	w.readBack(b.Kafka, b.NameServer, w.written)
}
