package rocketcore

import (
	"testing"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestGroupChangesInOrder checks that commits, deletions and records get increasing numbers that match their times, and
// wake waiters.
func TestGroupChangesInOrder(t *testing.T) {
	s := openStore(t, testConfig(vfs.NewMemory()))
	if err := s.Barrier(testContext(t)); err != nil {
		t.Fatal(err)
	}
	changed, w := notify.NewSignal(), Watch{}
	s.Records().Watch(&w, changed, 1)
	defer w.Stop()
	if w.Notified() {
		t.Fatal("nothing has changed yet")
	}
	q := message.Queue{Topic: message.TopicID{1}, Number: 2}
	c := NewChange(0)
	c.Put("kafka.group/g", []byte("record"))
	c.Commit("g", CommittedOffset{Queue: q, Offset: 5})
	c.Commit("g", CommittedOffset{Queue: q, Offset: 6})
	c.Delete("kafka.group/g")
	c.Delete("kafka.group/nobody") // changes nothing
	c.ForgetAll("g")
	if err := s.Records().Write(testContext(t), c); err != nil {
		t.Fatal(err)
	}
	<-changed
	changes, _ := s.Records().Changes(0, 100)
	if len(changes) != 5 {
		t.Fatalf("%d changes: %+v", len(changes), changes)
	}
	for i, want := range []GroupChange{
		{Record: "kafka.group/g", Value: []byte("record")}, {Group: "g", Offset: CommittedOffset{Offset: 5}},
		{Group: "g", Offset: CommittedOffset{Offset: 6}},
		{Record: "kafka.group/g", Gone: true}, {Group: "g", Gone: true},
	} {
		got := changes[i]
		if got.Number < FirstNumber(got.Time) || i > 0 && got.Number != changes[i-1].Number+1 {
			t.Errorf("change %d has number %d, at %d", i, got.Number, got.Time)
		}
		if got.Record != want.Record || string(got.Value) != string(want.Value) || got.Group != want.Group ||
			got.Offset.Offset != want.Offset.Offset ||
			got.Gone != want.Gone || got.Group != "" && got.Offset.Queue != q {
			t.Errorf("change %d is %+v, want %+v", i, got, want)
		}
	}
	if rest, _ := s.Records().Changes(changes[3].Number, 1); len(rest) != 1 || rest[0].Number != changes[3].Number {
		t.Errorf("from the fourth on: %+v", rest)
	}
}

// TestRecentChangesAreBounded checks the limits on count and bytes, and the time from which the history is complete.
func TestRecentChangesAreBounded(t *testing.T) {
	for name, size := range map[string]int{"many": 1, "large": 64 << 10} {
		var r recentChanges
		r.restart(10)
		last := int64(0)
		for ms := int64(11); ms < 40_000; ms++ {
			last = FirstNumber(ms) + 1
			r.add(ms, []state.Change{
				{Number: last - 1, Record: "r", Value: make([]byte, size)}, {Number: last, Record: "s"},
			})
		}
		all := r.from(0, 1<<30)
		if len(all) == 0 || len(all) > 2*maxRecentChanges || len(all)*size > 4*maxRecentBytes {
			t.Errorf("%s: %d changes are kept", name, len(all))
		}
		if first := all[0]; first.Time != r.since || first.Number != FirstNumber(r.since) ||
			all[len(all)-1].Number != last {
			t.Errorf("%s: they begin with %+v, since %d", name, first, r.since)
		}
	}
}
