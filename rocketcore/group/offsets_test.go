package group

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/rocketcore/message"
)

func queue(n int32) message.Queue { return message.Queue{Topic: orders, Number: n} }

// commit commits one offset as a non-member.
func commit(h *Host, group string, q message.Queue, offset int64) Future[error] {
	return h.Commit(&Commit{Group: group, Generation: -1}, []Progress{
		{Queue: q, Offset: message.Offset(offset), LeaderEpoch: -1, Expires: ByGroup}})
}

func mustCommit(t *testing.T, h *Host, group string, q message.Queue, offset int64) {
	t.Helper()
	if err, ok := commit(h, group, q, offset).Wait(t.Context(), nil); !ok || err != nil {
		t.Fatal(ok, err)
	}
}

// TestCommitsAreStoredTogether: commits accumulate while a write is in flight, and an offset fetch sees all earlier
// commits.
func TestCommitsAreStoredTogether(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := newFakeStorage()
		h := openHost(t, k, Options{})
		defer h.Close()
		release := k.hold()
		var futures []Future[error]
		for i := range 100 {
			futures = append(futures, commit(h, "g", queue(0), int64(i)))
			if i == 0 {
				synctest.Wait()
			}
		}
		settled := make(chan error)
		go func() { settled <- h.Barrier(t.Context()) }()
		synctest.Wait()
		k.late = append(k.late, PutProgress{"g", Progress{Queue: queue(1), Offset: 5}})
		release()
		if err := <-settled; err != nil {
			t.Fatal(err)
		}
		if p, ok := k.Progress("g", queue(0)); !ok || p.Offset != 99 || k.stores != 2 {
			t.Errorf("%+v after %d writes", p, k.stores)
		}
		if p, ok := k.Progress("g", queue(1)); !ok || p.Offset != 5 {
			t.Errorf("the offset accepted without a response is missing: %+v", p)
		}
		for _, a := range futures {
			if err, ok := a.Wait(t.Context(), nil); !ok || err != nil {
				t.Fatal(ok, err)
			}
		}
	})
}

// TestCommitFails: a failed offset write is reported only to its sender.
func TestCommitFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := newFakeStorage()
		h := openHost(t, k, Options{})
		defer h.Close()
		k.failNext(errDisk)
		if err, _ := commit(h, "g", queue(0), 1).Wait(t.Context(), nil); !errors.Is(err, errDisk) {
			t.Errorf("got %v", err)
		}
		mustCommit(t, h, "g", queue(0), 2)
		if err, _ := h.Commit(&Commit{Group: "g", Generation: 3}, nil).
			Wait(t.Context(), nil); !errors.Is(err, ErrUnknownMember) {
			t.Errorf("a member of a group that has none: %v", err)
		}
		k.replace(7)
		if err, _ := commit(h, "g", queue(0), 3).Wait(t.Context(), nil); !errors.Is(err, ErrNotCoordinator) {
			t.Errorf("under another leadership: %v", err)
		}
		if p, _ := k.Progress("g", queue(0)); p.Offset != 2 {
			t.Errorf("it was stored: %+v", p)
		}
	})
}

func TestRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := newFakeStorage()
		h := openHost(t, k, Options{OffsetRetention: 24 * time.Hour})
		defer h.Close()
		mustCommit(t, h, "simple", queue(0), 1)
		mustCommit(t, h, "simple", message.Queue{Topic: message.TopicID{9}}, 1) // of a deleted topic
		k.mu.Lock()
		k.step(PutProgress{"rocket", Progress{Queue: queue(0)}})
		k.mu.Unlock()
		time.Sleep(23 * time.Hour)
		mustCommit(t, h, "simple", queue(0), 1) // commit again
		if n := len(k.GroupOffsets("simple")); n != 2 {
			t.Errorf("too early: %d are left", n)
		}
		time.Sleep(80 * time.Minute)
		if p := k.GroupOffsets("simple"); len(p) != 1 || p[0].Queue != queue(0) {
			t.Errorf("left are %+v", p)
		}
		time.Sleep(22 * time.Hour)
		if _, err := h.Describe("simple"); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * time.Hour)
		if d, err := h.Describe("simple"); !errors.Is(err, ErrUnknownGroup) || d.State != Dead {
			t.Errorf("%+v, %v", d, err)
		}
		if listed, err := h.List([]State{Empty}); err != nil || len(listed) != 1 || listed[0].Group != "rocket" {
			t.Errorf("%+v, %v", listed, err)
		}

		// A group that had members is deleted, with its record, after it has been empty for a day.
		c := newCrew(t, h)
		c.start("a", false)
		time.Sleep(5 * time.Second)
		id, generation, _ := c.all["a"].get()
		if err, _ := h.Commit(&Commit{Group: "g", Member: id, Generation: generation},
			[]Progress{{Queue: queue(0), Expires: ByGroup}}).
			Wait(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		time.Sleep(48 * time.Hour)
		c.end()
		time.Sleep(23 * time.Hour)
		if n := len(k.GroupOffsets("g")); n != 1 {
			t.Errorf("%d are left", n)
		}
		time.Sleep(2 * time.Hour)
		if _, err := h.Describe("g"); !errors.Is(err, ErrUnknownGroup) || len(k.records) != 0 {
			t.Errorf("%v, %d records", err, len(k.records))
		}
	})
}

// TestRetentionAndCommits: an offset that is committed again after the expiry check is kept.
func TestRetentionAndCommits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := newFakeStorage()
		h := openHost(t, k, Options{OffsetRetention: time.Hour, RetentionInterval: 2 * time.Hour})
		defer h.Close()
		mustCommit(t, h, "g", queue(0), 1)
		time.Sleep(2*time.Hour - 10*time.Millisecond)
		release := k.hold()
		a := commit(h, "g", queue(0), 2) // in flight during the retention check
		time.Sleep(20 * time.Millisecond)
		release()
		if err, _ := a.Wait(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if p, ok := k.Progress("g", queue(0)); !ok || p.Offset != 2 {
			t.Errorf("%+v, %v", p, ok)
		}
	})
}

func TestDeletions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := newFakeStorage()
		h := openHost(t, k, Options{})
		defer h.Close()
		c := newCrew(t, h)
		defer c.end()
		c.start("a", false)
		time.Sleep(5 * time.Second)
		mustCommit(t, h, "simple", queue(0), 1)
		mustCommit(t, h, "simple", queue(1), 1)
		deleteOf := func(group string, queues ...message.Queue) OffsetsDeleted {
			d, _ := h.DeleteOffsets(group, []OffsetDelete{{"orders", queues}}).Wait(t.Context(), nil)
			return d
		}
		if d := deleteOf("simple", queue(1), queue(7)); d.Err != nil || d.Topics[0] != nil ||
			len(k.GroupOffsets("simple")) != 1 {
			t.Errorf("%+v", d)
		}
		if d := deleteOf("g", queue(1)); d.Err != nil || !errors.Is(d.Topics[0], ErrSubscribed) {
			t.Errorf("%+v", d)
		}
		if d := deleteOf("nobody", queue(1)); !errors.Is(d.Err, ErrUnknownGroup) {
			t.Errorf("%+v", d)
		}
		errs, _ := h.Delete([]string{"simple", "g", "nobody"}).Wait(t.Context(), nil)
		if errs[0] != nil || !errors.Is(errs[1], ErrNonEmptyGroup) || !errors.Is(errs[2], ErrUnknownGroup) ||
			k.HasOffsets("simple") {
			t.Errorf("%v", errs)
		}
		if errs, _ := h.Delete([]string{"nobody"}).Wait(t.Context(), nil); !errors.Is(errs[0], ErrUnknownGroup) {
			t.Errorf("%v", errs)
		}
		k.failNext(errDisk)
		mustFail := func(errs []error) {
			t.Helper()
			if !errors.Is(errs[0], errDisk) {
				t.Errorf("%v", errs)
			}
		}
		c.kill("a")
		time.Sleep(20 * time.Second) // the first write after the failure is that of the empty group
		mustCommit(t, h, "simple", queue(0), 1)
		k.failNext(errDisk)
		errs, _ = h.Delete([]string{"simple"}).Wait(t.Context(), nil)
		mustFail(errs)
	})
}
