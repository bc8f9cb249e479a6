package reverse

import (
	"context"
	"errors"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// translation is the remote offset of the first record that a group has not consumed.
type translation struct {
	Offset int64 `json:"offset"`
	// Clamped is set if the group has consumed records that are not copied yet.
	Clamped bool `json:"clamped,omitempty"`
	// Repeats counts the consumed records beyond Offset.
	Repeats int64  `json:"repeats,omitempty"`
	Err     string `json:"err,omitempty"`
}

type translationKey struct {
	offset int64
	within span
}

const (
	// keptTranslations bounds the cache of a lane, which spares the reads for groups that do not move.
	keptTranslations = 64
	// maxCompared bounds the records whose digests a translation holds.
	maxCompared = 1 << 20
)

var errNotLoaded = errors.New("the partition's leader is starting")

// translate converts a group's position. It is safe for concurrent use.
func (l *lane) translate(ctx context.Context, offset int64, leasedBy string) (translation, error) {
	l.mu.Lock()
	g := l.published
	l.mu.Unlock()
	if g == nil {
		return translation{}, errNotLoaded
	}
	acknowledged := int64(0) // beyond the position, which only a group with leases can have
	if p, ok := l.store.Leases().Progress(leasedBy, l.queue); ok && int64(p.Acknowledged) >= offset {
		offset = int64(p.Acknowledged)
		acknowledged = max(int64(p.Next-p.Acknowledged)-int64(p.InFlight), 0)
	}
	t, err := l.translateIn(ctx, g, min(offset, g.Next))
	t.Clamped = offset > g.Next
	t.Repeats += acknowledged
	return t, err
}

func (l *lane) translateIn(ctx context.Context, g *ledger, offset int64) (t translation, err error) {
	remote, within := g.locate(offset)
	if within == nil {
		return translation{Offset: remote}, nil
	}
	key := translationKey{offset, *within}
	l.mu.Lock()
	t, cached := l.translated[key]
	l.mu.Unlock()
	if cached {
		return t, nil
	}
	if within.Kind == counted && !l.settings().Compact {
		t, err = l.translateByCount(ctx, within, offset)
	} else {
		t, err = l.translateByContent(ctx, g, within, offset)
	}
	if err != nil {
		return t, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.translated) >= keptTranslations {
		clear(l.translated)
	}
	l.translated[key] = t
	return t, nil
}

// translateByCount counts from the span's end, because retention may have deleted its first records.
func (l *lane) translateByCount(ctx context.Context, s *span, offset int64) (translation, error) {
	t := translation{Offset: s.RemoteEnd}
	err := l.eachRecord(ctx, offset, s.LocalEnd, func(int64, *message.Record) { t.Offset-- })
	return t, err
}

// translateByContent finds the span's local records at the source. A remote record without a local one is irrelevant if
// compaction or retention has removed that, and is unconsumed if it is a late message.
func (l *lane) translateByContent(ctx context.Context, g *ledger, s *span, offset int64) (translation, error) {
	withTimestamp := l.rocketMQ || !l.settings().LogAppendTime
	consumed := map[uint64]int{}
	unconsumed := map[uint64]int{}
	before := int64(0)
	err := l.eachRecord(ctx, s.Local, s.LocalEnd, func(at int64, r *message.Record) {
		if at < offset {
			before++
		}
		switch {
		case len(consumed)+len(unconsumed) > maxCompared:
		case at < offset:
			consumed[digest(r, withTimestamp)]++
		default:
			unconsumed[digest(r, withTimestamp)]++
		}
	})
	if err != nil || len(consumed)+len(unconsumed) > maxCompared {
		return translation{Offset: s.Remote, Repeats: before}, err
	}
	t := translation{Offset: s.RemoteEnd}
	note := func(remote int64, isConsumed bool) {
		if !isConsumed {
			t.Offset = min(t.Offset, remote)
		} else if remote > t.Offset {
			t.Repeats++
		}
	}
	var undecodable error
	_, _, err = l.eachRemote(ctx, s.Remote, s.RemoteEnd, func(b *rocketcore.MirrorBatch) bool {
		if origin, own := l.origin(b); own {
			note(int64(b.Base), origin < offset)
			return true
		}
		if b.Batch.IsControl() {
			return true
		}
		var records []message.Record
		records, undecodable = b.Batch.Records(message.Limits{})
		for i := range records {
			remote := int64(b.Base) + int64(records[i].OffsetDelta)
			switch d := digest(&records[i], withTimestamp); {
			case remote < s.Remote || remote >= s.RemoteEnd:
			case consumed[d] > 0:
				consumed[d]--
				note(remote, true)
			case unconsumed[d] > 0, g.Unmatched > 0 && remote >= g.Late:
				note(remote, false)
			}
		}
		return undecodable == nil
	})
	return t, errors.Join(err, undecodable)
}

func (l *lane) origin(b *rocketcore.MirrorBatch) (offset int64, own bool) {
	if !l.rocketMQ {
		return 0, false
	}
	return Origin(l.queue, b)
}
