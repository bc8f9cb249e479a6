package raftlog

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// A follower's append may supersede entries and carry a commit index that covers their replacements. Wherever the write
// is torn, recovery must not consider the superseded entries committed. (Found by simulation seed 13.)
func TestTornAppendCommitsNothingSuperseded(t *testing.T) {
	const old, fresh = 3, 4 // terms
	entry := func(i, term uint64) segment.Entry {
		return segment.Entry{Index: i, Term: term, Type: entry.TypeNormal, Payload: [][]byte{make([]byte, 40)}}
	}
	options := func(fs vfs.FS) segment.Options {
		return segment.Options{
			FS: fs, Dir: "log", SegmentBytes: 64 << 10, Foreground: true, Logger: slog.New(slog.DiscardHandler),
		}
	}
	for bytes := 0; bytes < 350; bytes += 8 {
		fs := vfs.NewFault(1)
		seg, err := segment.Create(options(fs), 1, 1, segment.HardState{Term: old, Commit: 1})
		must.OK(t, err)
		l := &Log{opt: Options{}.WithDefaults()}
		l.files.Store(&files{seg: seg})
		w := &writer{l: l}
		must.OK(t, w.write(&appendWork{entries: []segment.Entry{entry(2, old), entry(3, old), entry(4, old)}}))
		must.OK(t, seg.Sync())
		fs.CrashAt(vfs.During(fs.Count(vfs.AnyKind), bytes))
		work := &appendWork{
			entries: []segment.Entry{entry(3, fresh), entry(4, fresh)},
			hard:    &segment.HardState{Term: fresh, Vote: 2, Commit: 4},
		}
		if err := w.write(work); err == nil {
			t.Fatal("no write met the crash")
		}
		seg.Abandon()
		again, rec, err := segment.Open(options(fs.Reboot(vfs.KeepUnsynced)), segment.Floor{Index: 1, Term: 1})
		if err != nil {
			t.Fatalf("torn after %d bytes: %v", bytes, err)
		}
		for i := uint64(3); i <= rec.Hard.Commit; i++ {
			if term, err := again.Term(i); err != nil || term != fresh {
				t.Fatalf("torn after %d bytes: entry %d of term %d is committed (%v)", bytes, i, term, err)
			}
		}
		again.Abandon()
	}
}

// holdNext blocks the next operation of a kind until the returned function is called.
func holdNext(fs *vfs.Fault, kind vfs.Kind) (release func()) {
	held := make(chan struct{})
	fs.BeforeOp(func(op vfs.Op) {
		if op.Kind == kind {
			fs.BeforeOp(nil)
			<-held
		}
	})
	return sync.OnceFunc(func() { close(held) })
}

// One writer goroutine syncs while the other writes. That sync does not cover the write, which needs its own.
func TestConcurrentSyncDoesNotCoverWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs := vfs.NewFault(1)
		l, _ := openLone(t, fs)
		defer closeLog(t, l)
		mustPropose(t, l, set("a", "1"))
		synctest.Wait()
		release := holdNext(fs, vfs.OpWrite)
		ticket := l.Propose(set("b", "2"))
		synctest.Wait()
		must.OK(t, l.writer.sync())
		release()
		_, err := ticket.Wait(t.Context())
		must.OK(t, err)
		if durable, last := l.seg().Durable(), l.seg().Last(); durable < last {
			t.Errorf("entry %d is acknowledged, but only %d is on disk", last, durable)
		}
	})
}

// With FlushAsync no acknowledgement waits for a sync, and entries acknowledged during one sync are covered by the
// next.
func TestAsyncAcksDoNotWaitForSync(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fs := vfs.NewFault(1)
		l, _ := openLone(t, fs)
		defer closeLog(t, l)
		must.OK(t, l.Configure(Live{Flush: FlushAsync, SegmentBytes: l.opt.SegmentBytes}))
		mustPropose(t, l, set("a", "1"))
		synctest.Wait()
		release := holdNext(fs, vfs.OpSync)
		defer release()
		time.Sleep(l.opt.FlushInterval)
		synctest.Wait()
		ticket := l.Propose(set("b", "2"))
		synctest.Wait()
		select {
		case <-ticket.Done():
		default:
			t.Error("the response waits for the disk")
		}
		release()
		time.Sleep(l.opt.FlushInterval)
		synctest.Wait()
		if durable, last := l.seg().Durable(), l.seg().Last(); durable < last {
			t.Errorf("an interval after entry %d was acknowledged, only %d is on disk", last, durable)
		}
	})
}

// Appends block while a roll syncs the tail. With FlushAsync, the tail could hold a whole interval's writes.
func TestAsyncSyncsBeforeRoll(t *testing.T) {
	const segmentBytes, commandBytes = 16 << 20, 32 << 10
	bubble.Test(t, func(t *testing.T) {
		cfg := loneConfig(vfs.NewMemory(), newListMachine())
		cfg.Options.Flush, cfg.Options.SegmentBytes = FlushAsync, segmentBytes
		cfg.Options.CheckpointBytes = 1 << 40 // a checkpoint would sync too
		l, err := Open(cfg)
		must.OK(t, err)
		defer closeLog(t, l)
		var most, last uint64 // unsynced bytes
		for len(l.Segments()) == 1 {
			last = (l.seg().Last() - l.seg().Durable()) * commandBytes
			most = max(most, last)
			mustPropose(t, l, set("a", strings.Repeat("x", commandBytes)))
			synctest.Wait() // no time passes, so the flush interval never elapses
		}
		if last > 1<<20 {
			t.Errorf("the roll had to sync %d bytes", last)
		}
		if most < segmentBytes/3 {
			t.Errorf("no more than %d bytes ever waited: syncs came long before the roll", most)
		}
	})
}
