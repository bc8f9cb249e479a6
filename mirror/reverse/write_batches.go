package reverse

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// A partition has one idempotent producer at a Kafka source, whose state is in the ledger. Every leader sends a pending
// batch with the same sequence number, so the source stores it once, whichever request arrives first. Transactions
// would fence too, but consumers that read uncommitted records, as most do, would see the aborted attempts.

// copyBatch repeats the pending batch, or sends the next one.
func (l *lane) copyBatch(ctx context.Context, w source.BatchWriter, bounds rocketcore.Bounds) (int, error) {
	g := &l.ledger
	if g.Pending != nil {
		c, err := l.readBatch(ctx, g.Next, g.pendingEnd(), math.MaxInt)
		if err != nil {
			return 0, err
		}
		if !l.rejected && slices.Equal(runsOf(c.entries), g.Pending) {
			return l.sendBatch(ctx, w, c)
		}
		// The batch cannot be repeated, for example because compaction has removed some of its records.
		if time.Now().Before(l.settled) {
			return 0, errSettling
		}
		g.Pending, l.rejected = nil, false
		renew(&g.Producer)
	}
	if err := l.skipDeleted(ctx, bounds); err != nil || g.Next >= int64(bounds.Stable) {
		return 0, err
	}
	limited, cancel := context.WithTimeout(ctx, source.RequestTimeout)
	defer cancel()
	maxBytes, err := w.MaxBatchBytes(limited, l.at)
	if err != nil {
		return 0, err
	}
	c, err := l.read(func() (*chunk, error) {
		return l.readBatch(ctx, g.Next, int64(bounds.Stable), min(maxBytes, chunkBytes))
	})
	if err != nil {
		return 0, err
	}
	if len(c.entries) == 0 {
		g.Next = c.next
		return 0, nil
	}
	if g.Producer.ID < 0 || g.Producer.Epoch == math.MaxInt16 {
		id, err := w.NewProducerID(limited)
		if err != nil {
			return 0, err
		}
		g.Producer = message.Producer{ID: id}
	}
	g.Pending = runsOf(c.entries)
	return l.sendBatch(ctx, w, c)
}

// renew starts the next epoch of a producer. The source rejects the earlier ones once it has stored a batch of this
// one.
func renew(p *message.Producer) { p.Epoch, p.Sequence = min(p.Epoch, math.MaxInt16-1)+1, 0 }

func (l *lane) sendBatch(ctx context.Context, w source.BatchWriter, c *chunk) (int, error) {
	records := make([]message.Record, len(c.entries))
	for i := range c.entries {
		records[i] = c.entries[i].record
	}
	batch := message.Build(records, message.BuildOptions{Codec: c.codec, Producer: &l.ledger.Producer})
	l.settled = time.Now().Add(settleTime)
	ctx, cancel := context.WithTimeout(ctx, sendWindow+sendTimeout)
	defer cancel()
	if err := l.announce(ctx); err != nil {
		return 0, err
	}
	offset, err := w.Append(ctx, l.at, batch)
	if err != nil {
		l.rejected = errors.Is(err, source.ErrRejected)
		return 0, fmt.Errorf("write from offset %d: %w", c.entries[0].offset, err)
	}
	l.acknowledged = offset + int64(len(records))
	if offset <= l.ledger.Scanned { // otherwise the next scan finds the batch, behind those of other producers
		l.notePending(offset)
		l.ledger.Scanned = max(l.ledger.Scanned, l.acknowledged)
	}
	return len(batch), nil
}

// notePending records that the pending batch is at a remote offset.
func (l *lane) notePending(remote int64) {
	g := &l.ledger
	for _, r := range g.Pending {
		g.note(r, remote)
		remote += r.End - r.First
		g.Producer.Sequence = int32((int64(g.Producer.Sequence) + r.End - r.First) & math.MaxInt32)
	}
	g.Pending, l.rejected = nil, false
}
