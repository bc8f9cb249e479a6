package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// spaceFS is a file system whose free space the test controls.
type spaceFS struct {
	vfs.FS
	mu   sync.Mutex // guards the fields below
	free uint64     // GiB, of 100
	err  error
}

func (f *spaceFS) Space(string) (free, total uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.free << 30, 100 << 30, f.err
}

func (f *spaceFS) set(free uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.free, f.err = free, err
}

func TestWritesStopAtTheWatermark(t *testing.T) {
	var text bytes.Buffer
	fs := &spaceFS{free: 50}
	d := newDiskWatch(t.Context(),
		config.Options{FS: fs, DataDir: "d", Logger: slog.New(slog.NewTextHandler(&text, nil))},
		"d", func() *config.Options { return &config.Options{Storage: config.StorageOptions{DiskWatermark: 95}} })
	steps := []struct {
		free    uint64
		err     error
		rejects bool
		says    string
	}{
		{free: 50},
		{free: 10, says: "nearly full"},
		{free: 9},
		{free: 5, rejects: true, says: "rejecting writes"},
		{free: 4, rejects: true},
		{err: errors.New("no answer"), rejects: true, says: "cannot read disk usage"},
		{err: errors.New("no answer"), rejects: true},
		{free: 0, rejects: true, says: "including tombstones"},
		{free: 4, rejects: true},
		{free: 6, says: "accepting writes again"},
		{free: 50},
	}
	for i, step := range steps {
		text.Reset()
		fs.set(step.free, step.err)
		d.measure()
		if got := d.full(); (got != nil) != step.rejects || got != nil && !errors.Is(got, rocketcore.ErrDiskFull) {
			t.Errorf("step %d: rejected with %v, want rejection: %v", i, got, step.rejects)
		}
		if got := text.String(); (step.says == "") != (got == "") || !strings.Contains(got, step.says) {
			t.Errorf("step %d: the log says %q, want %q", i, got, step.says)
		}
	}
	fs.set(4, nil)
	d.measure()
	if text := d.full().Error(); !strings.Contains(text, "96 % full, limit 95 % (log.disk.high.watermark)") {
		t.Error(text)
	}
}

// On a nearly full disk, expired data is deleted immediately instead of at the next retention check, and a rejected
// write reports the reclaimable bytes.
func TestNearlyFullDiskIsCleaned(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs := &spaceFS{free: 50}
		d := newDiskWatch(t.Context(), config.Options{FS: fs, DataDir: "d", Logger: slog.New(slog.DiscardHandler)},
			"d", func() *config.Options { return &config.Options{Storage: config.StorageOptions{DiskWatermark: 95}} })
		rounds := 0
		clean := func(context.Context, *diskWatch) (int64, bool) {
			if d.monitor.State().Level == diskspace.Normal {
				return 0, false
			}
			rounds++
			fs.set(4, nil)
			return 14 << 30, false
		}
		ctx, stop := context.WithCancel(t.Context())
		go d.watch(ctx)
		go d.relieve(ctx, clean)
		time.Sleep(time.Minute)
		if rounds > 0 {
			t.Fatal("a disk with free space was cleaned")
		}
		fs.set(9, nil)
		time.Sleep(31 * time.Second)
		stop()
		synctest.Wait()
		// One round per measurement, and a few for changes of level and for starvedInterval.
		if rounds < 30 || rounds > 40 {
			t.Errorf("%d rounds in half a minute", rounds)
		}
		if text := d.full().Error(); !strings.HasSuffix(text, "; oldest data that retention may drop: 14 GiB") {
			t.Error(text)
		}
	})
}

func TestReserveRejectsWritesBelowWatermark(t *testing.T) {
	o := config.Options{
		FS: &spaceFS{free: 20}, DataDir: "d", Logger: slog.New(slog.DiscardHandler),
		Storage: config.StorageOptions{DiskWatermark: 95, DiskReserve: 30 << 30},
	}
	err := newDiskWatch(t.Context(), o, "d", func() *config.Options { return &o }).full()
	if !errors.Is(err, rocketcore.ErrDiskFull) ||
		err.Error() != "writes stopped: data dir has 20 GiB free, 30 GiB are reserved (log.disk.reserve.bytes)" {
		t.Error(err)
	}
}

func TestDiskUsageByTopic(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	for i, topic := range []struct {
		name    string
		configs []controller.Config
		delay   time.Duration
	}{
		{"orders", nil, 0},
		{"archive", []controller.Config{{Name: "retention.ms", Value: new("-1")}}, 0},
		{"reminders", nil, time.Hour},
		{"prices", []controller.Config{{Name: "cleanup.policy", Value: new("compact")}}, 0},
	} {
		spec := controller.NewTopic{
			Name: topic.name, Queues: 1, Replicas: -1, ID: b.meta.NewID(), Configs: topic.configs,
		}
		created, err := controller.EnsureTopic(testContext(t), node{b}, spec, image.ByRocketMQ)
		must.OK(t, err)
		store, _ := node{b}.Store(created.Queues[0].Shard)
		record := message.Record{Key: []byte("k"), Value: make([]byte, (i+1)<<10)}
		a := rocketcore.Append{
			Queue: queue(created, 0), Batch: message.Build([]message.Record{record}, message.BuildOptions{}),
		}
		if topic.delay > 0 {
			a.Due = store.Now() + topic.delay.Milliseconds()
		}
		_, err = store.Append(a).Wait(testContext(t))
		must.OK(t, err)
	}
	var got []string
	for _, u := range b.shards.usage(t.Context()) {
		got = append(got, fmt.Sprint(u.topic, " ", u.kind, " ", u.bytes>>10))
	}
	if want := []string{"prices compacted 4", "reminders delayed 3", "archive unlimited 2",
		"orders retention 1"}; !slices.Equal(got, want) {
		t.Errorf("usage is %q, want %q", got, want)
	}
}
