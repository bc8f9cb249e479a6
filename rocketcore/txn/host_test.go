package txn

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/rocketcore/internal/reload"
)

// fakeShard is an in-memory shard with queues that receive markers. Writes are sequential and take one millisecond of
// virtual time each.
type fakeShard struct {
	mu           sync.Mutex
	term         uint64 // 0: another node leads
	changed      notify.Broadcast
	records      map[string][]byte
	fail         error // error of the next Store
	last         *fakeWrite
	tasks        sync.WaitGroup
	local        bool // the members are in this shard
	endedLocally []End
	sent         []End
	failedSends  int // number of attempts that reach no member
	ids          int64
}

func (s *fakeShard) Leadership() (uint64, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.term, s.term > 0
}

func (s *fakeShard) Lead(ctx context.Context, f func(ctx context.Context, term uint64)) {
	for ctx.Err() == nil {
		changed := s.changed.Next()
		leading, end := context.WithCancel(ctx)
		var running sync.WaitGroup
		if term, leads := s.Leadership(); leads {
			running.Go(func() { f(leading, term) })
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
		end()
		running.Wait()
	}
}

func (s *fakeShard) lead(term uint64) {
	s.mu.Lock()
	s.term = term
	s.mu.Unlock()
	s.changed.Notify()
}

func (s *fakeShard) Barrier(context.Context) error { return nil }

func (s *fakeShard) Records(yield func(string, []byte) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(s.records)) {
		if err := yield(id, s.records[id]); err != nil {
			return err
		}
	}
	return nil
}

func (s *fakeShard) WaitCapacity(context.Context) {}

type fakeWrite struct {
	done chan struct{}
	err  error
}

func (f *fakeWrite) Done() <-chan struct{} { return f.done }
func (f *fakeWrite) Err() error            { return f.err }

func (s *fakeShard) Store(term uint64, writes []Write) (PendingWrite, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, storing := s.last, &fakeWrite{done: make(chan struct{})}
	s.last = storing
	s.tasks.Go(func() {
		defer close(storing.done)
		if before != nil {
			<-before.done
		}
		<-time.After(time.Millisecond)
		storing.err = s.store(term, writes)
	})
	return storing, nil
}

func (s *fakeShard) store(term uint64, writes []Write) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.fail; err != nil {
		s.fail = nil
		return err
	}
	if term != s.term {
		return ErrNotCoordinator
	}
	for _, w := range writes {
		if w.Record == nil {
			delete(s.records, w.ID)
		} else {
			s.records[w.ID] = w.Record
		}
	}
	return nil
}

// EndLocally ends the transaction together with the last write.
func (s *fakeShard) EndLocally(term uint64, e *End) func(context.Context) []Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.local {
		return nil
	}
	decision := s.last
	return func(context.Context) []Member {
		<-decision.done
		s.mu.Lock()
		defer s.mu.Unlock()
		if decision.err != nil || term != s.term {
			return nil
		}
		s.endedLocally = append(s.endedLocally, *e)
		return e.Members
	}
}

func (s *fakeShard) sendMarkers(_ context.Context, _ int32, e *End) ([]Member, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := &transaction{}
	if err := x.decode(s.records[e.ID]); err != nil || !x.state.ending() {
		panic("a decision was sent before it was stored")
	}
	if s.failedSends > 0 {
		s.failedSends--
		return e.Members, errors.New("nobody is there")
	}
	s.sent = append(s.sent, *e)
	return nil, nil
}

func (s *fakeShard) newID(context.Context) (int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ids++
	return s.ids, nil
}

func openFake(t *testing.T, s *fakeShard) *Host {
	t.Helper()
	t.Cleanup(s.tasks.Wait)
	h, err := Open(Config{Storage: s, NewProducerID: s.newID, SendMarkers: s.sendMarkers})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return h
}

func newFakeShard() *fakeShard { return &fakeShard{term: 1, records: map[string][]byte{}} }

func begin(t *testing.T, h *Host) Producer {
	t.Helper()
	p, err := h.Init(t.Context(), &Init{ID: "tx", Timeout: time.Minute, Had: NoProducer})
	if err == nil {
		_, err = h.Add(t.Context(), "tx", p, some)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestHost runs transactions whose members are unreachable at first. The next transaction and a new producer both wait
// for the markers.
func TestHost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newFakeShard()
		h := openFake(t, s)
		defer h.Close()
		p := begin(t, h)
		s.failedSends = 3
		next, err := h.End(t.Context(), &EndRequest{ID: "tx", Producer: p, Commit: true, Bumps: true})
		if err != nil || next != (Producer{p.ID, p.Epoch + 1}) {
			t.Fatal(next, err)
		}
		if _, err := h.Add(t.Context(), "tx", next, some); err != nil {
			t.Errorf("the next transaction does not wait for the end of the last: %v", err)
		}
		if len(s.sent) != 1 || !s.sent[0].Commit {
			t.Errorf("sent: %+v", s.sent)
		}
		other, err := h.Init(t.Context(), &Init{ID: "tx", Timeout: time.Minute, Had: NoProducer})
		if err != nil || other.Epoch != next.Epoch+2 || len(s.sent) != 2 || s.sent[1].Commit {
			t.Errorf("another producer: %v, %v, sent %+v", other, err, s.sent)
		}
		s.failedSends = 1000
		if _, err := h.Add(t.Context(), "tx", other, some); err != nil {
			t.Fatal(err)
		}
		if _, err := h.End(t.Context(), &EndRequest{ID: "tx", Producer: other}); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if _, err := h.Add(t.Context(), "tx", other, some); !errors.Is(err, ErrConcurrent) ||
			time.Since(began) != completeWait {
			t.Errorf("while the decision cannot be sent: %v after %v", err, time.Since(began))
		}
	})
}

// TestHostEndsLocalTransactions: a transaction in the coordinator's own shard waits for the disk twice, once for its
// records and once for its end.
func TestHostEndsLocalTransactions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newFakeShard()
		s.local = true
		h := openFake(t, s)
		defer h.Close()
		p, err := h.Init(t.Context(), &Init{ID: "tx", Timeout: time.Minute, Had: NoProducer})
		for range 3 {
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			term, err := h.AddBehind(t.Context(), "tx", p, some)
			if err != nil || term != 1 || time.Since(began) > 0 {
				t.Fatalf("term %d, %v, after %v", term, err, time.Since(began))
			}
			time.Sleep(2 * time.Millisecond) // for the previous transaction's end, and for the following records
			began = time.Now()
			if p, err = h.End(t.Context(), &EndRequest{ID: "tx", Producer: p, Commit: true, Bumps: true}); err != nil ||
				time.Since(began) != time.Millisecond {
				t.Fatalf("%v after %v", err, time.Since(began))
			}
			synctest.Wait()
		}
		if len(s.endedLocally) != 3 || len(s.sent) > 0 {
			t.Errorf("%d ended locally and %d were sent", len(s.endedLocally), len(s.sent))
		}
		if _, err := h.AddBehind(t.Context(), "tx", Producer{p.ID, p.Epoch - 1}, some); !errors.Is(err, ErrFenced) {
			t.Errorf("an old producer: %v", err)
		}
	})
}

// TestHostFails: a failed write has no effect and is never acknowledged.
func TestHostFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newFakeShard()
		h := openFake(t, s)
		defer h.Close()
		p := begin(t, h)
		s.fail = errors.New("the disk is on fire")
		if _, err := h.End(t.Context(), &EndRequest{ID: "tx", Producer: p, Commit: true, Bumps: true}); !errors.Is(err,
			ErrUnavailable) {
			t.Errorf("%v", err)
		}
		time.Sleep(2 * reload.Interval)
		if d, err := h.Describe("tx"); err != nil || d.State != Ongoing || len(s.sent) > 0 {
			t.Errorf("%+v, %v, sent %v", d, err, s.sent)
		}
		if _, err := h.End(t.Context(), &EndRequest{ID: "tx", Producer: p, Commit: true, Bumps: true}); err != nil {
			t.Errorf("repeated request: %v", err)
		}
	})
}

// TestHostMoves: the next coordinator sends its predecessor's markers and aborts timed-out transactions, and the old
// one makes no more decisions.
func TestHostMoves(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newFakeShard()
		h := openFake(t, s)
		defer h.Close()
		p := begin(t, h)
		s.failedSends = 1 << 30
		if _, err := h.End(t.Context(), &EndRequest{ID: "tx", Producer: p, Commit: true}); err != nil {
			t.Fatal(err)
		}
		s.lead(0)
		synctest.Wait()
		if _, err := h.Describe("tx"); !errors.Is(err, ErrNotCoordinator) {
			t.Errorf("after it has lost its shard: %v", err)
		}
		s.mu.Lock()
		s.failedSends = 0
		s.mu.Unlock()
		s.lead(2)
		time.Sleep(time.Second)
		if d, err := h.Describe("tx"); err != nil || d.State != CompleteCommit || len(s.sent) != 1 {
			t.Errorf("%+v, %v, sent %v", d, err, s.sent)
		}
		if _, err := h.Add(t.Context(), "tx", p, some); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute + 3*timeoutInterval)
		if d, err := h.Describe("tx"); err != nil || d.State != CompleteAbort || len(s.sent) != 2 {
			t.Errorf("after its timeout: %+v, %v, sent %v", d, err, s.sent)
		}
		time.Sleep(8 * 24 * time.Hour)
		if _, err := h.Describe("tx"); !errors.Is(err, ErrUnknownID) {
			t.Errorf("after a week: %v", err)
		}
	})
}
