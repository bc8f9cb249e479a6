package reverse

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

func (l *lane) page(ctx context.Context, from int64) (*source.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, source.RequestTimeout)
	defer cancel()
	page, err := l.to.Scan(ctx, l.at, from)
	if err != nil {
		return nil, fmt.Errorf("read the source: %w", err)
	}
	page.Next = max(page.Next, page.Start)
	return page, nil
}

// eachRemote visits the source's batches that overlap a range, until visit returns false. It returns the offset at
// which it has stopped, and the source's end.
func (l *lane) eachRemote(
	ctx context.Context, from, to int64, visit func(*rocketcore.MirrorBatch) bool,
) (next, end int64, _ error) {
	for {
		page, err := l.page(ctx, from)
		if err != nil {
			return from, 0, err
		}
		to = min(to, page.End) // so that other producers cannot prolong the scan
		for i := range page.Batches {
			b := &page.Batches[i]
			base := int64(b.Base)
			if base >= to {
				return max(base, from), page.End, nil
			}
			overlaps := base+int64(b.Batch.Span()) > from
			if overlaps && !visit(b) {
				return max(base, from), page.End, nil
			}
		}
		if page.Next >= to {
			return max(from, to), page.End, nil
		}
		if page.Next <= from {
			return from, page.End, fmt.Errorf("the source does not serve offset %d", from)
		}
		from = page.Next
	}
}

// scan accounts for the source's records beyond the ledger's Scanned. This resolves a pending write that has arrived.
func (l *lane) scan(ctx context.Context, finished bool) error {
	g := &l.ledger
	if finished && g.Pending == nil { // the records are those of the clients that have returned
		page, err := l.page(ctx, g.Scanned)
		if err == nil {
			g.Scanned = max(g.Scanned, page.End)
		}
		return err
	}
	next, end, err := l.eachRemote(ctx, g.Scanned, math.MaxInt64, func(b *rocketcore.MirrorBatch) bool {
		own := l.recognize(b)
		if !own && !finished && !b.Batch.IsControl() {
			l.noteForeign(b)
		}
		return true
	})
	g.Scanned = max(g.Scanned, next)
	if err != nil {
		return err
	}
	if end >= max(g.Scanned, l.acknowledged) {
		l.shortSince = time.Time{}
		return nil
	}
	// A read lags a write at a RocketMQ broker, and at a new Kafka leader.
	if l.shortSince.IsZero() {
		l.shortSince = time.Now()
	}
	if time.Since(l.shortSince) < settleTime {
		return errSettling
	}
	return l.rewind(ctx, end)
}

// recognize reports whether a lane has written a batch, and notes it.
func (l *lane) recognize(b *rocketcore.MirrorBatch) bool {
	g := &l.ledger
	if !l.rocketMQ {
		if g.Producer.ID < 0 || b.Batch.ProducerID() != g.Producer.ID {
			return false
		}
		isNext := b.Batch.ProducerEpoch() == g.Producer.Epoch && b.Batch.BaseSequence() == g.Producer.Sequence
		if g.Pending != nil && isNext {
			l.notePending(int64(b.Base))
		} else {
			g.Duplicates += int64(b.Batch.Count())
		}
		return true
	}
	offset, own := Origin(l.queue, b)
	switch {
	case !own:
	case offset < g.Next:
		g.Duplicates++
	default:
		g.note(run{offset, offset + 1}, int64(b.Base))
	}
	return own
}

// noteForeign accounts for a batch of another producer. If the mirror appends it here too, it awaits its local copy.
func (l *lane) noteForeign(b *rocketcore.MirrorBatch) {
	g := &l.ledger
	if !l.trailed {
		g.Foreign += int64(b.Batch.Count())
		return
	}
	if g.Unmatched == 0 {
		g.Late, l.late = int64(b.Base), lateWindow{}
	}
	g.Unmatched++
}

var errTruncated = errors.New("the source was truncated or recreated, and the copy cannot continue")

// rewind continues the copy where a source that has lost acknowledged records now ends.
func (l *lane) rewind(ctx context.Context, end int64) error {
	if end < l.ledger.Base {
		return fmt.Errorf("%w: it ends at offset %d, and was promoted at %d", errTruncated, end, l.ledger.Base)
	}
	g := l.ledger.clone()
	cut := g.truncate(min(end, g.Scanned))
	if cut != nil && !l.rocketMQ { // RocketMQ's messages name their origin, so the next scan restores the span
		var offsets []int64
		err := l.eachRecord(ctx, cut.Local, cut.LocalEnd, func(offset int64, _ *message.Record) {
			offsets = append(offsets, offset)
		})
		if err != nil {
			return err
		}
		if cut.Kind != counted || int64(len(offsets)) != cut.RemoteEnd-cut.Remote {
			return fmt.Errorf("%w: it ends at offset %d instead of %d", errTruncated, end, l.ledger.Scanned)
		}
		cut.LocalEnd, cut.RemoteEnd = offsets[end-cut.Remote], end
		g.Spans = append(g.Spans, *cut)
		g.Next = cut.LocalEnd
		g.Scanned = end
	}
	if g.Producer.ID >= 0 {
		renew(&g.Producer)
	}
	l.Log.Warn("the source has lost records, which are copied back again", "mirror", l.mirror, "topic", l.topic,
		"partition", l.queue.Number, "from", g.Next, "to", l.ledger.Next)
	l.ledger = g
	l.acknowledged = 0
	l.shortSince = time.Time{}
	l.late = lateWindow{}
	l.mu.Lock()
	clear(l.translated)
	l.mu.Unlock()
	return errSettling
}
