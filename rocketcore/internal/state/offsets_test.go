package state

import (
	"slices"
	"testing"

	"github.com/duolog/duolog/rocketcore/message"
)

func queue(topic byte, number int32) message.Queue {
	return message.Queue{Topic: message.TopicID{topic}, Number: number}
}

func TestCommitLowersOffsetOnlyWithRewind(t *testing.T) {
	table, k := newOffsets(), OffsetKey{"g", queue(1, 0)}
	for _, c := range []struct {
		offset message.Offset
		rewind bool
		stored bool
		want   message.Offset
	}{
		{5, false, true, 5}, {5, false, true, 5}, {4, false, false, 5}, {9, false, true, 9}, {2, true, true, 2},
		{3, false, true, 3},
		{0, false, false, 3},
	} {
		if stored := table.commit(k, Offset{Offset: c.offset}, c.rewind); stored != c.stored {
			t.Errorf("commit %d, rewind %t: stored %t", c.offset, c.rewind, stored)
		}
		if got, _ := table.Get(k); got.Offset != c.want {
			t.Errorf("commit %d, rewind %t: the offset is %d", c.offset, c.rewind, got.Offset)
		}
	}
}

func TestOffsetQueries(t *testing.T) {
	table := newOffsets()
	for _, k := range []OffsetKey{{"b", queue(2, 1)}, {"a", queue(1, 3)}, {"b", queue(1, 7)}, {"b", queue(2, 0)}} {
		table.commit(k, Offset{Offset: 1, LeaderEpoch: -1, Metadata: "m"}, false)
	}
	if got := table.Groups(); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("groups %v", got)
	}
	want := []message.Queue{queue(1, 7), queue(2, 0), queue(2, 1)}
	if got := table.Queues("b"); !slices.Equal(got, want) {
		t.Errorf("queues %v", got)
	}
	if !table.delete(OffsetKey{"a", queue(1, 3)}) || table.delete(OffsetKey{"a", queue(1, 3)}) {
		t.Error("the first delete finds something, the second does not")
	}
	if got := table.Groups(); !slices.Equal(got, []string{"b"}) {
		t.Errorf("groups %v", got)
	}
}
