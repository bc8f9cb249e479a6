package reverse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// RocketMQ can neither deduplicate nor fence a send. Each message therefore names its origin, the next one is sent only
// after the response, and a send without a response is repeated only if the queue still lacks it after settleTime. A
// request that takes even longer is counted as a duplicate. Batches are not used, because their messages share a born
// time.

// copyMessages sends the next messages, except those that came from the source.
func (l *lane) copyMessages(
	ctx context.Context, w source.MessageWriter, bounds rocketcore.Bounds, finished bool,
) (int, error) {
	g := &l.ledger
	if g.Pending != nil && g.Next < g.pendingEnd() && time.Now().Before(l.settled) {
		return 0, errSettling
	}
	g.Pending = nil
	if err := l.skipDeleted(ctx, bounds); err != nil || g.Next >= int64(bounds.Stable) {
		return 0, err
	}
	c, err := l.read(func() (*chunk, error) { return l.readMessages(ctx, g.Next, int64(bounds.Stable)) })
	if err != nil {
		return 0, err
	}
	if finished && l.trailed { // all others are late messages, which the lane no longer tracks
		c.entries = slices.DeleteFunc(c.entries, func(e entry) bool { return !e.delayed })
	} else if err := l.fillLate(ctx); err != nil {
		return 0, err
	}
	// Late messages are noted before the ledger is stored, because a scan can restore only the lane's own messages.
	for len(c.entries) > 0 && l.matchLate(&c.entries[0]) {
		c.entries = c.entries[1:]
	}
	if len(c.entries) == 0 {
		g.Next = c.next
		return 0, nil
	}
	if i := slices.IndexFunc(c.entries, func(e entry) bool { return l.late.index(e.digest) >= 0 }); i >= 0 {
		c.entries = c.entries[:i]
	}
	return l.sendMessages(ctx, w, c.entries)
}

func (l *lane) sendMessages(ctx context.Context, w source.MessageWriter, entries []entry) (bytes int, _ error) {
	g, began := &l.ledger, time.Now()
	ctx, cancel := context.WithTimeout(ctx, sendWindow+sendTimeout)
	defer cancel()
	g.Pending, l.settled = runsOf(entries), time.Time{}
	if err := l.announce(ctx); err != nil {
		return 0, err
	}
	for i := 0; i < len(entries) && time.Since(began) < sendWindow; i++ {
		e := &entries[i]
		offset, err := w.Send(ctx, l.at, &e.message)
		if err != nil {
			if !errors.Is(err, source.ErrRejected) {
				g.Pending, l.settled = runsOf(entries[:i+1]), time.Now().Add(settleTime)
			}
			return 0, fmt.Errorf("send offset %d: %w", e.offset, err)
		}
		bytes += len(e.message.Body) + 1
		if offset < max(g.Scanned, l.acknowledged) {
			return 0, l.noteOvertaken(ctx, e, offset)
		}
		l.acknowledged = offset + 1
		if offset == g.Scanned { // otherwise the next scan finds the message, behind those of other producers
			g.note(run{e.offset, e.offset + 1}, offset)
			g.Scanned++
		}
	}
	return bytes, nil
}

// noteOvertaken handles a broker that has lost messages between two sends. They cannot be sent again in their order.
func (l *lane) noteOvertaken(ctx context.Context, sent *entry, remote int64) error {
	lost := max(l.ledger.Scanned, l.acknowledged) - remote
	err := l.rewind(ctx, remote)
	if errors.Is(err, errSettling) {
		l.ledger.Lost += lost
		l.ledger.Pending, l.acknowledged = runsOf([]entry{*sent}), remote+1
	}
	return err
}

// The mirror appends the messages that a RocketMQ source delivers after the promotion to the local queue. They must not
// go back. They have the same order on both sides, so the lane compares each local message with the next few of them.

// lateMessages is the size of a lateWindow. It exceeds a chunk, in case that retention has deleted some local copies.
const lateMessages = 4 * chunkMessages

// lateWindow holds the first of a ledger's unmatched messages.
type lateWindow struct {
	offsets []int64
	digests []uint64
	next    int64 // the remote offset after the window
}

func (w *lateWindow) index(digest uint64) int { return slices.Index(w.digests, digest) }

func (l *lane) fillLate(ctx context.Context) error {
	g, w := &l.ledger, &l.late
	if int64(len(w.offsets)) >= min(g.Unmatched, lateMessages) {
		return nil
	}
	next, _, err := l.eachRemote(ctx, max(w.next, g.Late), g.Scanned, func(b *rocketcore.MirrorBatch) bool {
		if len(w.offsets) == lateMessages {
			return false
		}
		if _, own := Origin(l.queue, b); !own {
			records, _ := b.Batch.Records(message.Limits{}) // the destination has built the batch
			for i := range records {
				w.offsets, w.digests = append(w.offsets, int64(b.Base)), append(w.digests, digest(&records[i], true))
			}
		}
		return true
	})
	w.next = next
	if err == nil && next >= g.Scanned { // the source may have deleted some
		g.Unmatched = int64(len(w.offsets))
	}
	return err
}

// matchLate notes a local message if it is the copy of a late one.
func (l *lane) matchLate(e *entry) bool {
	g, w := &l.ledger, &l.late
	i := w.index(e.digest)
	if i < 0 {
		return false
	}
	g.note(run{e.offset, e.offset + 1}, w.offsets[i])
	w.offsets, w.digests = w.offsets[i+1:], w.digests[i+1:]
	g.Unmatched -= int64(i + 1) // retention has deleted the local copies of the earlier ones
	g.Late = w.next
	if len(w.offsets) > 0 {
		g.Late = w.offsets[0]
	}
	return true
}
