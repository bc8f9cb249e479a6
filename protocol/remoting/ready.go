package remoting

import (
	"sync"

	"github.com/duolog/duolog/internal/memory"
)

// One sync of the log ends the wait of many requests. A goroutine for each would spread their answers over all processors, only to bring them
// together again for one write. So requests that wait for an Event have none: one goroutine of their connection answers all that are ready.

// An Event is what an answer waits for.
type Event interface {
	// Then calls f once, when the event has happened: at once, or on any goroutine. Quick says that the answer can be made without another wait.
	Then(f func(quick bool))
}

// awaited are the requests of a connection whose answers wait for an Event.
type awaited struct {
	mu        sync.Mutex // guards what follows
	waiting   map[*Request]struct{}
	ready     []*Request
	answering bool // a goroutine runs answerReady
}

// await has a request answered when its event has happened.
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

// happened ends a request's wait, unless giveUp has. It waits for nothing.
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

// giveUp ends all waits when the connection's context has ended. An event may be long in coming, and the frames are needed.
func (c *Conn) giveUp() {
	a := &c.awaited
	a.mu.Lock()
	defer a.mu.Unlock()
	for r := range a.waiting {
		c.answerAlone(r)
	}
	a.waiting = nil
}

// answerReady answers requests until none is ready.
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

// usualAnswerBytes is enough for the answer to a send.
const usualAnswerBytes = 384

// answerTogether writes the answers to some requests in one piece.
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

// appendAnswer appends the frame that answers a request, if one does. After a panic it returns nothing: the connection is closed.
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
