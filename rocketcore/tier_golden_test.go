package rocketcore

import (
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// goldenObject builds an object with every kind of batch: three ranges of one queue, each of two offsets.
func goldenObject() ([]byte, []tiered.Placed) {
	q, w := testQueue(1, 0), tiered.NewWriter("data/h/0/00000001-01", nil, 100)
	for i, b := range []tiered.Batch{
		{Tag: 5, HasTag: true, Attributes: []byte("attributes")}, {Aborted: true, Transaction: 1},
		{Origin: 1 << 20, Due: 990}, {Origin: 1<<20 | 1, Prepared: true, OriginalQueue: testQueue(2, 3)},
		{Mirrored: true, Epoch: 7}, {},
	} {
		b.Base, b.Count, b.Position, b.Time, b.Size = message.Offset(i), 1, message.NewPosition(3, i), 1001, 100
		b.Batch = batchWithKeys(message.CodecNone, keyed(fmt.Sprint("k", i), "", "", "v"))
		if i%2 == 0 {
			w.Begin(q, b.Base, 1)
		}
		w.Add(&b, false)
		if i%2 == 1 {
			w.End(b.End(), int64(i-1)*100, 200)
		}
	}
	return w.Finish()
}

func TestGoldenObject(t *testing.T) {
	data, _ := goldenObject()
	compareGolden(t, "testdata/golden/tier-object.txt", hex.Dump(data))
}

func tierSteps(*script) []goldenStep {
	q, off, adopting := testQueue(1, 0), testQueue(1, 1), testQueue(1, 2)
	_, placed := goldenObject()
	record := func(term, id uint64, q message.Queue, slots ...int) raftlog.Command {
		c := &state.RecordObject{Term: term}
		for _, i := range slots {
			c.Ranges = append(c.Ranges, state.UploadedRange{QueueID: id,
				Placed: tiered.Placed{Queue: q, Range: placed[i].Range}})
		}
		return state.Propose(c)
	}
	evict := func(q message.Queue, to message.Offset) raftlog.Command {
		return state.Propose(&state.Evict{Starts: []state.NewStart{{Queue: q, Start: to, Bytes: 50}}})
	}
	adopt := func(q message.Queue, slot int) raftlog.Command {
		return state.Propose(&state.AdoptRanges{Queue: q, Ranges: []tiered.Range{placed[slot].Range}})
	}
	six := batchOf(1, "a", "b", "c", "d", "e", "f")
	return []goldenStep{
		{1000, []raftlog.Command{state.Propose(&state.OpenQueues{Queues: []message.Queue{q, off, adopting}})}},
		{1001, []raftlog.Command{
			state.Propose(&state.Append{Queue: q, Batch: six}), state.Propose(&state.Append{Queue: off, Batch: six}),
		}},
		{1002, []raftlog.Command{record(99, 1, q, 0), record(1, 1, q, 1, 0, 0, 1), record(1, 2, off, 0),
			record(1, 9, q, 2)}},
		{1003, []raftlog.Command{
			evict(q, 5), evict(q, 3), evict(off, 2), state.Propose(&state.DiscardRemote{Queues: []message.Queue{off}}),
			state.Propose(&state.Trim{Starts: []state.NewStart{{Queue: q, Start: 2, Bytes: 20}}}),
		}},
		{1004, []raftlog.Command{
			adopt(adopting, 1), adopt(adopting, 1), adopt(adopting, 2),
			state.Propose(&state.Append{Queue: adopting, Batch: six}),
		}},
	}
}

// replaceSteps marks an uploaded range as damaged, and then replaces it by a copy in another object.
func replaceSteps(*script) []goldenStep {
	q := testQueue(1, 0)
	_, placed := goldenObject()
	original := placed[0].Range
	damaged, copied := original, original
	damaged.Damaged = true
	copied.Object = "data/h/0/00000001-02"
	record := func(term uint64, r tiered.Range) *state.RecordObject {
		return &state.RecordObject{Term: term, Ranges: []state.UploadedRange{
			{QueueID: 1, Placed: tiered.Placed{Queue: q, Range: r}},
		}}
	}
	replace := func(term uint64, object string, r tiered.Range) raftlog.Command {
		return state.Propose(&state.ReplaceRanges{RecordObject: *record(term, r), Object: object})
	}
	return []goldenStep{
		{1000, []raftlog.Command{state.Propose(&state.OpenQueues{Queues: []message.Queue{q}})}},
		{1001, []raftlog.Command{state.Propose(&state.Append{Queue: q, Batch: batchOf(1, "a", "b")})}},
		{1002, []raftlog.Command{state.Propose(record(1, original))}},
		{1003, []raftlog.Command{replace(99, original.Object, copied), replace(1, "other", copied)}},
		{1004, []raftlog.Command{replace(1, original.Object, damaged)}},
		{1005, []raftlog.Command{replace(1, original.Object, copied)}},
	}
}
