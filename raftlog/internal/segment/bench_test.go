package segment

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// shapes are rounds like those of raftlog: entries of one size, then a sync.
var shapes = []struct {
	name           string
	entries, bytes int
}{
	{"1MiB", 1, 1 << 20},
	{"64x1KiB", 64, 1 << 10},
	{"1x64KiB", 1, 64 << 10},
	{"1x100B", 1, 100},
}

const benchSegmentBytes = 256 << 20

// BenchmarkAppendSync measures Append and Sync of one round against a bare loop with the same bytes and system calls.
// The two alternate, so that machine noise affects both, and their medians are compared. Recycled files are the normal
// case; fresh files, with and without zero-filling, represent a log's first segments.
func BenchmarkAppendSync(b *testing.B) {
	for _, shape := range shapes {
		b.Run("recycled/"+shape.name, func(b *testing.B) {
			compareWithBare(b, benchLog(b, 2, 0), shape.entries, shape.bytes)
		})
	}
	for _, shape := range shapes {
		b.Run("fresh/"+shape.name, func(b *testing.B) {
			compareWithBare(b, benchLog(b, 0, -1), shape.entries, shape.bytes)
		})
		b.Run("fresh-zeroed/"+shape.name, func(b *testing.B) {
			compareWithBare(b, benchLog(b, 0, 0), shape.entries, shape.bytes)
		})
	}
}

func compareWithBare(b *testing.B, l *Log, entries, bytes int) {
	payload := make([]byte, bytes)
	bare := newBareLoop(b, entries, payload)
	pieces := [][]byte{payload}
	crc := crc32c.Sum(payload)
	es := make([]Entry, entries)
	round := func() error {
		last := l.Last()
		for i := range es {
			es[i] = Entry{Index: last + 1 + uint64(i), Term: 1, Payload: pieces, CRC: crc, HasCRC: true}
		}
		return errors.Join(l.Append(nil, es), l.Sync())
	}
	var ours, theirs []time.Duration
	b.SetBytes(int64(entries * bytes))
	for n := 0; b.Loop(); n++ {
		if n%2 == 0 {
			ours = append(ours, timed(b, round))
			theirs = append(theirs, timed(b, bare.round))
		} else {
			theirs = append(theirs, timed(b, bare.round))
			ours = append(ours, timed(b, round))
		}
		recycle(b, l)
	}
	slices.Sort(ours)
	slices.Sort(theirs)
	mine, base := ours[len(ours)/2], theirs[len(theirs)/2]
	b.ReportMetric(float64(mine.Microseconds()), "log-µs")
	b.ReportMetric(float64(base.Microseconds()), "bare-µs")
	b.ReportMetric(100*float64(base)/float64(mine), "%of-bare")
}

func timed(b *testing.B, fn func() error) time.Duration {
	start := time.Now()
	must.OK(b, fn())
	return time.Since(start)
}

// bareLoop writes and syncs rounds into a recycled file.
type bareLoop struct {
	file      vfs.File
	bufs      [][]byte
	off, size int64
}

func newBareLoop(b *testing.B, entries int, payload []byte) *bareLoop {
	name := path.Join(b.TempDir(), "file")
	writtenThrough(b, name)
	file, err := vfs.Disk{}.OpenReadWrite(name)
	must.OK(b, err)
	b.Cleanup(func() { file.Close() })
	loop := &bareLoop{file: file, off: headerBytes, size: int64(entries) * (int64(len(payload)) + frameBytes)}
	head := make([]byte, frameBytes)
	for range entries {
		loop.bufs = append(loop.bufs, head, payload)
	}
	return loop
}

func (l *bareLoop) round() error {
	if l.off+l.size > benchSegmentBytes {
		l.off = headerBytes
	}
	_, err := l.file.WriteVAt(l.bufs, l.off)
	l.off += l.size
	return errors.Join(err, l.file.SyncData())
}

// benchLog creates a log with the given number of recycled files.
func benchLog(b *testing.B, recycled int, zeroAhead int64) *Log {
	dir := path.Join(b.TempDir(), "log")
	must.OK(b, (vfs.Disk{}).MkdirAll(dir))
	for i := range recycled {
		writtenThrough(b, path.Join(dir, fmt.Sprintf("%d%s", i, spareSuffix)))
	}
	l, err := Create(Options{
		FS: vfs.Disk{}, Dir: dir, UID: testUID, SegmentBytes: benchSegmentBytes, ZeroAhead: zeroAhead,
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	}, 1, 1, HardState{})
	must.OK(b, err)
	b.Cleanup(func() { l.Abandon() })
	return l
}

// writtenThrough creates a file whose blocks are all written.
func writtenThrough(b *testing.B, name string) {
	file, err := newFile(vfs.Disk{}, name, benchSegmentBytes)
	must.OK(b, err)
	defer file.Close()
	for off := int64(0); off < benchSegmentBytes; off += zeroChunkBytes {
		if _, err := file.WriteAt(zeroChunk[:], off); err != nil {
			b.Fatal(err)
		}
	}
	must.OK(b, file.Sync())
}

// recycle compacts all segments except the newest two.
func recycle(b *testing.B, l *Log) {
	if l.OpenSequence() < 3 || len(l.Segments()) < 3 {
		return
	}
	for range 2 {
		l.SetFloor(l.Durable() - 1)
		l.SetFloor(l.Durable())
	}
	l.SetCommit(l.Durable())
	must.OK(b, l.Compact(l.Durable()))
}

func benchRound(last uint64, n int, payload []byte) []Entry {
	es := make([]Entry, n)
	for i := range es {
		es[i] = Entry{Index: last + 1 + uint64(i), Term: 1, Payload: [][]byte{payload}}
	}
	return es
}

// BenchmarkAppend measures the log's own overhead, in memory and without a sync.
func BenchmarkAppend(b *testing.B) {
	for _, shape := range shapes {
		b.Run(shape.name, func(b *testing.B) {
			l, err := Create(Options{FS: vfs.NewMemory(), Dir: "log", UID: testUID,
				Logger: slog.New(slog.NewTextHandler(io.Discard, nil))}, 1, 1, HardState{})
			must.OK(b, err)
			defer l.Abandon()
			payload := make([]byte, shape.bytes)
			crc := crc32c.Sum(payload)
			es := make([]Entry, shape.entries)
			pieces := [][]byte{payload}
			b.SetBytes(int64(shape.entries * shape.bytes))
			b.ReportAllocs()
			b.ResetTimer()
			for range b.N {
				last := l.Last()
				for i := range es {
					es[i] = Entry{Index: last + 1 + uint64(i), Term: 1, Payload: pieces, CRC: crc, HasCRC: true}
				}
				must.OK(b, l.Append(nil, es))
				recycle(b, l)
			}
		})
	}
}

// BenchmarkOpen opens 20 GiB of closed segments and one half-full segment, as after kill -9, with a checkpoint 64 MiB
// behind. The closed segments are preallocated but not written, because only their headers may be read.
func BenchmarkOpen(b *testing.B) {
	o := Options{
		FS: vfs.Disk{}, Dir: path.Join(b.TempDir(), "log"), UID: testUID, SegmentBytes: benchSegmentBytes,
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)), Foreground: true, ZeroAhead: -1,
	}
	l, err := Create(o, 1, 1, HardState{})
	must.OK(b, err)
	payload := make([]byte, 64<<10)
	for range 80 {
		must.OK(b, l.Append(nil, benchRound(l.Last(), 10, payload)))
		fakeFull(l)
	}
	must.OK(b, l.Append(nil, benchRound(l.Last(), 2000, payload)))
	floor := Floor{Index: l.Last() - 1000, Term: 1}
	for b.Loop() {
		l.Abandon()
		if l, _, err = Open(o, floor); err != nil {
			b.Fatal(err)
		}
	}
	b.StopTimer()
	b.ReportMetric(float64(len(l.Segments())), "segments")
	l.Abandon()
}

// fakeFull marks the tail as full, so that the next append starts a segment.
func fakeFull(l *Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tail.seg.size = l.tail.seg.end
}
