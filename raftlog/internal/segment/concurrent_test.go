package segment

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// One goroutine appends and another syncs, concurrently with readers, compaction, pins and background jobs. There are
// enough segments that files and tables are evicted and reopened. Every read returns the right data or ErrCompacted.
func TestConcurrentReadersAndWriter(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Foreground, o.ZeroAhead, o.TailBytes = false, 4<<10, 8<<10
	l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
	must.OK(t, err)
	const last = 600
	stop := make(chan struct{})
	var beside sync.WaitGroup
	run := func(step func(n uint64) error) {
		beside.Go(func() {
			for n := uint64(0); ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				if err := step(n); err != nil && !errors.Is(err, ErrCompacted) {
					t.Error(err)
					return
				}
			}
		})
	}
	run(func(uint64) error { return l.Sync() })
	run(func(n uint64) error {
		l.SetFloor(l.Durable())
		return l.Compact(l.Last() - min(l.Last(), 400))
	})
	for range 2 {
		run(func(n uint64) error { return readAnything(l, n) })
	}
	run(func(n uint64) error {
		segs := l.Segments()
		p, err := l.Pin(segs[n%uint64(len(segs))].Sequence)
		if err != nil {
			return err
		}
		defer p.Release()
		_, err = p.ReadAt(make([]byte, headerBytes), 0)
		return err
	})
	for i := uint64(2); i <= last; i += 3 {
		must.OK(t, l.Append(&HardState{Term: 1, Commit: i - 1}, entries(i, i+2, 1, 1200)))
	}
	close(stop)
	beside.Wait()
	must.OK(t, l.Close())
	l, rec, err := Open(o, Floor{})
	must.OK(t, err)
	if rec.Last != last+1 || !rec.CleanStop {
		t.Fatalf("%+v", rec)
	}
	mustHold(t, l, entries(rec.First, rec.Last, 1, 1200))
	must.OK(t, l.Close())
}

// readAnything reads an entry chosen by n, with one of the read methods.
func readAnything(l *Log, n uint64) error {
	first, last := l.First(), l.Last()
	if last < first {
		return nil
	}
	i := first + n*7919%(last-first+1)
	check := func(e Entry) error {
		if !same(e, entry(e.Index, 1, 1200)) {
			return fmt.Errorf("entry %d is %s", i, flat(e))
		}
		return nil
	}
	switch n % 4 {
	case 0:
		e, err := l.ReadEntry(context.Background(), i)
		return errors.Join(err, ifNil(err, func() error { return check(e) }))
	case 1:
		es, err := l.Entries(i, last+1, 5000)
		for _, e := range es {
			err = errors.Join(err, check(e))
		}
		return err
	case 2:
		count := 0
		stop := errors.New("enough")
		err := l.Scan(i, func(e Entry, _ Location) error {
			count++
			if count > 10 {
				return stop
			}
			return check(e)
		})
		if errors.Is(err, stop) {
			return nil
		}
		return err
	default:
		p, err := l.Locate(i)
		if err != nil {
			return err
		}
		buf := make([]byte, p.Length)
		if err := l.ReadAt(context.Background(), p, 0, buf); err != nil {
			return err
		}
		if want := entry(i, 1, 1200); !bytes.Equal(buf, bytes.Join(want.Payload, nil)) {
			return fmt.Errorf("entry %d at %+v is %q", i, p, buf)
		}
		return nil
	}
}

func ifNil(err error, fn func() error) error {
	if err != nil {
		return nil
	}
	return fn()
}

// There are more closed segments than the open-file limit, and their tables are reloaded.
func TestManySegments(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
	must.OK(t, err)
	want := entries(2, 3*maxOpenFiles, 1, 3000)
	must.OK(t, l.Append(nil, want))
	if n := len(l.Segments()); n < maxOpenFiles+20 {
		t.Fatalf("%d segments", n)
	}
	must.OK(t, l.Close())
	l, _, err = Open(o, Floor{Index: 3 * maxOpenFiles, Term: 1})
	must.OK(t, err)
	mustHold(t, l, want)
	if n := len(l.files.open); n > maxOpenFiles+1 {
		t.Fatalf("%d files are open", n)
	}
	// The term of an entry in an unscanned segment comes from the surrounding headers.
	must.OK(t, errors.Join(l.Close(), removeTables(o)))
	l, _, err = Open(o, Floor{Index: 3 * maxOpenFiles, Term: 1})
	must.OK(t, err)
	if term, err := l.Term(20); err != nil || term != 1 || len(l.tables.held) > 1 {
		t.Fatalf("Term(20) = %d, %v with %d tables", term, err, len(l.tables.held))
	}
	l.Abandon()
}

func removeTables(o Options) error {
	dir, err := list(o.FS, o.Dir)
	for _, name := range dir.tables {
		err = errors.Join(err, o.FS.Remove(o.Dir+"/"+name))
	}
	return err
}

func TestTablesAreBounded(t *testing.T) {
	var ts tables
	first := newSegment("a", 0)
	big := func() *table { return &table{first: 1, offsets: make([]uint32, maxTableBytes/8/3), lengths: nil} }
	ts.put(first, big())
	for range 10 {
		ts.get(first)
		ts.put(newSegment("b", 0), big())
		if ts.bytes > maxTableBytes+200 {
			t.Fatalf("%d bytes are held", ts.bytes)
		}
	}
	if ts.get(first) == nil {
		t.Fatal("the table that is used most was dropped")
	}
}

func TestCompactStopsAtPin(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
	must.OK(t, err)
	want := entries(2, 13, 1, 900)
	must.OK(t, l.Append(nil, want))
	must.OK(t, l.Sync())
	l.SetFloor(12)
	l.SetFloor(13)
	p, err := l.Pin(2)
	must.OK(t, err)
	must.OK(t, l.Compact(100))
	if segs := l.Segments(); segs[0].Sequence != 2 || segs[0].Pinned != 1 {
		t.Fatalf("%+v", segs)
	}
	mustHold(t, l, want[4:])
	if _, err := l.ReadEntry(t.Context(), 3); !errors.Is(err, ErrCompacted) {
		t.Fatal(err)
	}
	p.Release()
	p.Release()
	must.OK(t, l.Compact(100))
	if segs := l.Segments(); segs[0].Sequence != 3 || segs[0].Pinned != 0 {
		t.Fatalf("%+v", segs)
	}
	if _, err := l.Pin(2); !errors.Is(err, ErrCompacted) {
		t.Fatal(err)
	}
	if _, err := l.Pin(4); !errors.Is(err, ErrUnavailable) {
		t.Fatal(err)
	}
	must.OK(t, l.Close())
}

// A segment that is closed early frees its unused space; a full one keeps its size, to be recycled.
func TestEarlyClosedSegmentFreesSpace(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.SegmentBytes = 32 << 10
	l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
	must.OK(t, err)
	want := entries(2, 3, 1, 300)
	must.OK(t, l.Append(nil, want))
	must.OK(t, l.Roll())
	more := entries(4, 40, 1, 900)
	must.OK(t, l.Append(nil, more))
	segs := l.Segments()
	if segs[0].FileBytes != 8<<10 || segs[1].FileBytes != o.SegmentBytes {
		t.Fatalf("%+v", segs)
	}
	mustHold(t, l, append(want, more...))
	must.OK(t, l.Close())
}

// Zero-filling runs ahead of small syncs, but not of large ones, whose I/O it would only double.
func TestZerosAheadOfSmallSyncs(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.SegmentBytes, o.ZeroAhead = 64<<20, 4<<20
	l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
	must.OK(t, err)
	next := uint64(2)
	write := func(bytes, times int) (ahead int64) {
		for range times {
			must.OK(t, l.Append(nil, entries(next, next, 1, bytes)))
			must.OK(t, l.Sync())
			next++
		}
		return l.worker.zeroFill.zeroed - l.tail.seg.end
	}
	if ahead := write(1000, 3); ahead < o.ZeroAhead/2 {
		t.Errorf("%d bytes of zeros ahead of small syncs", ahead)
	}
	if ahead := write(2<<20, 8); ahead != 0 {
		t.Errorf("%d bytes of zeros ahead of large syncs", ahead)
	}
	if ahead := write(1000, 20); ahead < o.ZeroAhead/2 {
		t.Errorf("%d bytes of zeros when syncs are small again", ahead)
	}
	must.OK(t, l.Close())
}
