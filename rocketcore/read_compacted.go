package rocketcore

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

// The old part of a compacted queue is stored in separate files and the rest in the log; view.logged is the boundary.
// The files have offset gaps: a read continues with the next remaining batch, and after the last one, with the log.

// copyChunkBytes is the allocation unit for batches copied from compacted files, most of which are small.
const copyChunkBytes = 64 << 10

// copyOf copies bytes that are valid only during a scan.
func (l *loader) copyOf(b []byte) []byte {
	if len(b) > len(l.spare) {
		l.spare = l.buffer(len(b))
		if l.memory != nil && len(b) < copyChunkBytes {
			l.spare = l.buffer(copyChunkBytes)
		}
	}
	own := l.spare[:len(b):len(b)]
	l.spare = l.spare[len(b):]
	copy(own, b)
	return own
}

// compacted converts a batch of the compacted files to a Found.
func (l *loader) compacted(b *compacted.Batch) (Found, error) {
	cmd, err := state.ReadAppend(l.copyOf(b.Append))
	if err != nil {
		return Found{}, fmt.Errorf("the batch at offset %d of queue %s: %w: %w", b.Base, l.view.key, ErrCorrupt, err)
	}
	if cmd.LogAppendTime {
		cmd.Batch.SetLogAppendTime(b.Time)
	}
	return Found{
		Queue: l.view.key, BaseOffset: message.Offset(b.Base), Count: b.Count, Batch: cmd.Batch,
		Attributes: cmd.Attributes, Position: b.Position,
		Prepared: b.Prepared, OriginalQueue: cmd.Queue, Due: b.Due, Time: b.Time, Term: raftlog.Term(b.Term),
		TagHash: int64(cmd.Tag), HasTagHash: cmd.HasTag,
		Size: len(b.Append), left: b.Records, origin: cmd.Origin,
	}, nil
}

// readFiles is readView for an offset in the compacted files. If no batch remains there, the read continues in the log.
func (s *Store) readFiles(ctx context.Context, v *view, from message.Offset, o ReadOptions, result *ReadResult) error {
	memory := readBufferPool.Get().(*readBuffers)
	result.memory = memory
	p := picker{store: s, from: from, options: o, next: from}
	p.bound()
	l := loader{store: s, view: v, memory: memory}
	found, end := memory.found[:0], v.logged
	err := v.files.Scan(ctx, v.id, int64(from), func(b *compacted.Batch) (bool, error) {
		if b.Base >= int64(v.logged) {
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
	memory.found = found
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
		return s.fromFiles(err)
	}
	return nil
}

// fromFiles wraps an error of the compacted files in the corresponding engine error.
func (s *Store) fromFiles(err error) error {
	switch {
	case errors.Is(err, compacted.ErrCorrupt):
		s.counters.corrupt.Inc()
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	case errors.Is(err, compacted.ErrGone):
		return fmt.Errorf("%w: %w", ErrClosed, err) // unless a snapshot replaced the log: see machine.moved
	}
	return err
}

// firstInFiles returns the first batch that find matches in the compacted files. The batch is empty if there is no
// match below v.logged.
func (s *Store) firstInFiles(
	v *view, from message.Offset, find func(from int64) (*compacted.Batch, bool, error),
) (*compacted.Batch, bool, error) {
	if from >= v.logged {
		return &compacted.Batch{}, false, nil
	}
	b, ok, err := find(int64(from))
	if err != nil || !ok || b.Base >= int64(v.logged) {
		return &compacted.Batch{}, false, s.fromFiles(err)
	}
	return b, true, nil
}

// batchInFiles returns the first compacted batch that ends after an offset.
func (s *Store) batchInFiles(ctx context.Context, v *view, from message.Offset) (*compacted.Batch, bool, error) {
	return s.firstInFiles(v, from, func(from int64) (found *compacted.Batch, ok bool, err error) {
		err = v.files.Scan(ctx, v.id, from, func(b *compacted.Batch) (bool, error) {
			copied := *b
			copied.Append = nil
			found, ok = &copied, true
			return false, nil
		})
		return found, ok, err
	})
}

// storedInFiles returns the first compacted batch stored at or after a log time.
func (s *Store) storedInFiles(ctx context.Context, v *view, timeMs int64) (*compacted.Batch, bool, error) {
	return s.firstInFiles(v, v.start, func(from int64) (*compacted.Batch, bool, error) {
		return v.files.StoredSince(ctx, v.id, from, timeMs)
	})
}

// entryInFiles returns the first compacted batch from a given log entry or a later one. No earlier entry has a log time
// after time.
func (s *Store) entryInFiles(ctx context.Context, v *view, entry uint64, time int64) (*compacted.Batch, bool, error) {
	b, ok, err := s.storedInFiles(ctx, v, time)
	for err == nil && ok && b.Position.Index() < entry {
		b, ok, err = s.batchInFiles(ctx, v, message.Offset(b.End()))
	}
	return b, ok, err
}

// offsetInFiles finds the first compacted record with a timestamp at or after timeMs.
func (s *Store) offsetInFiles(ctx context.Context, v *view, timeMs int64) (message.Offset, int64, bool, error) {
	l := loader{store: s, view: v}
	for after, tries := v.start, 0; ; tries++ {
		b, ok, err := s.firstInFiles(v, after, func(from int64) (*compacted.Batch, bool, error) {
			return v.files.Since(ctx, v.id, from, timeMs)
		})
		if err != nil || !ok {
			return 0, 0, false, err
		}
		if tries == maxDecodedBatches {
			return max(message.Offset(b.Base), v.start), b.MaxTime, true, nil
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

// maxTimeInFiles returns the maximum of best (valid if any is set) and the timestamps in the compacted files. It scans
// the files only if the record with the highest timestamp was removed, because the queue starts inside a file or a file
// was partly replaced.
func (s *Store) maxTimeInFiles(ctx context.Context, v *view, best int64, any bool) (int64, bool, error) {
	claimed, some := best, any
	for _, p := range v.files.Parts(v.id) {
		if p.From < int64(v.logged) && p.Batches > 0 && (!some || p.MaxTime > claimed) {
			claimed, some = p.MaxTime, true
		}
	}
	if !some || any && claimed == best {
		return best, any, nil
	}
	if _, _, ok, err := s.offsetInFiles(ctx, v, claimed); err != nil || ok {
		return claimed, true, err
	}
	l := loader{store: s, view: v}
	err := v.files.Scan(ctx, v.id, int64(v.start), func(b *compacted.Batch) (bool, error) {
		if b.Base >= int64(v.logged) {
			return false, nil
		}
		time := b.MaxTime
		if b.Base < int64(v.start) {
			f, err := l.compacted(b)
			if err != nil {
				return false, err
			}
			time = maxTimeIn(v, &f)
		}
		if !any || time > best {
			best, any = time, true
		}
		return true, nil
	})
	return best, any, s.fromFiles(err)
}

// lookupInFiles is lookup for records that are no longer in the log. A position does not identify the queue, so it
// searches all queues that have compacted files.
func (s *Store) lookupInFiles(ctx context.Context, p message.Position) (f Found, ordinal int, passed bool, err error) {
	files := s.machine.openedFiles()
	for _, id := range files.Queues() {
		b, ok, err := files.At(ctx, id, p)
		if err != nil {
			return Found{}, 0, s.machine.openedFiles() != files, s.fromFiles(err)
		}
		if !ok {
			continue
		}
		known, _ := s.machine.queuesByID()
		v, err := s.machine.view(known[id])
		ordinal = int(p - b.Position)
		if err != nil || v.id != id || b.Base+int64(ordinal) < int64(v.local().start) {
			break
		}
		l := loader{store: s, view: &v}
		if f, err = l.compacted(b); err != nil {
			return Found{}, 0, false, err
		}
		records, err := s.Decoder().Records(&f)
		if err == nil &&
			!slices.ContainsFunc(records, func(r message.Record) bool { return int(r.OffsetDelta) == ordinal }) {
			break // superseded by a later record
		}
		return f, ordinal, false, nil
	}
	return Found{}, 0, false, ErrNotFound
}

// findInFiles searches the compacted part of the topic for the key. That part has no key index, so it scans up to
// findFileBytes of the files, the newest part of each queue first.
func (f *finder) findInFiles() error {
	files := f.store.machine.openedFiles()
	queues := files.Queues()
	if len(queues) == 0 || len(f.found) == f.options.Max {
		return nil
	}
	known, _ := f.store.machine.queuesByID()
	left := int64(findFileBytes)
	for _, id := range queues {
		if known[id].Topic != f.topic {
			continue
		}
		v, err := f.view(known[id].Number)
		if v == nil || err != nil {
			return err
		}
		for _, p := range slices.Backward(files.Parts(id)) {
			more, err := f.part(v, p, &left)
			if err != nil || !more {
				return err
			}
		}
	}
	return nil
}

// findFileBytes limits the bytes of compacted files that a search by key reads.
const findFileBytes = 256 << 20

// part searches one part of a compacted queue for the key. It returns false when a limit is reached.
func (f *finder) part(v *view, p compacted.Part, left *int64) (more bool, err error) {
	var with []int64 // offsets of the latest batches that have the key
	err = v.files.Scan(f.ctx, v.id, max(p.From, int64(v.local().start)), func(b *compacted.Batch) (bool, error) {
		if b.Base >= min(p.To, int64(v.logged)) || *left < 0 {
			return false, nil
		}
		*left -= int64(len(b.Append))
		cmd, err := state.ReadAppend(b.Append)
		if err != nil {
			return false, err
		}
		if hasKey(cmd.Batch, f.key) {
			if len(with) == 2*f.options.Max {
				with = append(with[:0], with[f.options.Max:]...)
			}
			with = append(with, b.Base)
		}
		return true, f.ctx.Err()
	})
	if err != nil {
		return false, f.store.fromFiles(err)
	}
	l := loader{store: f.store, view: v}
	for _, base := range slices.Backward(with) {
		err := v.files.Scan(f.ctx, v.id, base, func(b *compacted.Batch) (bool, error) {
			found, err := l.compacted(b)
			if err == nil {
				more, err = f.batch(v, &found)
			}
			return false, err
		})
		if err != nil || !more {
			return false, f.store.fromFiles(err)
		}
	}
	return *left >= 0, nil
}
