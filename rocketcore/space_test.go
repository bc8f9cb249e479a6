package rocketcore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// smallDisk is a store on a disk whose size the test sets. Queues of topic 1 are compacted; the others have unlimited
// retention.
type smallDisk struct {
	*Store
	t       *testing.T
	fs      *vfs.Fault
	monitor *diskspace.Monitor
	sleep   func(time.Duration)
	minLag  time.Duration
	reserve int64 // 0 selects the default
	memory  int64 // for the keys of a compaction
	newest  map[message.Queue]map[string]string
	written int
}

// newSmallDisk starts without a disk monitor, and so fills the disk as builds without a reserve did.
func newSmallDisk(t *testing.T, sleep func(time.Duration)) *smallDisk {
	d := &smallDisk{t: t, sleep: sleep, fs: vfs.NewFault(1), newest: map[message.Queue]map[string]string{}}
	d.open()
	return d
}

func (d *smallDisk) open() {
	cfg := testConfig(d.fs)
	cfg.Options.Log.Space, cfg.Options.Log.CheckpointBytes = d.monitor, 64<<20
	cfg.Cleaner = NewCleaner(CleanerOptions{Backoff: time.Hour, Memory: cmp.Or(d.memory, 256<<10)})
	cfg.Retention = func(q message.Queue) RetentionPolicy {
		if q.Topic != testQueue(1, 0).Topic {
			return RetentionPolicy{}
		}
		return RetentionPolicy{
			SegmentBytes: 1 << 30, SegmentAge: time.Hour,
			Compact: &CompactionPolicy{MinLag: d.minLag, DeleteRetention: time.Hour, MinDirtyRatio: 0.99},
		}
	}
	cfg.Disk = func() error {
		if d.monitor.State().Level >= diskspace.Full {
			return &DiskFullError{}
		}
		return nil
	}
	d.Store = openStore(d.t, cfg)
}

func (d *smallDisk) used() int64 {
	free, total, err := d.fs.Space(".")
	must.OK(d.t, err)
	return int64(total - free)
}

// restartWith reopens the store with a monitor and the given free space.
func (d *smallDisk) restartWith(free int64) {
	synctest.Wait() // index files that are still pending would be written after the restart, into the free space
	closeStore(d.t, d.Store)
	d.fs.SetCapacity(d.used() + free)
	d.monitor = diskspace.New(d.t.Context(), d.fs, ".", func() diskspace.Limits {
		return diskspace.Limits{LowPercent: 90, HighPercent: 95, Reserve: d.reserve}
	})
	d.open()
}

func (d *smallDisk) leave(free int64) {
	d.fs.SetCapacity(d.used() + free)
	d.monitor.Refresh()
}

// write stores count values of 8 KiB, cycling through the queues and, in each, through a number of keys.
func (d *smallDisk) write(prefix string, keys, count int, queues ...message.Queue) {
	openQueues(d.t, d.Store, queues...)
	for i := range count {
		d.written++
		key := fmt.Sprint(prefix, i/len(queues)%keys)
		d.put(queues[i%len(queues)], key+"="+fmt.Sprint(d.written)+strings.Repeat("x", 8<<10))
	}
}

func (d *smallDisk) put(q message.Queue, fields ...string) {
	if d.newest[q] == nil {
		d.newest[q] = map[string]string{}
	}
	for _, field := range fields {
		key, value, _ := strings.Cut(field, "=")
		d.newest[q][key] = value
	}
	mustAppend(d.t, d.Store, Append{Queue: q, Batch: versions(1, fields...)})
}

// compactOnce compacts a whole queue into one file.
func (d *smallDisk) compactOnce(q message.Queue) {
	d.sleep(61 * time.Minute)
	d.put(q, "last=1")
	must.OK(d.t, d.Compactor().Compact(d.t.Context()))
	for range 2 {
		d.put(q, "last=2")
		must.OK(d.t, d.log.Checkpoint())
	}
	must.OK(d.t, d.Space().Retain(d.t.Context()))
}

// relieve simulates one minute of the node's response to disk pressure.
func (d *smallDisk) relieve() diskspace.Level {
	for range 60 {
		if d.monitor.Refresh().Level > diskspace.Normal {
			_, _ = d.Space().Relieve(d.t.Context()) // the disk level shows the result
		}
		d.sleep(time.Second)
	}
	return d.monitor.Refresh().Level
}

func (d *smallDisk) verify() {
	for q, want := range d.newest {
		got := map[string]string{}
		for _, record := range readVersions(d.t, d.Store, q, 0, ReadOptions{MaxBytes: 1 << 20, MinOne: true}) {
			_, field, _ := strings.Cut(record, ":")
			key, value, _ := strings.Cut(field, "=")
			got[key] = value
		}
		if !maps.Equal(got, want) {
			d.t.Errorf("queue %s has %d keys, want %d, or values differ", q, len(got), len(want))
		}
	}
}

// In every case the live data is several times the free space.
func TestFullDiskRecovers(t *testing.T) {
	table, kept, deleted := testQueue(1, 0), testQueue(2, 0), testQueue(3, 0)
	tests := map[string]func(d *smallDisk){
		"all in the active segment": func(d *smallDisk) { d.write("k", 400, 800, table) },
		"large file, overwritten": func(d *smallDisk) {
			d.write("k", 400, 400, table)
			d.compactOnce(table)
			d.write("k", 380, 380, table)
		},
		"large file that cannot be rewritten": func(d *smallDisk) {
			d.write("cold", 400, 400, table)
			d.compactOnce(table)
			d.write("hot", 4, 400, table)
		},
		"interleaved queues, garbage last": func(d *smallDisk) {
			queues := []message.Queue{table, testQueue(1, 1), testQueue(1, 2), testQueue(1, 3), kept}
			d.write("cold", 100, 500, queues...)
			d.write("hot", 2, 300, queues[:4]...)
		},
		"temporary file of keys does not fit": func(d *smallDisk) {
			d.write("kept", 400, 400, kept)
			openQueues(d.t, d.Store, table)
			for i := range 200 {
				var fields []string
				for k := range 200 { // the second half has more keys than fit into memory
					key := (i*200 + k) % 100
					if i >= 100 {
						key = i*200 + k
					}
					fields = append(fields, fmt.Sprint(key, "=", i, strings.Repeat("x", 100)))
				}
				d.put(table, fields...)
			}
		},
		"deleted topic behind one that is kept": func(d *smallDisk) {
			d.write("kept", 650, 650, kept)
			d.write("deleted", 150, 150, deleted)
			must.OK(d.t, d.Queues().Delete(d.t.Context(), []message.Queue{deleted}))
			delete(d.newest, deleted)
		},
	}
	for name, fill := range tests {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				d := newSmallDisk(t, time.Sleep)
				fill(d)
				d.restartWith(300 << 10)
				if level := d.relieve(); level >= diskspace.Full {
					t.Errorf("the disk stays full: %+v", d.monitor.State())
				}
				d.verify()
				d.restartWith(300 << 10)
				d.verify()
			})
		})
	}
}

// Tiny batches of two topics alternate, so packing gains nothing from what compaction copies.
func TestUnproductiveCompactionLeavesWorkspace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d, table, kept := newSmallDisk(t, time.Sleep), testQueue(1, 0), testQueue(2, 0)
		d.reserve = 4 << 20 // large against the 64 KiB that any file may take
		d.memory = 4 << 20  // a temporary file of keys would end the compaction before the limit does
		d.write("kept", 600, 600, kept)
		openQueues(t, d.Store, table)
		for i := range 12_000 { // the compacted records need more than the free space
			d.Append(Append{Queue: table, Batch: versions(1, fmt.Sprint(i, "=v"))})
			for range 3 {
				d.Append(Append{Queue: kept, Batch: versions(1, "k=v")})
			}
		}
		d.put(kept, "k=v")
		d.restartWith(d.reserve)
		must.OK(t, d.log.RelievePressure()) // releases the spare segments
		synctest.Wait()
		before := d.reserve / 4
		d.leave(before)
		d.relieve()
		synctest.Wait() // a round that starts at this instant holds its unfinished file until it fails
		if disk := d.monitor.Refresh(); disk.Free < before/3 {
			t.Errorf("%d of %d bytes are still free", disk.Free, before)
		}
	})
}

func TestDiskPressureRespectsMinCompactionLag(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d, q := newSmallDisk(t, time.Sleep), testQueue(1, 0)
		d.minLag = 90 * time.Second
		d.write("k", 4, 600, q)
		d.restartWith(200 << 10)
		if level := d.relieve(); level < diskspace.Full {
			t.Error("records were compacted before min.compaction.lag.ms")
		}
		if level := d.relieve(); level >= diskspace.Full {
			t.Error("the disk stays full after min.compaction.lag.ms")
		}
		d.verify()
	})
}

func TestWritesAcceptedByDiskLevel(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d, table, plain := newSmallDisk(t, time.Sleep), testQueue(1, 0), testQueue(2, 0)
		d.write("k", 100, 200, table, plain)
		d.restartWith(1 << 20)
		produce := func(q message.Queue, fields ...string) func() error {
			return func() error {
				_, err := d.Append(Append{Queue: q, Batch: versions(1, fields...)}).Wait(t.Context())
				return err
			}
		}
		writes := []struct {
			name     string
			rejected diskspace.Level // from this level on
			do       func() error
		}{
			{"record", diskspace.Full, produce(table, "a=1")},
			{"record and tombstone", diskspace.Full, produce(table, "a=1", "b-")},
			{"null value in a topic that is not compacted", diskspace.Full, produce(plain, "a-")},
			{"tombstones", diskspace.Critical, produce(table, "a-", "b-")},
			{"offset commit", diskspace.Critical, func() error {
				return d.Offsets().Commit(t.Context(), "g", []CommittedOffset{{Queue: plain, Offset: 1}})
			}},
			{"offset commit of a coordinator", diskspace.Critical, func() error {
				c := NewChange(0)
				c.Commit("g", CommittedOffset{Queue: plain, Offset: 2})
				return d.Records().Write(t.Context(), c)
			}},
			{"deletion of records", diskspace.Critical + 1, func() error {
				_, err := d.Queues().Trim(t.Context(), plain, 1)
				return err
			}},
		}
		for _, step := range []struct {
			free  int64
			level diskspace.Level
		}{{1 << 20, diskspace.Normal}, {200 << 10, diskspace.Full}, {8 << 10, diskspace.Critical}} {
			d.leave(step.free)
			for _, w := range writes {
				if err := w.do(); step.level < w.rejected && err != nil ||
					step.level >= w.rejected && !errors.Is(err, ErrDiskFull) {
					t.Errorf("%s at level %d: %v", w.name, step.level, err)
				}
			}
		}
	})
}

// Another program fills the disk between two measurements.
func TestLogWaitsForSpace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d, q := newSmallDisk(t, time.Sleep), testQueue(2, 0)
		d.write("k", 10, 10, q)
		d.restartWith(8 << 20)
		d.fs.SetCapacity(d.used())
		var pending []*Pending
		for range 60 {
			pending = append(pending, d.Append(Append{Queue: q, Batch: versions(1, "a="+strings.Repeat("x", 8<<10))}))
		}
		time.Sleep(5 * time.Second)
		if err := d.log.Checkpoint(); !errors.Is(err, vfs.ErrNoSpace) {
			t.Errorf("checkpoint: %v", err)
		}
		if d.log.Failed() != nil || d.monitor.Waiting() == 0 {
			t.Fatalf("%d writes wait; the log's failure is %v", d.monitor.Waiting(), d.log.Failed())
		}
		before := d.log.Status().Checkpoint
		d.fs.SetCapacity(1 << 30)
		for _, p := range pending {
			if _, err := p.Wait(t.Context()); err != nil && !errors.Is(err, ErrDiskFull) {
				t.Error(err)
			}
		}
		time.Sleep(time.Second)
		if d.log.Status().Checkpoint == before {
			t.Error("the checkpoint was not retried")
		}
		d.put(q, "a=1")
		d.restartWith(8 << 20)
		d.verify()
	})
}

func TestReplicasFullError(t *testing.T) {
	if got := (&DiskFullError{Replicas: true}).Error(); got != "writes stopped: too few replicas have free disk space" {
		t.Error(got)
	}
}
