package read

import (
	"context"
	"slices"

	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/state"
)

// lookup searches all queues that have compacted files, because a position does not identify the queue.
func (t *compactedTier) lookup(ctx context.Context, q positionQuery) (f Found, ordinal int, stale bool, err error) {
	rd, p := t.rd, q.position
	files := rd.shard.CompactedFiles()
	for _, id := range files.Queues() {
		b, ok, err := files.At(ctx, id, p)
		if err != nil {
			return Found{}, 0, rd.shard.CompactedFiles() != files, rd.FromFiles(err)
		}
		if !ok {
			continue
		}
		known, _ := rd.shard.QueuesByID()
		v, err := rd.shard.View(known[id])
		ordinal = int(p - b.Position)
		if err != nil || v.ID != id || b.Base+int64(ordinal) < int64(v.Local().Start) {
			break
		}
		l := loader{rd: rd, view: &v}
		if f, err = l.compacted(b); err != nil {
			return Found{}, 0, false, err
		}
		if rd.decoder.superseded(&f, ordinal) {
			break
		}
		return f, ordinal, false, nil
	}
	return Found{}, 0, false, ErrNotFound
}

// findFileBytes limits the bytes of compacted files that a search by key reads.
const findFileBytes = 256 << 20

// find searches the compacted part of the topic for the key. That part has no key index, so it scans up to
// findFileBytes of the files, the newest part of each queue first.
func (t *compactedTier) find(f *finder) error {
	files := t.rd.shard.CompactedFiles()
	queues := files.Queues()
	if len(queues) == 0 || f.full() {
		return nil
	}
	known, _ := t.rd.shard.QueuesByID()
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
			more, err := t.findInPart(f, v, p, &left)
			if err != nil || !more {
				return err
			}
		}
	}
	return nil
}

// findInPart searches one part of a compacted queue for the key. It returns false when a limit is reached.
func (t *compactedTier) findInPart(f *finder, v *View, p compacted.Part, left *int64) (more bool, err error) {
	var with []int64 // offsets of the latest batches that have the key
	err = v.Files.Scan(f.ctx, v.ID, max(p.From, int64(v.Local().Start)), func(b *compacted.Batch) (bool, error) {
		if b.Base >= min(p.To, int64(v.Logged)) || *left < 0 {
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
		return false, t.rd.FromFiles(err)
	}
	l := loader{rd: t.rd, view: v}
	for _, base := range slices.Backward(with) {
		err := v.Files.Scan(f.ctx, v.ID, base, func(b *compacted.Batch) (bool, error) {
			found, err := l.compacted(b)
			if err == nil {
				more, err = f.batch(v, &found)
			}
			return false, err
		})
		if err != nil || !more {
			return false, t.rd.FromFiles(err)
		}
	}
	return *left >= 0, nil
}
