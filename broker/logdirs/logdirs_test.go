package logdirs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
)

// start locks and scans the directories of a node of a cluster without shards.
func start(t *testing.T, fs vfs.FS, id int32, dirs ...string) (*Set, error) {
	o := config.Options{
		FS: fs, NodeID: id, DataDir: dirs[0], ExtraDirs: dirs[1:], Logger: slog.New(slog.DiscardHandler),
	}.WithDefaults()
	l := New(Config{
		Options: &o, Current: func() *config.Options { return &o },
		Identity: func() kraft.Identity { return kraft.Identity{NodeID: image.NodeID(id)} },
	})
	if err := l.Lock(); err != nil {
		return nil, errors.Join(err, l.Unlock())
	}
	l.WatchDisks(t.Context(), func(func(context.Context)) {})
	_, err := l.Scan(new(image.Image))
	return l, err
}

// create places a shard's replica, whose id is 1, and returns the path of its directory.
func create(t *testing.T, l *Set, shard image.ShardID) string {
	t.Helper()
	d := l.Place(shard)
	must.OK(t, l.Opened(shard, 1, d))
	return d.Path
}

func TestReplicasSpreadOverOnlineDirectories(t *testing.T) {
	l, err := start(t, vfs.NewMemory(), 1, "a", "b", "c")
	must.OK(t, err)
	var got []string
	for shard := range image.ShardID(5) {
		if shard == 3 {
			l.SetOffline(l.All()[1], syscall.EIO)
		}
		got = append(got, create(t, l, shard))
	}
	if want := []string{"a", "b", "c", "a", "c"}; !slices.Equal(got, want) {
		t.Errorf("placed in %v, want %v", got, want)
	}
	for _, test := range []struct {
		shard   image.ShardID
		replica uint64
		missing bool
	}{{0, 1, false}, {1, 1, true}, {1, 2, false}, {9, 1, false}} {
		if err := l.Missing(test.shard, image.Replica{ID: test.replica}); (err != nil) != test.missing {
			t.Errorf("%+v: %v", test, err)
		}
	}
	if got := l.Problem(); !strings.HasPrefix(got, "log directory b is offline") {
		t.Errorf("the problem is %q", got)
	}
}

func TestRestartChecksDirectories(t *testing.T) {
	for name, test := range map[string]struct {
		id   int32
		dirs []string
		want string
	}{
		"unchanged":         {1, []string{"a", "b"}, ""},
		"directory removed": {1, []string{"a"}, "the replica was in log directory b"},
		"other node":        {2, []string{"a", "b"}, "a is a log directory of node 1, but node.id is 2"},
	} {
		fs := vfs.NewMemory()
		l, err := start(t, fs, 1, "a", "b")
		must.OK(t, err)
		create(t, l, 0)
		if test.want != "" {
			create(t, l, 1)
		}
		must.OK(t, l.Unlock())
		if l, err = start(t, fs, test.id, test.dirs...); err == nil {
			err = l.Missing(1, image.Replica{ID: 1})
		}
		if (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %q", name, err, test.want)
		}
	}
}

func TestOnlyFailedExtraDirectoryGoesOffline(t *testing.T) {
	for _, test := range []struct {
		dir       int
		err       error
		unmounted bool
		want      bool
	}{
		{dir: 0, err: syscall.EIO},
		{dir: 1, err: syscall.EIO, want: true},
		{dir: 1, err: io.ErrUnexpectedEOF},
		{dir: 1, err: io.ErrUnexpectedEOF, unmounted: true, want: true},
	} {
		fs := vfs.NewMemory()
		l, err := start(t, fs, 1, "a", "b")
		must.OK(t, err)
		if test.unmounted {
			must.OK(t, fs.RemoveAll("b"))
		}
		if got := l.FailsWith(l.All()[test.dir], test.err); got != test.want {
			t.Errorf("%+v: offline: %v", test, got)
		}
	}
}

// Each disk has 40 GiB below its low watermark.
func TestReservationsShareFreeSpace(t *testing.T) {
	l, err := start(t, &spaceFS{FS: vfs.NewMemory(), free: 50}, 1, "a", "b")
	must.OK(t, err)
	nothingCopied := func(_ image.ShardID, reserved int64) int64 { return reserved }
	for _, step := range []struct {
		shard image.ShardID
		gib   int64
		want  string
	}{{0, 41, ""}, {0, 30, "a"}, {1, 20, "b"}, {2, 25, ""}, {2, 15, "b"}, {0, 40, "a"}} {
		got := ""
		if l.Reserve(step.shard, step.gib<<30, nothingCopied) {
			got = l.Of(step.shard).Path
		}
		if got != step.want {
			t.Errorf("%+v: reserved in %q", step, got)
		}
	}
}
