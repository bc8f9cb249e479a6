package raftlog

import (
	"bytes"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// Recently written entries are scanned without reading a file, and match the files.
func TestNewEntriesAreScannedInMemory(t *testing.T) {
	fs := vfs.NewFault(1)
	cfg := loneConfig(fs, newListMachine())
	cfg.Options.SegmentBytes = 4 << 20 // one segment: locating an entry of a closed segment reads the file
	l, err := Open(cfg)
	must.OK(t, err)
	defer closeLog(t, l)
	for i := range 20 {
		mustPropose(t, l, set("small", fmt.Sprint(i)))
		mustPropose(t, l, set("large", string(bytes.Repeat([]byte{byte('a' + i)}, 2*smallOptions.BundleBytes))))
	}
	for l.Applied() < Index(l.seg().Last()) { // a proposal may complete before the applied index advances
		runtime.Gosched()
	}
	first := Index(l.seg().First())
	collect := func(scan func(fn func(*Entry) error) error) (list []string) {
		t.Helper()
		err := scan(func(e *Entry) error {
			list = append(list, fmt.Sprintf("%+v", *e))
			return nil
		})
		must.OK(t, err)
		return list
	}
	var reads atomic.Int64
	fs.BeforeOp(func(op vfs.Op) {
		if op.Kind == vfs.OpRead && strings.Contains(op.Name, "/log/") { // ignore concurrent checkpoints
			reads.Add(1)
		}
	})
	recent := collect(func(fn func(*Entry) error) error { return l.ScanTo(first, l.Applied(), fn) })
	if n := reads.Load(); n != 0 {
		t.Errorf("%d reads", n)
	}
	read := collect(func(fn func(*Entry) error) error { return l.Scan(first, fn) })
	if reads.Load() == 0 {
		t.Error("Scan read nothing")
	}
	if len(recent) < 40 || !reflect.DeepEqual(recent, read) {
		t.Errorf("%d entries in memory and %d in the files, or they differ", len(recent), len(read))
	}
}
