package compacted

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"sort"
	"sync"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

// handle is a file that is open for one read.
type handle struct {
	*sealed.Handle
	ctx context.Context
}

// summary returns the summary row of a page.
func (h handle) summary(page int64) row { return getRow(h.Summary[page*rowBytes:]) }

// page reads an extent's rows on a page.
func (h handle) page(x *extent, number int64) ([]row, error) {
	b, err := h.Page(h.ctx, number)
	if err != nil {
		return nil, err
	}
	begin := number * h.PerPage()
	first, last := max(int64(x.firstRow)-begin, 0), min(int64(x.firstRow)+int64(x.rows)-begin, h.PerPage())
	rows := make([]row, last-first)
	for i := range rows {
		rows[i] = getRow(b[(first+int64(i))*rowBytes:])
	}
	return rows, nil
}

// pages returns the half-open range of pages that hold an extent's rows.
func (h handle) pages(x *extent) (first, end int64) {
	return int64(x.firstRow) / h.PerPage(), (int64(x.firstRow) + int64(x.rows) + h.PerPage() - 1) / h.PerPage()
}

// seek returns the file offset at which to start a search: that of the last row for which before is true. before must
// be true for a prefix of the rows and false for the rest.
func (h handle) seek(x *extent, before func(*row) bool) (at int64, err error) {
	if x.rows == 0 {
		return x.end, nil
	}
	first, end := h.pages(x)
	// The first page may begin with another queue's rows.
	number := first + int64(sort.Search(int(end-first-1), func(i int) bool {
		r := h.summary(first + 1 + int64(i))
		return !before(&r)
	}))
	rows, err := h.page(x, number)
	if err != nil {
		return 0, err
	}
	i := sort.Search(len(rows), func(i int) bool { return !before(&rows[i]) })
	return rows[max(i-1, 0)].at, nil
}

// reaching finds the first row at or after a file offset that has a timestamp of at least ms, and returns its byte
// range.
func (h handle) reaching(x *extent, from, ms int64) (at, end int64, ok bool, err error) {
	first, last := h.pages(x)
	for number := first; number < last; number++ {
		follows := x.end
		if number+1 < last {
			follows = h.summary(number + 1).at
		}
		if h.summary(number).maxTime < ms || follows <= from {
			continue
		}
		rows, err := h.page(x, number)
		if err != nil {
			return 0, 0, false, err
		}
		for i := range rows {
			end = follows
			if i+1 < len(rows) {
				end = rows[i+1].at
			}
			if rows[i].at < from || rows[i].maxTime < ms {
				continue
			}
			if end <= rows[i].at || end > x.end {
				return 0, 0, false, h.Corrupt("the batches of a row begin at byte %d and end at byte %d", rows[i].at,
					end)
			}
			return rows[i].at, end, true, nil
		}
	}
	return 0, 0, false, nil
}

const (
	firstRead = 64 << 10
	maxRead   = 1 << 20
)

// buffers is the pool of scan buffers. A larger buffer allocated for one batch is not pooled.
var buffers = sync.Pool{New: func() any { b := make([]byte, maxRead); return &b }}

// scan verifies and visits the batches between two file offsets, with increasing read-ahead.
func (h handle) scan(at, end int64, visit func(b *Batch) (more bool, err error)) error {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	read, have := firstRead, (*buf)[:0] // have holds the bytes starting at at
	fill := func(n int) error {
		if n <= len(have) {
			return nil
		}
		if int64(n) > end-at {
			return h.Corrupt("the batch at byte %d claims %d bytes", at, n)
		}
		size := int(min(int64(max(n, read)), end-at))
		read = min(2*read, maxRead)
		into := *buf
		if size > len(into) {
			into = make([]byte, size)
		}
		kept := copy(into, have)
		have = into[:size]
		return h.Read(h.ctx, have[kept:], at+int64(kept))
	}
	for at < end {
		if err := fill(batchBytes); err != nil {
			return err
		}
		front, length := measure(have)
		if err := fill(front + length); err != nil {
			return err
		}
		var b Batch
		if err := b.decode(have[:front+length:front+length], h.Seed); err != nil {
			return h.Corrupt("the batch at byte %d %v", at, err)
		}
		if more, err := visit(&b); err != nil || !more {
			return err
		}
		at += int64(front + length)
		have = have[front+length:]
	}
	return nil
}

// pieceAt finds the first piece of a queue that ends beyond an offset.
func (s *Set) pieceAt(queue uint64, from int64) (piece, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pieces := s.queues[queue]
	i := sort.Search(len(pieces), func(i int) bool { return pieces[i].to > from })
	if i == len(pieces) {
		return piece{}, false
	}
	return pieces[i], true
}

// each visits the pieces of a queue from an offset on that want accepts, each with its file open. If a piece is
// replaced before its file is opened, the lookup is repeated.
func (s *Set) each(
	ctx context.Context, queue uint64, from int64, want func(*extent) bool,
	visit func(h handle, p *piece) (more bool, err error),
) error {
	for {
		p, ok := s.pieceAt(queue, from)
		if !ok {
			return nil
		}
		if !want(p.extent) {
			from = p.to
			continue
		}
		open, err := s.open.Acquire(ctx, p.file.Content)
		if errors.Is(err, vfs.ErrNotExist) {
			if now, _ := s.pieceAt(queue, from); now.file != p.file {
				continue
			}
			return fmt.Errorf("%w: %w", ErrGone, err)
		}
		if err != nil {
			return err
		}
		more, err := visit(handle{open, ctx}, &p)
		s.open.Release(open)
		if err != nil || !more {
			return err
		}
		from = p.to
	}
}

// Scan visits the batches that end beyond an offset, in order, until visit returns false. A batch is valid only during
// visit.
func (s *Set) Scan(ctx context.Context, queue uint64, from int64, visit func(*Batch) (more bool, err error)) error {
	return s.each(ctx, queue, from, func(x *extent) bool { return x.rows > 0 }, func(h handle, p *piece) (bool, error) {
		after := max(from, p.from)
		at, err := h.seek(p.extent, func(r *row) bool { return r.base <= after })
		if err != nil {
			return false, err
		}
		enough := false
		err = h.scan(at, p.extent.end, func(b *Batch) (more bool, err error) {
			if b.Base >= p.to || b.End() <= after {
				return b.Base < p.to, nil
			}
			more, err = visit(b)
			enough = !more
			return more, err
		})
		return !enough, err
	})
}

// At finds the batch that originally held the record at a log position. The record itself may have been removed.
func (s *Set) At(ctx context.Context, queue uint64, position message.Position) (found *Batch, ok bool, err error) {
	want := func(x *extent) bool { return x.rows > 0 && x.position > int64(position) }
	err = s.each(ctx, queue, math.MinInt64, want, func(h handle, p *piece) (bool, error) {
		at, err := h.seek(p.extent, func(r *row) bool { return r.position <= int64(position) })
		if err != nil {
			return false, err
		}
		found, err = h.first(at, p.extent.end, p, func(b *Batch) bool {
			return b.Position+message.Position(b.Count) > position
		})
		return found == nil, err
	})
	if err != nil || found == nil || found.Position > position {
		return nil, false, err
	}
	return found, true, nil
}

// StoredSince finds the first batch that ends beyond an offset and was stored at or after a log time.
func (s *Set) StoredSince(ctx context.Context, queue uint64, from, ms int64) (found *Batch, ok bool, err error) {
	want := func(x *extent) bool { return x.rows > 0 && x.time >= ms }
	err = s.each(ctx, queue, from, want, func(h handle, p *piece) (bool, error) {
		after := max(from, p.from)
		at, err := h.seek(p.extent, func(r *row) bool { return r.time < ms || r.base <= after })
		if err != nil {
			return false, err
		}
		found, err = h.first(at, p.extent.end, p, func(b *Batch) bool { return b.End() > after && b.Time >= ms })
		return found == nil, err
	})
	return found, found != nil, err
}

// Since finds the first batch that ends beyond an offset and has a timestamp of at least ms.
func (s *Set) Since(ctx context.Context, queue uint64, from, ms int64) (found *Batch, ok bool, err error) {
	want := func(x *extent) bool { return x.rows > 0 && x.maxTime >= ms }
	err = s.each(ctx, queue, from, want, func(h handle, p *piece) (bool, error) {
		after := max(from, p.from)
		at, err := h.seek(p.extent, func(r *row) bool { return r.base <= after })
		for err == nil && found == nil {
			var end int64
			var more bool
			if at, end, more, err = h.reaching(p.extent, at, ms); err != nil || !more {
				break
			}
			found, err = h.first(at, end, p, func(b *Batch) bool { return b.End() > after && b.MaxTime >= ms })
			at = end
		}
		return found == nil, err
	})
	return found, found != nil, err
}

// first returns a copy of the first wanted batch of a piece between two file offsets.
func (h handle) first(at, end int64, p *piece, want func(*Batch) bool) (found *Batch, err error) {
	err = h.scan(at, end, func(b *Batch) (bool, error) {
		if b.Base < p.to && b.End() > p.from && want(b) {
			copied := *b
			copied.Append = bytes.Clone(b.Append)
			found = &copied
		}
		return found == nil && b.Base < p.to, nil
	})
	return found, err
}
