package rocketcore

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/offline"
)

// TestGolden pins the formats that other versions depend on: the bytes of every kind of command, the state hash after
// each, and the bytes of checkpoint records. Logs and checkpoints must mean the same to older and newer versions, so
// lines may only be added to testdata/golden/state.txt. The inspectors' output for the same bytes is in described.txt,
// and its wording may change. Later features have their own histories and files.
func TestGolden(t *testing.T) {
	kinds := map[uint8]bool{}
	golden(t, "", goldenSteps, kinds)
	golden(t, "slots-", slotSteps, kinds)
	golden(t, "baselines-", baselineSteps, kinds)
	golden(t, "transactions-", transactionSteps, kinds)
	golden(t, "leases-", leaseSteps, kinds)
	golden(t, "tier-", tierSteps, kinds)
	golden(t, "replace-", replaceSteps, kinds)
	golden(t, "mirror-", mirrorSteps, kinds)
	golden(t, "freeze-", freezeSteps, kinds)
	golden(t, "move-", moveSteps, kinds)
	golden(t, "repair-", repairSteps, kinds)
	for kind := range uint8(128) {
		if state.Name(kind) != "unknown" && !kinds[kind] {
			t.Errorf("no golden command of kind %d, %s", kind, state.Name(kind))
		}
	}
}

func golden(t *testing.T, prefix string, steps func(*script) []goldenStep, kinds map[uint8]bool) {
	s := newScript(t)
	var golden, described strings.Builder
	for _, step := range steps(s) {
		commands := step.commands
		e := s.log.add(step.time, commands...)
		fmt.Fprintf(&golden, "entry %d at %d\n", e.Index, e.Time)
		results := s.store.apply(e)
		for i, c := range commands {
			kinds[c.Kind] = true
			fmt.Fprintf(&golden, "  kind %d version %d weight %d: %x|%x\n    %s\n", c.Kind, c.Version, c.Weight, c.Head,
				c.Body, goldenResult(results[i]))
			d, err := offline.DescribeCommand(c.Kind, c.Version, c.Head, c.Body, true)
			fmt.Fprintf(&described, "%s, %v\n", flat(d), err)
		}
		fmt.Fprintf(&golden, "  hash %016x\n", s.store.machine.Hash())
	}
	older, now := s.records(false), s.records(true)
	for _, key := range slices.Sorted(maps.Keys(older)) {
		value := older[key]
		fmt.Fprintf(&golden, "record %x\n  %x\n", key, value)
		d, err := offline.DescribeRecord([]byte(key), value)
		fmt.Fprintf(&described, "%s, %v\n", flat(d), err)
	}
	golden.WriteString("with the numbers of changes\n")
	for _, key := range slices.Sorted(maps.Keys(now)) {
		if value := now[key]; !bytes.Equal(value, older[key]) {
			fmt.Fprintf(&golden, "record %x\n  %x\n", key, value)
			d, err := offline.DescribeRecord([]byte(key), value)
			fmt.Fprintf(&described, "%s, %v\n", flat(d), err)
		}
	}
	compareGolden(t, "testdata/golden/"+prefix+"state.txt", golden.String())
	compareGolden(t, "testdata/golden/"+prefix+"described.txt", described.String())
}

// records returns a checkpoint's records, with change numbers or in the format of older nodes.
func (s *script) records(numbered bool) map[string][]byte {
	s.store.machine.state.Numbers.Known = func() bool { return numbered }
	f := s.store.machine.Freeze()
	defer f.Release(false)
	c, err := emptyCheckpoint().take(f, raftlog.Index(1+len(s.log.entries)))
	if err != nil {
		s.t.Fatal(err)
	}
	return c.records
}

func compareGolden(t *testing.T, file, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(string(text), "\n")
	for i, line := range strings.Split(got, "\n") {
		if i >= len(want) || line != want[i] {
			t.Fatalf("%s, line %d: got\n%s\nwant\n%s", file, i+1, line,
				strings.Join(want[min(i, len(want)):min(i+1, len(want))], ""))
		}
	}
}

// goldenResult formats a command's result, without the text of errors.
func goldenResult(result any) string {
	switch r := result.(type) {
	case nil:
		return "ok"
	case error:
		return "refused"
	case *Appended:
		return fmt.Sprintf("base %d position %d time %d start %d scheduled %t prepared %d duplicate %t",
			r.BaseOffset, r.Position, r.Time, r.StartOffset, r.Delayed, r.Number, r.Duplicate)
	case state.Ended:
		return "ended:" + goldenErrors(r)
	case *state.Acquired:
		return fmt.Sprintf("lent %v until %d, settled up to %d", r.Records, r.Until, r.Acknowledged)
	case *state.AcknowledgeResult:
		return fmt.Sprintf("settled up to %d:%s", r.Until, goldenErrors(r.Errs))
	}
	return "done"
}

func goldenErrors(errs []error) (text string) {
	for _, err := range errs {
		if err != nil {
			text += " refused"
		} else {
			text += " ok"
		}
	}
	return text
}

type goldenStep struct {
	time     int64
	commands []raftlog.Command
}

// baselineSteps lowers and renews a baseline, raises it by a deletion, and deletes another with the last offset.
func baselineSteps(*script) (steps []goldenStep) {
	q := testQueue(1, 0)
	commit := func(group string, partitions message.Offset) state.Command {
		return &state.CommitOffsets{Commits: []state.Commit{
			{Group: group, Queue: BaselineQueue(q.Topic), Offset: partitions}, {Group: group, Queue: q, Offset: 7},
		}}
	}
	for i, c := range []state.Command{
		commit("a", 3), commit("a", 2), commit("a", 4), commit("b", 1),
		&state.DeleteOffsets{Group: "a", Queues: []message.Queue{testQueue(1, 2)}},
		&state.DeleteOffsets{Group: "b", Queues: []message.Queue{q}},
	} {
		steps = append(steps, goldenStep{1_700_000_000_000 + int64(i), []raftlog.Command{state.Propose(c)}})
	}
	return steps
}

// slotSteps imports and opens both slots, rejects a stale step, and then closes and drops one slot.
func slotSteps(*script) (steps []goldenStep) {
	q := testQueue(1, 0)
	imported := state.AppendTerm(nil, 0)
	for _, group := range []string{"a", "b"} {
		imported = state.AppendStep(imported,
			&state.Step{Kind: state.StepCommit, Name: group, Queue: q, Offset: 5, LeaderEpoch: -1, Metadata: "m"})
	}
	both := func(epoch uint64) []state.SlotEpoch {
		return []state.SlotEpoch{{Number: 0, Epoch: epoch}, {Number: 1, Epoch: epoch}}
	}
	commit := &state.CommitOffsets{Commits: []state.Commit{{Group: "a", Queue: q, Offset: 7}}}
	for i, c := range []state.Command{
		&state.ChangeSlots{Action: state.CloseSlots, Count: 2, Slots: both(1), Floor: 9, State: imported},
		commit,
		&state.ChangeSlots{Action: state.OpenSlots, Count: 2, Slots: both(2)},
		commit,
		&state.ChangeSlots{Action: state.CloseSlots, Count: 2, Slots: both(1)},
		&state.ChangeSlots{Action: state.CloseSlots, Count: 2, Slots: both(3)[:1]},
		&state.ChangeSlots{Action: state.DropSlots, Count: 2, Slots: both(4)[:1]},
	} {
		steps = append(steps, goldenStep{1_700_000_000_000 + int64(i), []raftlog.Command{state.Propose(c)}})
	}
	return steps
}

// goldenSteps covers every kind of command, and a rejected case for most kinds.
func goldenSteps(s *script) (steps []goldenStep) {
	const start = 1_700_000_000_000
	now := int64(start)
	do := func(commands ...raftlog.Command) (entry uint64) {
		now += 10
		steps = append(steps, goldenStep{now, commands})
		return uint64(len(steps)) + 1
	}
	batch := func(records int, p *message.Producer) message.Batch {
		list := make([]message.Record, records)
		for i := range list {
			list[i] = message.Record{
				Timestamp: start + int64(i), Key: fmt.Append(nil, "key ", i), Value: []byte("value"),
				Headers: []message.Header{{Key: "h", Value: []byte("x")}},
			}
		}
		return message.Build(list, message.BuildOptions{Producer: p})
	}
	appendOf := func(a state.Append) raftlog.Command { return state.Propose(&a) }
	a, b, c := testQueue(1, 0), testQueue(1, 1), testQueue(2, -1)
	attributes := message.EncodeAttributes([]message.Attributes{{Flag: 5, BornTime: start, ReconsumeTimes: 2}})

	do(state.Propose(&state.OpenQueues{Queues: []message.Queue{a, b, c}}))
	do(appendOf(state.Append{Queue: a, Batch: batch(1, nil)}),
		appendOf(state.Append{Queue: b, Tag: -7, HasTag: true, Batch: batch(3, nil), Attributes: attributes}))
	do(appendOf(state.Append{Queue: a, LogAppendTime: true, Keyless: true, Batch: batch(2, nil)}),
		appendOf(state.Append{Queue: testQueue(9, 0), Batch: batch(1, nil)}))
	for _, p := range []message.Producer{{ID: 7}, {ID: 7, Sequence: 2}, {ID: 7, Sequence: 2}, {ID: 7, Sequence: 9},
		{ID: 7, Epoch: 1}, {ID: 7, Sequence: 4}, {ID: 8, Epoch: 3, Sequence: 5}} {
		do(appendOf(state.Append{Queue: a, Batch: batch(2, &p)}))
	}

	schedule := func(parts ...state.ScheduledPart) raftlog.Command {
		return state.Propose(&state.Schedule{Parts: parts})
	}
	later := do(schedule(
		state.ScheduledPart{Append: state.Append{Queue: b, Batch: batch(1, &message.Producer{ID: 9})}},
		state.ScheduledPart{
			Due: start + 1000, IDHash: 77, Append: state.Append{
				Queue: b, Tag: 4, HasTag: true, Batch: batch(2, &message.Producer{ID: 9, Sequence: 1}),
			},
		},
		state.ScheduledPart{
			Due: start + 2000, Append: state.Append{Queue: b, Batch: batch(1, &message.Producer{ID: 9, Sequence: 3})},
		},
	), schedule(state.ScheduledPart{
		Due: start + 3000, Append: state.Append{Queue: a, Attributes: attributes, Batch: batch(1, nil)},
	}))
	do(schedule(state.ScheduledPart{Due: start + 4000, Append: state.Append{Queue: a, Batch: batch(1, nil)}}))
	sizeOf := func(records int, p *message.Producer, attributes []byte) uint32 {
		return uint32(state.AppendHead + len(attributes) + len(batch(records, p)))
	}
	queues := []state.QueueID{{Key: a, ID: 1}, {Key: b, ID: 2}}
	first := state.HiddenBatch{
		Due: start + 1000, At: later<<20 | 1, Queue: 1, Count: 2, Size: sizeOf(2, &message.Producer{ID: 9}, nil),
		Tag: 4, HasTag: true,
	}
	second := state.HiddenBatch{
		Due: start + 2000, At: later<<20 | 3, Queue: 1, Count: 1, Size: sizeOf(1, &message.Producer{ID: 9}, nil),
	}
	third := state.HiddenBatch{Due: start + 3000, At: later<<20 | 4, Count: 1, Size: sizeOf(1, nil, attributes)}
	recall := func(deliver bool, items ...state.HiddenBatch) raftlog.Command {
		return state.Propose(&state.Recall{Deliver: deliver, Queues: queues, Batches: items})
	}
	do(recall(false, third), recall(true, second), recall(true, second))
	now = start + 1000
	fire := state.Fire{UpTo: first.Key(), Queues: queues, Batches: []state.HiddenBatch{first}}
	do(state.Propose(&fire), state.Propose(&fire))
	fire = state.Fire{
		From: first.Key(), UpTo: state.HiddenKey{Due: start + 2500}, Queues: queues,
		Batches: []state.HiddenBatch{second},
	}
	now = start + 2500
	do(state.Propose(&fire))

	prepare := func(records int, attributes []byte) raftlog.Command {
		a := state.Append{Queue: b, Tag: 9, HasTag: true, Attributes: attributes, Batch: batch(records, nil)}
		return state.Propose(&state.Prepare{Group: "producers", Immunity: 6000, Limit: 5, Append: a})
	}
	half := do(prepare(1, attributes), prepare(2, nil), prepare(1, nil), prepare(1, nil), prepare(1, nil),
		prepare(1, nil))
	at := func(ordinal uint64) message.Position { return message.Position(half<<20 | ordinal) }
	do(state.Propose(&state.CheckPrepared{Positions: []message.Position{at(0), at(3), at(99)}}))
	decide := func(outcome state.Outcome, to uint32, ordinal uint64, records int, attributes []byte) raftlog.Command {
		d := state.Decide{Outcome: outcome, Queues: queues, Batches: []state.HiddenBatch{{
			Due: state.PreparedDue, At: uint64(at(ordinal)), Queue: to, Count: uint32(records),
			Size: sizeOf(records, nil, attributes), Tag: 9, HasTag: true,
		}}}
		return state.Propose(&d)
	}
	do(decide(1, 1, 0, 1, attributes), decide(2, 1, 1, 2, nil), decide(3, 0, 3, 1, nil), decide(1, 1, 1, 2, nil),
		decide(1, 1, 50, 1, nil), decide(9, 1, 4, 1, nil))

	once := func(key string, inner state.Command) raftlog.Command {
		return state.Propose(&state.Once{Key: key, Note: []byte("note"), Inner: inner})
	}
	do(once("once", &state.Append{Queue: a, Batch: batch(1, nil)}))
	do(once("once", &state.Append{Queue: a, Batch: batch(1, nil)}),
		once("later", &state.Schedule{
			Parts: []state.ScheduledPart{{Due: start + 9000, Append: state.Append{Queue: a, Batch: batch(1, nil)}}},
		}))

	do(state.Propose(&state.CommitOffsets{Commits: []state.Commit{
		{Group: "billing", Queue: a, Offset: 5, LeaderEpoch: -1, Metadata: "meta"},
		{Group: "billing", Queue: b, Offset: 2, LeaderEpoch: 4},
		{Group: "audit", Queue: a, Offset: 9}, {Group: "audit", Queue: a, Offset: 3},
		{Group: "audit", Queue: a, Offset: 4, Rewind: true}, {Group: "gone", Queue: c, Offset: 1},
	}}))
	some, all := state.DeleteOffsets{Group: "billing", Queues: []message.Queue{b}},
		state.DeleteOffsets{Group: "gone", All: true}
	do(state.Propose(&some), state.Propose(&all))
	change := NewChange(1)
	change.Put("group/billing", []byte("members"))
	change.Put("group/gone", []byte("members"))
	change.Delete("group/gone")
	change.Commit("billing", CommittedOffset{Queue: c, Offset: -1, LeaderEpoch: 2, Expires: start + 5, Metadata: "m"})
	change.Commit("forgotten", CommittedOffset{Queue: c, Offset: 1})
	change.Forget("forgotten", c, 0)
	change.Forget("billing", a, 1)
	change.Commit("all", CommittedOffset{Queue: c, Offset: 1})
	change.ForgetAll("all")
	do(change.proposal(), NewChange(2).proposal())

	do(state.Propose(&state.Trim{
		Starts: []state.NewStart{
			{Queue: a, Start: 2, Bytes: 400}, {Queue: b, Start: 1000}, {Queue: a, Start: 1}, {Queue: testQueue(9, 0)},
		},
	}))
	do(state.Propose(&state.ExpireProducers{Before: start + 100}))
	do(appendOf(state.Append{Queue: a, Batch: batch(1, &message.Producer{ID: 10, Sequence: 6})}))
	do(state.Propose(&state.DeleteQueues{Queues: []message.Queue{c, testQueue(9, 0)}}))
	do(state.Propose(&state.OpenQueues{Queues: []message.Queue{c, a}}))
	do(raftlog.Command{Kind: state.KindOpenQueues, Version: state.Version, Body: []byte{1}},
		raftlog.Command{Kind: state.KindOpenQueues, Version: 2},
		raftlog.Command{Kind: 99, Version: state.Version})
	return steps
}

// leaseSteps covers the lease commands and most state transitions of a record.
func leaseSteps(*script) (steps []goldenStep) {
	const start = 1_700_000_000_000
	now := int64(start)
	do := func(commands ...state.Command) {
		step := goldenStep{time: now}
		for _, c := range commands {
			step.commands = append(step.commands, state.Propose(c))
		}
		steps = append(steps, step)
	}
	a, dead := testQueue(1, 0), testQueue(2, 0)
	batch := message.Build(make([]message.Record, 9), message.BuildOptions{})
	acquire := func(holder uint64, from, to message.Offset, c state.Acquire) state.Command {
		c.Group, c.Queue, c.Holder, c.For, c.MaxDeliveries, c.Limit, c.From, c.To = "g", a, holder, 1000, 2, 6, from, to
		return &c
	}
	settle := func(items ...state.Acknowledgement) state.Command {
		return &state.Acknowledge{Group: "g", Queue: a, Items: items}
	}
	run := func(first message.Offset, count uint32) []state.OffsetRun {
		return []state.OffsetRun{{First: first, Count: count}}
	}
	do(&state.OpenQueues{Queues: []message.Queue{a, dead}}, &state.Append{Queue: a, Batch: batch},
		settle(state.Acknowledgement{Do: state.Accept}))
	do(acquire(7, 1, 6, state.Acquire{New: run(1, 4)}), acquire(8, 1, 6, state.Acquire{New: run(1, 4)}),
		acquire(8, 6, 9, state.Acquire{New: run(6, 3)}))
	do(settle(state.Acknowledgement{Offset: 1, Holder: 7, Do: state.Accept}, state.Acknowledgement{Offset: 1, Holder: 7,
		Do: state.Accept}, state.Acknowledgement{Offset: 2, Holder: 8, Do: state.Accept},
		state.Acknowledgement{Offset: 2, Holder: 7, Do: state.Release}, state.Acknowledgement{Offset: 3, Holder: 7,
			Do: state.Extend, For: 5000}, state.Acknowledgement{Offset: 4, Holder: 7, Do: state.Reject}))
	do(acquire(9, 0, 0, state.Acquire{Again: run(2, 3), Attempt: 5}),
		acquire(10, 0, 0, state.Acquire{Again: run(2, 3), Attempt: 5}), acquire(11, 0, 0,
			state.Acquire{Again: run(2, 3), Ordered: true}))
	now += 2000
	do(acquire(12, 0, 0, state.Acquire{Again: run(2, 1), Gone: run(3, 1)}), &state.MoveLeased{
		Group: "g", Queue: a, Offset: 4, Append: state.Append{Queue: dead, Batch: batchOf(1, "dead")},
	},
		&state.MoveLeased{
			Group: "g", Queue: a, Offset: 4, Append: state.Append{Queue: dead, Batch: batchOf(1, "dead")},
		})
	do(&state.SeekLeases{Group: "g", Queue: a, Mode: state.Advance, To: 3},
		acquire(13, 6, 8, state.Acquire{New: run(6, 2)}), &state.Trim{Starts: []state.NewStart{{Queue: a, Start: 7}}},
		acquire(14, 8, 9, state.Acquire{}))
	do(&state.SeekLeases{Group: "none", Queue: a, Mode: state.Restart}, &state.CommitOffsets{Commits: []state.Commit{
		{Group: "g", Queue: a, Offset: 5, Metadata: state.LeaseMetadata, FromLeases: true},
		{Group: "g", Queue: a, Offset: 4, Metadata: state.LeaseMetadata},
		{Group: "g", Queue: a, Offset: 6, Metadata: state.LeaseMetadata, FromLeases: true},
		{Group: "g", Queue: a, Offset: 4, Rewind: true},
		{Group: "g", Queue: a, Offset: 6, Metadata: state.LeaseMetadata, FromLeases: true},
	}})
	// Ordered per message group: the second acquisition would overtake the first, and the third makes that record wait.
	inOrder := func(holder uint64, from message.Offset, keys ...state.NewKey) state.Command {
		return &state.Acquire{Group: "fifo", Queue: a, Holder: holder, For: 1000, MaxDeliveries: 2, Limit: 6,
			Ordered: true, From: from, To: from + message.Offset(len(keys)),
			New: run(from, uint32(len(keys))), Keys: keys}
	}
	do(inOrder(15, 7, state.NewKey{Key: 1}), inOrder(16, 8, state.NewKey{Key: 1}, state.NewKey{Key: 2}),
		inOrder(17, 8, state.NewKey{Key: 1, Waits: true}, state.NewKey{Key: 2}))
	return steps
}

// transactionSteps covers the commands of Kafka transactions: accepted cases and every kind of rejection.
func transactionSteps(*script) (steps []goldenStep) {
	const start = 1_700_000_000_000
	do := func(commands ...state.Command) {
		step := goldenStep{time: start + 10*int64(len(steps))}
		for _, c := range commands {
			step.commands = append(step.commands, state.Propose(c))
		}
		steps = append(steps, step)
	}
	batch := func(id int64, epoch int16, sequence int32, transactional bool) message.Batch {
		return message.Build([]message.Record{
			{Timestamp: start, Value: []byte("a")}, {Timestamp: start, Value: []byte("b")},
		},
			message.BuildOptions{
				Producer: &message.Producer{ID: id, Epoch: epoch, Sequence: sequence}, Transactional: transactional,
			})
	}
	a, b := testQueue(1, 0), testQueue(1, 1)
	plain := func(id int64, epoch int16, sequence int32, transactional bool) state.Command {
		return &state.Append{Queue: a, Batch: batch(id, epoch, sequence, transactional)}
	}
	begin := func(checkedAt uint64, strict bool, id int64, epoch int16, sequence int32) state.Command {
		return &state.BeginTransaction{
			Verification: state.Verification{CheckedAt: checkedAt, Strict: strict},
			Append:       state.Append{Queue: a, Batch: batch(id, epoch, sequence, true)},
		}
	}
	end := func(e TransactionEnd, begun ...message.Offset) state.Command {
		c := state.EndTransaction{
			Term: 1, ProducerID: e.ProducerID, ProducerEpoch: e.ProducerEpoch, CoordinatorEpoch: e.CoordinatorEpoch,
			Commit: e.Commit, Bumped: e.Bumped,
		}
		for i, at := range begun {
			marker := state.Append{
				Queue: []message.Queue{a, b, testQueue(9, 0)}[i], HasTag: true, Keyless: true,
				Batch: markerBatch(&e, start),
			}
			c.Queues = append(c.Queues, state.EndedQueue{Begun: at, Marker: marker})
		}
		return &c
	}
	do(&state.OpenQueues{Queues: []message.Queue{a, b}})
	// not verified
	do(plain(7, 0, 0, true))
	// the last is not transactional
	do(begin(3, false, 7, 0, 0), plain(7, 0, 2, true), plain(7, 0, 4, false))
	// the first does not start at sequence 0
	do(begin(4, true, 8, 0, 5), begin(4, true, 8, 0, 0), plain(9, 0, 0, false))
	// stale: the transaction has begun
	do(end(TransactionEnd{7, 0, 5, true, false}, -1))
	// one queue does not exist
	do(end(TransactionEnd{7, 0, 5, true, false}, 0, -1, -1))
	// again, and by an older coordinator
	do(end(TransactionEnd{7, 0, 5, true, false}, -1, -1), end(TransactionEnd{7, 0, 4, true, false}, -1))
	// not bumped, bumped
	do(end(TransactionEnd{8, 0, 5, false, true}, 4), end(TransactionEnd{8, 1, 5, false, true}, 4))
	// a duplicate
	do(begin(8, false, 8, 0, 2), begin(8, false, 8, 1, 0), begin(9, false, 8, 1, 0), plain(7, 0, 0, true))
	do(begin(10, false, 7, 0, 4), begin(10, false, 10, 0, 0))
	do(end(TransactionEnd{10, 2, 6, false, false}, 14))
	late := end(TransactionEnd{7, 0, 5, true, false}, 12).(*state.EndTransaction)
	late.Term = 9
	do(late) // in another term
	do(&state.ExpireProducers{Before: start + 1000})
	return steps
}

// repairSteps covers the command that only an offline repair writes: it consumes positions and changes nothing else.
func repairSteps(*script) []goldenStep {
	q := testQueue(1, 0)
	batch := message.Build(make([]message.Record, 2), message.BuildOptions{})
	return []goldenStep{{time: 1_700_000_000_000, commands: []raftlog.Command{
		state.Propose(&state.OpenQueues{Queues: []message.Queue{q}}),
		state.Propose(&state.Skip{Records: 3}),
		state.Propose(&state.Append{Queue: q, Batch: batch}),
	}}}
}
