package read

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// ErrNoStore is the cause of ErrRemote on a node without an object store.
var ErrNoStore = errors.New("tiered storage is not configured on this node (remote.log.storage.system.enable)")

// RemoteConfig connects a Reader to tiered storage. Its zero value means that the node has no object store.
type RemoteConfig struct {
	// Cache returns the node's cache of remote data.
	Cache func() *tiered.Cache
	// Suspect is called with an object that a read found missing or corrupt. It is required if Cache is set.
	Suspect func(object string)
	// Describe names a queue in errors. It may be nil.
	Describe func(message.Queue) string
}

// remoteTier holds the evicted offsets of queues, in the object store. It reads them through the node's cache.
type remoteTier struct {
	rd  *Reader
	cfg RemoteConfig
}

func (t *remoteTier) cache() (*tiered.Cache, error) {
	if t.cfg.Cache == nil {
		return nil, ErrNoStore
	}
	return t.cfg.Cache(), nil
}

// wrap wraps an error in reading a range in ErrRemote, and has a damaged object verified. queue is its name.
func (t *remoteTier) wrap(ctx context.Context, queue string, r *tiered.Range, err error) error {
	if err == nil || errors.Is(err, tiered.ErrLoading) || ctx.Err() != nil {
		return err
	}
	if tiered.IsDamage(err) {
		t.cfg.Suspect(r.Object)
	}
	return fmt.Errorf("%w of %s, offsets %d to %d: %w", ErrRemote, queue, r.From, r.To-1, err)
}

// queueID names a queue without its topic's name, which the caller of a lookup may not be allowed to see.
func queueID(q message.Queue) string { return "queue " + q.String() }

func (t *remoteTier) queueName(q message.Queue) string {
	if t.cfg.Describe == nil {
		return queueID(q)
	}
	return t.cfg.Describe(q)
}

// remoteRead is the state of one Read of evicted records.
type remoteRead struct {
	budget
	loader  loader
	found   []Found
	aborted []Aborted
}

// read waits only for its first block, and then continues with the blocks that are already cached.
func (t *remoteTier) read(
	ctx context.Context, v View, from message.Offset, o Options, result Result,
) (_ Result, more bool, err error) {
	if o.MaxBytes <= 0 && !o.MinOne {
		return result, false, nil // the caller needs only the bounds
	}
	buffers := readBufferPool.Get().(*readBuffers)
	result.memory = buffers
	r := remoteRead{
		budget: t.rd.newBudget(from, o), loader: loader{rd: t.rd, view: &v, records: o.Records, memory: buffers},
		found: buffers.found[:0],
	}
	cache, err := t.cache()
	if err == nil {
		err = r.run(ctx, cache, &v)
	}
	buffers.found = r.found
	result.Batches = r.found
	result.Next = r.next
	result.Aborted = r.aborted
	if err == nil || r.next != from { // after some progress, the next read reports the error
		return result, false, nil
	}
	result.Release()
	if errors.Is(err, tiered.ErrLoading) {
		return result, false, err
	}
	return result, false, t.wrap(ctx, t.queueName(v.Key), v.rangeAt(from), err)
}

func (r *remoteRead) run(ctx context.Context, cache *tiered.Cache, v *View) error {
	loaded := r.options.Loaded
	for ranges := v.evictedRanges(r.from); len(ranges) > 0; ranges = ranges[1:] {
		blocks, err := cache.Table(ctx, ranges[0], loaded)
		if err != nil {
			return err
		}
		for i := blockAt(blocks, r.next); i < len(blocks); i++ {
			spent := r.taken > 0 && r.full(1) || r.skipped > r.options.MaxSkipped
			if spent || r.next >= v.Evicted.Until {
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
				cache.ReadAhead(ranges, blocks, i, v.Evicted.Until)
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
		if b.Aborted && r.options.Isolation == ReadCommitted {
			a := Aborted{Producer: b.Batch.ProducerID(), First: b.Transaction}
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
		Queue: l.view.Key, BaseOffset: b.Base, Count: b.Count, Position: remotePosition(in, b),
		OriginalQueue: l.view.Key, Due: b.Due, Time: b.Time, Term: raftlog.Term(in.Term), TagHash: int64(b.Tag),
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
		if kept, _ := l.rd.decoder.decoded.get(f.Position); kept != nil && len(kept.records) == b.Batch.Count() {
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

// each visits the evicted batches of a range that end after the queue's start, in the blocks that want accepts,
// until visit returns false. queue is the queue's name in errors.
func (t *remoteTier) each(
	ctx context.Context, queue string, v *View, r *tiered.Range, want func(i int, k *tiered.Block) bool,
	visit func(*tiered.Batch) bool,
) error {
	cache, err := t.cache()
	if err != nil {
		return t.wrap(ctx, queue, r, err)
	}
	blocks, err := cache.Table(ctx, r, nil)
	for i := blockAt(blocks, v.Start); i < len(blocks) && err == nil; i++ {
		if i > 0 && blocks[i-1].End >= v.Evicted.Until {
			break
		}
		if !want(i, &blocks[i]) {
			continue
		}
		var batches []tiered.Batch
		batches, err = cache.Block(ctx, r, &blocks[i], nil)
		for j := batchAt(batches, v.Start); j < len(batches); j++ {
			if batches[j].Base >= v.Evicted.Until || !visit(&batches[j]) {
				return nil
			}
		}
	}
	return t.wrap(ctx, queue, r, err)
}
