package raftlog

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/offline"
)

// fetch downloads a copy's files into the directory of a new replica while the log keeps running.
func fetch(t *testing.T, l *Log, c *Copy, fs vfs.FS) {
	t.Helper()
	for _, f := range c.Files {
		whole := f.Text
		for buf := make([]byte, 10_000); whole == nil || int64(len(whole)) < f.Bytes; {
			n, err := l.ReadCopy(c.ID, f.Name, int64(len(whole)), buf[:min(int64(len(buf)), f.Bytes-int64(len(whole)))])
			if err != nil || n == 0 {
				t.Fatalf("%s ends at %d of %d bytes: %v", f.Name, len(whole), f.Bytes, err)
			}
			whole = append(whole, buf[:n]...)
		}
		name := path.Join("shard", f.Name)
		must.OK(t, errors.Join(fs.MkdirAll(path.Dir(name)), vfs.WriteFile(fs, name, whole)))
	}
}

// TestCopy checks that a copy holds exactly the entries stored before it, even if the log has since dropped their
// segments, and that the restored log accepts new entries.
func TestCopy(t *testing.T) {
	l, m := openLone(t, vfs.NewMemory())
	defer closeLog(t, l)
	write := func(from, to int) {
		for i := from; i < to; i++ {
			mustPropose(t, l, set(fmt.Sprint("key-", i), strings.Repeat("v", 1000)))
		}
	}
	write(0, 150)
	c, err := l.Copy(t.Context())
	must.OK(t, err)
	want := m.snapshot()
	write(150, 300)
	must.OK(t, errors.Join(l.Checkpoint(), l.Checkpoint(), l.Compact(l.Applied())))
	fs := vfs.NewMemory()
	fetch(t, l, c, fs)
	l.ReleaseCopy(c.ID)
	if _, err := l.ReadCopy(c.ID, c.Files[len(c.Files)-1].Name, 0, make([]byte, 1)); !errors.Is(err, ErrCopyExpired) {
		t.Errorf("reading a released copy returned %v", err)
	}
	if r, err := offline.Verify(fs, "shard"); err != nil || len(r.Problems) > 0 || r.Last != c.Index {
		t.Fatalf("the copy is %+v: %v", r, err)
	}

	restored := newListMachine()
	config := loneConfig(fs, restored)
	config.Replica, config.Bootstrap = 7, nil
	must.OK(t, Restore(config, 40))
	back, err := Open(config)
	must.OK(t, err)
	defer closeLog(t, back)
	if got := restored.snapshot(); !maps.Equal(got, want) {
		t.Errorf("restored are %d keys, %d were there", len(got), len(want))
	}
	mustPropose(t, back, set("more", "1"))
	if s := back.Status(); s.Term <= 40 || restored.value("more") != "1" {
		t.Errorf("it goes on in term %d", s.Term)
	}
}
