package state

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
)

var (
	q1 = message.Queue{Topic: message.TopicID{1, 2, 3}, Number: 4}
	q2 = message.Queue{Topic: message.TopicID{0xff, 15: 9}, Number: -1}
)

// appendOf returns an Append with the given number of records.
func appendOf(records int, attributes []byte) Append {
	list := make([]message.Record, records)
	for i := range list {
		list[i] = message.Record{Timestamp: 5, Value: []byte("v")}
	}
	return Append{
		Queue: q1, Tag: -7, HasTag: true, LogAppendTime: true, Keyless: attributes == nil, Attributes: attributes,
		Batch: message.Build(list, message.BuildOptions{}),
	}
}

// scheduleOf returns a Schedule with one batch per record count, including the fields that decode sets.
func scheduleOf(counts ...int) *Schedule {
	c := &Schedule{}
	offset := uint32(ScheduleHead(len(counts)))
	for i, n := range counts {
		a := appendOf(n, []byte("attributes"))
		c.Parts = append(c.Parts,
			ScheduledPart{Due: int64(i) * 1000, IDHash: uint32(i), Append: a, Offset: offset, Size: uint32(a.Bytes())})
		offset += uint32(a.Bytes())
	}
	return c
}

func prepareOf(attributes []byte) *Prepare {
	return &Prepare{
		Group: "producers", Immunity: 6000, Limit: 10, Append: appendOf(1, attributes),
		Offset: uint32(PrepareBytes("producers")),
	}
}

func fireOf() *Fire {
	return &Fire{
		From: HiddenKey{Due: 5, At: 7 << 20}, UpTo: HiddenKey{Due: 9, At: 8 << 20},
		Queues: []QueueID{{q1, 1}, {q2, 4}},
		Batches: []HiddenBatch{
			{Due: 5, At: 9 << 20, Queue: 1, Count: 1, Size: 100, Tag: -5, HasTag: true},
			{Due: 9, At: 8 << 20, Count: 3, Size: 1},
		},
	}
}

func decideOf() *Decide {
	return &Decide{Outcome: OutcomeDiscard, Queues: []QueueID{{q1, 7}, {q2, 8}}, Batches: []HiddenBatch{
		{Due: PreparedDue, At: 5 << 20, Queue: 1, Count: 2, Size: 100, Tag: -1, HasTag: true},
		{Due: PreparedDue, At: 6 << 20, Count: 1, Size: 1},
	}}
}

func coordinateOf() *Coordinate {
	return &Coordinate{Term: 7, Steps: []Step{
		{Kind: StepPut, Name: "key", Value: []byte("value")},
		{Kind: StepDelete, Name: ""},
		{Kind: StepCommit, Name: "g", Queue: q1, Offset: 1, LeaderEpoch: -1, Expires: -1, Metadata: "m"},
		{Kind: StepForget, Name: "g", Queue: q2, Time: 5},
		{Kind: StepForgetAll, Name: "g"},
	}}
}

func endOf(commit, bumped bool, queues ...message.Queue) *EndTransaction {
	c := &EndTransaction{Term: 2, ProducerID: 7, ProducerEpoch: 3, CoordinatorEpoch: 5, Commit: commit, Bumped: bumped}
	for i, q := range queues {
		c.Queues = append(c.Queues,
			EndedQueue{Begun: message.Offset(i - 1), Marker: Append{Queue: q, Batch: appendOf(1, nil).Batch}})
	}
	return c
}

func acquireOf() *Acquire {
	return &Acquire{
		Group: "g", Queue: q1, Holder: 7, For: 60_000, Attempt: 9, Ordered: true, MaxDeliveries: 16, Limit: 100,
		Again: []OffsetRun{{3, 1}, {5, 2}}, Gone: []OffsetRun{{4, 1}},
		From: 10, To: 20, New: []OffsetRun{{10, 4}, {15, 5}},
		Keys: append(make([]NewKey, 7), NewKey{Key: 3, Waits: true}, NewKey{Key: 4}),
	}
}

func moveLeasedOf(attributes []byte) *MoveLeased {
	return &MoveLeased{Group: "g", Queue: q2, Offset: 5, Append: appendOf(1, attributes)}
}

func rangeOf(from, to message.Offset) tiered.Range {
	return tiered.Range{From: from, To: to, Span: uint32(to - from), Bytes: 100, TableBytes: 60, Object: "a/b"}
}

// samples are commands of every kind.
func samples() []Command {
	with, without := appendOf(1, []byte("attributes")), appendOf(2, nil)
	queues := []message.Queue{q1, q2}
	return []Command{
		&with, &without, &OpenQueues{Queues: queues}, &DeleteQueues{Queues: queues},
		&Trim{Starts: []NewStart{{q1, 5, 1000}, {q2, 1 << 60, 0}}},
		&CommitOffsets{Commits: []Commit{
			{"a", q1, 1, -1, false, "", false}, {"a", q2, 1 << 40, 7, true, "meta", false},
			{"", q1, 0, 0, false, "\x00", false}, {"a", q1, 2, 2, false, "", true},
		}},
		&DeleteOffsets{Group: "group", All: true}, &DeleteOffsets{Queues: queues},
		&ChangeSlots{Action: CloseSlots, Count: 64, Slots: []SlotEpoch{{0, 1}, {63, 9}}, Floor: 7, State: []byte("s")},
		&ExpireProducers{Before: -5}, coordinateOf(), scheduleOf(1), scheduleOf(1, 3, 2), fireOf(),
		&Recall{Deliver: true, Queues: fireOf().Queues, Batches: fireOf().Batches},
		&Once{Key: "a key", Note: []byte("note"), Inner: &with}, &Once{Key: "k", Note: []byte{}, Inner: scheduleOf(1)},
		prepareOf(nil), prepareOf([]byte("attributes")), decideOf(),
		&CheckPrepared{Positions: []message.Position{5 << 20, 7<<20 | 3}},
		&BeginTransaction{Verification{CheckedAt: 77, Strict: true}, with},
		&BeginTransaction{Verification{CheckedAt: 1}, without},
		endOf(true, false, q1), endOf(false, true, q1, q2),
		acquireOf(), &Acquire{Queue: q2, Holder: 1}, moveLeasedOf(nil), moveLeasedOf([]byte("attributes")),
		&SeekLeases{Group: "g", Queue: q1, Mode: Restart, To: 5},
		&Acknowledge{Group: "g", Queue: q1, Items: []Acknowledgement{{5, 7, Accept, 0}, {6, 7, Extend, 1000}}},
		&RecordObject{Term: 3, Ranges: []UploadedRange{{7, tiered.Placed{Queue: q1, Range: rangeOf(5, 9)}}}},
		&Evict{Starts: []NewStart{{q1, 5, 1000}}}, &DiscardRemote{Queues: queues},
		&ReplaceRanges{RecordObject{Term: 3, Ranges: []UploadedRange{{7, tiered.Placed{Range: rangeOf(5, 9)}}}}, "old"},
		&AdoptRanges{Queue: q1, Ranges: []tiered.Range{rangeOf(0, 5), rangeOf(5, 9)}},
		&Mirror{Append{Queue: q1, Batch: with.Batch, Attributes: with.Attributes, Origin: &Origin{
			Generation: 2, Base: 9, Span: with.Batch.Span(), Begun: 3, Commit: true, Time: 5, Epoch: -1, Prepared: true,
		}}},
		&ControlMirror{Do: RestartMirror, Queue: q1, Generation: 2, End: 4, Start: 8},
		&ChangeMove{
			Queue: q1, From: QueueMove{Sealed, 3, 4}, To: QueueMove{Departed, 3, 4}, Records: []string{"key"},
			Epochs: []EpochStart{{Epoch: 2, Start: 7}},
		},
		&InstallState{
			Queue: q1, Attempt: 4, Records: []records.Record{{Key: "key", Value: []byte("value")}},
			Groups: []MovedGroup{{"g", 9, 1, 2, 3, []MovedLease{{8, Lease{Until: 5, Count: 2, Rejected: true}}}}},
		},
		&CopyScheduled{*scheduleOf(1)}, &CopyPrepared{*prepareOf(nil)},
		&Skip{Records: 3},
	}
}

func whole(c Command) []byte {
	head, body := encode(c)
	return append(bytes.Clone(head), body...)
}

// TestCommandsRoundTrip decodes each command from one part, from two parts, and truncated.
func TestCommandsRoundTrip(t *testing.T) {
	kinds := map[uint8]bool{}
	for _, c := range samples() {
		kinds[c.Kind()] = true
		name := fmt.Sprintf("%T", c)
		head, _ := encode(c)
		b := whole(c)
		for _, cut := range []int{len(head), len(b)} {
			if got, err := decode(c.Kind(), Version, b[:cut], b[cut:]); err != nil || !reflect.DeepEqual(got, c) {
				t.Errorf("%s, cut at %d: %+v, %v, want %+v", name, cut, got, err, c)
			}
		}
		if _, err := decode(c.Kind(), Version+1, b, nil); !errors.Is(err, ErrUndecodable) {
			t.Errorf("%s of another version: %v", name, err)
		}
		if _, coordinate := c.(*Coordinate); coordinate || c.Kind() == KindCommitOffsets {
			continue // may validly end after any element
		}
		if slices.Contains([]uint8{KindAppend, KindPrepare, KindOnce, KindBeginTransaction, KindMoveLeased}, c.Kind()) {
			continue // ends with a batch, which has its own length
		}
		if c.Kind() == KindMirror || c.Kind() == KindCopyPrepared {
			continue // also ends with a batch
		}
		if c.Kind() == KindSkip {
			continue // doubles as padding of any length
		}
		for n := range b {
			if _, err := decode(c.Kind(), Version, b[:n], nil); err == nil {
				t.Errorf("%s: %d of %d bytes pass", name, n, len(b))
			}
		}
	}
	for kind := range commands {
		if commands[kind].make != nil && !kinds[uint8(kind)] {
			t.Errorf("no sample of kind %d", kind)
		}
	}
}

// TestHeadsAreChecked flips each bit of the header before a batch.
func TestHeadsAreChecked(t *testing.T) {
	flip := func(name string, b []byte, n int, read func([]byte) error) {
		for i := range n * 8 {
			flipped := bytes.Clone(b)
			flipped[i/8] ^= 1 << (i % 8)
			if read(flipped) == nil {
				t.Errorf("%s: flipped bit %d of the header was not detected", name, i)
			}
		}
	}
	for _, attributes := range [][]byte{nil, []byte("attributes")} {
		a := appendOf(1, attributes)
		flip("append", whole(&a), len(a.Head()), func(b []byte) error { _, err := ReadAppend(b); return err })
		p := prepareOf(attributes)
		flip("prepare", whole(p), int(p.Offset), func(b []byte) error { return new(Prepare).decode(b, nil) })
		if got, err := ReadAppend(whole(p)[p.Offset:]); err != nil || !reflect.DeepEqual(got, p.Append) {
			t.Errorf("the append in a prepare: %+v, %v, want %+v", got, err, p.Append)
		}
	}
	for _, v := range []Verification{{CheckedAt: 77}, {CheckedAt: 77, Strict: true}, {Strict: true, Term: 7}} {
		begin, read := &BeginTransaction{v, appendOf(1, nil)}, &BeginTransaction{}
		flip("begin", whole(begin), BeginHead, func(b []byte) error { return new(BeginTransaction).decode(b, nil) })
		if err := read.decode(whole(begin), nil); err != nil || read.Verification != v {
			t.Errorf("%+v was written, and %+v read, %v", v, read.Verification, err)
		}
	}
	end := endOf(true, false, q1, q2)
	flip("end", whole(end), int(end.offset(0, 0)), func(b []byte) error { return new(EndTransaction).decode(b, nil) })
	for _, c := range []*Schedule{scheduleOf(1), scheduleOf(1, 3, 2)} {
		b := whole(c)
		flip("schedule", b, ScheduleHead(len(c.Parts)), func(b []byte) error { return new(Schedule).decode(b, nil) })
		for i := range c.Parts {
			p := &c.Parts[i]
			if got, err := ReadAppend(b[p.Offset : p.Offset+p.Size]); err != nil || !reflect.DeepEqual(got, p.Append) {
				t.Errorf("part %d: %+v, %v", i, got, err)
			}
		}
	}
}

// TestImpossibleCommands checks that commands that no proposer would create fail to decode.
func TestImpossibleCommands(t *testing.T) {
	fire := func(spoil func(*Fire)) Command {
		c := fireOf()
		spoil(c)
		return c
	}
	decide := func(spoil func(*HiddenBatch)) Command {
		c := decideOf()
		spoil(&c.Batches[0])
		return c
	}
	twoQueues := scheduleOf(1, 1)
	twoQueues.Parts[1].Append.Queue = q2
	a := appendOf(1, nil)
	for name, c := range map[string]Command{
		"no parts": &Schedule{}, "two queues": twoQueues,
		"at the floor":            fire(func(c *Fire) { c.Batches[0].At = 7 << 20 }),
		"beyond the end":          fire(func(c *Fire) { c.Batches[1].At++ }),
		"out of order":            fire(func(c *Fire) { slices.Reverse(c.Batches) }),
		"backwards":               fire(func(c *Fire) { c.Batches, c.UpTo.Due = nil, 4 }),
		"unknown queue":           fire(func(c *Fire) { c.Batches[1].Queue = 2 }),
		"no records":              fire(func(c *Fire) { c.Batches[1].Count = 0 }),
		"no bytes":                fire(func(c *Fire) { c.Batches[1].Size = 0 }),
		"too many bytes":          fire(func(c *Fire) { c.Batches[1].Size = index.MaxSize + 1 }),
		"a batch twice":           fire(func(c *Fire) { c.Batches[1] = c.Batches[0] }),
		"a due time":              decide(func(b *HiddenBatch) { b.Due = 5 }),
		"no position":             decide(func(b *HiddenBatch) { b.At = 1 << 63 }),
		"decided, no queue":       decide(func(b *HiddenBatch) { b.Queue = 2 }),
		"decided, no records":     decide(func(b *HiddenBatch) { b.Count = 0 }),
		"an empty value":          &Coordinate{Steps: []Step{{Kind: StepPut, Name: "empty"}}},
		"step 0":                  &Coordinate{Steps: []Step{{Kind: 0}}},
		"step 6":                  &Coordinate{Steps: []Step{{Kind: 6}}},
		"no key":                  &Once{Inner: &a},
		"a long key":              &Once{Key: string(make([]byte, MaxOnceKey+1)), Inner: &a},
		"a long note":             &Once{Key: "k", Note: make([]byte, MaxOnceNote+1), Inner: &a},
		"once a fire":             &Once{Key: "k", Inner: fireOf()},
		"leased without a holder": &Acquire{Queue: q1},
		"leased out of order":     &Acquire{Queue: q1, Holder: 1, To: 9, New: []OffsetRun{{5, 1}, {4, 1}}},
		"leased past the end":     &Acquire{Queue: q1, Holder: 1, To: 5, New: []OffsetRun{{5, 1}}},
		"no offsets":              &Acquire{Queue: q1, Holder: 1, Again: []OffsetRun{{5, 0}}},
		"too many offsets": &Acquire{
			Queue: q1, Holder: 1, Again: []OffsetRun{{5, MaxAcquired}}, Gone: []OffsetRun{{5, 1}},
		},
		"no verdict":     &Acknowledge{Queue: q1, Items: []Acknowledgement{{5, 7, 0, 0}}},
		"placed nowhere": &SeekLeases{Queue: q1},
	} {
		if _, err := decode(c.Kind(), Version, nil, whole(c)); !errors.Is(err, ErrUndecodable) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestTruncatedCoordinate truncates a command at every byte. Only step boundaries are valid.
func TestTruncatedCoordinate(t *testing.T) {
	c := coordinateOf()
	b := AppendTerm(nil, c.Term)
	ends := map[int]bool{len(b): true}
	for i := range c.Steps {
		b = AppendStep(b, &c.Steps[i])
		ends[len(b)] = true
	}
	for n := range b {
		if _, err := DecodeCoordinate(b[:n]); (err == nil) != ends[n] {
			t.Errorf("%d of %d bytes: %v", n, len(b), err)
		}
	}
}

// FuzzCommands checks that decoding never panics, and accepts only the canonical encoding where one exists.
func FuzzCommands(f *testing.F) {
	for _, c := range samples() {
		f.Add(c.Kind(), whole(c))
	}
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		_, _ = Describe(kind, Version, b, nil, true)
		c, err := decode(kind, Version, b, nil)
		if err != nil {
			return
		}
		again, b := whole(c), bytes.Clone(b)
		sameAppend := func(at int) { // hints may be unknown, and only ReadAppend checks the CRC
			copy(again[at+22:at+24], b[at+22:at+24])
			copy(again[at+32:at+36], b[at+32:at+36])
		}
		switch c := c.(type) {
		case *CommitOffsets, *DeleteOffsets:
			return
		case *Append:
			sameAppend(0)
		case *Prepare:
			sameAppend(int(c.Offset))
		case *Schedule:
			n := ScheduleHead(len(c.Parts))
			again, b = again[:n], b[:n]
		case *Once:
			again, b = again[:c.Bytes()], b[:c.Bytes()]
		case *MoveLeased:
			sameAppend(c.Bytes())
		}
		if !bytes.Equal(again, b) {
			t.Fatalf("kind %d: %x became %x", kind, b, again)
		}
	})
}

// FuzzRecords checks that checkpoint records round-trip.
func FuzzRecords(f *testing.F) {
	s := New(Faults{})
	for i := range int32(7) {
		_, _ = s.Producers.offer(ProducerKey{1, 1}, sent(0, i, 1), int64(i), 3, uint64(i))
	}
	s.Offsets.commit(OffsetKey{"g", q1}, Offset{Offset: 1, LeaderEpoch: 2, Time: 3, Expires: -1, Metadata: "meta"},
		false)
	s.Queues.add(q1, Queue{ID: 1, End: 5, MaxTime: -1})
	s.Prepared.prepare(5<<20, PreparedMessage{Key: q1, Queue: 1, Group: "g", Count: 1, Size: 1}, 9)
	s.Rejected.add(5 << 20)
	s.Scheduled.recall(HiddenKey{Due: 5})
	s.Leases.set(&s.LeasedQueues.add(OffsetKey{"g", q1}, LeasedQueue{ID: 2, Next: 9}).value, 5,
		Lease{Until: 7, Since: 6, Holder: 3, Count: 2, Rejected: true})
	s.Freeze()
	if err := s.Write(noLock{}, func(key, value []byte) error { f.Add(key, value); return nil }); err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		_, _, _ = DescribeRecord(key, value)
		s := New(Faults{})
		if known, err := s.Restore(key, value); !known || err != nil {
			return
		}
		s.Restored()
		s.touchAll()
		s.Freeze()
		if err := s.Write(noLock{}, func(k, v []byte) error {
			if bytes.Equal(k, key) && !bytes.Equal(v, value) && k[0] != 'T' {
				t.Fatalf("%x: %x became %x", key, value, v)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	})
}

type noLock struct{}

func (noLock) Lock()   {}
func (noLock) Unlock() {}
