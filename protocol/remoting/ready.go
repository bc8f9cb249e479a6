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
type pendingRequests struct {
	mu         sync.Mutex // guards what follows
	waiting    map[*Request]struct{}
	ready      []*Request
	responding bool // a goroutine is running respondReady
	abandoned  bool // see abandonWaits
}

// await schedules the response to a request for when its event occurs.
func (c *Conn) await(r *Request) {
	a := &c.awaited
	a.mu.Lock()
	if a.abandoned {
		a.mu.Unlock()
		c.respondAsync(r)
		return
	}
	if a.waiting == nil {
		a.waiting = map[*Request]struct{}{}
	}
	a.waiting[r] = struct{}{}
	a.mu.Unlock()
	r.result.event.Then(func(quick bool) { c.onEvent(r, quick) })
}

// onEvent ends a request's wait, unless abandonWaits already has. It does not block.
func (c *Conn) onEvent(r *Request, quick bool) {
	a := &c.awaited
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := a.waiting[r]; !ok {
		return
	}
	delete(a.waiting, r)
	if !quick {
		c.respondAsync(r)
		return
	}
	a.ready = append(a.ready, r)
	if !a.responding {
		a.responding = true
		c.wire.Go(c.respondReady)
	}
}

// abandonWaits ends all waits after the requests' context is canceled. An event can take a long time, and the frames
// must be released.
func (c *Conn) abandonWaits() {
	a := &c.awaited
	a.mu.Lock()
	defer a.mu.Unlock()
	for r := range a.waiting {
		c.respondAsync(r)
	}
	a.waiting, a.abandoned = nil, true
}

// respondReady responds to requests until none is ready.
func (c *Conn) respondReady() {
	a := &c.awaited
	var ready []*Request
	for {
		a.mu.Lock()
		ready, a.ready = a.ready, ready[:0]
		a.responding = len(ready) > 0
		a.mu.Unlock()
		if len(ready) == 0 {
			return
		}
		c.respondBatch(ready)
		clear(ready)
	}
}

// typicalResponseBytes is enough for the response to a send.
const typicalResponseBytes = 384

// respondBatch sends the responses to several requests in one write.
func (c *Conn) respondBatch(ready []*Request) {
	block := new(memory.Block)
	out := block.Allocate(len(ready) * typicalResponseBytes)[:0]
	for _, r := range ready {
		out = c.appendResponse(out, r)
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
func (c *Conn) appendResponse(out []byte, r *Request) []byte {
	defer c.recoverPanic(r)
	response := c.awaitResponse(r)
	if response == nil {
		return out
	}
	defer response.Memory.Release()
	out, err := AppendFrame(out, response)
	if err != nil {
		c.wire.Close(err)
		return out
	}
	return append(out, response.Body...)
}
