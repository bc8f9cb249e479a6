package rocketcore

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Mirrors controls the queues of a shard that copy another log.
//
// A mirror is a queue that copies another log with its offsets, and rejects all other writes with ErrReadOnly until it
// is promoted. The queue's end is the only record of progress.
type Mirrors struct {
	machine   *machine
	log       *commitLog
	admission *admission
}

// Mirrors returns the shard's mirrored queues.
func (s *Store) Mirrors() *Mirrors { return s.mirrors }

// Begin makes queues mirrors, creating those that do not exist. A repeated call has no effect. A higher
// generation keeps the copied records and fences the writers of lower ones. The generation is not 0.
//
// Per-queue errors: ErrNotEmpty; ErrStaleMirror if the queue has a higher generation or was promoted in this one. Other
// errors come from the log.
func (ms *Mirrors) Begin(ctx context.Context, generation uint64, queues []message.Queue) ([]error, error) {
	tickets := make([]*raftlog.Ticket, len(queues))
	for i, q := range queues {
		tickets[i] = ms.log.propose(
			state.Propose(&state.ControlMirror{Do: state.BeginMirror, Queue: q, Generation: generation}))
	}
	errs := make([]error, len(queues))
	for i, t := range tickets {
		_, err := t.Wait(ctx)
		errs[i] = err
		if err != nil && err != ErrNotEmpty && err != ErrStaleMirror {
			return nil, fmt.Errorf("mirror queue %s: %w", queues[i], fromLog(err))
		}
	}
	return errs, nil
}

// MirrorState describes a queue that is or was a mirror.
type MirrorState struct {
	Generation uint64
	Active     bool           // not promoted yet
	Until      message.Offset // the batches below it were copied
	Time       int64          // store time of the last copied batch, ms
}

// State returns a queue's mirror state as applied on this replica. ok is false if it was never a mirror.
func (ms *Mirrors) State(q message.Queue) (_ MirrorState, ok bool) {
	ms.machine.mu.RLock()
	defer ms.machine.mu.RUnlock()
	st := ms.machine.state
	m := st.Mirrors.Get(q)
	if m == nil {
		return MirrorState{}, false
	}
	return MirrorState{m.Generation, m.Active, st.Mirrors.Until(q, st.Queues.Get(q)), m.Time}, true
}

// MirrorBatch is a batch of the source.
type MirrorBatch struct {
	Base message.Offset
	// Batch has passed message.CheckFetched. The store takes ownership of it and of Attributes, as in Append.
	Batch      message.Batch
	Attributes []byte
	TagHash    int64
	HasTagHash bool
	Keyless    bool
	Memory     *memory.Block
	// Time is the store time at the source, in ms. It is clamped between that of the previous batch and Store.Now.
	Time int64
	// Epoch is the leader epoch at the source. With -1, the batch has the epoch under which it is copied.
	Epoch int32
	// Due is the due time of a delayed batch that the source has delivered. Prepared marks a committed transactional
	// message.
	Due      int64
	Prepared bool
}

// OpenTransaction is a Kafka transaction without a marker in a mirror.
type OpenTransaction struct {
	Producer int64
	Epoch    int16
	First    message.Offset
}

// MirrorWriter copies batches to one mirror. Its methods propose commands without waiting for their results, and block
// only as Store.Append does. After an error they do nothing, and Wait returns the error; the caller then creates
// another writer. It is not safe for concurrent use.
type MirrorWriter struct {
	log        *commitLog
	admission  *admission
	queue      message.Queue
	generation uint64

	// The state of the queue after all proposed commands.
	end  message.Offset
	time int64
	open map[int64]OpenTransaction

	tickets []*raftlog.Ticket
	err     error
}

// Writer returns a writer that continues at the end of a mirror as applied on this replica. If that end is
// outdated, its commands fail with ErrStaleMirror. Errors: ErrUnknownQueue, ErrStaleMirror.
func (ms *Mirrors) Writer(q message.Queue, generation uint64) (*MirrorWriter, error) {
	ms.machine.mu.RLock()
	defer ms.machine.mu.RUnlock()
	st := ms.machine.state
	queue := st.Queues.Get(q)
	m := st.Mirrors.Get(q)
	switch {
	case queue == nil:
		return nil, fmt.Errorf("queue %s: %w", q, ErrUnknownQueue)
	case m == nil || !m.Active || m.Generation != generation:
		return nil, fmt.Errorf("queue %s: %w", q, ErrStaleMirror)
	}
	w := &MirrorWriter{
		log: ms.log, admission: ms.admission, queue: q, generation: generation, end: queue.End, time: m.Time,
		open: map[int64]OpenTransaction{},
	}
	for id, p := range st.Producers.OpenIn(queue) {
		w.open[id] = OpenTransaction{id, p.Epoch, p.Begun}
	}
	return w, nil
}

// End returns the offset after the last proposed batch.
func (w *MirrorWriter) End() message.Offset { return w.end }

// Transactions lists the transactions that are open at End, oldest first.
func (w *MirrorWriter) Transactions() []OpenTransaction {
	return slices.SortedFunc(maps.Values(w.open), func(a, b OpenTransaction) int {
		return cmp.Compare(a.First, b.First)
	})
}

// Append copies a batch, and skips any gap before it. A batch that ends at or below End is ignored. An empty batch only
// advances the end.
func (w *MirrorWriter) Append(b MirrorBatch) {
	end := b.Base + message.Offset(b.Batch.Span())
	switch {
	case w.err != nil || end <= w.end:
	case b.Batch.Count() == 0:
		w.SkipTo(b.Base)
		w.skip(end, b.Epoch)
	case b.Base < w.end:
		w.err = fmt.Errorf("offsets %d to %d overlap the end of the mirror at %d: %w", b.Base, end-1, w.end,
			ErrInvalidBatch)
	case b.Batch.Span() > message.MaxOrdinal:
		w.err = fmt.Errorf("the batch at offset %d spans %d offsets, the limit is %d: %w", b.Base, b.Batch.Span(),
			message.MaxOrdinal, ErrTooLarge)
	default:
		w.SkipTo(b.Base)
		w.append(&b)
	}
}

// maxGap limits one gap, which takes a log entry per million offsets.
const maxGap = 1 << 38

// SkipTo advances the end to an offset without records.
func (w *MirrorWriter) SkipTo(offset message.Offset) { w.skip(offset, -1) }

func (w *MirrorWriter) skip(offset message.Offset, epoch int32) {
	if w.err == nil && offset-w.end > maxGap {
		w.err = fmt.Errorf("the gap from offset %d to %d exceeds %d offsets: %w", w.end, offset, maxGap, ErrTooLarge)
	}
	for w.err == nil && w.end < offset {
		gap := message.Gap(int(min(offset-w.end, message.MaxOrdinal)))
		w.append(&MirrorBatch{Batch: gap, HasTagHash: true, Keyless: true, Epoch: epoch})
	}
}

// append proposes a batch at the end.
func (w *MirrorWriter) append(b *MirrorBatch) {
	if w.err != nil {
		return
	}
	if b.Time > w.time {
		w.time = max(w.time, min(b.Time, w.log.now()))
	}
	a := Append{Queue: w.queue, Keyless: b.Keyless || b.Batch.IsControl()}
	cmd := state.Mirror{Append: a.command(
		&Part{Batch: b.Batch, Attributes: b.Attributes, TagHash: b.TagHash, HasTagHash: b.HasTagHash})}
	cmd.Append.Origin = &state.Origin{
		Generation: w.generation, Base: w.end, Span: b.Batch.Span(), Begun: -1, Time: w.time, Epoch: b.Epoch,
		Due: b.Due, Prepared: b.Prepared,
	}
	size := cmd.Append.Bytes()
	if size > w.admission.commandBytes {
		w.err = fmt.Errorf("the batch at offset %d has %d bytes, the limit is %d: %w", w.end, size,
			w.admission.commandBytes, ErrTooLarge)
		return
	}
	part := []Part{{Batch: b.Batch, Attributes: b.Attributes}}
	admit := func() error { return w.admission.admit(w.queue, part, size) }
	if w.err = cmp.Or(admit(), w.follow(b.Batch, cmd.Append.Origin)); w.err != nil {
		return
	}
	c := cmd.Propose()
	c.Lane, c.Memory = laneOf(w.queue), b.Memory
	w.end += message.Offset(b.Batch.Span())
	w.propose(c, admit)
}

func (w *MirrorWriter) propose(c raftlog.Command, admit func() error) {
	var t *raftlog.Ticket
	if t, w.err = w.log.proposeIf(c, admit); w.err != nil {
		return
	}
	w.tickets = append(w.tickets, t)
	if isFull(t) {
		w.err = ErrBusy
	}
}

// follow tracks the open transactions, and completes the origin of a marker that ends one.
func (w *MirrorWriter) follow(b message.Batch, o *state.Origin) error {
	if !b.IsTransactional() {
		return nil
	}
	id := b.ProducerID()
	open, known := w.open[id]
	if !b.IsControl() {
		if !known {
			w.open[id] = OpenTransaction{id, b.ProducerEpoch(), o.Base}
		}
		return nil
	}
	records, err := b.Records(message.Limits{})
	if err != nil || len(records) != 1 || len(records[0].Key) < 4 {
		return fmt.Errorf("the control batch at offset %d is malformed: %w", o.Base, ErrInvalidBatch)
	}
	if kind := binary.BigEndian.Uint16(records[0].Key[2:]); known && kind <= 1 { // 0 aborts, 1 commits
		o.Begun, o.Commit = open.First, kind == 1
		delete(w.open, id)
	}
	return nil
}

// AbortTransactions appends an abort marker for each open transaction, and returns these transactions.
func (w *MirrorWriter) AbortTransactions() []OpenTransaction {
	open := w.Transactions()
	for _, t := range open {
		marker := markerBatch(&TransactionEnd{ProducerID: t.Producer, ProducerEpoch: t.Epoch}, w.log.now())
		w.append(&MirrorBatch{Batch: marker, HasTagHash: true, Epoch: -1})
	}
	return open
}

// Restart deletes all records of the mirror, and continues at an offset.
func (w *MirrorWriter) Restart(start message.Offset) {
	w.control(state.RestartMirror, start)
	w.end, w.time = start, 0
	clear(w.open)
}

// Promote makes the queue writable. It fails with ErrOpenTransaction if a transaction is open, unless keepTransactions
// is set because their coordinators are in this cluster.
func (w *MirrorWriter) Promote(keepTransactions bool) {
	if keepTransactions {
		w.control(state.PromoteMirrorOpen, 0)
	} else {
		w.control(state.PromoteMirror, 0)
	}
}

func (w *MirrorWriter) control(do state.MirrorAction, start message.Offset) {
	if w.err == nil {
		c := &state.ControlMirror{Do: do, Queue: w.queue, Generation: w.generation, End: w.end, Start: start}
		w.propose(state.Propose(c), func() error { return nil })
	}
}

// Wait waits until all proposed commands are applied, and returns the first error: ErrStaleMirror, ErrOpenTransaction,
// or one of those of Store.Append.
func (w *MirrorWriter) Wait(ctx context.Context) error {
	for _, t := range w.tickets {
		if _, err := t.Wait(ctx); err != nil {
			w.err = fromLog(err)
			break
		}
	}
	clear(w.tickets)
	w.tickets = w.tickets[:0]
	return w.err
}

// Epochs returns the leader epochs of the records that a queue has copied from another log, and the offset at
// which these records end.
func (ms *Mirrors) Epochs(q message.Queue) ([]EpochStart, message.Offset) {
	v, _ := ms.machine.View(q) // an unknown queue has none
	return slices.Clone(v.Epochs), v.Mirrored
}
