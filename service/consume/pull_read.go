package consume

import (
	"context"
	"errors"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
)

// puller is a validated pull in progress.
type puller struct {
	*Pull
	reader
	readQuota
	popped message.Offset // end of the range that the group has popped; see lease.Manager.LeasedEnd
	copies []delivery.Message
}

// Limits for one read of a queue. The log is read in steps, because a Kafka batch may hold far more records than
// requested. While the filter rejects messages, steps grow up to maxAhead times the requested number. scannedBytes is
// the total read if it rejects everything.
const (
	stepBytes    = 128 << 10
	maxAhead     = 64
	scannedBytes = 4 << 20
)

// read reads the queue once, without waiting.
func (p *puller) read(ctx context.Context, from int64) (Pulled, error) {
	began := time.Now()
	p.refused = false
	pulled, err := p.readSteps(ctx, from)
	if err == nil && p.refused && pulled.Messages == 0 {
		withheld := pulled.Withheld
		pulled, err = p.throttled(pulled.Next)
		pulled.Withheld = withheld
		return pulled, err
	}
	if err == nil {
		p.Service.meter.PullsOf(p.at.Shard.ID).Add(pulled.Messages, time.Since(began))
	}
	return pulled, err
}

func (p *puller) readSteps(ctx context.Context, from int64) (Pulled, error) {
	pulled, scanned := Pulled{Next: from}, 0
	p.compared = 0
	for ahead := 1; ; ahead = min(2*ahead, maxAhead) {
		got, err := p.at.Store.ReadVerified(ctx, p.at.Queue, message.Offset(pulled.Next), rocketcore.ReadOptions{
			MaxBytes: min(stepBytes, p.bytes), MinOne: true, MaxRecords: ahead * (p.limit - pulled.Messages),
			Want: p.Filter.WantsHash, Records: true, Isolation: rocketcore.ReadMessages,
		})
		pulled.Min, pulled.Max = int64(got.Start), int64(got.Stable)
		if errors.Is(err, rocketcore.ErrOffsetOutOfRange) && pulled.Messages == 0 {
			pulled.outside(pulled.Next) // out of range initially, or the queue's start has passed the read position
			return pulled, nil
		}
		if err != nil && pulled.Messages == 0 {
			return Pulled{}, err
		}
		if err != nil || got.Next == message.Offset(pulled.Next) {
			break
		}
		full, err := p.take(ctx, &pulled, got)
		for i := range got.Batches {
			scanned += got.Batches[i].Size
		}
		full = full || len(got.Batches) == 0 || scanned >= scannedBytes
		got.Release()
		if err != nil {
			return Pulled{}, err
		}
		if full {
			break
		}
	}
	pulled.inside(from)
	return pulled, nil
}

// inside sets the outcome of a read that began within the queue's bounds.
func (p *Pulled) inside(from int64) {
	switch {
	case p.Messages > 0:
		p.Status, p.Outcome = Found, Delivered
	case p.Next > from:
		p.Status, p.Outcome = NoMatchedMessage, Skipped
	case p.Max == 0:
		p.Status, p.Outcome = NoMessageInQueue, Empty
	default:
		p.Status, p.Outcome = OffsetOverflowOne, Empty
	}
}

// outside sets the outcome and the next offset for an out-of-range read.
func (p *Pulled) outside(from int64) {
	p.Outcome = Moved
	switch {
	case p.Max == 0:
		p.Status, p.Next = NoMessageInQueue, 0
	case from < p.Min:
		p.Status, p.Next = OffsetTooSmall, p.Min
	default:
		p.Status, p.Next = OffsetOverflowBad, p.Max
	}
}

// take passes the matching messages of some batches to the client, up to the limits, and advances Next past the last
// message read. It reports whether a limit was reached. It skips undecodable batches and records too large for a
// client's frame, which would otherwise block consumers forever.
func (p *puller) take(ctx context.Context, pulled *Pulled, got rocketcore.ReadResult) (full bool, err error) {
	from := message.Offset(pulled.Next)
	for i := range got.Batches {
		found := &got.Batches[i]
		err := p.at.Store.Decoder().EachMessage(ctx, found, from,
			func(r *message.Record, attributes *message.Attributes) bool {
				if !p.Wants(r) {
					return true
				}
				offset := found.BaseOffset + message.Offset(r.OffsetDelta)
				if !p.access.Visible(found, r) {
					pulled.withhold(offset, "requires read on its original topic")
					return true
				}
				times, settled := p.isAcknowledged(offset)
				if settled {
					return true
				}
				if pulled.Messages == p.limit {
					pulled.Next, full = int64(offset), true
					return false
				}
				m := p.show(found, r, attributes)
				m.ReconsumeTimes += times
				switch {
				case !p.Matches(m):
				case p.isOversized(m):
					pulled.withhold(offset, "is too large for the RocketMQ protocol")
				case pulled.Messages > 0 && pulled.Bytes+len(r.Value) > p.bytes || !p.Take(m):
					pulled.Next, full = int64(offset), true
					return false
				default:
					pulled.Messages++
					pulled.Bytes += len(r.Value)
				}
				if p.OverBudget() {
					pulled.Next, full = int64(offset)+1, true
				}
				return !full
			})
		if full {
			return true, nil
		}
		if errors.Is(err, rocketcore.ErrUndecodableBatch) {
			pulled.withhold(max(found.BaseOffset, from), "cannot be decoded")
		} else if err != nil {
			return false, err
		}
	}
	pulled.Next = int64(got.Next)
	return pulled.Messages == p.limit, nil
}

// wait holds the pull and rereads whenever messages arrive, until one matches or the poll times out. Messages that the
// filter rejects do not end the wait; the response carries the offset after them.
func (p *puller) wait(ctx context.Context, empty Pulled, deadline time.Time) (Pulled, error) {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	for at := empty.Next; ; {
		reset := p.Service.offsets.Resets.Changed.Next()
		if target, ok := p.Service.offsets.Resets.Pending(p.Group, p.at.Queue, p.Offset); ok {
			return p.moved(target)
		}
		ready, cancel := p.at.Store.Arrivals(p.at.Queue, message.Offset(at), rocketcore.ReadMessages)
		again := false
		over := false
		idle := worktime.Pause(ctx)
		select {
		case <-ready:
		case <-reset:
			again = true
		case <-timer.C:
			over = true
		case <-p.Draining:
			over = true
		case <-ctx.Done():
		}
		idle.Resume()
		cancel()
		switch {
		case ctx.Err() != nil:
			return Pulled{}, ctx.Err()
		case again:
			continue
		}
		if err := p.checkStillEnabled(); err != nil {
			return Pulled{}, err
		}
		switch {
		case over:
			return p.finalRead(ctx, at)
		case !p.budget.Await(ctx, deadline, p.Draining):
			return p.throttled(at)
		}
		if err := p.Service.claim(ctx, &p.Read, p.at.Topic, false); err != nil {
			return Pulled{}, err
		}
		pulled, err := p.read(ctx, at)
		if err != nil {
			return pulled, err
		}
		if pulled.Outcome != Empty && pulled.Outcome != Skipped {
			return pulled, nil
		}
		at = pulled.Next
	}
}

// finalRead is the last read of a long poll. Its result is always sent.
func (p *puller) finalRead(ctx context.Context, at int64) (Pulled, error) {
	pulled, err := p.read(ctx, at)
	if err == nil && pulled.Outcome == Empty && at > p.Offset {
		pulled.Status, pulled.Outcome = NoMatchedMessage, Skipped
	}
	return pulled, err
}

// moved returns the result that redirects a consumer to target after an offset reset.
func (p *puller) moved(target int64) (Pulled, error) {
	b, err := p.at.Store.Bounds(p.at.Queue)
	if err != nil {
		return Pulled{}, err
	}
	return Pulled{
		Status: OffsetReset, Outcome: Moved, Next: target, Min: int64(b.Start), Max: int64(b.Stable),
	}, nil
}

// isAcknowledged reports whether the group has acknowledged a popped message and, if not, its delivery count.
func (p *puller) isAcknowledged(offset message.Offset) (times int32, settled bool) {
	if offset >= p.popped {
		return 0, false
	}
	n, open := p.at.Store.Leases().DeliveryCount(p.Group, p.at.Queue, offset)
	return int32(n), !open
}
