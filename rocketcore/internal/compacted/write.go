package compacted

import (
	"errors"
	"fmt"

	"github.com/duolog/duolog/internal/sealed"
)

// Span describes the range of a queue to write.
type Span struct {
	Queue    uint64
	From, To int64
	Made     int64 // log time
	// Last is the newest log entry that compaction read: the one with the record before To. Every removal depends only
	// on entries up to it.
	Last uint64
	// Split, if set, can end a file before it is full. It is called for every batch, with the batch's base offset and
	// the size that the file would have with it.
	Split func(size, base int64) bool
	// Sealed, if set, is called between two files. Its error ends the write.
	Sealed func() error
}

// ErrOrder means that batches or ranges were given out of order.
var ErrOrder = errors.New("out of order")

// Write replaces a range of a queue with the batches that fill adds, in offset order, starting a new file whenever one
// is full. Each file takes effect once it is complete and ready, which may be nil, returns no error. After an error or
// a crash, the first new files may exist while older files hold the rest. An empty range also gets a file.
func (s *Set) Write(span Span, fill func(add func(*Batch) error) error, ready func() error) error {
	if from := s.End(span.Queue); span.From >= span.To || from > 0 && span.From > from {
		return fmt.Errorf("offsets %d to %d of queue %d, which has files up to %d: %w", span.From, span.To, span.Queue,
			from, ErrOrder)
	}
	w := writer{set: s, span: span, ready: ready}
	if err := w.begin(); err != nil {
		return err
	}
	if err := fill(w.add); err != nil {
		return errors.Join(err, w.abort())
	}
	return w.finish(span.To)
}

// writer writes the files of a range.
type writer struct {
	set   *Set
	span  Span
	ready func() error

	file  *sealed.Writer // nil between files
	rows  []byte
	row   row // the current row, not yet in rows
	now   extent
	next  int64 // offset after the last batch
	after int64 // position of the last batch
	front []byte
}

func (w *writer) begin() error {
	file, err := w.set.dir.Create(magic)
	if err != nil {
		return err
	}
	w.file = file
	w.rows = w.rows[:0]
	w.now = newExtent(w.span.Queue, w.span.From, file.Bytes())
	return nil
}

func (w *writer) abort() error {
	if w.file == nil {
		return nil
	}
	file := w.file
	w.file = nil
	return file.Abort()
}

func (w *writer) add(b *Batch) error {
	if b.Base < w.next || b.End() <= w.span.From || b.Base >= w.span.To || b.Count <= 0 || b.Count >= 1<<countBits ||
		int64(b.Position) <= w.after {
		return fmt.Errorf("%d offsets from %d on at position %s: %w", b.Count, b.Base, b.Position, ErrOrder)
	}
	size := w.file.Bytes() + int64(len(b.Append))
	split := w.span.Split != nil && w.span.Split(size, b.Base)
	if w.now.batches > 0 && (split || size > w.set.options.FileBytes) {
		if err := w.finish(b.Base); err != nil {
			return err
		}
		if w.span.Sealed != nil {
			if err := w.span.Sealed(); err != nil {
				return err
			}
		}
		w.span.From = b.Base
		if err := w.begin(); err != nil {
			return err
		}
	}
	at := w.file.Bytes()
	if w.now.rows == 0 || at-w.row.at >= rowSpan {
		w.endRow()
		w.row = row{base: b.Base, position: int64(b.Position), time: b.Time, maxTime: b.MaxTime, at: at}
		w.now.rows++
	}
	w.row.maxTime = max(w.row.maxTime, b.MaxTime)
	w.front = b.encode(w.front[:0], w.file.Seed())
	_, _ = w.file.Write(w.front)
	if _, err := w.file.Write(b.Append); err != nil {
		return err
	}
	w.next, w.after = b.End(), int64(b.Position)
	w.now.take(b)
	return nil
}

func (w *writer) endRow() {
	if w.now.rows > 0 {
		w.rows = w.row.append(w.rows)
	}
}

// finish seals the file with the offsets below to and adds it to the set.
func (w *writer) finish(to int64) error {
	w.endRow()
	w.now.to, w.now.end = to, w.file.Bytes()
	if w.ready != nil {
		if err := w.ready(); err != nil {
			return errors.Join(err, w.abort())
		}
	}
	f := &file{made: w.span.Made, extents: []extent{w.now}}
	out := w.file
	w.file = nil // a file that fails to seal is removed
	var err error
	if f.Content, err = out.SealTable(rowBytes, w.rows, foldRow, encodeNote(f.made, f.extents),
		w.span.Last); err != nil {
		return err
	}
	w.set.mu.Lock()
	had := w.set.add(f)
	w.set.mu.Unlock()
	return w.set.remove(had)
}
