package rocketcompat

import (
	"context"
	"runtime/debug"
	"sync/atomic"
)

// A consumer has one pull in flight per queue, so the consumer and the node would work alternately. While a consumer
// works through a backlog, the node therefore builds its next responses in advance. Each pull is still fully validated
// on arrival; only its messages are read early.

// A backlog buffers at most aheadResponses responses. Read-ahead stops once they total aheadBytes, and larger responses
// are never buffered.
const (
	aheadResponses = 8
	aheadBytes     = 256 << 10
)

// backlog buffers the responses to one consumer's next pulls from one queue. One pull at a time owns it and takes the
// first response.
type backlog struct {
	responses chan earlyResponse
	bytes     atomic.Int64 // total size of the responses
	queued    atomic.Bool  // waiting for a reader, or being filled

	turn   chan struct{} // held by the goroutine that is reading; guards the fields below
	next   int64         // offset after the last response
	puller puller
}

type earlyResponse struct {
	pulled Pulled
	body   messageBody
}

// readFirst performs the first read of a pull, using read-ahead if available.
func (p *puller) readFirst(ctx context.Context) (pulled Pulled, err error) {
	f := p.front
	if p.body == nil || p.popped > 0 || f.options().ColdReads.Enable { // these results depend on more than the pullKey
		return p.readLimited(ctx)
	}
	b, inTime := f.expected.arrived(p.key(p.Offset), f.now())
	if inTime {
		defer f.expected.leave()
	}
	if b != nil {
		pulled, err = b.respond(ctx, p)
	} else {
		pulled, err = p.read(ctx, p.Offset)
	}
	if err != nil || !p.leavesBacklog(&pulled) || cap(p.body.bytes) > aheadBytes {
		return pulled, err
	}
	if b == nil && inTime {
		b = newBacklog(p, pulled.Next)
	}
	if f.expected.add(p.key(pulled.Next), b, f.now()) && b != nil && b.runsLow() {
		f.expected.fill(b)
	}
	return pulled, nil
}

// leavesBacklog reports whether enough messages remain to fill the next pull.
func (p *puller) leavesBacklog(pulled *Pulled) bool {
	return pulled.Messages > 0 && pulled.Max-pulled.Next >= int64(p.limit)
}

// newBacklog returns a backlog for pulls like p, starting at next.
func newBacklog(p *puller, next int64) *backlog {
	like := &Pull{
		Group: p.Group, Topic: p.Topic, QueueID: p.QueueID,
		body: &messageBody{front: p.front, host: p.body.host, expected: p.body.expected},
	}
	like.Take = like.body.add
	return &backlog{
		responses: make(chan earlyResponse, aheadResponses), turn: make(chan struct{}, 1), next: next,
		puller: puller{
			Pull: like, resolvedQueue: p.resolvedQueue, matcher: matcher{front: p.front, filter: p.filter},
			limit: p.limit, bytes: p.bytes,
		},
	}
}

func (b *backlog) runsLow() bool {
	return len(b.responses) <= aheadResponses/2 && b.bytes.Load() <= aheadBytes/2
}

// respond returns a pull's messages. It waits for a read in progress, or reads them itself if there is none.
func (b *backlog) respond(ctx context.Context, p *puller) (Pulled, error) {
	select {
	case early := <-b.responses:
		return b.handOver(early, p)
	case <-ctx.Done():
		return Pulled{}, ctx.Err()
	case b.turn <- struct{}{}:
	}
	defer func() { <-b.turn }()
	if len(b.responses) > 0 {
		return b.handOver(<-b.responses, p)
	}
	pulled, err := p.read(ctx, p.Offset)
	b.next = pulled.Next
	return pulled, err
}

// handOver turns a buffered response into the pull's result, with the queue's current bounds.
func (b *backlog) handOver(early earlyResponse, p *puller) (Pulled, error) {
	b.bytes.Add(-int64(cap(early.body.bytes)))
	bounds, err := p.store.Bounds(p.queue)
	if err != nil {
		return Pulled{}, err
	}
	pulled := Pulled{Min: int64(bounds.Start), Max: int64(bounds.Stable)}
	if p.Offset < pulled.Min { // the messages were deleted in the meantime
		pulled.outside(p.Offset)
		return pulled, nil
	}
	p.front.counters.readAhead.Inc()
	*p.body, early.pulled.Min, early.pulled.Max = early.body, pulled.Min, pulled.Max
	return early.pulled, nil
}

// fill reads ahead until the backlog is full.
func (b *backlog) fill(ctx context.Context) {
	defer b.queued.Store(false)
	for b.readNext(ctx) {
	}
}

// readNext buffers one response and reports whether to continue. Errors are ignored here; the pull encounters and
// reports them.
func (b *backlog) readNext(ctx context.Context) bool {
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	default:
		return false // the pull has arrived and will trigger more read-ahead
	}
	if len(b.responses) == aheadResponses || b.bytes.Load() >= aheadBytes {
		return false
	}
	p := &b.puller
	defer func() {
		if cause := recover(); cause != nil {
			p.front.log.Error("reading ahead panicked", "topic", p.Topic, "panic", cause, "stack",
				string(debug.Stack()))
		}
	}()
	p.body.memory, p.body.bytes, p.body.failed = nil, nil, nil
	pulled, err := p.read(ctx, b.next)
	if err != nil || p.body.failed != nil || pulled.Messages == 0 || cap(p.body.bytes) > aheadBytes {
		p.body.memory.Release()
		return false
	}
	b.next = pulled.Next
	b.bytes.Add(int64(cap(p.body.bytes)))
	b.responses <- earlyResponse{pulled, *p.body}
	return p.leavesBacklog(&pulled)
}
