package rocketcore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Queues creates, deletes, trims and lists the queues of a shard.
type Queues struct {
	machine        *machine
	log            *commitLog
	reads          *read.Reader
	producerExpiry time.Duration
}

// Queues returns the shard's queues.
func (s *Store) Queues() *Queues { return s.queues }

// queuesPerCommand limits the number of queues in one command.
const queuesPerCommand = 4096

// Open creates queues, leaving existing ones unchanged, and returns when they accept appends. It bypasses queued
// appends, because a client is waiting for the topic and no earlier proposal can refer to these queues.
func (qs *Queues) Open(ctx context.Context, queues []message.Queue) error {
	for part := range slices.Chunk(queues, queuesPerCommand) {
		c := state.Propose(&state.OpenQueues{Queues: part})
		c.Urgent = true
		if _, err := qs.log.propose(c).Wait(ctx); err != nil {
			return fmt.Errorf("open %d queues: %w", len(queues), fromLog(err))
		}
	}
	return nil
}

// Delete deletes queues and their records; missing queues are ignored. Once it returns, none of their records are
// served. Disk space is freed shortly afterwards, for segments that become empty.
func (qs *Queues) Delete(ctx context.Context, queues []message.Queue) error {
	for part := range slices.Chunk(queues, queuesPerCommand) {
		if _, err := qs.log.run(ctx, &state.DeleteQueues{Queues: part}); err != nil {
			return fmt.Errorf("delete %d queues: %w", len(queues), err)
		}
	}
	return nil
}

// Trim deletes a queue's records below offset to (Kafka's DeleteRecords) and returns the start offset, which may
// already have been higher than to. Errors: ErrUnknownQueue, ErrOffsetOutOfRange if to is beyond the end.
func (qs *Queues) Trim(ctx context.Context, q message.Queue, to message.Offset) (message.Offset, error) {
	t := qs.TrimAll(ctx, []TrimRequest{{q, to}})[0]
	return t.Start, t.Err
}

// TrimRequest is a request to advance the start offset of a queue.
type TrimRequest struct {
	Queue message.Queue
	To    message.Offset
}

// TrimResult is the result of a TrimRequest: the queue's start offset, if known, and one of Trim's errors.
type TrimResult struct {
	Start message.Offset
	Err   error
}

// TrimAll trims many queues with few commands. It returns one result per request, in order.
func (qs *Queues) TrimAll(ctx context.Context, wanted []TrimRequest) []TrimResult {
	out := make([]TrimResult, len(wanted))
	var trims []state.NewStart
	var indexes []int // index in out of each element of trims
	for i, w := range wanted {
		t, ok, err := qs.planTrim(ctx, w, &out[i].Start)
		out[i].Err = err
		if ok && err == nil {
			trims = append(trims, t)
			indexes = append(indexes, i)
		}
	}
	for len(trims) > 0 {
		n := min(len(trims), trimsPerCommand)
		results, err := runFor[state.Trimmed](ctx, qs.log, &state.Trim{Starts: trims[:n]})
		for i, at := range indexes[:n] {
			if err == nil {
				out[at].Start, out[at].Err = results[i].Start, results[i].Err
			} else {
				out[at].Err = err
			}
			if out[at].Err != nil {
				out[at].Err = fmt.Errorf("trim queue %s: %w", wanted[at].Queue, out[at].Err)
			}
		}
		trims, indexes = trims[n:], indexes[n:]
	}
	return out
}

// planTrim prepares a trim. ok is false if the queue already starts at or after the offset.
func (qs *Queues) planTrim(
	ctx context.Context, w TrimRequest, start *message.Offset,
) (t state.NewStart, ok bool, err error) {
	err = qs.reads.WithView(w.Queue, func(v *read.View) (err error) {
		t, ok, err = qs.planTrimOf(ctx, v, w, start)
		return err
	})
	return t, ok, err
}

func (qs *Queues) planTrimOf(
	ctx context.Context, v *read.View, w TrimRequest, start *message.Offset,
) (state.NewStart, bool, error) {
	*start = v.Start
	if w.To > v.End || w.To < 0 {
		return state.NewStart{}, false, fmt.Errorf("trim queue %s, which ends at %d, to %d: %w", w.Queue, v.End, w.To,
			ErrOffsetOutOfRange)
	}
	if w.To <= v.Start {
		return state.NewStart{}, false, nil
	}
	before, err := qs.reads.BytesBefore(ctx, v, w.To)
	if err != nil {
		return state.NewStart{}, false, fmt.Errorf("trim queue %s: %w", w.Queue, err)
	}
	return state.NewStart{Queue: w.Queue, Start: w.To, Bytes: before}, true, nil
}

// List lists the queues that the shard holds, in order of topic id and number.
func (qs *Queues) List() []message.Queue {
	keys := qs.machine.QueueKeys()
	slices.SortFunc(keys, message.Queue.Compare)
	return keys
}

// Bounds holds a queue's offset range and size.
type Bounds struct {
	Start message.Offset // first retained offset
	End   message.Offset // next offset; both high watermark and log end offset, since applied entries are committed
	// Stable is the last stable offset: no Kafka transaction is open below it.
	Stable message.Offset
	// MaxTime is the highest record timestamp ever appended, in ms, or -1 if there is none.
	MaxTime int64
	// Bytes is the size of the queue's retained records. Written is the total size of all records ever appended to it.
	Bytes, Written int64
}

// Bounds returns a queue's bounds as applied on this replica. For a linearizable result, call Barrier first.
func (s *Store) Bounds(q message.Queue) (Bounds, error) {
	v, err := s.machine.View(q)
	return Bounds{Start: v.Start, End: v.End, Stable: v.Stable, MaxTime: v.MaxTime, Bytes: v.Kept, Written: v.Total},
		err
}

// QueueSummary describes a queue for its move.
type QueueSummary struct {
	Bounds
	Delayed int64 // batches that are not due yet
	Local   int64 // the part of Bytes that is not only in the object store
	// Compacted is the offset below which this replica has compacted the queue.
	Compacted message.Offset
	// Applied is a position after all stored batches, and before all future ones.
	Applied message.Position
}

// Summary describes a queue as applied on this replica.
func (qs *Queues) Summary(q message.Queue) (QueueSummary, error) {
	m := qs.machine
	m.mu.RLock()
	defer m.mu.RUnlock()
	known := m.state.Queues.Get(q)
	if known == nil {
		return QueueSummary{}, fmt.Errorf("queue %s: %w", q, ErrUnknownQueue)
	}
	return QueueSummary{
		Bounds: Bounds{
			Start: known.Start, End: known.End, Stable: m.stable(known), MaxTime: known.MaxTime, Bytes: known.Kept(),
			Written: known.Bytes,
		},
		Delayed: known.Scheduled, Local: known.LocalBytes(), Compacted: known.Compacted.Until,
		Applied: message.NewPosition(m.state.Applied, message.MaxOrdinal),
	}, nil
}

// Size holds the totals ever appended to a queue.
type Size struct {
	Queue   message.Queue
	Records int64
	Bytes   int64
	Delayed int64 // batches that are not due yet
	Local   int64 // the part of Bytes that is retained on local disks
}

// sizesPerScan limits the queues visited per lock acquisition, because the lock blocks apply.
const sizesPerScan = 256

// EachSize visits all queues in no particular order, except those that are moving into the shard. visit runs under the
// store's lock: it must be fast and must not call the store.
func (qs *Queues) EachSize(visit func(Size)) {
	m := qs.machine
	for from, more := uint32(0), true; more; {
		m.mu.RLock()
		from, more = m.state.Queues.Some(from, sizesPerScan, func(k message.Queue, q *state.Queue) {
			if !m.state.Moves.Of(k).Arriving() {
				visit(Size{k, int64(q.End), q.Bytes, q.Scheduled, q.LocalBytes()})
			}
		})
		m.mu.RUnlock()
	}
}

// Producer is the state of an idempotent producer in a queue.
type Producer struct {
	ID           int64
	Epoch        int16
	LastSequence int32 // of the last record of its last batch
	LastTime     int64 // log time of its last batch, ms
	// Transaction is the first offset of the producer's open transaction, or -1. CoordinatorEpoch is the epoch of the
	// coordinator that ended its last transaction, or -1.
	Transaction      message.Offset
	CoordinatorEpoch int32
}

// producersPerScan limits the producers visited per lock acquisition, because the lock blocks apply.
const producersPerScan = 16 << 10

// Producers lists the idempotent producers of each queue, sorted by ID, and omits queues that have none. It scans the
// shard's producers in chunks, so a producer that is added or removed concurrently may or may not be listed.
func (qs *Queues) Producers(queues []message.Queue) map[message.Queue][]Producer {
	found := map[message.Queue][]Producer{}
	wanted := qs.machine.ids(queues)
	for from, more := uint32(0), true; more; {
		from, more = qs.machine.someProducers(from, func(id state.ProducerKey, p *state.Producer) {
			if k, ok := wanted[id.Queue]; ok {
				found[k] = append(found[k], Producer{
					ID: id.ID, Epoch: p.Epoch, LastSequence: p.LastSequence(), LastTime: p.Last, Transaction: p.Begun,
					CoordinatorEpoch: p.CoordinatorEpoch,
				})
			}
		})
	}
	for _, list := range found {
		slices.SortFunc(list, func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	}
	return found
}

// ids maps queue IDs to the given queues. IDs are never reused.
func (m *machine) ids(queues []message.Queue) map[uint64]message.Queue {
	m.mu.RLock()
	defer m.mu.RUnlock()
	byID := make(map[uint64]message.Queue, len(queues))
	for _, k := range queues {
		if q := m.state.Queues.Get(k); q != nil {
			byID[q.ID] = k
		}
	}
	return byID
}

// someProducers visits a chunk of producers starting at a cursor, and returns the next cursor.
func (m *machine) someProducers(from uint32, yield func(state.ProducerKey, *state.Producer)) (next uint32, more bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.Producers.Some(from, producersPerScan, yield)
}

// expireProducers, on the leader, removes producers that have been idle for Options.ProducerExpiry of log time.
func (qs *Queues) expireProducers(ctx context.Context) error {
	if !qs.log.raft.IsLeader() {
		return nil
	}
	before := qs.log.raft.LogTime() - qs.producerExpiry.Milliseconds()
	qs.machine.mu.RLock()
	oldest, ok := qs.machine.state.Producers.Oldest()
	qs.machine.mu.RUnlock()
	if !ok || oldest >= before {
		return nil
	}
	_, err := qs.log.run(ctx, &state.ExpireProducers{Before: before})
	return err
}
