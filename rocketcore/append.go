package rocketcore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Append is one batch to be stored.
type Append struct {
	Queue message.Queue
	// Batch passed message.CheckBatch. It and Attributes belong to the store for good, or see Memory: a large one is written to disk
	// from here, and then kept for readers.
	Batch message.Batch
	// Attributes are those of RocketMQ, as message.EncodeAttributes writes them, or nil.
	Attributes []byte
	// TagHash is message.TagHash of the records' one tag, if HasTagHash says that they all have it; otherwise a reader that
	// filters by tag has to look inside.
	TagHash    int64
	HasTagHash bool
	// Keyless says that no record has a key by which it can be found (message.Batch.EachKey), so that nobody looks for any.
	Keyless bool
	// LogAppendTime gives the records the log's time instead of the producer's. The stored bytes stay as they came; flag, time
	// and CRC are set when the batch is read.
	LogAppendTime bool
	// Due, if it is not 0, is when the records become visible in their queue, in ms since 1970 by the shard's clock (Store.Now). One
	// that has passed means at once.
	Due int64
	// Mark is a number that Store.Delayed finds the batch by while it waits.
	Mark uint32
	// Once, if it is not nil, lets the append happen once.
	Once *Once
	// Verified lets a batch begin its producer's transaction in the queue; see Store.InTransaction.
	Verified Verification
	// Memory is where Batch, Attributes and the Parts' lie, if it is used again. The store holds it as long as it needs them.
	Memory *memory.Block
	// Parts, instead of Batch and what is said of it, are several batches of one producer, whose sequences follow each other,
	// with due times of their own. They are stored together or not at all.
	Parts []Part
}

// Part is one of the batches of an append.
type Part struct {
	Batch      message.Batch
	Attributes []byte
	TagHash    int64
	HasTagHash bool
	Due        int64
	Mark       uint32
}

// Appended says where a batch was stored.
type Appended = state.Appended

// Pending is an append on its way.
type Pending struct {
	ticket *raftlog.Ticket
	queue  message.Queue
	err    error // it never got on its way
	// times are told how long it took, by the first Wait that learns it.
	times atomic.Pointer[appendTimes]
}

func (s *Store) pending(t *raftlog.Ticket, q message.Queue) *Pending {
	p := &Pending{ticket: t, queue: q}
	p.times.Store(&s.appendTimes)
	return p
}

// Append hands a batch to the log. The order of calls is the order in each queue. It returns at once, unless more is on its way
// than Options.Log.ProposalBytes: then it holds the caller up, for Options.AppendWait at most, so that a connection that
// calls it stops reading its socket.
//
// Every error comes out of the Pending: ErrUnknownQueue, ErrInvalidBatch, ErrTooLarge, ErrOutOfOrderSequence,
// ErrInvalidProducerEpoch, ErrNoTransaction, ErrOpenTransaction, ErrTooManyTransactions, ErrDelayTooLong, ErrDiskFull, ErrBusy, ErrNotLeader, ErrClosed, ErrUnknownOutcome. After all but the last, nothing
// is stored.
func (s *Store) Append(a Append) *Pending {
	if a.Parts != nil || a.Due != 0 {
		return s.schedule(&a)
	}
	part := [1]Part{{a.Batch, a.Attributes, a.TagHash, a.HasTagHash, 0, 0}}
	if _, err := s.checkAppend(&a, part[:], 0); err != nil {
		return &Pending{queue: a.Queue, err: err}
	}
	cmd := a.command(&part[0])
	if a.Once != nil {
		inner := cmd
		return s.appendOnce(&a, &inner)
	}
	c := cmd.Propose()
	if a.Verified.Asked > 0 {
		c = state.Propose(&state.BeginTransaction{Verification: a.Verified, Append: cmd})
	} else if !a.Batch.IsTransactional() {
		c.Lane = laneOf(a.Queue)
	}
	c.Memory = a.Memory
	return s.submit(c, a.Queue, part[:])
}

// laneOf is never 0. Queues that share a lane lose nothing but their place side by side.
func laneOf(q message.Queue) uint64 {
	return 1<<63 | uint64(binary.LittleEndian.Uint32(q.Topic[:]))<<32 | uint64(uint32(q.Number))
}

// schedule hands batches with due times to the log.
func (s *Store) schedule(a *Append) *Pending {
	parts := a.Parts
	if parts == nil {
		parts = []Part{{a.Batch, a.Attributes, a.TagHash, a.HasTagHash, a.Due, a.Mark}}
	}
	if _, err := s.checkAppend(a, parts, state.ScheduleHead(len(parts))); err != nil {
		return &Pending{queue: a.Queue, err: err}
	}
	cmd := state.Schedule{Parts: make([]state.ScheduledPart, len(parts))}
	for i := range parts {
		cmd.Parts[i] = state.ScheduledPart{Due: parts[i].Due, Mark: parts[i].Mark, Append: a.command(&parts[i])}
	}
	if a.Once != nil {
		return s.appendOnce(a, &cmd)
	}
	c := state.Propose(&cmd)
	c.Memory = a.Memory
	return s.submit(c, a.Queue, parts)
}

// appendOnce hands a command to the log that is void if it was done before. The batches are copied.
func (s *Store) appendOnce(a *Append, cmd state.Command) *Pending {
	return s.pending(s.propose(state.Propose(&state.Once{Key: a.Once.Key, Note: a.Once.Note, Inner: cmd})), a.Queue)
}

// command is what a batch of the append is in the log.
func (a *Append) command(p *Part) state.Append {
	cmd := state.Append{Queue: a.Queue, LogAppendTime: a.LogAppendTime, Keyless: a.Keyless, Attributes: p.Attributes, Batch: p.Batch}
	// What does not fit is left to those who look inside; Java's hash always fits.
	if cmd.HasTag = p.HasTagHash && p.TagHash == int64(int32(p.TagHash)); cmd.HasTag {
		cmd.Tag = int32(p.TagHash)
	}
	return cmd
}

// checkAppend checks what can be known before the log, and returns the number of records. Size is what the command has besides
// the appends.
func (s *Store) checkAppend(a *Append, parts []Part, size int) (records int, err error) {
	size += a.Once.bytes()
	for i := range parts {
		if err := s.checkPart(&parts[i]); err != nil {
			return 0, err
		}
		records += parts[i].Batch.Count()
		size += state.AppendHead + len(parts[i].Attributes) + len(parts[i].Batch)
	}
	if len(parts) == 0 || records > message.MaxOrdinal {
		return 0, fmt.Errorf("%d batches with %d records: %w", len(parts), records, ErrInvalidBatch)
	}
	if size > s.options.Log.CommandBytes {
		return 0, fmt.Errorf("%d bytes, at most %d: %w", size, s.options.Log.CommandBytes, ErrTooLarge)
	}
	if err := s.admit(a.Queue, parts, size); err != nil {
		return records, err
	}
	return records, a.Once.check()
}

func (s *Store) checkPart(p *Part) error {
	b := p.Batch
	if len(b) < message.BatchHeaderBytes || len(b) > math.MaxInt32 || int(b.Length())+12 != len(b) {
		return fmt.Errorf("%d bytes are no whole batch: %w", len(b), ErrInvalidBatch)
	}
	if n := b.Count(); n <= 0 || n > message.MaxOrdinal || int(b.LastOffsetDelta()) != n-1 {
		return fmt.Errorf("%d records, last offset delta %d: %w", n, b.LastOffsetDelta(), ErrInvalidBatch)
	}
	if b.IsControl() {
		return fmt.Errorf("only the end of a transaction makes a control batch: %w", ErrInvalidBatch)
	}
	if b.IsTransactional() && (b.ProducerID() < 0 || p.Due != 0) {
		return fmt.Errorf("a transaction's batch without a producer, or with a due time: %w", ErrInvalidBatch)
	}
	if b.ProducerID() >= 0 && (b.BaseSequence() < 0 || b.ProducerEpoch() < 0) {
		return fmt.Errorf("producer %d sends no sequence: %w", b.ProducerID(), ErrInvalidBatch)
	}
	if p.Due != 0 {
		return s.checkDue(p.Due)
	}
	return nil
}

// checkDue holds due times against the limit of delays.
func (s *Store) checkDue(due int64) error {
	limit, now := s.limits.Load().MaxDelay, s.Now()
	// A second is allowed for between the caller's look at the clock and this one.
	if due <= now+(limit+time.Second).Milliseconds() {
		return nil
	}
	ahead := min(due-now, math.MaxInt64/int64(time.Millisecond))
	return &DelayError{Delay: (time.Duration(ahead) * time.Millisecond).Round(time.Second), Limit: limit}
}

// propose hands a command to the log, and waits for room in it if need be.
func (s *Store) propose(c raftlog.Command) *raftlog.Ticket {
	t, _ := s.proposeIf(c, func() error { return nil })
	return t
}

// submit proposes a checked append. The disk may fill while it waits, so it has to be admitted again afterwards.
func (s *Store) submit(c raftlog.Command, q message.Queue, parts []Part) *Pending {
	t, err := s.proposeIf(c, func() error { return s.admit(q, parts, c.Size()) })
	if err != nil {
		return &Pending{queue: q, err: err}
	}
	return s.pending(t, q)
}

// proposeIf is propose with a check that runs after each wait. It returns the check's error.
func (s *Store) proposeIf(c raftlog.Command, check func() error) (*raftlog.Ticket, error) {
	t := s.log.Propose(c)
	for isFull(t) {
		s.counters.slowed.Inc()
		ctx, cancel := context.WithTimeout(s.ctx, s.options.AppendWait)
		err := s.log.WaitRoom(ctx)
		cancel()
		if err != nil {
			return t, nil
		}
		if err := check(); err != nil {
			return nil, err
		}
		t = s.log.Propose(c)
	}
	return t, nil
}

func isFull(t *raftlog.Ticket) bool {
	select {
	case <-t.Done():
		_, err := t.Wait(context.Background())
		return errors.Is(err, raftlog.ErrFull)
	default:
		return false
	}
}

// run proposes a command and waits for its answer.
func (s *Store) run(ctx context.Context, c state.Command) (any, error) {
	answer, err := s.propose(state.Propose(c)).Wait(ctx)
	return answer, fromLog(err)
}

// Done is closed when the outcome is known.
func (p *Pending) Done() <-chan struct{} {
	if p.ticket == nil {
		return notify.Over
	}
	return p.ticket.Done()
}

// Then calls f when the outcome is known, as raftlog.Ticket.Then does.
func (p *Pending) Then(f func(stored bool)) {
	if p.ticket == nil {
		f(false)
		return
	}
	p.ticket.Then(f)
}

// Times tell where the time of a stored append went: until the log took it up, and from then on. They are known after Wait.
func (p *Pending) Times() (queued, stored time.Duration) {
	if p.ticket == nil {
		return 0, 0
	}
	return p.ticket.Times()
}

// Wait returns the outcome. When ctx ends first, the error is ErrUnknownOutcome with ctx's cause.
func (p *Pending) Wait(ctx context.Context) (Appended, error) {
	if p.ticket == nil {
		return Appended{}, p.err
	}
	result, err := p.ticket.Wait(ctx)
	if err != nil {
		return Appended{}, fmt.Errorf("append to queue %s: %w", p.queue, fromLog(err))
	}
	if times := p.times.Swap(nil); times != nil {
		queued, stored := p.ticket.Times()
		times.add(queued + stored)
	}
	at, ok := result.(*Appended)
	if !ok {
		return Appended{}, fmt.Errorf("append to queue %s: result %T: %w", p.queue, result, ErrFailed)
	}
	return *at, nil
}

// Once lets an append happen once: it is not stored, and answered as a duplicate, if a coordinator's record of the key
// exists. What is stored makes the record, in the same step; a Change deletes it, after which the key is new again.
type Once struct {
	Key  string // at most 1024 bytes
	Note []byte // what else to remember, at most 1024 bytes
}

// bytes is what a once adds to the command; nil adds nothing.
func (o *Once) bytes() int {
	if o == nil {
		return 0
	}
	return (&state.Once{Key: o.Key, Note: o.Note}).Bytes()
}

func (o *Once) check() error {
	switch {
	case o == nil:
		return nil
	case o.Key == "" || len(o.Key) > state.MaxOnceKey || len(o.Note) > state.MaxOnceNote:
		return fmt.Errorf("a key of %d bytes with a note of %d: %w", len(o.Key), len(o.Note), ErrTooLarge)
	}
	return nil
}

// ReadOnce reads the record of an append that happened once: where it was stored, and the note.
func ReadOnce(record []byte) (Appended, []byte, error) { return state.ReadOnce(record) }
