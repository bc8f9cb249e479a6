package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

func at(n int) message.Position { return message.NewPosition(uint64(n), n%3) }

func messageOf(group string) PreparedMessage {
	return PreparedMessage{
		Key: message.Queue{Topic: message.TopicID{1}, Number: 2}, Queue: 3, Group: group, Prepared: 100,
		FirstCheck: 106, Count: 1, Size: 50,
		Tag: -5, HasTag: true,
	}
}

func TestPreparedLimit(t *testing.T) {
	s := New(Faults{})
	table := &s.Prepared
	for i := 1; i <= 3; i++ {
		if n, ok := table.prepare(at(i), messageOf("g"), 3); !ok || n != int64(i-1) {
			t.Fatal(n, ok)
		}
	}
	if _, ok := table.prepare(at(4), messageOf("g"), 3); ok {
		t.Error("a fourth message was taken where three may wait")
	}
	table.decide(at(2), OutcomeRollback)
	if n, ok := table.prepare(at(5), messageOf("g"), 3); !ok || n != 3 {
		t.Error("no capacity after a message was decided:", n, ok)
	}
}

func TestChecksFallDue(t *testing.T) {
	s := New(Faults{})
	table := &s.Prepared
	a, b := messageOf("a"), messageOf("b")
	b.FirstCheck = 500
	table.prepare(at(1), a, 10)
	table.prepare(at(2), b, 10)
	for _, step := range []struct {
		now  int64
		due  []message.Position
		then func()
	}{
		{now: 105},
		{now: 106, due: []message.Position{at(1)}, then: func() { table.check(at(1), 110) }},
		{now: 139},
		{now: 140, due: []message.Position{at(1)}},
		{now: 500, due: []message.Position{at(1), at(2)}, then: func() { table.decide(at(1), OutcomeCommit) }},
		{now: 500, due: []message.Position{at(2)}, then: func() { table.check(at(2), 500) }},
		{now: 529},
	} {
		for _, table := range []*PreparedMessages{table, &restored(t, s).Prepared} {
			if due, oldest := table.Due(step.now, 30, 10); !slices.Equal(due, step.due) || oldest != 100 {
				t.Errorf("at %d %v are due, want %v; the oldest waits since %d", step.now, due, step.due, oldest)
			}
		}
		if step.then != nil {
			step.then()
		}
	}
	if due, _ := table.Due(1000, 30, 0); len(due) != 0 {
		t.Errorf("with a limit of 0, %v are due", due)
	}
	if n := table.check(at(1), 1000); n != 0 {
		t.Errorf("%d checks of a decided message", n)
	}
}

// TestOldDecisionsAreEvicted decides more half messages than the table retains, with occasional restores. All tables
// must evict the same decisions.
func TestOldDecisionsAreEvicted(t *testing.T) {
	s := New(Faults{})
	table := &s.Prepared
	const all = rememberedDecisions + 500
	for i := 1; i <= all; i++ {
		table.prepare(at(i), messageOf(fmt.Sprint("g", i%7)), all)
		if !table.decide(at(i), Outcome(1+i%3)) {
			t.Fatalf("%d waits for no decision", i)
		}
		if i%2000 == 0 {
			s = restored(t, s)
			table = &s.Prepared
		}
	}
	for i := 1; i <= all; i++ {
		want := Outcome(1 + i%3)
		if i <= all-rememberedDecisions {
			want = Undecided
		}
		if again := table.decide(at(i), OutcomeCommit); again || table.Outcome(at(i)) != want {
			t.Fatalf("%d: %t, %s, want %s", i, again, table.Outcome(at(i)), want)
		}
	}
	if prepared, decided := table.Counts(); prepared != all || decided != all || table.Len() != 0 {
		t.Errorf("%d prepared, %d decided, %d wait", prepared, decided, table.Len())
	}
	if len(table.groups) != 0 {
		t.Errorf("unreferenced groups remain: %v", table.groups)
	}
}

func TestQueueDeletionRemovesPreparedMessages(t *testing.T) {
	s := New(Faults{})
	table := &s.Prepared
	other := messageOf("g")
	other.Queue = 4
	table.prepare(at(1), messageOf("g"), 10)
	table.prepare(at(2), other, 10)
	table.deleteQueues(map[uint64]bool{3: true})
	if table.Len() != 1 {
		t.Errorf("%d wait", table.Len())
	}
	if table.decide(at(1), OutcomeCommit) || table.Outcome(at(1)) != Undecided {
		t.Error("decided a message whose queue was deleted")
	}
	if p, ok := table.WaitsWithin(2, 2); !ok || p != at(2) {
		t.Error(p, ok)
	}
	if _, ok := table.WaitsWithin(0, 1); ok {
		t.Error("one waits in entries that hold none")
	}
}

func TestMalformedMessages(t *testing.T) {
	m := messageOf("g")
	whole := newPrepared().form.value(&preparedRow{waits: &m})
	noTag := slices.Clone(whole)
	noTag[77] = 2
	key := positionKey(nil, at(1))
	for _, form := range [][]byte{nil, {}, {0}, {formWaits}, whole[:waitsBytes-1], noTag,
		{formDecided, 0, 0, 0, 0, 0, 0, 0, 0, 9}} {
		if _, _, err := newPrepared().form.parse(key, form); err == nil {
			t.Errorf("%x was accepted", form)
		}
	}
	for _, meta := range [][]byte{nil, {1}, make([]byte, 17)} {
		if fields.Decode(meta, new(PreparedMessages).metaFields) {
			t.Errorf("%x was accepted", meta)
		}
	}
}
