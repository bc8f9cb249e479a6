package rocketcore

import (
	"slices"
	"testing"

	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestCoalescedCommits(t *testing.T) {
	stored := func(k state.OffsetKey) (state.Offset, bool) { return state.Offset{Offset: 5, Time: 1}, k.Group == "g" }
	a, b, c := testQueue(1, 0), testQueue(1, 1), testQueue(1, 0)
	l := newCoalesced(3)
	put := func(group string, q message.Queue, o message.Offset, rewind bool) bool {
		return l.put(state.Commit{Group: group, Queue: q, Offset: o, Rewind: rewind})
	}
	put("g", a, 5, false) // unchanged
	put("g", b, 4, false) // lower, without Rewind
	if got := l.take(stored); len(got) != 0 {
		t.Errorf("nothing changed, took %v", got)
	}
	put("g", a, 7, false)
	put("g", a, 6, false)
	put("g", b, 2, true)
	put("g", b, 3, false)
	if !put("h", c, 1, false) {
		t.Error("three commits are the limit")
	}
	got := l.take(stored)
	want := []state.Commit{
		{Group: "g", Queue: a, Offset: 7}, {Group: "g", Queue: b, Offset: 3, Rewind: true},
		{Group: "h", Queue: c, Offset: 1},
	}
	if !slices.Equal(got, want) || l.len() != 0 {
		t.Errorf("took %v, want %v", got, want)
	}
}
