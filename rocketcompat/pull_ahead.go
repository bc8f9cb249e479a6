package rocketcompat

import (
	"context"
	"runtime/debug"
	"sync/atomic"
)

// A consumer has one pull of a queue under way, so it and the node would work in turns. While it works off a backlog, the node makes its next answers
// meanwhile. Each pull passes all checks when it comes: only its messages were read earlier.

// A backlog has at most so many answers waiting. It gets no more once they take aheadBytes, and none that is larger.
const (
	aheadAnswers = 8
	aheadBytes   = 256 << 10
)

// backlog is the answers to the next pulls of one consumer from one queue. One pull at a time has it, and is for the first of them.
type backlog struct {
	answers chan earlyAnswer
	bytes   atomic.Int64 // that they take
	queued  atomic.Bool  // for a reader, or one is at it

	turn   chan struct{} // has an element while somebody reads, who owns what follows
	next   int64         // behind the last answer
	puller puller
}

type earlyAnswer struct {
	pulled Pulled
	body   messageBody
}

// readFirst is the first read of a pull, which may have been done ahead.
func (p *puller) readFirst(ctx context.Context) (pulled Pulled, err error) {
	f := p.front
	if p.body == nil || p.popped > 0 || f.options().ColdReads.Enable { // what these get depends on more than a pullKey
		return p.readLimited(ctx)
	}
	b, inTime := f.expected.arrived(p.key(p.Offset), f.now())
	if inTime {
		defer f.expected.leave()
	}
	if b != nil {
		pulled, err = b.answer(ctx, p)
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

// leavesBacklog says that the pull after this one finds all it asks for.
func (p *puller) leavesBacklog(pulled *Pulled) bool {
	return pulled.Messages > 0 && pulled.Max-pulled.Next >= int64(p.limit)
}

// newBacklog is for pulls like p from an offset on.
func newBacklog(p *puller, next int64) *backlog {
	like := &Pull{Group: p.Group, Topic: p.Topic, QueueID: p.QueueID, body: &messageBody{front: p.front, host: p.body.host, expected: p.body.expected}}
	like.Take = like.body.add
	return &backlog{
		answers: make(chan earlyAnswer, aheadAnswers), turn: make(chan struct{}, 1), next: next,
		puller: puller{Pull: like, place: p.place, matcher: matcher{front: p.front, filter: p.filter}, limit: p.limit, bytes: p.bytes},
	}
}

func (b *backlog) runsLow() bool {
	return len(b.answers) <= aheadAnswers/2 && b.bytes.Load() <= aheadBytes/2
}

// answer gives a pull its messages. It waits for a reader who is at them, and reads them itself if none is.
func (b *backlog) answer(ctx context.Context, p *puller) (Pulled, error) {
	select {
	case early := <-b.answers:
		return b.handOver(early, p)
	case <-ctx.Done():
		return Pulled{}, ctx.Err()
	case b.turn <- struct{}{}:
	}
	defer func() { <-b.turn }()
	if len(b.answers) > 0 {
		return b.handOver(<-b.answers, p)
	}
	pulled, err := p.read(ctx, p.Offset)
	b.next = pulled.Next
	return pulled, err
}

// handOver makes an early answer that of a pull, with the queue's bounds as they are now.
func (b *backlog) handOver(early earlyAnswer, p *puller) (Pulled, error) {
	b.bytes.Add(-int64(cap(early.body.bytes)))
	bounds, err := p.store.Bounds(p.queue)
	if err != nil {
		return Pulled{}, err
	}
	pulled := Pulled{Min: int64(bounds.Start), Max: int64(bounds.Stable)}
	if p.Offset < pulled.Min { // they were deleted meanwhile
		pulled.outside(p.Offset)
		return pulled, nil
	}
	p.front.counters.readAhead.Inc()
	*p.body, early.pulled.Min, early.pulled.Max = early.body, pulled.Min, pulled.Max
	return early.pulled, nil
}

// fill reads answers until the backlog has enough.
func (b *backlog) fill(ctx context.Context) {
	defer b.queued.Store(false)
	for b.readNext(ctx) {
	}
}

// readNext adds an answer, and says whether to go on. What goes wrong is for the pull to meet and to tell.
func (b *backlog) readNext(ctx context.Context) bool {
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	default:
		return false // the pull has come, and will ask for more
	}
	if len(b.answers) == aheadAnswers || b.bytes.Load() >= aheadBytes {
		return false
	}
	p := &b.puller
	defer func() {
		if cause := recover(); cause != nil {
			p.front.log.Error("reading ahead panicked", "topic", p.Topic, "panic", cause, "stack", string(debug.Stack()))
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
	b.answers <- earlyAnswer{pulled, *p.body}
	return p.leavesBacklog(&pulled)
}
