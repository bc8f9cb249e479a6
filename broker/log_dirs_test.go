package broker

import (
	"errors"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
)

// copyDir copies a directory tree.
func copyDir(t *testing.T, fs vfs.FS, from, to string) {
	t.Helper()
	if data, err := vfs.ReadFile(fs, from, 1<<30); err == nil {
		must.OK(t, vfs.WriteFile(fs, to, data))
		return
	}
	names, err := fs.List(from)
	must.OK(t, errors.Join(err, fs.MkdirAll(to)))
	for _, name := range names {
		copyDir(t, fs, from+"/"+name, to+"/"+name)
	}
}

// twoDirs returns a stopped single node that has gained a second directory, with a record in a shard of each.
func twoDirs(t *testing.T) config.Options {
	t.Helper()
	o := testOptions(vfs.NewMemory())
	o.Storage.SegmentBytes = 1 << 20
	must.OK(t, open(t, o).Close())
	o.ExtraDirs, o.Placement.ShardsPerNode = []string{"extra"}, 2
	b := open(t, o)
	topic := ensure(t, b, "orders", 2)
	must.OK(t, errors.Join(put(t, b, topic, 0), put(t, b, topic, 1)))
	for _, d := range (node{b}).LogDirs() {
		if len(d.Shards) != 1 {
			t.Fatalf("%s has the shards %v", d.Path, d.Shards)
		}
	}
	must.OK(t, b.Close())
	return o
}

// records returns the number of records that a node can serve.
func records(b *Broker) (n int64) {
	for _, store := range b.shards.Stores() {
		for _, q := range store.Queues().List() {
			bounds, _ := store.Bounds(q) // the queue exists
			n += int64(bounds.End)
		}
	}
	return n
}

// A shard without other replicas stays offline while its directory is missing, and is never created empty.
func TestSingleNodeWithoutLogDir(t *testing.T) {
	o := twoDirs(t)
	without := o
	for _, dirs := range [][]string{nil, {"empty"}} {
		without.ExtraDirs = dirs
		b := open(t, without)
		await(t, "the outage is noticed", func() bool { return b.shards.Outage() != "" })
		lost := metric(b, "duolog_replicas_lost")
		if outage := b.shards.Outage(); lost != "1" || records(b) != 1 || !strings.Contains(outage, "log directory") {
			t.Errorf("with %q: %d records; %s lost replicas; outage %q", dirs, records(b), lost, outage)
		}
		must.OK(t, b.Close())
	}
	if b := open(t, o); records(b) != 2 || b.degradedReason() != "" {
		t.Errorf("with the directory back: %d records; %s", records(b), b.degradedReason())
	}
}

func TestShardMovedBetweenLogDirs(t *testing.T) {
	o := twoDirs(t)
	copyDir(t, o.FS, "data/shards/0", "extra/shards/0")
	if _, err := Open(testContext(t), o, nil); err == nil || !strings.Contains(err.Error(), "shard 0 is in both") {
		t.Fatalf("with two copies: %v", err)
	}
	must.OK(t, o.FS.RemoveAll("data/shards/0"))
	if b := open(t, o); records(b) != 2 {
		t.Errorf("%d records", records(b))
	}
}

func TestLogDirsAreChecked(t *testing.T) {
	for want, change := range map[string]func(o *config.Options) error{
		"list it first": func(o *config.Options) error {
			o.DataDir, o.ExtraDirs = "extra", []string{"data"}
			return nil
		},
		"log directory of node": func(o *config.Options) error {
			o.DataDir, o.NodeID = "other", 7
			return nil
		},
		"has no metadata, but other log directories hold shards": func(o *config.Options) error {
			return o.FS.RemoveAll("data")
		},
		"log directory of cluster": func(o *config.Options) error {
			other := *o
			other.DataDir, other.ExtraDirs, o.DataDir = "other", nil, "other"
			return open(t, other).Close()
		},
	} {
		o := twoDirs(t)
		must.OK(t, change(&o))
		if _, err := Open(testContext(t), o, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if _, err := o.FS.List("extra/" + kraft.ShardsDir + "/1"); err != nil {
			t.Errorf("%s: the rejected directory was changed: %v", want, err)
		}
	}
}
