package rocketcore

import (
	"errors"
	"fmt"

	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// view is a copy of the queue state that a read needs.
type view struct {
	key         message.Queue
	id          uint64
	start, end  message.Offset
	stable      message.Offset // last stable offset
	logged      message.Offset // first offset read from the log; earlier offsets are in compacted files
	compacted   state.Compacted
	files       *compacted.Set // hold the offsets below logged
	evicted     state.Eviction
	remote      *state.Remote // holds the offsets below evicted.Until; nil if there are none
	total       int64
	trimmed     int64
	kept        int64 // bytes
	maxTime     int64
	expiry      int64
	leaderships state.Leaderships
	incarnation uint64
	mirrored    message.Offset     // the batches below it were copied from another log
	epochs      []state.EpochStart // of those batches
}

func (m *machine) view(k message.Queue) (view, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.closed { // a waiter that Close wakes must see why
		return view{}, ErrClosed
	}
	q := m.state.Queues.Get(k)
	if q == nil {
		return view{}, fmt.Errorf("queue %s: %w", k, ErrUnknownQueue)
	}
	var remote *state.Remote
	if q.Evicted.Until > q.Start {
		remote = m.state.Tiers.Of(q.ID)
	}
	return view{
		key: k, id: q.ID, start: q.Start, end: q.End, stable: m.stable(q), logged: q.Logged(), compacted: q.Compacted,
		files: m.files, evicted: q.Evicted, remote: remote,
		total: q.Bytes, trimmed: q.Trimmed, kept: q.Kept(), maxTime: q.MaxTime,
		expiry: q.Expiry, leaderships: m.state.Leaderships, incarnation: m.incarnation,
		mirrored: m.state.Mirrors.Until(k, q), epochs: m.state.Mirrors.EpochsOf(k),
	}, nil
}

// stable returns a queue's last stable offset. The caller holds mu.
func (m *machine) stable(q *state.Queue) message.Offset {
	if m.faults.UnstableReads {
		return q.End
	}
	return m.state.Producers.Stable(q)
}

// moved reports whether a view is stale in a way that may have made a read at offset fail.
func (m *machine) moved(v *view, offset message.Offset) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	q := m.state.Queues.Get(v.key)
	return q == nil || q.ID != v.id || m.incarnation != v.incarnation ||
		q.Start > offset || q.Compacted.Until > max(v.compacted.Until, offset) ||
		q.Evicted.Until > max(v.evicted.Until, offset)
}

// compacted reports whether part of the queue has moved from the log to compacted files or the object store since the
// view was taken, so that a lookup in the log may have missed it.
func (m *machine) compacted(v *view) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	q := m.state.Queues.Get(v.key)
	return q != nil && q.ID == v.id && (q.Compacted.Until > v.compacted.Until || q.Evicted.Until > v.evicted.Until)
}

// withView calls do with a view of a queue. It retries if retention, compaction or a snapshot changed the queue during
// the call, because a deleted segment may have made do fail or miss records.
func (s *Store) withView(q message.Queue, do func(v *view) error) error {
	for {
		v, err := s.machine.view(q)
		if err != nil {
			return err
		}
		if err = do(&v); err == nil && !s.machine.compacted(&v) || err != nil && !s.machine.moved(&v, v.start) {
			return err
		}
	}
}

// firstEntry returns the queue's first index entry that ends beyond offset after and satisfies match. want prunes runs.
func (s *Store) firstEntry(
	v *view, after message.Offset, want func(index.Run) bool, match func(*index.Entry) bool,
) (batchLocation, bool, error) {
	var found batchLocation
	ok := false
	err := s.machine.index.Visit(v.id, int64(after), want, func(l index.Leaf, r index.Run) (bool, error) {
		at, err := l.SearchOffset(r, int64(after))
		if err != nil {
			return false, err
		}
		err = l.EachEntry(r, at, func(e *index.Entry) bool {
			if e.Base < int64(v.end) && match(e) {
				found, ok = batchLocation{Entry: *e, leaf: l}, true
			}
			return !ok && e.Base < int64(v.end)
		})
		return !ok, err
	})
	return found, ok, err
}

// batchLocation is a batch's index entry and its location in the log.
type batchLocation struct {
	index.Entry
	leaf index.Leaf

	// Set by resolve.
	sequence uint64           // segment that holds the bytes
	queue    uint64           // ID of the queue for which a hidden batch was stored
	prepared message.Position // position as a transactional message
	due      int64            // due time of a delayed batch
	origin   message.Position // position at which a delayed batch was stored
}

// resolve finds the location of the batch's bytes.
func (s *Store) resolve(p *batchLocation) error {
	p.sequence = p.leaf.Sequence()
	if !p.Refers {
		return nil
	}
	r, ok, err := p.leaf.Ref(p.At())
	if err != nil || !ok {
		return errors.Join(err,
			fmt.Errorf("the reference of the delayed or transactional batch at offset %d is not in the index: %w",
				p.Base, ErrCorrupt))
	}
	return s.resolveHidden(p, state.HiddenKey{Due: r.Due, At: r.Body})
}

// resolveHidden finds the location of a hidden batch's bytes.
func (s *Store) resolveHidden(p *batchLocation, k state.HiddenKey) error {
	missing := func(description string) error {
		return fmt.Errorf("delayed or transactional batch at offset %d: its %s is not in the index: %w", p.Base,
			description, ErrCorrupt)
	}
	leaf, ok := s.machine.index.LeafAt(message.Position(k.At).Index())
	if !ok {
		return missing("segment")
	}
	row, ok, err := leaf.Hidden(k)
	if err != nil || !ok || int(row.Count) != p.Count {
		return errors.Join(err, missing("location"))
	}
	p.sequence = leaf.Sequence()
	p.Offset = row.Offset
	p.Size = int(row.Size)
	p.queue = row.Queue
	if k.Due == state.PreparedDue {
		p.prepared = message.Position(k.At)
	} else {
		p.due, p.origin = k.Due, message.Position(k.At)
	}
	return nil
}

// Search finds records by position, key, time and term.
type Search struct{ store *Store }

// Search returns the queries of the shard.
func (s *Store) Search() *Search { return &Search{s} }

// Decoder decodes the batches that reads return.
type Decoder struct{ store *Store }

// Decoder returns the decoder of the shard's batches.
func (s *Store) Decoder() *Decoder { return &Decoder{s} }

// Compactor compacts the queues of a replica.
type Compactor struct{ store *Store }

// Compactor returns the compactor of the replica.
func (s *Store) Compactor() *Compactor { return &Compactor{s} }

// Tiers moves the records of a shard to the object store.
type Tiers struct{ store *Store }

// Tiers returns the tiered storage of the shard.
func (s *Store) Tiers() *Tiers { return &Tiers{s} }
