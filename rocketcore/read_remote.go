package rocketcore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// The evicted part of a queue is read from the object store, through the node's cache. A read waits only for its first
// block, and then continues with the blocks that are already cached.

// errNoStore is the cause of ErrRemote on a node without an object store.
var errNoStore = errors.New("tiered storage is not configured on this node (remote.log.storage.system.enable)")

// NoWait is the ReadOptions.Loaded of a read that neither waits for a download nor retries.
var NoWait = notify.NewSignal()

// remoteCache returns the node's cache of remote data.
func (s *Store) remoteCache() (*tiered.Cache, error) {
	if s.cfg.Tier.Tier == nil {
		return nil, errNoStore
	}
	return s.cfg.Tier.cache, nil
}

// fromRemote wraps an error in reading a range in ErrRemote, and has a damaged object verified. queue is its name.
func (s *Store) fromRemote(ctx context.Context, queue string, r *tiered.Range, err error) error {
	if err == nil || errors.Is(err, ErrLoading) || ctx.Err() != nil {
		return err
	}
	if tiered.IsDamage(err) {
		s.checks.suspect(r.Object)
	}
	return fmt.Errorf("%w of %s, offsets %d to %d: %w", ErrRemote, queue, r.From, r.To-1, err)
}

// queueID names a queue without its topic's name, which the caller of a lookup may not be allowed to see.
func queueID(q message.Queue) string { return "queue " + q.String() }

func (s *Store) queueName(q message.Queue) string {
	if s.cfg.Tier.Describe == nil {
		return queueID(q)
	}
	return s.cfg.Tier.Describe(q)
}

// remoteRead is the state of one Read of evicted records.
type remoteRead struct {
	picker
	loader  loader
	found   []Found
	aborted []Aborted
}

// readRemote is readView for an evicted offset.
func (s *Store) readRemote(ctx context.Context, v *view, from message.Offset, o ReadOptions, result *ReadResult) error {
	if o.MaxBytes <= 0 && !o.MinOne {
		return nil // the caller needs only the bounds
	}
	memory := readBufferPool.Get().(*readBuffers)
	result.memory = memory
	r := remoteRead{
		picker: picker{store: s, from: from, options: o, next: from},
		loader: loader{store: s, view: v, records: o.Records, memory: memory}, found: memory.found[:0],
	}
	r.bound()
	err := r.run(ctx, v)
	memory.found = r.found
	result.Batches = r.found
	result.Next = r.next
	result.Aborted = r.aborted
	if err != nil && r.next == from { // otherwise the next read reports the error
		result.Release()
		if errors.Is(err, ErrLoading) {
			return err
		}
		return s.fromRemote(ctx, s.queueName(v.key), v.rangeAt(from), err)
	}
	return nil
}

func (r *remoteRead) run(ctx context.Context, v *view) error {
	cache, err := r.store.remoteCache()
	if err != nil {
		return err
	}
	loaded := r.options.Loaded
	for ranges := v.evictedRanges(r.from); len(ranges) > 0; ranges = ranges[1:] {
		blocks, err := cache.Table(ctx, ranges[0], loaded)
		if err != nil {
			return err
		}
		for i := blockAt(blocks, r.next); i < len(blocks); i++ {
			if r.next >= v.evicted.Until || r.taken > 0 && r.full(1) || r.skipped > r.options.MaxSkipped {
				return nil
			}
			if !blocks[i].Wanted(r.options.Want) {
				r.next, r.skipped = blocks[i].End, r.skipped+int(blocks[i].Batches)
				continue
			}
			batches, err := cache.Block(ctx, ranges[0], &blocks[i], loaded)
			if err != nil {
				return err
			}
			if r.options.MaxBatches > 1 {
				cache.ReadAhead(ranges, blocks, i, v.evicted.Until)
			}
			if !r.take(ranges[0], batches[batchAt(batches, r.next):]) {
				return nil
			}
			if loaded == nil && r.taken > 0 {
				loaded = NoWait
			}
		}
		r.next = max(r.next, ranges[0].To)
	}
	return nil
}

// take adds batches to the result, and reports whether the read continues.
func (r *remoteRead) take(in *tiered.Range, batches []tiered.Batch) bool {
	for i := range batches {
		b := &batches[i]
		if r.options.Isolation == ReadMessages && (b.Aborted || b.Batch.IsControl()) {
			r.next, r.skipped = b.End(), r.skipped+1
			continue
		}
		wanted, more := r.choose(int64(b.Tag), b.HasTag, b.Size)
		if !more {
			return false
		}
		r.next = b.End()
		if !wanted {
			continue
		}
		r.found = append(r.found, r.loader.remote(in, b))
		r.took(b.Size, int(b.End()-max(b.Base, r.from)))
		if a := (Aborted{Producer: b.Batch.ProducerID(), First: b.Transaction}); b.Aborted &&
			r.options.Isolation == ReadCommitted {
			if at, known := slices.BinarySearchFunc(r.aborted, a.First, compareAborted); !known {
				r.aborted = slices.Insert(r.aborted, at, a)
			}
		}
	}
	return true
}

func compareAborted(a Aborted, first message.Offset) int { return cmp.Compare(a.First, first) }

// blockAt returns the index of the first block that ends after an offset.
func blockAt(blocks []tiered.Block, offset message.Offset) int {
	return sort.Search(len(blocks), func(i int) bool { return blocks[i].End > offset })
}

// batchAt returns the index of the first batch that ends after an offset.
func batchAt(batches []tiered.Batch, offset message.Offset) int {
	return sort.Search(len(batches), func(i int) bool { return batches[i].End() > offset })
}

// remotePosition returns the position of a remote batch in this shard.
func remotePosition(in *tiered.Range, b *tiered.Batch) message.Position {
	if in.Adopted {
		return in.Lowest + message.Position(b.Ordinal)
	}
	return b.Position
}

// remote converts a batch of an object to a Found, with a copy of its bytes.
func (l *loader) remote(in *tiered.Range, b *tiered.Batch) Found {
	f := Found{
		Queue: l.view.key, BaseOffset: b.Base, Count: b.Count, Position: remotePosition(in, b),
		OriginalQueue: l.view.key, Due: b.Due, Time: b.Time, Term: raftlog.Term(in.Term), TagHash: int64(b.Tag),
		HasTagHash: b.HasTag, Size: b.Size, remote: true, aborted: b.Aborted,
	}
	if b.Prepared {
		f.Prepared, f.OriginalQueue = b.Origin, b.OriginalQueue
		if in.Adopted {
			f.Prepared = f.Position
		}
	}
	if b.Mirrored || in.Adopted {
		f.origin = &state.Origin{
			Base: b.Base, Span: b.Count, Begun: -1, Time: b.Time, Epoch: b.Epoch, Due: b.Due, Prepared: b.Prepared,
		}
		if in.Adopted { // the term is that of another shard
			f.origin.Epoch = l.view.epochAt(b.Base)
		}
	}
	if records := b.Batch.Count(); records < b.Count {
		f.left = records
	}
	if l.records && b.Count > 1 {
		if kept, _ := l.store.decoded.get(f.Position); kept != nil && len(kept.records) == b.Batch.Count() {
			f.kept = kept
			return f
		}
	}
	f.Batch = l.copyOf(b.Batch)
	if len(b.Attributes) > 0 {
		f.Attributes = l.copyOf(b.Attributes)
	}
	return f
}
