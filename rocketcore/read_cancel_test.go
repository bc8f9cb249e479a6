package rocketcore

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// uncachedFS is a file system on which every read would block.
type uncachedFS struct{ vfs.FS }

type uncachedFile struct{ vfs.File }

func (uncachedFile) ReadCached([]byte, int64) int { return 0 }

func (fs uncachedFS) Open(name string) (vfs.File, error) {
	f, err := fs.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return uncachedFile{f}, nil
}

// testStalledRead stalls the file reads of read, which must return at its deadline and succeed afterwards.
func testStalledRead(t *testing.T, fs *vfs.Fault, name string, read func(context.Context) error) {
	t.Helper()
	synctest.Wait()
	must.OK(t, read(context.Background())) // caches the index, whose reads cannot be cancelled
	synctest.Wait()
	var stalled atomic.Int64
	resume := make(chan struct{})
	fs.BeforeOp(func(op vfs.Op) {
		if op.Kind == vfs.OpRead {
			stalled.Add(1)
			<-resume
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if err := read(ctx); !errors.Is(err, ctx.Err()) || err == nil || errors.Is(err, ErrCorrupt) ||
		errors.Is(err, ErrNotFound) {
		t.Errorf("%s: %v, want only the context's error", name, err)
	}
	synctest.Wait()
	if stalled.Load() != 1 { // the log would read a reported file to verify it
		t.Errorf("%s: %d file reads, want 1", name, stalled.Load())
	}
	close(resume)
	if err := read(t.Context()); err != nil {
		t.Errorf("%s, after the stall: %v", name, err)
	}
}

// testStalledReads runs testStalledRead for the ways to read a stored record.
func testStalledReads(t *testing.T, fs *vfs.Fault, s *Store, q message.Queue, at Appended) {
	t.Helper()
	testStalledRead(t, fs, "Read", func(ctx context.Context) error {
		r, err := s.Read(ctx, q, at.BaseOffset, ReadOptions{MinOne: true})
		if err == nil && (len(r.Batches) != 1 || r.Batches[0].Position != at.Position) {
			t.Errorf("read %+v", r.Batches)
		}
		return err
	})
	testStalledRead(t, fs, "Resolve", func(ctx context.Context) error {
		_, _, err := s.Search().Resolve(ctx, at.Position)
		return err
	})
	testStalledRead(t, fs, "OffsetAt", func(ctx context.Context) error {
		_, _, _, err := s.Search().OffsetAt(ctx, q, 0)
		return err
	})
}

func TestStalledLogReadIsCancelled(t *testing.T) {
	for name, packed := range map[string]bool{"segment": false, "pack": true} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				fs, q := vfs.NewFault(1), testQueue(1, 0)
				cfg := testConfig(uncachedFS{fs})
				cfg.Options.Log.CommandBytes = 100 << 10
				s := openStore(t, cfg)
				openQueues(t, s, q)
				large := strings.Repeat("x", 70<<10) // larger than a pack's read-ahead buffer
				first := mustAppend(t, s, Append{Queue: q, Batch: batchOf(1, large)})
				for range 8 {
					mustAppend(t, s, Append{Queue: q, Batch: batchOf(1, large)})
				}
				closeStore(t, s)
				s = openStore(t, cfg)
				must.OK(t, s.machine.index.Settle(t.Context()))
				if packed && s.packAll(t) == 0 {
					t.Fatal("there is no pack")
				}
				testStalledReads(t, fs, s, q, first)
			})
		})
	}
}

func TestStalledCompactedReadIsCancelled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs := vfs.NewFault(1)
		s, q, at := compactedStore(t, uncachedFS{fs})
		testStalledRead(t, fs, "Read", func(ctx context.Context) error {
			_, err := s.Read(ctx, q, at[2].BaseOffset, ReadOptions{MinOne: true})
			return err
		})
		testStalledRead(t, fs, "StoredAt", func(ctx context.Context) error {
			_, _, err := s.Search().StoredAt(ctx, q, at[2].BaseOffset)
			return err
		})
	})
}
