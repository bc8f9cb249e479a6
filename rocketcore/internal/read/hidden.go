package read

import (
	"context"
	"errors"
	"fmt"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// A hidden batch has no offsets yet: it is a delayed batch or a transactional message.

// ReadDelayed reads a delayed batch of a queue. Its BaseOffset is -1. Errors: ErrNotFound if the batch was delivered
// and then deleted, raftlog.ErrCorrupt.
func (rd *Reader) ReadDelayed(ctx context.Context, q message.Queue, row index.Hidden) (Found, error) {
	v, err := rd.shard.View(q)
	if err != nil {
		return Found{}, err
	}
	at := message.Position(row.At)
	leaf, ok := rd.index.LeafAt(at.Index())
	if !ok || v.ID != row.Queue {
		return Found{}, fmt.Errorf("delayed batch %s: %w", at, ErrNotFound)
	}
	p := batchLocation{leaf: leaf, sequence: leaf.Sequence(), Entry: index.Entry{
		Base: -1, Count: int(row.Count), Offset: row.Offset, Size: int(row.Size), Index: at.Index(),
		Ordinal: at.Ordinal(), MaxTime: row.Due, Tag: row.Tag, HasTag: row.HasTag,
	}}
	return rd.load(ctx, &v, p)
}

// ReadPrepared reads the batch of the undecided transactional message at a position. Its BaseOffset is -1.
func (rd *Reader) ReadPrepared(ctx context.Context, at message.Position, h state.PreparedMessage) (Found, error) {
	v, err := rd.shard.View(h.Key)
	if err == nil && v.ID != h.Queue {
		err = fmt.Errorf("queue %s: %w", h.Key, state.ErrUnknownQueue)
	}
	if err != nil {
		return Found{}, err
	}
	leaf, ok := rd.index.LeafAt(at.Index())
	if !ok {
		return Found{}, fmt.Errorf("the segment of the transactional message at %s: %w", at, raftlog.ErrCorrupt)
	}
	p := batchLocation{leaf: leaf, Entry: index.Entry{
		Base: -1, Count: int(h.Count), Size: int(h.Size), Index: at.Index(), Ordinal: at.Ordinal(),
		MaxTime: h.Prepared, Tag: h.Tag, HasTag: h.HasTag,
	}}
	if err := rd.resolveHidden(&p, state.HiddenKey{Due: state.PreparedDue, At: uint64(at)}); err != nil {
		return Found{}, fmt.Errorf("the transactional message at %s: %w", at, err)
	}
	l := loader{rd: rd, view: &v}
	out, err := l.loadTogether(ctx, []batchLocation{p}, nil)
	if err != nil {
		return Found{}, err
	}
	return out[0], nil
}

// hiddenAt finds the hidden batch (one without offsets) that holds the record at p, and its target queue.
func (rd *Reader) hiddenAt(
	ctx context.Context, p message.Position,
) (q message.Queue, row index.Hidden, ok bool, err error) {
	e, err := rd.log.ReadEntry(ctx, raftlog.Index(p.Index()))
	if errors.Is(err, raftlog.ErrCompacted) {
		return q, row, false, nil
	}
	if err != nil {
		return q, row, false, fmt.Errorf("position %s: %w", p, err)
	}
	leaf, exists := rd.index.LeafAt(p.Index())
	rd.shard.Progress().Leaderships.Correct(&e)
	for b := range state.Batches(&e) {
		if exists && b.Waits && b.At <= p && p < b.At+message.Position(b.Count) {
			row, ok, err = leaf.Hidden(index.HiddenKey{Due: b.Due, At: uint64(b.At)})
			return b.Queue, row, ok, err
		}
	}
	return q, row, false, nil
}

// deliveredAt finds the position at which a hidden batch received its offsets. The search starts at the batch's due
// time.
func (rd *Reader) deliveredAt(ctx context.Context, k index.HiddenKey) (at message.Position, ok bool, err error) {
	leaves := rd.index.Leaves()
	first := 0
	for first < len(leaves) && leaves[first].Sequence() < rd.SegmentAt(message.Position(k.At).Index()) {
		first++
	}
	usual := first
	for usual < len(leaves) && k.Due > 0 {
		if _, reached, err := leaves[usual].FirstAt(k.Due); err != nil && !index.IsGone(err) || reached {
			break
		}
		usual++
	}
	for _, part := range [][]index.Leaf{leaves[usual:], leaves[first:usual]} {
		// the second part covers early deliveries
		for _, l := range part {
			if ctx.Err() != nil {
				return 0, false, context.Cause(ctx)
			}
			err := l.EachRef(func(r *index.Ref) bool {
				if r.Body == k.At && r.Due == k.Due {
					at, ok = message.Position(r.At), true
				}
				return !ok
			})
			if ok || err != nil && !index.IsGone(err) {
				return at, ok, err
			}
		}
	}
	return 0, false, nil
}

// hiddenBatch reads the bytes of a batch that was hidden.
func (rd *Reader) hiddenBatch(t *state.HiddenBatch) (message.Batch, error) {
	p := batchLocation{Entry: index.Entry{Count: int(t.Count)}}
	if err := rd.resolveHidden(&p, t.Key()); err != nil {
		return nil, err
	}
	buf := make([]byte, p.Size)
	at := raftlog.Location{Segment: p.sequence, Offset: p.Offset, Length: uint32(p.Size)}
	if err := rd.log.ReadAt(context.Background(), at, 0, buf); err != nil {
		return nil, err
	}
	cmd, err := state.ReadAppend(buf)
	if err != nil || state.Corruption(cmd.Batch, p.Count) != "" {
		return nil, rd.corrupt(&p, "the batch does not match its checksum")
	}
	if cmd.Lost {
		return message.Blank(message.BatchHeaderBytes, 0, 0), nil
	}
	return cmd.Batch, nil
}
