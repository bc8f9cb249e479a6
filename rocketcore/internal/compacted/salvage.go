package compacted

import (
	"errors"
	"math"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
)

// Range is the offsets from From up to To, exclusive.
type Range struct{ From, To int64 }

// Spans reads the queue ranges of a file. Only its note needs to be intact.
func Spans(fs vfs.FS, name string, uid [16]byte) ([]Span, error) {
	spans, _, err := readSpans(fs, name, uid)
	return spans, err
}

func readSpans(fs vfs.FS, name string, uid [16]byte) (spans []Span, body int64, err error) {
	c, err := sealed.ReadContent(fs, name, uid, magic)
	if err != nil {
		return nil, 0, err
	}
	made, extents, err := decodeNote(c)
	for _, x := range extents {
		spans = append(spans, Span{Queue: x.queue, From: x.from, To: x.to, Made: made})
	}
	return spans, c.Body, err
}

// Salvage stages the replacement of a corrupt file by one with its intact batches. It returns the ranges in which
// batches were lost; compaction may already have removed some of their offsets. If the note is corrupt, guess derives
// the file's span from its first and last intact batch.
func Salvage(fs *vfs.Staged, name string, uid [16]byte, guess func(first, last *Batch) (Span, error)) (Span, []Range,
	error) {
	data, err := vfs.ReadLenient(fs, name)
	if err != nil {
		return Span{}, nil, err
	}
	spans, body, err := readSpans(fs, name, uid)
	if err != nil {
		spans, body = nil, int64(len(data))
	}
	seed := sealed.Seed(name, uid)
	batches, gapBefore, end := findBatches(data[:body], seed)
	var span Span
	switch {
	case len(spans) == 1:
		span = spans[0]
	case len(spans) > 1:
		return span, nil, errors.New("the file has several queues")
	case len(batches) == 0:
		return span, nil, errors.New("neither the file's metadata nor any batch is intact")
	default:
		if span, err = guess(&batches[0], &batches[len(batches)-1]); err != nil {
			return span, nil, err
		}
	}
	var lost []Range
	next := span.From
	for i := range batches {
		if gapBefore[i] {
			lost = append(lost, Range{next, batches[i].Base})
		}
		next = batches[i].End()
	}
	if end < body && !sealed.BeginsTable(data[end:], seed) {
		lost = append(lost, Range{next, span.To})
	}
	return span, lost, sealed.Rewrite(fs, name, uid, func(dir *sealed.Dir) error {
		set, err := Open(dir, Options{FileBytes: math.MaxInt64})
		if err != nil {
			return err
		}
		defer set.Close()
		return set.Write(span, func(add func(*Batch) error) error {
			for i := range batches {
				if err := add(&batches[i]); err != nil {
					return err
				}
			}
			return nil
		}, nil)
	})
}

// findBatches collects the intact batches, resynchronizing byte by byte after corruption. end is the file offset after
// the last batch.
func findBatches(data []byte, seed uint32) (batches []Batch, gapBefore []bool, end int64) {
	end = sealed.MagicBytes
	for at := end; at+batchBytes <= int64(len(data)); at++ {
		raw := data[at:]
		flags := le.Uint32(raw[24:])
		if count := flags & (1<<countBits - 1); flags&^knownBits != 0 || count == 0 || le.Uint32(raw[28:]) > count {
			continue
		}
		var b Batch
		front, length := measure(raw)
		if front+length > len(raw) || b.decode(raw[:front+length], seed) != nil {
			continue
		}
		batches, gapBefore = append(batches, b), append(gapBefore, at > end)
		end = at + int64(front+length)
		at = end - 1
	}
	return batches, gapBefore, end
}
