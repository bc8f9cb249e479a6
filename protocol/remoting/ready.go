package remoting

import (
	"sync"

	"github.com/duolog/duolog/internal/memory"
)

// One log sync completes many requests. With a goroutine per request, the responses would be spread over all processors
// only to be gathered again for one write. Requests that wait for an Event therefore have no goroutine: a single
// goroutine per connection responds to all that are ready.

// An Event is a condition that a deferred response waits for.
type Event interface {
	// Then calls f once, after the event has occurred, either inline or on any goroutine. quick is true if the response
	// can be built without blocking.
	Then(f func(quick bool))
}

// pendingRequests holds the requests of a connection that wait for an Event.
type awaited struct {
	mu        sync.Mutex // guards what follows
	waiting   map[*Request]struct{}
	ready     []*Request
	answering bool // a goroutine is running respondReady
}

// await schedules the response to a request for when its event occurs.
func (c *Conn) await(r *Request) {
	a := &c.awaited
	a.mu.Lock()
	if a.waiting == nil {
		a.waiting = map[*Request]struct{}{}
	}
	a.waiting[r] = struct{}{}
	a.mu.Unlock()
	r.answer.event.Then(func(quick bool) { c.happened(r, quick) })
}

// onEvent ends a request's wait, unless abandonWaits already has. It does not block.
func (c *Conn) happened(r *Request, quick bool) {
	a := &c.awaited
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := a.waiting[r]; !ok {
		return
	}
	delete(a.waiting, r)
	if !quick {
		c.answerAlone(r)
		return
	}
	if a.ready = append(a.ready, r); !a.answering {
		a.answering = true
		c.wire.Go(c.answerReady)
	}
}

// abandonWaits ends all waits after the connection's context is canceled. An event can take a long time, and the frames
// must be released.
func (c *Conn) giveUp() {
	a := &c.awaited
	a.mu.Lock()
	defer a.mu.Unlock()
	for r := range a.waiting {
		c.answerAlone(r)
	}
	a.waiting = nil
}

// respondReady responds to requests until none is ready.
func (c *Conn) answerReady() {
	a := &c.awaited
	var ready []*Request
	for {
		a.mu.Lock()
		ready, a.ready = a.ready, ready[:0]
		a.answering = len(ready) > 0
		a.mu.Unlock()
		if len(ready) == 0 {
			return
		}
		c.answerTogether(ready)
		clear(ready)
	}
}

// typicalResponseBytes is enough for the response to a send.
const usualAnswerBytes = 384

// respondBatch sends the responses to several requests in one write.
func (c *Conn) answerTogether(ready []*Request) {
	block := new(memory.Block)
	out := block.Allocate(len(ready) * usualAnswerBytes)[:0]
	for _, r := range ready {
		out = c.appendAnswer(out, r)
	}
	if len(out) > 0 {
		if err := c.wire.SendBorrowed(block.Release, out); err != nil {
			c.wire.Close(err)
		}
	}
	for _, r := range ready {
		c.end(r)
	}
}

// appendResponse appends the request's response frame, if there is one. After a panic it returns nil and the connection
// is closed.
func (c *Conn) appendAnswer(out []byte, r *Request) []byte {
	defer c.survive(r)
	answer := c.outcome(r)
	if answer == nil {
		return out
	}
	defer answer.Memory.Release()
	out, err := AppendFrame(out, answer)
	if err != nil {
		c.wire.Close(err)
		return out
	}
	return append(out, answer.Body...)
}
