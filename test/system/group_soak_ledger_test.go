package system

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/history"
)

// ledger is the history of all members of one group, across restarts.
type ledger struct {
	t              *testing.T
	group          string
	rough          bool
	*history.Tally // processed records, for Await

	mu       sync.Mutex // guards the rest, and members
	log      *history.Log
	events   bytes.Buffer // output of log
	lives    int
	greatest int32 // highest generation that any member received
}

func newLedger(t *testing.T, name string, rough bool) *ledger {
	l := &ledger{t: t, group: name, rough: rough, Tally: history.NewTally()}
	l.log = history.NewLog(&l.events)
	return l
}

// membership is one incarnation of a member.
type membership struct {
	*ledger
	name       string
	born       int32 // highest generation before it joined
	generation int32
	faulted    bool            // crashed or hung, so its later actions are not checked
	dead       bool            // it crashed
	at         map[int32]int64 // next offset to process, by partition
}

func (l *ledger) membership() *membership {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lives++
	s := &membership{ledger: l, name: fmt.Sprintf("%s-%d", l.group, l.lives), born: l.greatest, at: map[int32]int64{}}
	if !l.rough {
		l.log.Add(history.Event{Client: s.name, Op: history.Is, Words: history.Once})
	}
	l.log.Add(history.Event{Client: s.name, Op: history.Join, Group: l.group})
	return s
}

// note logs a member's event for a partition.
func (s *membership) note(verb history.Op, partition int32, offset int64) {
	q := history.Queue{Topic: topic, Name: strconv.Itoa(int(partition))}
	s.log.Add(history.Event{Client: s.name, Op: verb, Group: s.group, Queue: q, Offset: offset})
}

// enter is called on assignment with the newly assigned partitions.
func (s *membership) enter(generation int32, partitions []int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if generation <= s.born || generation <= s.generation {
		s.t.Errorf("%s: generation %d after %d, and %d when it joined", s.name, generation, s.generation, s.born)
	}
	s.generation = generation
	s.greatest = max(s.greatest, generation)
	for _, p := range partitions {
		s.note(history.Start, p, history.None)
	}
}

// process handles a record. It returns false if the member has crashed.
func (s *membership) process(partition int32, offset int64, value uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dead {
		return false
	}
	s.note(history.Read, partition, offset)
	s.Got(fmt.Sprint(value))
	s.at[partition] = offset + 1
	return true
}

// revoke is called when the member loses partitions. commit commits its offsets and reports whether that is known to
// have succeeded; it is nil if another member may already own the partitions.
func (s *membership) revoke(partitions []int32, commit func() bool) {
	each := func(do func(partition int32, at int64)) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range partitions {
			if at, ok := s.at[p]; ok {
				do(p, at)
			}
		}
	}
	if commit != nil {
		each(func(p int32, at int64) { s.note(history.Commit, p, at) })
		if commit() && !s.isFaulted() {
			each(func(p int32, at int64) { s.note(history.Committed, p, at) })
		}
	}
	each(func(p int32, _ int64) { delete(s.at, p) })
}

// markFaulted notes that a member crashes or hangs.
func (s *membership) markFaulted(dead bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faulted, s.dead = true, s.dead || dead
}

func (s *membership) isFaulted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.faulted
}

// complete waits until n values have been processed.
func (l *ledger) complete(n int64) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), testTimeout)
	defer cancel()
	if err := l.Await(ctx, int(n)); err != nil {
		l.t.Fatalf("%s: %v", l.group, err)
	}
}

// check verifies the history after all members have left.
func (l *ledger) check() {
	must.OK(l.t, l.log.Flush())
	report, err := history.Check(history.Options{}, history.Source{Name: l.group, Reader: &l.events})
	must.OK(l.t, err)
	l.t.Logf("%s: %d records, %d processed again, generation %d", l.group, l.Records(), l.Again(), l.greatest)
	for _, b := range report.Violations {
		l.t.Errorf("%s: %v", l.group, b)
	}
	if l.greatest < 2 {
		l.t.Errorf("%s: no membership changes: generation %d", l.group, l.greatest)
	}
}
