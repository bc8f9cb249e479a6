package raftlog

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
)

// termRecorder records the terms for which Lead called a replica's callback.
type termRecorder struct {
	mu      sync.Mutex
	began   []Term
	leading bool
	log     *Log
	wrong   []string
}

func (s *termRecorder) lead(ctx context.Context, term Term) {
	s.mu.Lock()
	s.began = append(s.began, term)
	if s.leading {
		s.wrong = append(s.wrong, "two terms at a time")
	}
	if !s.log.Serving() {
		s.wrong = append(s.wrong, "not serving yet")
	}
	s.leading = true
	s.mu.Unlock()
	<-ctx.Done()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leading = false
	if now, serving := s.log.servedTerm(); serving && now == term && errors.Is(context.Cause(ctx), ErrNotLeader) &&
		s.log.ctx.Err() == nil {
		s.wrong = append(s.wrong, "ended while the replica leads")
	}
}

func (s *termRecorder) now() (began []Term, leading bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.began), s.leading
}

// TestLeadFollowsTheLeadership checks that Lead reports a change of the serving leader without delay.
func TestLeadFollowsTheLeadership(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		all := map[*simNode]*termRecorder{}
		var running sync.WaitGroup
		ctx, cancel := context.WithCancel(t.Context())
		for _, n := range w.allNodes() {
			l, _ := n.running()
			s := &termRecorder{log: l}
			all[n] = s
			running.Go(func() { l.Lead(ctx, s.lead) })
		}
		for range 3 {
			old, l := w.awaitLeader(t)
			synctest.Wait()
			_, term := l.Leader()
			if began, leading := all[old].now(); !leading || began[len(began)-1] != term {
				t.Fatalf("%v leads in term %d, Lead reported %v, leading %v", old, term, began, leading)
			}
			changed := l.LeaderChanged()
			must.OK(t, l.Transfer(t.Context(), 0))
			select {
			case <-changed:
			default:
				t.Error("the old leader does not report the new leader")
			}
			synctest.Wait()
			if _, leading := all[old].now(); leading {
				t.Fatalf("%v has handed over, and Lead still runs", old)
			}
		}
		last, _ := w.awaitLeader(t)
		last.stop()
		synctest.Wait()
		if _, leading := all[last].now(); leading {
			t.Error("Lead runs on in a log that is closed")
		}
		w.sleep(10 * time.Second)
		cancel()
		running.Wait()
		for n, s := range all {
			if began, _ := s.now(); len(s.wrong) > 0 || !slices.IsSorted(began) ||
				len(slices.Compact(began)) != len(s.began) {
				t.Errorf("%v: terms %v, %v", n, began, s.wrong)
			}
		}
	})
}
