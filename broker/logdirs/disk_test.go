package logdirs

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore"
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
	d := newDisk(t.Context(),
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
		d.Measure()
		if got := d.Full(); (got != nil) != step.rejects || got != nil && !errors.Is(got, rocketcore.ErrDiskFull) {
			t.Errorf("step %d: rejected with %v, want rejection: %v", i, got, step.rejects)
		}
		if got := text.String(); (step.says == "") != (got == "") || !strings.Contains(got, step.says) {
			t.Errorf("step %d: the log says %q, want %q", i, got, step.says)
		}
	}
	fs.set(4, nil)
	d.Measure()
	if text := d.Full().Error(); !strings.Contains(text, "96 % full, limit 95 % (log.disk.high.watermark)") {
		t.Error(text)
	}
}

// On a nearly full disk, expired data is deleted immediately instead of at the next retention check, and a rejected
// write reports the reclaimable bytes.
func TestNearlyFullDiskIsCleaned(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs := &spaceFS{free: 50}
		d := newDisk(t.Context(), config.Options{FS: fs, DataDir: "d", Logger: slog.New(slog.DiscardHandler)},
			"d", func() *config.Options { return &config.Options{Storage: config.StorageOptions{DiskWatermark: 95}} })
		rounds := 0
		clean := func(context.Context, *Disk) (int64, bool) {
			if d.Monitor.State().Level == diskspace.Normal {
				return 0, false
			}
			rounds++
			fs.set(4, nil)
			return 14 << 30, false
		}
		ctx, stop := context.WithCancel(t.Context())
		go d.watch(ctx)
		go d.Relieve(ctx, clean)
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
		if text := d.Full().Error(); !strings.HasSuffix(text, "; oldest data that retention may drop: 14 GiB") {
			t.Error(text)
		}
	})
}

func TestReserveRejectsWritesBelowWatermark(t *testing.T) {
	o := config.Options{
		FS: &spaceFS{free: 20}, DataDir: "d", Logger: slog.New(slog.DiscardHandler),
		Storage: config.StorageOptions{DiskWatermark: 95, DiskReserve: 30 << 30},
	}
	err := newDisk(t.Context(), o, "d", func() *config.Options { return &o }).Full()
	if !errors.Is(err, rocketcore.ErrDiskFull) ||
		err.Error() != "writes stopped: data dir has 20 GiB free, 30 GiB are reserved (log.disk.reserve.bytes)" {
		t.Error(err)
	}
}
