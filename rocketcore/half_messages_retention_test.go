package rocketcore

import (
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestRetentionKeepsHalfMessages expires everything except undecided transactional messages, and then the committed
// ones, whose retention counts from the commit. A rolled-back message retains nothing.
func TestRetentionKeepsHalfMessages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q, noise, clock := testQueue(1, 0), testQueue(2, 0), &skipClock{}
		cfg := testConfig(vfs.NewMemory())
		cfg.Options.Log.Now, cfg.Options.Log.SegmentBytes = clock.now, 64<<10
		cfg.Retention = func(message.Queue) RetentionPolicy { return RetentionPolicy{MaxAge: time.Hour} }
		s := openStore(t, cfg)
		openQueues(t, s, q, noise)
		prepare := func(value string) message.Position {
			t.Helper()
			at, err := s.HalfMessages().Prepare(Preparation{Append: Append{Queue: q, Batch: batchOf(s.Now(), value)},
				Group: "g"}).
				Wait(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return at.Position
		}
		decide := func(at message.Position, o Outcome) {
			t.Helper()
			if err := s.HalfMessages().Decide(t.Context(), at, o, message.Queue{}); err != nil {
				t.Fatal(err)
			}
		}
		retained := func() uint64 {
			t.Helper()
			retainAmong(t, s, noise)
			return s.Log().Segments()[0].Sequence
		}
		start := s.Now()
		hours := func(n int64) int64 { return start + n*time.Hour.Milliseconds() }
		kept, dropped := prepare("kept"), prepare("dropped")
		retained()
		clock.skipTo(hours(9), time.Sleep)
		if first := retained(); first != 1 {
			t.Fatalf("the log begins with segment %d while transactional messages of the first one wait", first)
		}
		decide(kept, OutcomeCommit)
		if first := retained(); first != 1 {
			t.Fatalf("the log begins with segment %d while a transactional message of the first one waits", first)
		}
		decide(dropped, OutcomeRollback)
		if first := retained(); first != 1 {
			t.Fatalf("the log begins with segment %d while a committed message of the first one is kept", first)
		}
		closeStore(t, s)
		s = openStore(t, cfg)
		wantValues(t, s, q, "0=kept")
		clock.skipTo(hours(11), time.Sleep)
		if first := retained(); first <= 2 {
			t.Fatalf("the log still begins with segment %d", first)
		}
		if b, err := s.Bounds(q); err != nil || b.Start != 1 || b.End != 1 {
			t.Errorf("the queue holds %+v, %v; want all of it gone", b, err)
		}
	})
}
