package read

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// compactedTier holds the local offsets below View.Logged, in the files that compaction writes. The files have offset
// gaps: a query continues with the next remaining batch, and after the last one, with the log.
type compactedTier struct{ rd *Reader }

// compacted converts a batch of the compacted files to a Found.
func (l *loader) compacted(b *compacted.Batch) (Found, error) {
	cmd, err := state.ReadAppend(l.copyOf(b.Append))
	if err != nil {
		return Found{}, fmt.Errorf("the batch at offset %d of queue %s: %w: %w", b.Base, l.view.Key, raftlog.ErrCorrupt,
			err)
	}
	if cmd.LogAppendTime {
		cmd.Batch.SetLogAppendTime(b.Time)
	}
	return Found{
		Queue: l.view.Key, BaseOffset: message.Offset(b.Base), Count: b.Count, Batch: cmd.Batch,
		Attributes: cmd.Attributes, Position: b.Position,
		Prepared: b.Prepared, OriginalQueue: cmd.Queue, Due: b.Due, Time: b.Time, Term: raftlog.Term(b.Term),
		TagHash: int64(cmd.Tag), HasTagHash: cmd.HasTag,
		Size: len(b.Append), left: b.Records, origin: cmd.Origin,
	}, nil
}

func (t *compactedTier) read(
	ctx context.Context, v View, from message.Offset, o Options, result Result,
) (_ Result, more bool, err error) {
	buffers := readBufferPool.Get().(*readBuffers)
	result.memory = buffers
	p := t.rd.newBudget(from, o)
	l := loader{rd: t.rd, view: &v, memory: buffers}
	found, end := buffers.found[:0], v.Logged
	err = v.Files.Scan(ctx, v.ID, int64(from), func(b *compacted.Batch) (bool, error) {
		if b.Base >= int64(v.Logged) {
			return false, nil // compacted after the view was taken
		}
		f, err := l.compacted(b)
		if err != nil {
			return false, err
		}
		wanted, more := p.choose(f.TagHash, f.HasTagHash, f.Size)
		if !more {
			end = p.next
			return false, nil
		}
		p.next = f.End()
		if wanted {
			found = append(found, f)
			p.took(f.Size, b.Records)
		}
		return true, nil
	})
	buffers.found = found
	result.Batches = found
	result.Next = end
	if o.Isolation == ReadMessages { // the files contain no aborted batches
		result.Batches = slices.DeleteFunc(result.Batches, func(f Found) bool { return f.IsControl() })
	}
	if err != nil && p.next > from {
		result.Next, err = p.next, nil // the next read reports the error
	}
	if err != nil {
		result.Release()
		return result, false, t.rd.FromFiles(err)
	}
	exhausted := len(result.Batches) == 0 && result.Next >= v.Logged
	if exhausted && v.Logged < v.End {
		result.Next = v.Logged
		return result, true, nil
	}
	return result, false, nil
}

// FromFiles wraps an error of the compacted files in the corresponding engine error.
func (rd *Reader) FromFiles(err error) error {
	switch {
	case errors.Is(err, compacted.ErrCorrupt):
		rd.counters.corrupt.Inc()
		return fmt.Errorf("%w: %w", raftlog.ErrCorrupt, err)
	case errors.Is(err, compacted.ErrGone):
		return fmt.Errorf("%w: %w", state.ErrClosed, err) // unless a snapshot replaced the log: see Moved
	}
	return err
}

// first returns the first batch that find matches in the compacted files. The batch is empty if there is no
// match below v.Logged.
func (t *compactedTier) first(
	v *View, from message.Offset, find func(from int64) (*compacted.Batch, bool, error),
) (*compacted.Batch, bool, error) {
	if from >= v.Logged {
		return &compacted.Batch{}, false, nil
	}
	b, ok, err := find(int64(from))
	if err != nil || !ok || b.Base >= int64(v.Logged) {
		return &compacted.Batch{}, false, t.rd.FromFiles(err)
	}
	return b, true, nil
}

// batchAt returns the first compacted batch that ends after an offset.
func (t *compactedTier) batchAt(ctx context.Context, v *View, from message.Offset) (*compacted.Batch, bool, error) {
	return t.first(v, from, func(from int64) (found *compacted.Batch, ok bool, err error) {
		err = v.Files.Scan(ctx, v.ID, from, func(b *compacted.Batch) (bool, error) {
			copied := *b
			copied.Append = nil
			found, ok = &copied, true
			return false, nil
		})
		return found, ok, err
	})
}

// storedSince returns the first compacted batch stored at or after a log time.
func (t *compactedTier) storedSince(ctx context.Context, v *View, timeMs int64) (*compacted.Batch, bool, error) {
	return t.first(v, v.Start, func(from int64) (*compacted.Batch, bool, error) {
		return v.Files.StoredSince(ctx, v.ID, from, timeMs)
	})
}

func (t *compactedTier) offsetAt(ctx context.Context, v *View, timeMs int64) (message.Offset, int64, bool, error) {
	v = v.Local()
	l := loader{rd: t.rd, view: v}
	for after, tries := v.Start, 0; ; tries++ {
		b, ok, err := t.first(v, after, func(from int64) (*compacted.Batch, bool, error) {
			return v.Files.Since(ctx, v.ID, from, timeMs)
		})
		if err != nil || !ok {
			return 0, 0, false, err
		}
		if tries == maxDecodedBatches {
			return max(message.Offset(b.Base), v.Start), b.MaxTime, true, nil
		}
		f, err := l.compacted(b)
		if err != nil {
			return 0, 0, false, err
		}
		offset, time, ok, err := recordSince(v, &f, b.MaxTime, timeMs)
		if err != nil || ok {
			return offset, time, ok, err
		}
		after = f.End()
	}
}

// maxTime scans the files only if the record with the highest timestamp was removed, because the queue starts inside a
// file or a file was partly replaced.
func (t *compactedTier) maxTime(ctx context.Context, v *View, best *highest) error {
	v = v.Local()
	if v.Logged <= v.Start {
		return nil
	}
	claimed := *best
	for _, p := range v.Files.Parts(v.ID) {
		if p.From < int64(v.Logged) && p.Batches > 0 {
			claimed.raise(p.MaxTime)
		}
	}
	if claimed == *best {
		return nil
	}
	if _, _, ok, err := t.offsetAt(ctx, v, claimed.time); err != nil || ok {
		*best = claimed
		return err
	}
	l := loader{rd: t.rd, view: v}
	err := v.Files.Scan(ctx, v.ID, int64(v.Start), func(b *compacted.Batch) (bool, error) {
		if b.Base >= int64(v.Logged) {
			return false, nil
		}
		time := b.MaxTime
		if b.Base < int64(v.Start) {
			f, err := l.compacted(b)
			if err != nil {
				return false, err
			}
			time = maxTimeIn(v, &f)
		}
		best.raise(time)
		return true, nil
	})
	return t.rd.FromFiles(err)
}

func (t *compactedTier) offsetAtStoreTime(ctx context.Context, v *View, timeMs int64) (message.Offset, bool, error) {
	v = v.Local()
	if v.Logged <= v.Start {
		return 0, false, nil
	}
	if offset, ok, err := t.rd.mirroredAtStoreTime(ctx, v, timeMs); err != nil || ok {
		return offset, ok, err
	}
	b, ok, err := t.storedSince(ctx, v, timeMs)
	return max(message.Offset(b.Base), v.Start, v.Mirrored), ok, err
}

func (t *compactedTier) storedAt(ctx context.Context, v *View, offset message.Offset) (int64, bool, error) {
	b, ok, err := t.batchAt(ctx, v, offset)
	return b.Time, ok, err
}

func (t *compactedTier) bytesBefore(ctx context.Context, v *View, offset message.Offset) (int64, bool, error) {
	b, ok, err := t.batchAt(ctx, v, offset)
	return b.Before, ok, err
}

func (t *compactedTier) termEnd(ctx context.Context, v *View, term raftlog.Term) (termEnd, bool, error) {
	v = v.Local()
	at, next, ok := v.termAt(term)
	if !ok || next == nil {
		return termEnd{}, false, nil
	}
	// No entry of the next term has an earlier log time than its first one.
	b, ok, err := t.storedSince(ctx, v, next.Time)
	for err == nil && ok && b.Position.Index() < next.First {
		b, ok, err = t.batchAt(ctx, v, message.Offset(b.End()))
	}
	return termEnd{term: at, offset: max(message.Offset(b.Base), v.Start), known: ok}, ok, err
}

// keptBySize deletes a file at a time, like Kafka's segments, because the retained size of a partial file is unknown.
func (t *compactedTier) keptBySize(v *View, limit int64, to message.Offset) (message.Offset, bool, error) {
	if v.Logged <= to {
		return to, false, nil
	}
	if v.Compacted.Before == 0 {
		return to, true, nil // the size is not known yet
	}
	rest := v.Total - v.Compacted.Before
	parts := v.Files.Parts(v.ID)
	for _, p := range parts {
		rest += p.Bytes
	}
	for _, p := range parts {
		rest -= p.Bytes
		if rest < limit {
			return to, true, nil
		}
		to = min(message.Offset(p.To), v.Logged)
	}
	return to, false, nil
}

// keptByAge ignores timestamps: compacted batches expire only by append time.
func (t *compactedTier) keptByAge(v *View, q *ageQuery) (message.Offset, bool, error) {
	v = v.Local()
	if v.Logged <= v.Start {
		return v.Start, false, nil
	}
	if to, ok, err := t.rd.keptMirrored(v, q); err != nil || ok {
		return to, ok, err
	}
	b, ok, err := t.storedSince(context.Background(), v, q.Cutoff)
	if err != nil || !ok {
		return v.Start, false, err
	}
	if message.Offset(b.Base) <= v.Start {
		q.expiry = b.Time
	}
	return max(message.Offset(b.Base), v.Start), true, nil
}
