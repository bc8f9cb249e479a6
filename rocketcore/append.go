package rocketcore

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Append is a request to store one batch.
type Append struct {
	Queue message.Queue
	// Batch has passed message.CheckBatch. The store takes ownership of Batch and Attributes (but see Memory): a large
	// batch is written to disk without a copy and then cached for readers.
	Batch message.Batch
	// Attributes holds the RocketMQ attributes, encoded by message.EncodeAttributes, or nil.
	Attributes []byte
	// TagHash is the message.TagHash of the tag that all records share, if HasTagHash is set. Otherwise a reader that
	// filters by tag must decode the batch.
	TagHash    int64
	HasTagHash bool
	// Keyless indicates that no record has an indexable key (message.Batch.EachKey), so key indexing skips the batch.
	Keyless bool
	// LogAppendTime replaces the producer's timestamps with the log time. The stored bytes are unchanged; the flag,
	// timestamp and CRC are set when the batch is read.
	LogAppendTime bool
	// Due, if nonzero, is the time at which the records become visible in their queue, in Unix milliseconds on the
	// shard's clock (Store.Now). A time in the past means immediately.
	Due int64
	// IDHash is a number by which Timers.List finds the batch while it is delayed.
	IDHash uint32
	// Idempotency, if not nil, deduplicates the append by key.
	Idempotency *IdempotencyKey
	// Verified allows the batch to begin its producer's transaction in the queue; see Transactions.IsOpen.
	Verified Verification
	// Memory is the pooled block, if any, that holds the batches and attributes. The store retains it as long as it
	// needs them.
	Memory *memory.Block
	// Inline allows Store.Append to store the batch on the calling goroutine; see raftlog.Command.Inline.
	Inline bool
	// Parts replaces Batch and its related fields with several batches of one producer, with consecutive sequence
	// numbers and individual due times. They are stored atomically.
	Parts []Part
}

// Part is one of the batches of an append.
type Part struct {
	Batch      message.Batch
	Attributes []byte
	TagHash    int64
	HasTagHash bool
	Due        int64
	IDHash     uint32
}

// Appended is the result of an append: where the batch was stored.
type Appended = state.Appended

// Pending is an append in progress.
type Pending struct {
	ticket *raftlog.Ticket
	queue  message.Queue
	err    error // set if the append was never proposed
	// times receives the append's latency from the first Wait that sees the result.
	times atomic.Pointer[appendTimes]
}

// Append proposes a batch to the log. Each queue stores batches in call order. Unless it is Inline, Append returns
// immediately while less than Options.Log.ProposalBytes are in flight. Otherwise it blocks for at most
// Options.AppendWait, so that the calling connection stops reading its socket.
//
// The Pending reports all errors: ErrUnknownQueue, ErrInvalidBatch, ErrTooLarge, ErrOutOfOrderSequence,
// ErrInvalidProducerEpoch, ErrNoTransaction, ErrOpenTransaction, ErrTooManyTransactions, ErrDelayTooLong, ErrDiskFull,
// ErrBusy, ErrNotLeader, ErrClosed, ErrUnknownOutcome. Every error except the last means that nothing was stored.
func (s *Store) Append(a Append) *Pending {
	if a.Parts != nil || a.Due != 0 {
		return s.schedule(&a)
	}
	part := [1]Part{{a.Batch, a.Attributes, a.TagHash, a.HasTagHash, 0, 0}}
	if _, err := s.admission.checkAppend(&a, part[:], 0); err != nil {
		return &Pending{queue: a.Queue, err: err}
	}
	cmd := a.command(&part[0])
	if a.Idempotency != nil {
		inner := cmd
		return s.appendOnce(&a, &inner)
	}
	c := cmd.Propose()
	if a.Verified.CheckedAt > 0 {
		c = state.Propose(&state.BeginTransaction{Verification: a.Verified, Append: cmd})
	} else if !a.Batch.IsTransactional() {
		c.Lane = laneOf(a.Queue)
	}
	c.Memory, c.Inline = a.Memory, a.Inline
	return s.submit(c, a.Queue, part[:])
}

// laneOf returns the queue's lane, which is never 0. A collision only costs the queues their locality in the log.
func laneOf(q message.Queue) uint64 {
	return 1<<63 | uint64(binary.LittleEndian.Uint32(q.Topic[:]))<<32 | uint64(uint32(q.Number))
}

// schedule proposes batches with due times to the log.
func (s *Store) schedule(a *Append) *Pending {
	parts := a.Parts
	if parts == nil {
		parts = []Part{{a.Batch, a.Attributes, a.TagHash, a.HasTagHash, a.Due, a.IDHash}}
	}
	if _, err := s.admission.checkAppend(a, parts, state.ScheduleHead(len(parts))); err != nil {
		return &Pending{queue: a.Queue, err: err}
	}
	cmd := state.Schedule{Parts: make([]state.ScheduledPart, len(parts))}
	for i := range parts {
		cmd.Parts[i] = state.ScheduledPart{Due: parts[i].Due, IDHash: parts[i].IDHash, Append: a.command(&parts[i])}
	}
	if a.Idempotency != nil {
		return s.appendOnce(a, &cmd)
	}
	c := state.Propose(&cmd)
	c.Memory = a.Memory
	return s.submit(c, a.Queue, parts)
}

// appendOnce proposes a command that has no effect if its idempotency key exists. The batches are copied.
func (s *Store) appendOnce(a *Append, cmd state.Command) *Pending {
	once := &state.Once{Key: a.Idempotency.Key, Note: a.Idempotency.Note, Inner: cmd}
	return s.stats.pending(s.commitLog.propose(state.Propose(once)), a.Queue)
}

// command returns the log command for one batch of the append.
func (a *Append) command(p *Part) state.Append {
	cmd := state.Append{
		Queue: a.Queue, LogAppendTime: a.LogAppendTime, Keyless: a.Keyless, Attributes: p.Attributes, Batch: p.Batch,
	}
	// A hash that exceeds 32 bits is omitted, so readers decode the batch. Java's hash always fits.
	cmd.HasTag = p.HasTagHash && p.TagHash == int64(int32(p.TagHash))
	if cmd.HasTag {
		cmd.Tag = int32(p.TagHash)
	}
	return cmd
}

// submit proposes a checked append. The disk may fill while it waits, so it has to be admitted again afterwards.
func (s *Store) submit(c raftlog.Command, q message.Queue, parts []Part) *Pending {
	t, err := s.commitLog.proposeIf(c, func() error { return s.admission.admit(q, parts, c.Size()) })
	if err != nil {
		return &Pending{queue: q, err: err}
	}
	return s.stats.pending(t, q)
}

// StoredInline reports whether Store.Append stored the batch on the calling goroutine. Wait then returns its
// location at once.
func (p *Pending) StoredInline() bool { return p != nil && p.ticket != nil && p.ticket.StoredInline() }

// Done is closed when the outcome is known.
func (p *Pending) Done() <-chan struct{} {
	if p.ticket == nil {
		return notify.Closed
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

// Times returns how long an append was queued, and how long the log then worked on it. It is valid after Wait, even
// if that failed.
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
		return Appended{}, fmt.Errorf("append to queue %s: unexpected result type %T: %w", p.queue, result, ErrFailed)
	}
	return *at, nil
}

// IdempotencyKey deduplicates an append: if a coordinator record with the key exists, the batch is not stored and is
// reported as a duplicate. Storing the batch creates the record atomically. After a Change deletes the record, the key
// can be used again.
type IdempotencyKey struct {
	Key  string // at most 1024 bytes
	Note []byte // stored with the key, at most 1024 bytes
}

// bytes returns the size that the key adds to the command, or 0 for nil.
func (o *IdempotencyKey) bytes() int {
	if o == nil {
		return 0
	}
	return (&state.Once{Key: o.Key, Note: o.Note}).Bytes()
}

func (o *IdempotencyKey) check() error {
	switch {
	case o == nil:
		return nil
	case o.Key == "" || len(o.Key) > state.MaxOnceKey || len(o.Note) > state.MaxOnceNote:
		return fmt.Errorf("idempotency key of %d bytes with a note of %d bytes: %w", len(o.Key), len(o.Note),
			ErrTooLarge)
	}
	return nil
}

// ReadOnce decodes the record of an idempotency key: the location of the append, and the note.
func ReadOnce(record []byte) (Appended, []byte, error) { return state.ReadOnce(record) }
