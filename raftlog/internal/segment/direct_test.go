package segment

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// directFS adds direct I/O to any file system, and rejects the writes that a real one would.
type directFS struct {
	vfs.FS
	opening, writing error // errors to return, if not nil
	rings            int   // rings not yet freed
}

func (d *directFS) OpenDirect(name string) (vfs.DirectFile, error) {
	if d.opening != nil {
		return nil, d.opening
	}
	f, err := d.OpenReadWrite(name)
	if err != nil {
		return nil, err
	}
	return blockFile{f, d}, nil
}

func (d *directFS) DirectMemory(size int) ([]byte, func(), error) {
	memory := bytes.Repeat([]byte{0xDB}, size)
	d.rings++
	return memory, func() { d.rings--; clear(memory) }, nil
}

type blockFile struct {
	vfs.File
	fs *directFS
}

func (b blockFile) WriteAt(p []byte, off int64) (int, error) {
	if off%vfs.DirectBlock != 0 || len(p)%vfs.DirectBlock != 0 {
		panic(fmt.Sprintf("a direct write of %d bytes at %d", len(p), off))
	}
	if b.fs.writing != nil {
		return 0, b.fs.writing
	}
	return b.File.WriteAt(p, off)
}

// rush makes a log with a stopped clock behave as if it were growing fast.
func rush(l *Log) { l.traffic.began, l.traffic.direct = l.o.Now(), true }

// withDirect makes three of four writes use direct I/O once rush has been called.
func withDirect(o Options) Options {
	writes := 0
	o.FS, o.RingBytes, o.NoDirect = &directFS{FS: o.FS}, 2*vfs.DirectBlock, func() bool {
		writes++
		return writes%4 == 0
	}
	return o
}

type sum struct{ atomic.Int64 }

func (s *sum) Add(n float64) { s.Int64.Add(int64(n)) }

// grow appends entries of random sizes and publishes its progress to readers.
func grow(t *testing.T, l *Log, seed uint64, count, largest int, all []Entry, written *atomic.Int64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	for next := 0; next < count; {
		n := min(1+rng.IntN(3), count-next)
		for i := next; i < next+n; i++ {
			all[i] = entry(uint64(i)+2, 1, rng.IntN(1+largest>>rng.IntN(8)))
		}
		must.OK(t, l.Append(nil, all[next:next+n]))
		if rng.IntN(16) == 0 {
			must.OK(t, l.Sync())
		}
		next += n
		written.Store(int64(next))
	}
}

// Readers get the right bytes, from the ring or the files, while the log switches between direct and buffered I/O and
// rolls segments. On the real disk this also checks the kernel's direct I/O, if it is supported.
func TestReadsDuringDirectWrites(t *testing.T) {
	dir := filepath.ToSlash(t.TempDir())
	must.OK(t, vfs.WriteFile(vfs.Disk{}, dir+"/probe", nil))
	for name, c := range map[string]struct {
		fs     vfs.FS
		dir    string
		direct bool
	}{"memory": {&directFS{FS: vfs.NewMemory()}, "data/log", true}, "disk": {vfs.Disk{}, dir + "/log",
		hasDirect(dir + "/probe")}} {
		t.Run(name, func(t *testing.T) {
			o, direct, writes := testOptions(c.fs), new(sum), 0
			o.Dir, o.SegmentBytes, o.RingBytes, o.ZeroAhead, o.Foreground, o.TailBytes = c.dir, 4<<20, 256<<10, 1<<20,
				false, -1
			o.DirectBytes, o.NoDirect = direct, func() bool { writes++; return writes%40 < 5 }
			l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
			must.OK(t, err)
			rush(l)
			all := make([]Entry, 600)
			var written atomic.Int64
			var readers sync.WaitGroup
			for _, lag := range []int64{1, 30} {
				readers.Go(func() {
					for n := written.Load(); n < int64(len(all)) && !t.Failed(); n = written.Load() {
						if i := n - 1 - rand.N(lag); i >= 0 {
							if got, err := l.ReadEntry(t.Context(), all[i].Index); err != nil || !same(got, all[i]) {
								t.Errorf("entry %d of %d: %v", i, n, err)
							}
						}
					}
				})
			}
			grow(t, l, 1, len(all), 400<<10, all, &written)
			readers.Wait()
			l.Abandon()
			if got := direct.Load(); got > 0 != c.direct {
				t.Errorf("%d bytes went past the page cache, want some: %v", got, c.direct)
			}
			l, _, err = Open(o, Floor{Index: 1, Term: 1})
			must.OK(t, err)
			mustHold(t, l, all)
			must.OK(t, l.Close())
		})
	}
}

func hasDirect(file string) bool {
	fs, ok := vfs.FS(vfs.Disk{}).(vfs.DirectFS)
	if !ok {
		return false
	}
	f, err := fs.OpenDirect(file)
	return err == nil && f.Close() == nil
}

// The newest entries are read from the ring, even across a roll; reads of older ones count as lagging.
func TestRingServesTailingReaders(t *testing.T) {
	fs := &directFS{FS: vfs.NewMemory()}
	o := testOptions(fs)
	o.SegmentBytes, o.RingBytes = 256<<10, 64<<10
	l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
	must.OK(t, err)
	rush(l)
	inRing := func(i uint64) bool {
		p, err := l.Locate(i)
		must.OK(t, err)
		return l.direct.read(p.Segment, int64(p.Offset), make([]byte, p.Length))
	}
	for i := uint64(2); i < 100; i++ {
		must.OK(t, l.Append(nil, entries(i, i, 1, 10_000)))
		behind := make([]byte, blockEnd(l.tail.seg.end)-l.tail.seg.end)
		if _, err := l.tail.file.ReadAt(behind, l.tail.seg.end); err != nil || len(bytes.Trim(behind, "\x00")) > 0 {
			t.Fatalf("stale ring data follows entry %d, and recovery might read it as frames: %v", i, err)
		}
		if i > 12 && (!inRing(i) || !inRing(i-4) || inRing(i-7)) {
			t.Fatalf("after entry %d the ring has it: %v, the fourth before: %v, the seventh: %v", i, inRing(i),
				inRing(i-4), inRing(i-7))
		}
	}
	for i, want := range map[uint64]bool{99: false, 95: false, 90: true, 2: true} {
		_, err := l.ReadEntry(t.Context(), i)
		must.OK(t, err)
		if got := l.traffic.lagging.Swap(0) > 0; got != want {
			t.Errorf("the reader of entry %d lags: %v, want %v", i, got, want)
		}
	}
	must.OK(t, l.Close())
	if fs.rings != 0 {
		t.Error("a closed log keeps its ring")
	}
}

// If direct I/O is unavailable, writes use the page cache. Any other write error fails the log, as usual.
func TestWithoutDirectWrites(t *testing.T) {
	broken := errors.New("input/output error")
	for _, c := range []struct {
		fs    directFS
		want  error
		again bool // direct I/O is retried later
	}{
		{directFS{opening: errors.ErrUnsupported}, nil, false},
		{directFS{opening: errors.New("too many open files")}, nil, true},
		{directFS{writing: errors.ErrUnsupported}, nil, false},
		{directFS{writing: broken}, broken, false},
	} {
		c.fs.FS = vfs.NewMemory()
		o := testOptions(&c.fs)
		o.RingBytes = 64 << 10
		l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
		must.OK(t, err)
		rush(l)
		want := entries(2, 9, 1, 1500)
		if err := l.Append(nil, want); !errors.Is(err, c.want) || !errors.Is(l.Failed(), c.want) {
			t.Errorf("%+v: %v, want %v", c.fs, err, c.want)
		} else if err == nil {
			mustHold(t, l, want)
			if again := l.direct.fs != nil; again != c.again || again && l.wantsDirect(1<<20) {
				t.Errorf("%+v: direct writes are tried again: %v, want %v and not at once", c.fs, again, c.again)
			}
		}
		l.Abandon()
		if c.fs.rings != 0 {
			t.Errorf("%+v: the ring is kept", c.fs)
		}
	}
}

// Medium-sized writes use direct I/O only if the log syncs anyway.
func TestTrafficCountsSyncs(t *testing.T) {
	for _, c := range []struct {
		bytes, syncEvery int
		direct           bool
	}{{200_000, 1, true}, {200_000, 200, false}, {1_000_000, 200, true}, {110_000, 1, false}} {
		now := time.Unix(1_000_000, 0)
		o, direct := testOptions(&directFS{FS: vfs.NewMemory()}), new(sum)
		o.SegmentBytes, o.TailBytes, o.DirectBytes, o.Now = 32<<20, -1, direct, func() time.Time { return now }
		l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
		must.OK(t, err)
		step := time.Duration(c.bytes) * time.Second / (1.1 * directRate)
		for i := range int(2 * trafficWindow / step) {
			now = now.Add(step)
			must.OK(t, l.Append(nil, []Entry{entry(uint64(i)+2, 1, c.bytes)}))
			if i%c.syncEvery == 0 {
				must.OK(t, l.Sync())
			}
		}
		if got := direct.Load(); got > 0 != c.direct {
			t.Errorf("writes of %d bytes with a sync for every %d: %d bytes went past the page cache", c.bytes,
				c.syncEvery, got)
		}
		must.OK(t, l.Close())
	}
}

func TestTrafficDecides(t *testing.T) {
	const mb = 1_000_000
	type phase struct {
		lasts, every   time.Duration
		bytes, lagging int64 // per write
	}
	fast := phase{time.Second, time.Millisecond, mb, 0}
	for name, c := range map[string]struct {
		phases []phase
		direct bool
	}{
		"fast":                   {[]phase{fast}, true},
		"a burst":                {[]phase{{50 * time.Millisecond, time.Millisecond, mb, 0}}, false},
		"slow":                   {[]phase{{time.Second, 20 * time.Millisecond, mb, 0}}, false},
		"fast by small writes":   {[]phase{{time.Second, 100 * time.Microsecond, 50_000, 0}}, false},
		"the disk slows it down": {[]phase{fast, {time.Second, 20 * time.Millisecond, mb, 0}}, false},
		"after a rest":           {[]phase{fast, {time.Minute, time.Minute, mb, 0}}, false},
		"a reader lags":          {[]phase{fast, {time.Second, time.Millisecond, mb, mb}}, false},
		"a few old records":      {[]phase{fast, {time.Second, time.Millisecond, mb, mb / 100}}, true},
		"a reader has just gone": {[]phase{{time.Second, time.Millisecond, mb, mb}, fast}, false},
		"a reader went long ago": {[]phase{{time.Second, time.Millisecond, mb, mb}, fast, fast, fast}, true},
		"the clock is set back": {
			[]phase{{time.Second, time.Millisecond, mb, mb}, {-time.Hour, -time.Hour, mb, 0}, fast}, true,
		},
		"it was read, and rested": {[]phase{{time.Minute, time.Minute, mb, 1000 * mb}, fast}, true},
	} {
		var watch traffic
		now, direct := time.Unix(1_000_000, 0), false
		for _, p := range c.phases {
			for range p.lasts / p.every {
				now = now.Add(p.every)
				watch.lagging.Add(p.lagging)
				direct = watch.write(now, p.bytes)
			}
		}
		if direct != c.direct {
			t.Errorf("%s: direct is %v", name, direct)
		}
	}
}
