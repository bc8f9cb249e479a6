package vfs

import (
	"context"
	"errors"
	"io"
	"path"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// partlyCached is a file whose first bytes are cached. It returns them one at a time.
type partlyCached struct {
	File
	cached int64
}

func (f partlyCached) ReadCached(p []byte, off int64) int {
	if off >= f.cached {
		return 0
	}
	n, _ := f.ReadAt(p[:1], off)
	return n
}

func digitsFile(t *testing.T, fs FS, name string) File {
	t.Helper()
	f, err := fs.Create(name)
	must.OK(t, err)
	t.Cleanup(func() { _ = f.Close() })
	_, err = f.WriteAt([]byte("0123456789"), 0)
	must.OK(t, err)
	return f
}

func TestContextReader(t *testing.T) {
	memory, disk := digitsFile(t, NewMemory(), "f"), digitsFile(t, Disk{}, path.Join(t.TempDir(), "f"))
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		name string
		r    ContextReader
		off  int64
		want string
		err  error
	}{
		{"in memory, cancelled", ContextReader{cancelled, memory}, 2, "2345", nil},
		{"cached, cancelled", ContextReader{cancelled, partlyCached{memory, 10}}, 2, "2345", nil},
		{"partly cached", ContextReader{t.Context(), partlyCached{memory, 4}}, 2, "2345", nil},
		{"partly cached, background", ContextReader{context.Background(), partlyCached{memory, 4}}, 2, "2345", nil},
		{"partly cached, cancelled", ContextReader{cancelled, partlyCached{memory, 4}}, 2, "23", context.Canceled},
		{"disk", ContextReader{t.Context(), disk}, 2, "2345", nil},
		{"disk, at the end", ContextReader{t.Context(), disk}, 8, "89", io.EOF},
	} {
		p := make([]byte, 4)
		if n, err := c.r.ReadAt(p, c.off); string(p[:n]) != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: read %q, %v; want %q, %v", c.name, p[:n], err, c.want, c.err)
		}
	}
}

func TestCachedReadDoesNotAllocate(t *testing.T) {
	r, p := ContextReader{t.Context(), partlyCached{digitsFile(t, NewMemory(), "f"), 10}}, make([]byte, 4)
	if n := testing.AllocsPerRun(100, func() { _, _ = r.ReadAt(p, 0) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestAbandonedReadsAreBoundedAndLeaveBufferUnchanged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs := NewFault(1)
		f, p := partlyCached{File: digitsFile(t, fs, "f")}, []byte("----")
		var stalled atomic.Int64
		resume := make(chan struct{})
		fs.BeforeOp(func(Op) { stalled.Add(1); <-resume })
		for i := range cap(awaited) + 10 {
			ctx, cancel := context.WithCancel(t.Context())
			go func() {
				if i < cap(awaited) { // waiting for a slot does not count as blocked in a bubble
					synctest.Wait()
				}
				cancel()
			}()
			if _, err := (ContextReader{ctx, f}).ReadAt(p, 0); !errors.Is(err, context.Canceled) {
				t.Errorf("read %d: %v", i, err)
			}
		}
		synctest.Wait()
		if stalled.Load() != int64(cap(awaited)) {
			t.Errorf("%d reads are stalled, want %d", stalled.Load(), cap(awaited))
		}
		close(resume)
		synctest.Wait()
		if string(p) != "----" || len(awaited) != 0 {
			t.Errorf("the buffer holds %q, and %d slots are taken", p, len(awaited))
		}
	})
}
