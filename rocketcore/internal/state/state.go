package state

import (
	"math/bits"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// State is what follows from applying the log's entries in order.
//
// The same entries give the same state on every replica, but for what depends on how the log is cut into segments: places in files, and
// what is pruned with a segment. That is not in the hash.
type State struct {
	// Applied is the last entry with commands, or the checkpoint's, and Time its log time.
	Applied uint64
	Time    int64

	hash        uint64
	NextQueue   uint64 // number of the next queue that is opened, or lent by records; numbers are never used again
	Leaderships Leaderships
	Queues      Queues
	Producers   Producers
	Offsets     Offsets
	Records     Records
	Numbers     Numbers
	Scheduled   Scheduled
	Prepared    PreparedMessages
	Refused     Refused

	LeasedQueues LeasedQueues
	Leases       Leases

	// Index is where apply describes what it stores: that of the segment which the entry lies in.
	Index *index.Memory

	kinds   []recordKind // of a checkpoint's records
	faults  Faults
	current applying
}

// Faults are deliberate ones that a simulation must detect. Nothing but the tests of test/sim sets them.
type Faults struct {
	// ForgetProducers stores every batch of an idempotent producer, also one that is stored already.
	ForgetProducers bool
	// StaleFires has leaders deliver delayed messages as if they knew nothing of what others have delivered, and takes away the check
	// that this is void.
	StaleFires bool
	// RepeatOnce stores what is to be stored once as often as it is asked for.
	RepeatOnce bool
	// EarlyTombstones has compaction take tombstones as soon as it sees them for the second time.
	EarlyTombstones bool
	// ForgetNewest has compaction lose the newest batch that it reads.
	ForgetNewest bool
	// UnstableReads has readers of committed records read on behind open transactions.
	UnstableReads bool
	// ForgetAborted has the index call aborted transactions committed.
	ForgetAborted bool
	// LendTwice lends a record to others while a member has it.
	LendTwice bool
	// ForgetAccepted has records come again that were settled.
	ForgetAccepted bool
	// Uncounted does not count how often a record is lent.
	Uncounted bool
	// DropLapsed settles a record whose lease has lapsed, instead of lending it again.
	DropLapsed bool
}

// Effects are what an entry did besides changing the state: what others have to be told, and what there is to count. None of it is state.
type Effects struct {
	// Batches, Records and Bytes got their offsets. Keyed says that some of the records may have keys by which they can be found.
	Batches, Records, Bytes int
	Keyed                   bool
	// Refused batches were not stored, those that a producer had sent before included: Duplicates.
	Refused, Duplicates int
	// Scheduled has the batches that wait for their time from now on.
	Scheduled []index.Hidden
	// Delivered batches had been scheduled; those that had fallen due are also Fired.
	Delivered, Fired, Recalled int
	// Prepared, Checks and Decided count transactional messages.
	Prepared, Checks int
	Decided          [outcomes]int
	// Committed and Aborted count the queues in which a Kafka transaction with records has ended.
	Committed, Aborted int
	// Lent counts records that members of groups were lent, LentAgain those of them that were lent before, and Accepted those that are settled.
	Lent, LentAgain, Accepted int
	// Changes are those of committed offsets and of coordinators' records, in order.
	Changes []Change
	// Watched has the numbers of queues that have changed, or are gone, and whose Watched was set. It is not set any more.
	Watched []uint64
	// Freed is how many bytes of batches are not needed any more, and MayReclaim says that a whole segment may not be.
	Freed      int64
	MayReclaim bool
}

// New returns the state of a shard in which nothing has happened yet.
func New(faults Faults) *State {
	s := &State{
		NextQueue: 1, Queues: newQueues(), Producers: newProducers(DefaultProducers), Offsets: newOffsets(), Records: newRecords(),
		Numbers:   newNumbers(),
		Scheduled: newScheduled(), Prepared: newPrepared(), Refused: newRefused(), faults: faults,
		LeasedQueues: newLeasedQueues(), Leases: newLeases(),
	}
	s.current.State = s
	s.Offsets.numbers, s.Leases.queues = &s.Numbers, &s.LeasedQueues
	s.kinds = []recordKind{
		&single{'m', s.encodeMeta, s.decodeMeta, s.describeMeta, nil}, &s.Queues, &s.Producers, &s.Offsets, &s.Records, &s.Refused,
		&single{'t', s.Scheduled.encodeMeta, s.Scheduled.decodeMeta, s.Scheduled.describeMeta, nil}, &s.Scheduled,
		&single{'N', s.Numbers.encodeLast, s.Numbers.decodeLast, s.Numbers.describeLast, nil}, &s.Numbers,
		&single{'H', s.Prepared.encodeMeta, s.Prepared.decodeMeta, s.Prepared.describeMeta, nil}, &s.Prepared,
		&s.LeasedQueues, &s.Leases,
	}
	return s
}

// applying is the entry that is being applied.
type applying struct {
	*State
	reading
	term     uint64
	onceKey  string       // of the Once that is being applied
	verified Verification // of the BeginTransaction that is being applied
	size     int          // number of commands
	answers  []Appended   // of appends; never grows beyond its capacity
	effects  Effects
}

// Apply applies one entry: the only way in which the state changes. Each command says what its answer is; an error is one, too. The
// effects are valid until the next call.
func (s *State) Apply(e *raftlog.Entry, answers []any) *Effects {
	s.Applied, s.Time = uint64(e.Index), e.Time
	if s.Leaderships.begin(e) {
		s.mix(uint64(e.Term), uint64(e.Index))
	}
	a := &s.current
	a.entry, a.time, a.term, a.next, a.size, a.answers = uint64(e.Index), e.Time, uint64(e.Term), 0, len(e.Commands), nil
	clear(a.effects.Changes)
	a.effects = Effects{Scheduled: a.effects.Scheduled[:0], Changes: a.effects.Changes[:0], Watched: a.effects.Watched[:0]}
	for i := range e.Commands {
		answers[i] = a.command(i, &e.Commands[i])
	}
	a.append = Append{} // the entry's memory is used again
	clear(a.batches[:cap(a.batches)])
	return &a.effects
}

func (s *applying) command(i int, c *raftlog.Applied) any {
	s.begin(i, c)
	if c.Kind == KindAppend && c.Version == Version { // nearly all of them, so without new memory
		if s.append.decode(c.Head, c.Body) != nil {
			return ErrUndecodable
		}
		return s.append.apply(s)
	}
	cmd, err := decode(c.Kind, c.Version, c.Head, c.Body)
	if err != nil {
		return err
	}
	return cmd.apply(s)
}

// answer returns a result whose memory it shares with those of the entry's other appends.
func (s *applying) answer(at Appended) *Appended {
	if s.answers == nil {
		s.answers = make([]Appended, 0, s.size)
	}
	s.answers = append(s.answers, at)
	return &s.answers[len(s.answers)-1]
}

// offer asks whether a batch may be stored; if not, it returns the answer. Count is the number of records that come with it, and base the
// offset that a duplicate will be answered with.
func (s *applying) offer(q *queueRow, b *Batch, count int, base message.Offset) any {
	var before *Appended
	var err error
	if stored, done := s.done(); done {
		before = stored
	} else {
		before, err = s.checkProducer(q, b, count, base)
	}
	if err == nil && before == nil {
		return nil
	}
	s.Refused.add(b.At)
	s.effects.Refused++
	if err != nil {
		return err
	}
	s.effects.Duplicates++
	return s.answer(*before)
}

// store gives a batch its offsets, at the queue's end.
func (s *applying) store(row *queueRow, e *index.Entry, keyless bool) {
	q := &row.value
	e.Base = int64(q.End)
	s.Queues.touch(row)
	q.hint = s.Index.Add(q.ID, e, q.Bytes, q.hint)
	q.End += message.Offset(e.Count)
	q.Bytes += int64(e.Size)
	q.MaxTime = max(q.MaxTime, e.MaxTime)
	s.mix(q.ID, uint64(q.End), uint64(e.Size), e.At())
	s.effects.Batches++
	s.effects.Records += e.Count
	s.effects.Bytes += e.Size
	s.effects.Keyed = s.effects.Keyed || !keyless
	s.tell(q)
}

// tell notes that a queue has changed, or goes, if anybody waits for that.
func (s *applying) tell(q *Queue) {
	if q.Watched {
		q.Watched = false
		s.effects.Watched = append(s.effects.Watched, q.ID)
	}
}

// Hash is equal on all replicas that applied the same entries.
func (s *State) Hash() uint64 { return s.hash }

// mix adds values to the state hash. Every change of state passes through it.
func (s *State) mix(values ...uint64) {
	h := s.hash
	for _, f := range values {
		h = bits.RotateLeft64(h^f, 29) * 0x9e3779b97f4a7c15
	}
	s.hash = h
}

func (s *State) mixBytes(b string) {
	h := s.hash ^ uint64(len(b))
	for i := range len(b) {
		h = (h ^ uint64(b[i])) * 0x100000001b3
	}
	s.hash = bits.RotateLeft64(h, 29) * 0x9e3779b97f4a7c15
}
