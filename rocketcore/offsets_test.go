package rocketcore

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestCommitLater sends many one-way commits and expects few log entries.
func TestCommitLater(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, err := Open(testConfig(vfs.NewMemory()))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.Close() }()
		q := func(i int) message.Queue { return testQueue(1, int32(i)) }
		entries := func() uint64 {
			synctest.Wait()
			s.machine.mu.RLock()
			defer s.machine.mu.RUnlock()
			return s.machine.state.Applied
		}
		offset := func(i int) message.Offset {
			p, _ := s.Offsets().Get("g", q(i))
			return p.Offset
		}
		if err := s.Offsets().Commit(context.Background(), "other", nil); err != nil {
			t.Fatal(err)
		}
		s.Offsets().CommitLater("other", CommittedOffset{Queue: q(0)})
		if err := s.Offsets().Flush(context.Background()); err != nil {
			t.Fatal(err)
		}
		begin := entries()
		for round := range 9 { // every 100 ms
			for i := range 50 {
				s.Offsets().CommitLater("g", CommittedOffset{Queue: q(i), Offset: message.Offset(10 + round)})
			}
			time.Sleep(100 * time.Millisecond)
		}
		if n := entries() - begin; n != 0 || offset(7) != 0 {
			t.Errorf("after 0.9 s %d entries, progress %d", n, offset(7))
		}
		time.Sleep(150 * time.Millisecond)
		if n := entries() - begin; n != 1 || offset(7) != 18 {
			t.Errorf("after the interval %d entries, progress %d", n, offset(7))
		}
		begin = entries()
		for i := range 50 {
			s.Offsets().CommitLater("g", CommittedOffset{Queue: q(i), Offset: 18})
		}
		time.Sleep(3 * time.Second)
		if n := entries() - begin; n != 0 {
			t.Errorf("nothing changed, %d entries", n)
		}
		s.Offsets().CommitLater("g", CommittedOffset{Queue: q(7), Offset: 20})
		s.Offsets().CommitLater("g", CommittedOffset{Queue: q(7), Offset: 19})
		if err := s.Offsets().Flush(context.Background()); err != nil || offset(7) != 20 {
			t.Errorf("flushed: %v, progress %d", err, offset(7))
		}
		for i := range maxDeferredCommits {
			s.Offsets().CommitLater("h", CommittedOffset{Queue: q(i), Offset: 1})
		}
		synctest.Wait() // no time passes
		if got := len(s.Offsets().OfGroup("h")); got != maxDeferredCommits {
			t.Errorf("%d of %d commits stored, though there are many", got, maxDeferredCommits)
		}
	})
}

func TestCommitProgressBounds(t *testing.T) {
	s := openStore(t, testConfig(vfs.NewMemory()))
	ctx, q := testContext(t), testQueue(1, 0)
	for _, c := range []struct {
		group string
		item  CommittedOffset
		want  error
	}{
		{"g", CommittedOffset{Queue: q, Offset: 1, Metadata: strings.Repeat("x", 4096)}, nil},
		{"g", CommittedOffset{Queue: q, Offset: 1, Metadata: strings.Repeat("x", 4097)}, ErrTooLarge},
		{strings.Repeat("g", 1<<15), CommittedOffset{Queue: q, Offset: 1}, ErrTooLarge},
		{"g", CommittedOffset{Queue: q, Offset: -1}, ErrOffsetOutOfRange},
	} {
		if err := s.Offsets().Commit(ctx, c.group, []CommittedOffset{c.item}); !errors.Is(err, c.want) {
			t.Errorf("commit of %.10q, %d bytes of metadata: %v, want %v", c.group, len(c.item.Metadata), err, c.want)
		}
	}
	if err := s.Offsets().Delete(ctx, "g", []message.Queue{testQueue(2, 0)}); err != nil ||
		len(s.Offsets().Groups()) != 1 {
		t.Errorf("delete of something else: %v, groups %v", err, s.Offsets().Groups())
	}
	if err := s.Offsets().Delete(ctx, "g", nil); err != nil || len(s.Offsets().Groups()) != 0 {
		t.Errorf("delete of all: %v, groups %v", err, s.Offsets().Groups())
	}
}

// A flush may wait indefinitely for a leader. A concurrent flush returns when its context is done.
func TestFlushOffsetsHonorsContext(t *testing.T) {
	s := openStore(t, testConfig(vfs.NewMemory()))
	s.offsets.deferred.flush <- struct{}{} // simulate a running flush
	defer func() { <-s.offsets.deferred.flush }()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Offsets().Flush(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("%v, want a context error", err)
	}
}
