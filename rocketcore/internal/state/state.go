package state

import (
	"math/bits"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// State is the result of applying the log's entries in order.
//
// The same entries give the same state on every replica, except for data that depends on segment boundaries: file
// locations, and state that is pruned with a segment. The hash excludes that data.
type State struct {
	// Applied is the index of the last entry with commands, or of the checkpoint. Time is its log time.
	Applied uint64
	Time    int64

	hash        uint64
	NextQueue   uint64 // ID of the next queue or leased queue; IDs are never reused
	Leaderships Leaderships
	Queues      Queues
	Producers   Producers
	Offsets     Offsets
	Records     Records
	Numbers     Numbers
	Scheduled   Scheduled
	Prepared    PreparedMessages
	Rejected    Rejected
	Slots       Slots
	Tiers       Tiers

	LeasedQueues LeasedQueues
	Leases       Leases

	Mirrors Mirrors

	Moves         Moves
	RecentRecalls RecentRecalls

	// Index is the index of the current entry's segment, to which apply adds the stored batches.
	Index *index.Memory

	kinds   []recordKind // kinds of checkpoint records
	faults  Faults
	current applyContext
}

// Faults are deliberate bugs that a simulation must detect. Only tests set them.
type Faults struct {
	// ForgetProducers stores every batch of an idempotent producer, even duplicates.
	ForgetProducers bool
	// StaleFires makes leaders ignore the deliveries of earlier leaders, and disables the check that rejects stale Fire
	// commands.
	StaleFires bool
	// RepeatOnce ignores idempotency keys.
	RepeatOnce bool
	// EarlyTombstones makes compaction remove tombstones the second time it sees them.
	EarlyTombstones bool
	// ForgetNewest makes compaction lose the newest batch that it reads.
	ForgetNewest bool
	// UnstableReads lets read-committed readers read past open transactions.
	UnstableReads bool
	// ForgetAborted makes the index record aborted transactions as committed.
	ForgetAborted bool
	// LeaseTwice lets other members acquire a record that a member still holds.
	LeaseTwice bool
	// ForgetAccepted redelivers acknowledged records.
	ForgetAccepted bool
	// Uncounted does not increment delivery counts.
	Uncounted bool
	// ForgetMovedLeases does not install the leases of a queue that moves.
	ForgetMovedLeases bool
	// DropLapsed acknowledges a record whose lease has expired, instead of redelivering it.
	DropLapsed bool
	// SkipImports loses the state of coordinator slots that move to the shard.
	SkipImports bool
}

// Effects holds the side effects of an entry: notifications and counts for metrics. They are not part of the state.
type Effects struct {
	// Batches, Records and Bytes count the data that received offsets. Keyed indicates that some of the records may
	// have indexable keys.
	Batches, Records, Bytes int
	Keyed                   bool
	// Rejected counts the batches that were not stored, including Duplicates.
	Rejected, Duplicates int
	// Scheduled lists the newly stored delayed batches.
	Scheduled []index.Hidden
	// Delivered counts delivered delayed batches. Fired counts those of them that were due.
	Delivered, Fired, Recalled int
	// Prepared, Checks and Decided count transactional messages.
	Prepared, Checks int
	Decided          [outcomes]int
	// Committed and Aborted count the queues in which a Kafka transaction with records has ended.
	Committed, Aborted int
	// Acquired counts the records leased to group members, Redelivered those of them that were delivered before, and
	// Accepted the records acknowledged.
	Acquired, Redelivered, Accepted int
	// Changes lists the changes to committed offsets and coordinator records, in order.
	Changes []Change
	// Watched lists the IDs of watched queues that changed or were deleted. Their Watched flag has been cleared.
	Watched []uint64
	// Moved indicates that the state of a queue in a move has changed.
	Moved bool
	// Freed is the size of the batches that are no longer needed. MayReclaim indicates that a whole segment may be
	// free.
	Freed      int64
	MayReclaim bool
}

// New returns the state of an empty shard.
func New(faults Faults) *State {
	s := &State{
		NextQueue: 1, Queues: newQueues(), Producers: newProducers(DefaultProducers), Offsets: newOffsets(),
		Records:   newRecords(),
		Numbers:   newNumbers(),
		Scheduled: newScheduled(), Prepared: newPrepared(), Rejected: newRejected(), faults: faults,
		LeasedQueues: newLeasedQueues(), Leases: newLeases(),
		Mirrors: newMirrors(),
		Moves:   newMoves(),
	}
	s.current.State = s
	s.Tiers = newTiers()
	s.Tiers.queues = &s.Queues
	s.Offsets.numbers, s.Leases.queues = &s.Numbers, &s.LeasedQueues
	s.kinds = []recordKind{
		&single{'m', func() bool { return true }, s.metaFields, s.describeMeta, nil},
		&s.Queues, &s.Producers, &s.Offsets, &s.Records, &s.Rejected,
		&single{'t', s.Scheduled.hasMeta, s.Scheduled.metaFields, s.Scheduled.describeMeta, nil}, &s.Scheduled,
		&single{'N', s.Numbers.hasLast, s.Numbers.lastFields, s.Numbers.describeLast, nil}, &s.Numbers,
		&single{'H', s.Prepared.hasMeta, s.Prepared.metaFields, s.Prepared.describeMeta, nil}, &s.Prepared,
		&s.Tiers, &s.Tiers.evictions,
		&single{'B', s.Tiers.hasAdoptions, s.Tiers.adoptionFields, s.Tiers.describeAdoptions, nil},
		&s.LeasedQueues, &s.Leases,
		&s.Mirrors,
		&s.Moves,
		&single{'S', s.Slots.exists, s.Slots.fields, s.Slots.describe, nil},
	}
	return s
}

// applyContext is the context of the entry being applied.
type applyContext struct {
	*State
	entryReader
	term     uint64
	onceKey  string       // of the Once that is being applied
	verified Verification // of the BeginTransaction that is being applied
	size     int          // number of commands
	results  []Appended   // results of appends; never reallocated
	effects  Effects
}

// Apply applies one entry, and is the only way to change the state. Each command documents its result, which may be an
// error. The effects are valid until the next call.
func (s *State) Apply(e *raftlog.Entry, results []any) *Effects {
	s.Applied, s.Time = uint64(e.Index), e.Time
	if s.Leaderships.begin(e) {
		s.mix(uint64(e.Term), uint64(e.Index))
	}
	a := &s.current
	a.entry = uint64(e.Index)
	a.time = e.Time
	a.term = uint64(e.Term)
	a.next = 0
	a.size = len(e.Commands)
	a.results = nil
	clear(a.effects.Changes)
	a.effects = Effects{
		Scheduled: a.effects.Scheduled[:0], Changes: a.effects.Changes[:0], Watched: a.effects.Watched[:0],
	}
	for i := range e.Commands {
		results[i] = a.command(i, &e.Commands[i])
	}
	a.append = Append{} // the entry's memory is reused
	clear(a.batches[:cap(a.batches)])
	return &a.effects
}

func (s *applyContext) command(i int, c *raftlog.Applied) any {
	s.begin(i, c)
	if c.Kind == KindAppend && c.Version == Version { // the common case: avoid allocating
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

// newResult stores an append's result in a slice shared by the entry's appends.
func (s *applyContext) newResult(at Appended) *Appended {
	if s.results == nil {
		s.results = make([]Appended, 0, s.size)
	}
	s.results = append(s.results, at)
	return &s.results[len(s.results)-1]
}

// offer checks whether a batch may be stored. It returns nil if so, and otherwise the command's result. count is the
// number of records in the command, and base is the offset to report for later duplicates.
func (s *applyContext) offer(q *queueRow, b *Batch, count int, base message.Offset) any {
	var before *Appended
	var err error
	if stored, done := s.done(); done {
		before = stored
	} else if err = s.acceptsNew(b.Queue); err == nil {
		before, err = s.checkProducer(q, b, count, base)
	}
	if err == nil && before == nil {
		return nil
	}
	s.reject(b)
	if err != nil {
		return err
	}
	s.effects.Duplicates++
	return s.newResult(*before)
}

// reject records that a batch of an existing queue is in the log but was not stored.
func (s *applyContext) reject(b *Batch) {
	s.Rejected.add(b.At)
	s.effects.Rejected++
}

// store assigns a batch its offsets at the end of the queue.
func (s *applyContext) store(row *queueRow, e *index.Entry, keyless bool) {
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
	s.notify(q)
}

// notify records that a queue has changed or was deleted, if it is watched.
func (s *applyContext) notify(q *Queue) {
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
