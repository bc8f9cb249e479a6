package keyindex

import (
	"log/slog"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestFindContinuesAfterCorruption corrupts the middle of a key file. Results from before the corruption are kept, the
// rest comes from the log, and the file is rebuilt.
func TestFindContinuesAfterCorruption(t *testing.T) {
	const last = 2000 // eight blocks of rows
	q := message.Queue{Topic: message.TopicID{1}, Number: 3}
	batch := message.Build([]message.Record{{Key: []byte("k")}}, message.BuildOptions{})
	segment := raftlog.SegmentInfo{Sequence: 1, First: 1, Last: last, Closed: true}
	fs, feed, read := vfs.NewFault(1), NewFeed(), 0
	x, err := Open(Config{
		FS: fs, Dir: "keys", CacheBytes: 1 << 20, Files: 1, TableBytes: 1 << 20, Feed: &feed,
		Logger:   slog.New(slog.DiscardHandler),
		Applied:  func() Applied { return Applied{Entry: last, Keyed: last} },
		Segments: func() []raftlog.SegmentInfo { return []raftlog.SegmentInfo{segment} },
		Batches: func(from, to uint64, visit func(*Batch) error) error {
			for i := from; i <= to; i++ {
				read++
				if err := visit(&Batch{Entry: i, At: message.NewPosition(i, 0), Queue: q, Batch: batch}); err != nil {
					return err
				}
			}
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	for _, damaged := range []bool{false, true, false} {
		if err := x.CatchUp(t.Context(), last); err != nil {
			t.Fatal(err)
		}
		if damaged {
			if err := fs.FlipBit("keys/0000000000000001.keys", 5*4096+50, 0); err != nil {
				t.Fatal(err)
			}
			x.files.Forget(1) // also drop the cached blocks
		}
		next, before := uint64(last), read
		more, err := x.Find(t.Context(), &segment, &Search{
			Topic: q.Topic, Key: "k", Below: message.NewPosition(last+1, 0), Broken: func(err error) { t.Error(err) },
			Visit: func(queue int32, at message.Position) (bool, error) {
				if queue != q.Number || at != message.NewPosition(next, 0) {
					t.Fatalf("found %s of queue %d, want entry %d", at, queue, next)
				}
				next--
				return true, nil
			},
		})
		if !more || err != nil || next != 0 {
			t.Errorf("corrupt %v: the search ended before entry %d, %v, %v", damaged, next, more, err)
		}
		if scanned := read - before; (scanned > 0) != damaged || scanned == last {
			t.Errorf("corrupt %v: %d entries of the log were read", damaged, scanned)
		}
	}
}

// TestCorruptSpillFile corrupts the temporary file of a table. The missing keys come from the log, and the segment's
// key file is correct.
func TestCorruptSpillFile(t *testing.T) {
	const last = 2000
	q := message.Queue{Topic: message.TopicID{1}, Number: 3}
	batch := message.Build([]message.Record{{Key: []byte("k")}}, message.BuildOptions{})
	segment := raftlog.SegmentInfo{Sequence: 1, First: 1, Last: last}
	fs, feed := vfs.NewFault(1), NewFeed()
	x, err := Open(Config{
		FS: fs, Dir: "keys", CacheBytes: 1 << 20, Files: 1, TableBytes: 20_000, Feed: &feed,
		Logger:   slog.New(slog.DiscardHandler),
		Applied:  func() Applied { return Applied{Entry: last, Keyed: last} },
		Segments: func() []raftlog.SegmentInfo { return []raftlog.SegmentInfo{segment} },
		Batches: func(from, to uint64, visit func(*Batch) error) error {
			for i := from; i <= to; i++ {
				if err := visit(&Batch{Entry: i, At: message.NewPosition(i, 0), Queue: q, Batch: batch}); err != nil {
					return err
				}
			}
			return nil
		},
	})
	must.OK(t, err)
	defer x.Close()
	find := func(when string) {
		t.Helper()
		next := uint64(last)
		more, err := x.Find(t.Context(), &segment, &Search{
			Topic: q.Topic, Key: "k", Below: message.NewPosition(last+1, 0), Broken: func(err error) { t.Error(err) },
			Visit: func(_ int32, at message.Position) (bool, error) {
				if at != message.NewPosition(next, 0) {
					t.Fatalf("%s: found %s, want entry %d", when, at, next)
				}
				next--
				return true, nil
			},
		})
		if !more || err != nil || next != 0 {
			t.Errorf("%s: it ended before entry %d, %v, %v", when, next, more, err)
		}
	}
	must.OK(t, x.CatchUp(t.Context(), last))
	find("whole")
	names, err := fs.List("keys")
	if err != nil || len(names) != 1 {
		t.Fatalf("the segment that is written has the files %v, %v", names, err)
	}
	must.OK(t, fs.FlipBit("keys/"+names[0], 3*4096+50, 0))
	find("damaged")
	segment.Closed = true
	if err := x.CatchUp(t.Context(), last); err != nil {
		t.Fatal(err)
	}
	find("closed, and its file can't be made")
	x.retryAt = time.Now()
	must.OK(t, x.CatchUp(t.Context(), last))
	find("closed")
	if names, err = fs.List("keys"); err != nil || len(names) != 1 || names[0] != "0000000000000001.keys" {
		t.Errorf("the closed segment has the files %v, %v", names, err)
	}
}
