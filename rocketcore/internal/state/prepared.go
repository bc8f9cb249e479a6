package state

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// PreparedMessage is a transactional message that waits for its producer's decision.
type PreparedMessage struct {
	Key        message.Queue // target queue
	Queue      uint64        // the queue's ID
	Group      string        // producer group
	Number     int64         // sequence number in the shard, from 0
	Prepared   int64         // log time at which it was stored, ms
	FirstCheck int64         // log time of the earliest status check, ms
	Checks     int           // number of status checks so far
	Checked    int64         // log time of the last check, ms; 0 if there was none
	Count      uint32        // records
	Size       uint32        // of the append command, bytes
	Tag        int32
	HasTag     bool
}

// Due returns the log time of the next status check. interval is the time between checks, in ms.
func (p *PreparedMessage) Due(interval int64) int64 {
	if p.Checks == 0 {
		return p.FirstCheck
	}
	return p.Checked + interval
}

// PreparedMessages is the table of undecided transactional messages and the latest decisions.
type PreparedMessages struct {
	table[message.Position, preparedRow]
	stored, decided uint64 // totals
	groups          map[string]*preparedGroup
	decisions       chain // oldest first
	remembered      int   // length of decisions
}

// preparedRow is an undecided message or a decision.
type preparedRow struct {
	waits    *PreparedMessage // nil once decided
	sequence uint64           // of the decision
	outcome  Outcome          // of the decision
}

// preparedGroup interns the name of a producer group for all its undecided messages.
type preparedGroup struct {
	name     string
	messages int
}

// rememberedDecisions is the number of decisions retained, so that a repeated decision gets the original result. It is
// part of the replicated semantics: all replicas must evict at the same point.
const rememberedDecisions = 4096

// Checkpoint encodings of a message's record.
const (
	formWaits   = 1
	formDecided = 2

	waitsBytes = 1 + 20 + 8 + 8 + 8 + 8 + 4 + 8 + 4 + 4 + 4 + 1 // and the group's name

	preparedVersion = 1
)

func newPrepared() PreparedMessages {
	return PreparedMessages{groups: map[string]*preparedGroup{},
		table: newTable(rowCodec[message.Position, preparedRow]{
			kind: 'h', key: positionKey, value: encodeRow(waitsBytes, (*preparedRow).fields),
			parse: parseRow(parsePositionKey, (*preparedRow).fields), describe: describePrepared,
		})}
}

func parsePositionKey(key []byte) (message.Position, error) {
	if len(key) != 8 || key[0] > 0x7f {
		return 0, ErrRecord
	}
	return message.Position(binary.BigEndian.Uint64(key)), nil
}

func (m *preparedRow) fields(f *fields.Codec) {
	form := uint8(formDecided)
	if m.waits != nil {
		form = formWaits
	}
	fields.Int8(f, &form)
	if form != formWaits {
		fields.Int64(f, &m.sequence)
		fields.Int8(f, &m.outcome)
		f.Require(form == formDecided && m.outcome.known())
		return
	}
	if f.Decoding() {
		m.waits = &PreparedMessage{}
	}
	p := m.waits
	p.Key.Fields(f)
	fields.Int64(f, &p.Queue)
	fields.Int64(f, &p.Number, &p.Prepared, &p.FirstCheck)
	fields.Int32(f, &p.Checks)
	fields.Int64(f, &p.Checked)
	fields.Int32(f, &p.Count, &p.Size)
	fields.Int32(f, &p.Tag)
	f.Flags(1, &p.HasTag)
	f.Tail(&p.Group)
	f.Require(p.Number >= 0 && p.Count > 0 && p.Count <= message.MaxOrdinal && p.Size > 0)
}

func describePrepared(at message.Position, m *preparedRow) Description {
	d := Description{Name: "half", Fields: []Field{{"position", at.String()}, {"outcome", m.outcome.String()}}}
	if p := m.waits; p != nil {
		d.Fields = append(append(d.Fields, queueFields(p.Key)...), Field{"queue-id", p.Queue}, Field{"group", p.Group},
			Field{"number", p.Number}, Field{"prepared", p.Prepared}, Field{"first-check", p.FirstCheck},
			Field{"checks", p.Checks},
			Field{"checked", p.Checked}, Field{"records", p.Count}, Field{"bytes", p.Size}, Field{"has-tag", p.HasTag},
			Field{"tag-hash", p.Tag})
	}
	return d
}

func (t *PreparedMessages) hasMeta() bool { return t.stored > 0 }

func (t *PreparedMessages) metaFields(f *fields.Codec) {
	f.Version(preparedVersion)
	fields.Int64(f, &t.stored, &t.decided)
}

func (t *PreparedMessages) describeMeta() Description {
	return Description{Name: "halves", Fields: []Field{{"prepared", t.stored}, {"decided", t.decided}}}
}

// restored counts the messages of each group and orders the decisions.
func (t *PreparedMessages) restored() {
	var decisions []*row[message.Position, preparedRow]
	for _, rowID := range t.rowIDs {
		if r := t.at(rowID); r.value.waits == nil {
			decisions = append(decisions, r)
		} else {
			r.value.waits.Group = t.hold(r.value.waits.Group)
		}
	}
	slices.SortFunc(decisions, func(a, b *row[message.Position, preparedRow]) int {
		return cmp.Compare(a.value.sequence, b.value.sequence)
	})
	for _, r := range decisions {
		t.link(&t.decisions, r)
	}
	t.remembered = len(decisions)
}

// Len returns the number of undecided transactional messages.
func (t *PreparedMessages) Len() int { return t.table.Len() - t.remembered }

// LenOf returns the number of a producer group's undecided messages.
func (t *PreparedMessages) LenOf(group string) int {
	if g := t.groups[group]; g != nil {
		return g.messages
	}
	return 0
}

// Counts returns the total numbers of transactional messages stored and decided.
func (t *PreparedMessages) Counts() (stored, decided uint64) { return t.stored, t.decided }

// prepare adds a message stored at a position, unless limit messages are undecided. It assigns and returns the
// message's number.
func (t *PreparedMessages) prepare(at message.Position, p PreparedMessage, limit int) (int64, bool) {
	if t.Len() >= limit {
		return 0, false
	}
	p.Number = int64(t.stored)
	t.stored++
	p.Group = t.hold(p.Group)
	t.add(at, preparedRow{waits: &p})
	return p.Number, true
}

// hold counts another message of a group and returns the interned group name.
func (t *PreparedMessages) hold(name string) string {
	g := t.groups[name]
	if g == nil {
		g = &preparedGroup{name: strings.Clone(name)} // do not retain the command's memory
		t.groups[g.name] = g
	}
	g.messages++
	return g.name
}

func (t *PreparedMessages) unhold(name string) {
	if g := t.groups[name]; g.messages == 1 {
		delete(t.groups, name)
	} else {
		g.messages--
	}
}

// Get returns an undecided message.
func (t *PreparedMessages) Get(at message.Position) (PreparedMessage, bool) {
	if m := t.get(at); m != nil && m.waits != nil {
		return *m.waits, true
	}
	return PreparedMessage{}, false
}

// Outcome returns the recorded decision about a message, or Undecided.
func (t *PreparedMessages) Outcome(at message.Position) Outcome {
	if m := t.get(at); m != nil {
		return m.outcome
	}
	return Undecided
}

// verdict returns the error for a decision about a message that is not undecided.
func (t *PreparedMessages) verdict(at message.Position) error {
	if before := t.Outcome(at); before != Undecided {
		return &DecidedError{at, before}
	}
	return ErrNotPrepared
}

// decide records the decision about a message, or returns false if the message is not undecided. The decision replaces
// the message in the table, and the oldest decision is evicted if there are too many.
func (t *PreparedMessages) decide(at message.Position, o Outcome) bool {
	r := t.row(at)
	if r == nil || r.value.waits == nil {
		return false
	}
	t.touch(r)
	t.unhold(r.value.waits.Group)
	r.value = preparedRow{sequence: t.decided, outcome: o}
	t.decided++
	t.remembered++
	t.link(&t.decisions, r)
	for t.remembered > rememberedDecisions {
		oldest := t.first(&t.decisions)
		t.unlink(&t.decisions, oldest)
		t.remove(oldest.key)
		t.remembered--
	}
	return true
}

// check counts a status check at log time now and returns the check count, or 0 if the message is not undecided.
func (t *PreparedMessages) check(at message.Position, now int64) int {
	r := t.row(at)
	if r == nil || r.value.waits == nil {
		return 0
	}
	t.touch(r)
	r.value.waits.Checks++
	r.value.waits.Checked = now
	return r.value.waits.Checks
}

// deleteQueues removes the messages of deleted queues.
func (t *PreparedMessages) deleteQueues(gone map[uint64]bool) {
	for at, m := range t.all() {
		if m.waits != nil && gone[m.waits.Queue] {
			t.unhold(m.waits.Group)
			t.remove(at)
		}
	}
}

// Due lists up to limit messages whose next check is due at log time now, oldest first. interval is the time between
// checks, in ms. oldest is the log time of the oldest undecided message, or 0 if there is none. It scans all messages.
func (t *PreparedMessages) Due(now, interval int64, limit int) (due []message.Position, oldest int64) {
	for at, m := range t.all() {
		if m.waits == nil {
			continue
		}
		if m.waits.Due(interval) <= now {
			due = append(due, at)
		}
		if oldest == 0 || m.waits.Prepared < oldest {
			oldest = m.waits.Prepared
		}
	}
	slices.Sort(due)
	return due[:min(len(due), limit)], oldest
}

// All yields the undecided messages in the order in which they were stored.
func (t *PreparedMessages) All() iter.Seq2[message.Position, PreparedMessage] {
	return func(yield func(message.Position, PreparedMessage) bool) {
		var order []message.Position
		for at, m := range t.all() {
			if m.waits != nil {
				order = append(order, at)
			}
		}
		slices.Sort(order)
		for _, at := range order {
			if !yield(at, *t.get(at).waits) {
				return
			}
		}
	}
}

// WaitsWithin returns an undecided message stored in the log entries first to last, if there is one.
func (t *PreparedMessages) WaitsWithin(first, last uint64) (message.Position, bool) {
	for at, m := range t.all() {
		if i := at.Index(); m.waits != nil && i >= first && i <= last {
			return at, true
		}
	}
	return 0, false
}
