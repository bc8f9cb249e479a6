package rocketcompat

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// puller is a validated pull in progress.
type puller struct {
	*Pull
	resolvedQueue
	matcher
	limit int // messages
	bytes int
	// popped is the end of the range that the group has popped; see afterPop.
	popped message.Offset
	retry  bool      // the queue belongs to a POP group's retry topic
	last   Delivered // the message last returned by show
	table  []byte    // buffer for its properties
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
	pulled, err := p.readSteps(ctx, from)
	if err == nil {
		p.front.pullsOf(p.shard.ID).add(pulled.Messages, time.Since(began))
	}
	return pulled, err
}

func (p *puller) readSteps(ctx context.Context, from int64) (Pulled, error) {
	pulled, scanned := Pulled{Next: from}, 0
	p.compared = 0
	for ahead := 1; ; ahead = min(2*ahead, maxAhead) {
		got, err := p.store.ReadVerified(ctx, p.queue, message.Offset(pulled.Next), rocketcore.ReadOptions{
			MaxBytes: min(stepBytes, p.bytes), MinOne: true, MaxRecords: ahead * (p.limit - pulled.Messages),
			Want: p.filter.WantsHash, Records: true, Isolation: rocketcore.ReadMessages,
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
		p.Status, p.Code = Found, remoting.Success
	case p.Next > from:
		p.Status, p.Code = NoMatchedMessage, remoting.PullRetryImmediately
	case p.Max == 0:
		p.Status, p.Code = NoMessageInQueue, remoting.PullNotFound
	default:
		p.Status, p.Code = OffsetOverflowOne, remoting.PullNotFound
	}
}

// outside sets the outcome and the next offset for an out-of-range read.
func (p *Pulled) outside(from int64) {
	p.Code = remoting.PullOffsetMoved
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
		err := p.store.EachMessage(ctx, found, from, func(r *message.Record, attributes *message.Attributes) bool {
			if !p.wants(r) {
				return true
			}
			offset := found.BaseOffset + message.Offset(r.OffsetDelta)
			times, settled := p.isAcknowledged(offset)
			if settled {
				return true
			}
			if pulled.Messages == p.limit {
				pulled.Next, full = int64(offset), true
				return false
			}
			m := p.show(found, r, attributes, offset)
			m.ReconsumeTimes += times
			switch {
			case !p.matches(m):
			case len(r.Value) > maxBodyBytes:
				p.front.skip(p, offset, len(r.Value))
			case pulled.Messages > 0 && pulled.Bytes+len(r.Value) > p.bytes || !p.Take(m):
				pulled.Next, full = int64(offset), true
				return false
			default:
				pulled.Messages++
				pulled.Bytes += len(r.Value)
			}
			if p.overBudget() {
				pulled.Next, full = int64(offset)+1, true
			}
			return !full
		})
		if full {
			return true, nil
		}
		if err != nil && !errors.Is(err, rocketcore.ErrUndecodableBatch) {
			return false, err
		}
	}
	pulled.Next = int64(got.Next)
	return pulled.Messages == p.limit, nil
}

// maxBodyBytes is the largest body that clients accept: their frame limit, less space for the header and properties.
const maxBodyBytes = remoting.MaxFrameBytes - 128<<10

// skip logs that a pull skips a record of a Kafka client that is larger than a RocketMQ client's frame.
func (f *Front) skip(p *puller, offset message.Offset, size int) {
	f.counters.oversized.Inc()
	f.log.Warn("skipping record that exceeds the RocketMQ frame limit", "topic", p.Topic, "queue", p.QueueID,
		"offset", offset, "group", p.Group, "bytes", size, "limit", maxBodyBytes)
}

// usualTableBytes is enough for a message's id, tag and keys.
const usualTableBytes = 128

// show converts a record to the message that a consumer receives. The result is valid until the next call.
func (p *puller) show(
	found *rocketcore.Found, r *message.Record, attributes *message.Attributes, offset message.Offset,
) *Delivered {
	p.last.Message = message.Bare(r, attributes)
	p.last.setLocation(p.Topic, p.QueueID, found, r, offset)
	p.table = message.AppendProperties(slices.Grow(p.table[:0], usualTableBytes), r, p.last.Form)
	p.last.Table = p.table
	if p.front.rewritesProperties(found, len(p.table)) {
		p.last = p.front.deliver(p.Topic, p.QueueID, found, *r, attributes, offset)
	}
	return &p.last
}

// wait holds the pull and rereads whenever messages arrive, until one matches or the poll times out. Messages that the
// filter rejects do not end the wait; the response carries the offset after them.
func (p *puller) wait(ctx context.Context, empty Pulled) (Pulled, error) {
	timer := time.NewTimer(min(p.Suspend, p.front.options().MaxSuspend))
	defer timer.Stop()
	for at := empty.Next; ; {
		reset := p.front.resets.changed.Next()
		if target, ok := p.front.resets.pending(resetKey{p.Group, p.queue}, p.Offset); ok {
			return p.moved(target)
		}
		ready, cancel := p.store.Arrivals(p.queue, message.Offset(at), rocketcore.ReadMessages)
		select {
		case <-ready:
		case <-reset:
			cancel()
			continue
		case <-timer.C:
			cancel()
			return p.finalRead(ctx, at)
		case <-p.Draining:
			cancel()
			return p.finalRead(ctx, at)
		case <-ctx.Done():
			cancel()
			return Pulled{}, ctx.Err()
		}
		cancel()
		pulled, err := p.read(ctx, at)
		if err != nil {
			return pulled, err
		}
		if pulled.Code != remoting.PullNotFound && pulled.Code != remoting.PullRetryImmediately {
			return pulled, nil
		}
		at = pulled.Next
	}
}

// finalRead is the last read of a long poll. Its result is always sent.
func (p *puller) finalRead(ctx context.Context, at int64) (Pulled, error) {
	pulled, err := p.read(ctx, at)
	if err == nil && pulled.Code == remoting.PullNotFound && at > p.Offset {
		pulled.Status, pulled.Code = NoMatchedMessage, remoting.PullRetryImmediately
	}
	return pulled, err
}

// moved returns the result that redirects a consumer to target after an offset reset.
func (p *puller) moved(target int64) (Pulled, error) {
	b, err := p.store.Bounds(p.queue)
	if err != nil {
		return Pulled{}, err
	}
	return Pulled{
		Status: OffsetReset, Code: remoting.PullOffsetMoved, Next: target, Min: int64(b.Start), Max: int64(b.Stable),
	}, nil
}
