package compacted

import (
	"context"
	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
)

// Check reads all batches of a sealed file and compares them with the file's metadata. sealed.Check verifies the
// remaining bytes. visit may be nil.
func Check(fs vfs.FS, name string, uid [16]byte, visit func(Part, *Batch) error) (parts []Part, err error) {
	open, closeFile, err := sealed.OpenFile(fs, name, uid, magic)
	if err != nil {
		return nil, err
	}
	defer closeFile()
	f := &file{Content: open.Content}
	if f.made, f.extents, err = decodeNote(f.Content); err != nil {
		return nil, err
	}
	at, rows := int64(sealed.MagicBytes), uint32(0)
	for i := range f.extents {
		x := &f.extents[i]
		part := (&piece{from: x.from, to: x.to, file: f, extent: x}).part()
		parts = append(parts, part)
		got := newExtent(x.queue, x.from, at)
		got.firstRow = rows
		got.to = x.to
		got.end = x.end
		next, begun := x.from, int64(0)
		err := handle{open, context.Background()}.scan(x.begin, x.end, func(b *Batch) (bool, error) {
			if b.End() <= next || b.Base >= x.to || b.Base < next && next > x.from {
				return false, f.Corrupt("the batch at byte %d has out-of-order offset %d", at, b.Base)
			}
			if got.rows == 0 || at-begun >= rowSpan {
				got.rows++
				begun = at
			}
			got.take(b)
			next = b.End()
			at += int64(b.size())
			if visit == nil {
				return true, nil
			}
			return true, visit(part, b)
		})
		if err != nil {
			return parts, err
		}
		if got != *x || at != x.end {
			return parts, f.Corrupt("the batches of queue %d do not match the file's metadata", x.queue)
		}
		rows += x.rows
	}
	if at != f.Body || int64(rows) != f.Rows {
		return parts, f.Corrupt("the table does not match the batches")
	}
	return parts, nil
}
