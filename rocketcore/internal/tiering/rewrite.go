package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// Rewriting uploads the retained records of an object again, which both repairs it and erases its deleted records. The
// new objects are recorded like any other upload, and the collector deletes the old one after its usual delay. A crash
// or a leader change at any step therefore leaves only an unused object, and running reads are not affected.
//
// Each new object holds one topic or, if the old one did, one partition. Deletions in other partitions therefore copy a
// record at most twice.

// ObjectUse describes the part of an object that a shard needs.
type ObjectUse struct {
	// Bytes is the size of all ranges that were written to the object, and Live that of the shard's retained records.
	Bytes, Live int64
	// Expires is the log time until which retention is known to keep some of those records.
	Expires int64
}

// ObjectUses describes the objects that hold the shard's ranges.
func (m *Manager) ObjectUses() map[string]ObjectUse {
	uses := map[string]ObjectUse{}
	for _, remote := range m.cfg.Shard.Remotes() {
		v, err := m.cfg.Shard.View(remote.Key)
		if err != nil {
			continue
		}
		policy := m.policyOf(remote.Key)
		for _, r := range remote.From(v.Start) {
			u := uses[r.Object]
			u.Bytes = r.ObjectBytes()
			u.Live += r.StoredBytes()
			if r.From < v.Start {
				u.Live -= max(read.Interpolate(r.StoredBytes(), v.Start-r.From, r.To-r.From), 1)
			}
			switch {
			case policy.MaxBytes > 0: // the time depends on later appends
			case policy.MaxAge > 0:
				u.Expires = max(u.Expires, r.LastTime+policy.MaxAge.Milliseconds())
			default:
				u.Expires = math.MaxInt64
			}
			uses[r.Object] = u
		}
	}
	return uses
}

// rewriteRanges moves ranges of one object to new objects.
func (m *Manager) rewriteRanges(ctx context.Context, term uint64, ranges []tiered.Placed) (failed error) {
	slices.SortStableFunc(ranges, func(a, b tiered.Placed) int { return a.Queue.Compare(b.Queue) })
	if len(ranges) == 0 {
		return nil
	}
	oneTopic := ranges[0].Queue.Topic == ranges[len(ranges)-1].Queue.Topic
	reader, old := tiered.NewReader(m.cfg.Pool.options.Store), ranges[0].Object
	for len(ranges) > 0 && failed == nil {
		first, n := ranges[0].Queue, 1
		for n < len(ranges) && ranges[n].Queue.Topic == first.Topic && (!oneTopic || ranges[n].Queue == first) {
			n++
		}
		failed = m.rewriteObject(ctx, term, reader, ranges[:n])
		ranges = ranges[n:]
	}
	if tiered.IsDamage(failed) {
		m.checks.suspect(old)
	}
	if failed != nil {
		return fmt.Errorf("rewrite object %s: %w", old, failed)
	}
	return nil
}

// rewriteObject moves ranges of one object to one new object.
func (m *Manager) rewriteObject(ctx context.Context, term uint64, reader *tiered.Reader, ranges []tiered.Placed) error {
	pool, prefix := m.cfg.Pool, m.cfg.Prefix()
	// The target of a move adopts ranges as they were when it asked for them, so their objects must stay.
	moving := func(r tiered.Placed) bool { return m.policyOf(r.Queue).Tier.Moving }
	ranges = slices.DeleteFunc(slices.Clone(ranges), moving)
	if len(ranges) == 0 || prefix == "" {
		return nil
	}
	if now, _ := m.cfg.Log.Leadership(); now != term {
		return state.ErrNotLeader
	}
	if err := pool.rewrites.Acquire(ctx, 1); err != nil {
		return err
	}
	defer pool.rewrites.Release(1)
	if err := pool.uploads.Acquire(ctx, 1); err != nil {
		return err
	}
	defer pool.uploads.Release(1)

	name, size := objectName(prefix, term), int64(0)
	for i := range ranges {
		size += ranges[i].StoredBytes() + 512
	}
	w := rewriter{manager: m, reader: reader, writer: tiered.NewWriter(name, make([]byte, size), pool.blockBytes())}
	for i := range ranges {
		if err := w.add(ctx, &ranges[i]); err != nil {
			return err
		}
	}
	data, replacements := w.finish()
	if len(replacements) == 0 {
		return nil
	}
	m.uploads.track(name, term)
	err := pool.options.Store.Put(ctx, name, data)
	if err == nil {
		err = m.readBack(ctx, replacements)
	}
	if err == nil && slices.ContainsFunc(ranges, moving) {
		err = state.ErrMoving
	}
	command := &state.ReplaceRanges{
		RecordObject: state.RecordObject{Term: term, Ranges: replacements}, Object: ranges[0].Object,
	}
	if err := m.recordObject(ctx, name, command, err); err != nil {
		return err
	}
	pool.rewritten.Add(float64(len(data)))
	return nil
}

// readBack verifies a new object, which is about to replace the only good copy of evicted records.
func (m *Manager) readBack(ctx context.Context, uploaded []state.UploadedRange) error {
	ranges := make([]tiered.Placed, len(uploaded))
	for i := range uploaded {
		ranges[i] = uploaded[i].Placed
	}
	damaged, err := m.findDamage(ctx, ranges)
	if len(damaged) > 0 {
		return fmt.Errorf("the new object is damaged: %w", damaged[0].damage.Cause)
	}
	return err
}

// rewriter copies the retained records of ranges into one object.
type rewriter struct {
	manager *Manager
	reader  *tiered.Reader
	writer  *tiered.Writer
	copied  []copiedRange
}

type copiedRange struct {
	queueID uint64
	old     *tiered.Range
	omitted uint32 // offsets in the leading batches that were left out
}

// add copies one range, unless it has been deleted or replaced. The evicted records come from the old object, and the
// others from the log.
func (w *rewriter) add(ctx context.Context, p *tiered.Placed) error {
	m := w.manager
	v, err := m.cfg.Shard.View(p.Queue)
	if errors.Is(err, state.ErrUnknownQueue) {
		return nil
	}
	if err != nil {
		return err
	}
	old := m.cfg.Shard.Remote(v.ID).Ending(p.To, p.Object)
	if old == nil || old.To <= v.Start {
		return nil
	}
	from := max(old.From, v.Start)
	next, span := from, uint32(0)
	put := func(b *tiered.Batch, keyless bool) {
		b.DropBelow(from)
		w.writer.Add(b, keyless)
		next, span = b.End(), span+uint32(b.Count)
	}
	w.writer.Begin(p.Queue, from, old.Term)
	if from < v.Evicted.Until {
		err := w.reader.Batches(ctx, old, from, v.Evicted.Until, func(b *tiered.Batch) { put(b, old.KeyBytes == 0) })
		if err != nil {
			return err
		}
	}
	for next = max(next, v.Evicted.Until); next < old.To; {
		at := next
		got, err := m.readLocal(ctx, p.Queue, at)
		if err != nil || got.Next <= at {
			return cmp.Or(err, fmt.Errorf("no progress at offset %d: %w", at, raftlog.ErrCorrupt))
		}
		for i := range got.Batches {
			if f := &got.Batches[i]; f.BaseOffset < old.To {
				batch, keyless := got.ObjectBatch(f)
				put(&batch, keyless)
			}
		}
		next = got.Next
		got.Release()
	}
	if span == 0 { // only a gap is left, but a range needs a batch; no reader sees one below the start
		put(&tiered.Batch{
			Base: from - 1, Count: 1, Position: old.Beyond - 1, Time: old.LastTime,
			Batch: message.Blank(message.BatchHeaderBytes, 0, 0),
		}, true)
	}
	before := old.Before
	if from > old.From {
		before = min(max(before, v.Trimmed), old.Before+old.Bytes)
	}
	w.writer.End(old.To, before, old.Before+old.Bytes-before)
	w.copied = append(w.copied, copiedRange{queueID: v.ID, old: old, omitted: old.Span - min(span, old.Span)})
	return nil
}

// finish returns the object, and its ranges with the times and positions that the old ones had in this shard.
func (w *rewriter) finish() (data []byte, ranges []state.UploadedRange) {
	data, placed := w.writer.Finish()
	for i, c := range w.copied {
		r := placed[i]
		r.LastTime = c.old.LastTime
		if c.old.Adopted {
			r.Adopted = true
			r.Lowest = c.old.Lowest + message.Position(c.omitted)
			r.Beyond = c.old.Beyond
		}
		ranges = append(ranges, state.UploadedRange{QueueID: c.queueID, Placed: r})
	}
	return data, ranges
}
