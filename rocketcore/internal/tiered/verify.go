package tiered

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/rocketcore/message"
)

// IsDamage reports whether an error means that an object's content is unavailable although the store responds.
func IsDamage(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, objectstore.ErrNotFound) ||
		errors.Is(err, objectstore.ErrArchived) || errors.Is(err, io.ErrUnexpectedEOF)
}

// StoredBytes returns the size of the range in its object.
func (r *Range) StoredBytes() int64 {
	return int64(r.DataBytes) + int64(r.TableBytes) + int64(r.KeyBytes)
}

// ObjectBytes returns the sum of StoredBytes over all ranges that were written to the range's object.
func (r *Range) ObjectBytes() int64 { return r.PositionsAt - int64(len(magic)) }

// windowBytes is the size of a Reader's requests.
const windowBytes = 4 << 20

// Reader reads whole ranges of one object, in few requests if they are visited in the order of their slots. It bypasses
// the cache, whose content says nothing about the store.
type Reader struct {
	store  objectstore.Store
	window []byte
	at     int64 // of window
	gone   error // set once the object is known to be missing or archived
}

// NewReader returns a Reader for one object.
func NewReader(store objectstore.Store) *Reader { return &Reader{store: store} }

// read returns bytes of r's object, which stay valid.
func (d *Reader) read(ctx context.Context, r *Range, at int64, length int) ([]byte, error) {
	if d.gone != nil {
		return nil, d.gone
	}
	if at < d.at || at+int64(length) > d.at+int64(len(d.window)) {
		ahead := int(min(r.PositionsAt+int64(r.PositionBytes)-at, windowBytes))
		window, err := d.store.Get(ctx, r.Object, at, max(length, ahead))
		if errors.Is(err, io.ErrUnexpectedEOF) { // the object may end after the part, or the connection broke
			window, err = d.store.Get(ctx, r.Object, at, length)
		}
		if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrArchived) {
			d.gone = err
		}
		if err != nil {
			return nil, err
		}
		d.window, d.at = window, at
	}
	return d.window[at-d.at:][:length], nil
}

func (d *Reader) load(ctx context.Context, r *Range, p part) (any, error) {
	data, err := d.read(ctx, r, p.at, p.length)
	if err != nil {
		return nil, err
	}
	value, _, ok := p.parse(data)
	if !ok {
		return nil, p.corrupt()
	}
	return value, nil
}

func (p *part) corrupt() error {
	return fmt.Errorf("object %s, %d bytes at %d: %w", p.object, p.length, p.at, ErrCorrupt)
}

func (d *Reader) table(ctx context.Context, r *Range) ([]Block, error) {
	if r.StoredBytes() <= windowBytes { // the table follows the blocks, and one request covers both
		if _, err := d.read(ctx, r, r.At, int(r.StoredBytes())); err != nil && !IsDamage(err) {
			return nil, err
		}
	}
	value, err := d.load(ctx, r, tablePart(r))
	blocks, _ := value.([]Block)
	return blocks, err
}

// Batches visits the batches of a range that overlap the offsets from to to.
func (d *Reader) Batches(ctx context.Context, r *Range, from, to message.Offset, visit func(*Batch)) error {
	blocks, err := d.table(ctx, r)
	if err != nil {
		return err
	}
	for i := range blocks {
		if blocks[i].End <= from || i > 0 && blocks[i-1].End >= to {
			continue
		}
		value, err := d.load(ctx, r, blockPart(r, &blocks[i]))
		if err != nil {
			return err
		}
		for _, b := range value.([]Batch) {
			if b.End() > from && b.Base < to {
				visit(&b)
			}
		}
	}
	return nil
}

// Damage describes the unreadable part of a range.
type Damage struct {
	// From and To enclose the unreadable records. They are equal if only a filter is damaged, which the records can
	// replace.
	From, To message.Offset
	Cause    error
}

// Verify checks everything that readers of a range need from an offset on, except the position filter. It returns nil
// if that is intact. An error means that the store has not given an answer.
func (d *Reader) Verify(ctx context.Context, r *Range, from message.Offset) (*Damage, error) {
	blocks, err := d.table(ctx, r)
	if IsDamage(err) {
		return &Damage{From: r.From, To: r.To, Cause: err}, nil
	}
	if err != nil {
		return nil, err
	}
	var damage *Damage
	for i := range blocks {
		if blocks[i].End <= from {
			continue
		}
		_, err := d.load(ctx, r, blockPart(r, &blocks[i]))
		if err == nil {
			continue
		}
		if !IsDamage(err) {
			return nil, err
		}
		if damage == nil {
			damage = &Damage{From: r.From, Cause: err}
			if i > 0 {
				damage.From = blocks[i-1].End
			}
		}
		damage.To = blocks[i].End
	}
	if damage != nil {
		return damage, nil
	}
	return d.verifyFilter(ctx, r, r.At+int64(r.DataBytes)+int64(r.TableBytes), int(r.KeyBytes))
}

// VerifyPositions is Verify for the position filter, which all ranges of an object share.
func (d *Reader) VerifyPositions(ctx context.Context, r *Range) (*Damage, error) {
	return d.verifyFilter(ctx, r, r.PositionsAt, int(r.PositionBytes))
}

func (d *Reader) verifyFilter(ctx context.Context, r *Range, at int64, size int) (*Damage, error) {
	for offset := 0; offset < size; offset += pageBytes {
		_, err := d.load(ctx, r, pagePart(r.Object, at+int64(offset), min(size, pageBytes)))
		if IsDamage(err) {
			return &Damage{Cause: err}, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// DropBelow removes the batch's records below an offset. It leaves the batch unchanged if it cannot be decoded, or if
// no record would remain.
func (b *Batch) DropBelow(offset message.Offset) {
	if b.Base >= offset {
		return
	}
	var attributes []message.Attributes
	if len(b.Attributes) > 0 {
		var err error
		if attributes, err = message.DecodeAttributesInto(nil, b.Attributes); err != nil {
			return
		}
	}
	if b.Batch.EachKeyed(message.Limits{}, attributes, func(message.Keyed) {}) != nil {
		return
	}
	retained := func(delta int32) bool { return b.Base+message.Offset(delta) >= offset }
	left, err := b.Batch.Keep(message.Limits{}, attributes, func(int) bool { return true },
		func(k message.Keyed) bool { return retained(k.OffsetDelta) })
	if err != nil || left == nil {
		return
	}
	b.Batch = left
	if len(attributes) > 0 {
		b.Attributes = message.KeepAttributes(attributes, retained)
	}
}
