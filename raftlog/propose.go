package raftlog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
)

// Ticket is the claim on a proposed command's result.
type Ticket struct {
	command Command
	bodyCRC uint32
	done    chan struct{}
	result  any
	err     error

	then   func(stored bool) // see Then
	second atomic.Bool       // Then or resolve has run: whichever comes second calls then

	inbox  *inbox // where a lazy command may still lie
	number uint64 // there; 0: it is not lazy

	began          time.Time
	queued, stored time.Duration // see Times
}

// Times tell where the time of a command went: in the queue until a round of writing took it, and from then until it was
// applied. They are known when Done is closed without an error.
func (t *Ticket) Times() (queued, stored time.Duration) { return t.queued, t.stored }

// Done is closed when the outcome is known. Who asks for it waits for a lazy command.
func (t *Ticket) Done() <-chan struct{} {
	if t.number > 0 {
		t.inbox.press(t.number)
	}
	return t.done
}

// Then calls f when the outcome is known, and says whether Wait will return no error. Only one may ask for it. f must not wait: it runs on the
// caller's goroutine, or on one of the log's.
func (t *Ticket) Then(f func(stored bool)) {
	if t.then = f; t.second.Swap(true) {
		f(t.err == nil)
	}
	t.Done()
}

// Refused is why the log has not taken the command up, right after Propose; nil if it has: then the command stands before all that are proposed
// from then on.
func (t *Ticket) Refused() error {
	select {
	case <-t.done:
		return t.err
	default:
		return nil
	}
}

// Wait returns the result of Apply. If ctx ends first, the error wraps ErrUnknownOutcome and ctx's cause: the command
// may still be stored. Any other error but ErrUnknownOutcome says that it was not.
func (t *Ticket) Wait(ctx context.Context) (any, error) {
	select {
	case <-t.done:
		return t.result, t.err
	default:
	}
	select {
	case <-t.Done():
		return t.result, t.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrUnknownOutcome, context.Cause(ctx))
	}
}

func (t *Ticket) resolve(result any, err error) {
	t.result, t.err = result, err
	t.command = Command{}
	close(t.done)
	if t.second.Swap(true) {
		t.then(err == nil)
	}
}

// cost is what a ticket takes of Options.ProposalBytes until it is done.
func (t *Ticket) cost() int64 { return int64(t.command.Size()) + ticketOverhead }

const ticketOverhead = 256

// failedTicket is a ticket that never reached the log.
func failedTicket(err error) *Ticket {
	t := &Ticket{done: make(chan struct{})}
	t.resolve(nil, err)
	return t
}

// Propose hands a command to the log. It never blocks; commands of one caller are stored in the order of its calls, but see Command.Lane.
// Errors come out of the ticket: ErrTooLarge, ErrFull (see WaitRoom), ErrNotLeader, ErrClosed, ErrFailed.
func (l *Log) Propose(c Command) *Ticket {
	if c.Kind == 0 || c.Kind >= firstOwnKind {
		return failedTicket(fmt.Errorf("command kind %d is outside 1..%d: %w", c.Kind, firstOwnKind-1, ErrUndecodable))
	}
	if c.Size() > l.opt.CommandBytes || len(c.Head) > MaxHead {
		return failedTicket(fmt.Errorf("%w: %d bytes with a head of %d, limits %d and %d",
			ErrTooLarge, c.Size(), len(c.Head), l.opt.CommandBytes, MaxHead))
	}
	t := &Ticket{command: c, done: make(chan struct{}), began: time.Now(), inbox: l.inbox}
	if l.isLarge(&c) {
		t.bodyCRC = bodyCRC(&c)
	}
	c.Memory.Hold()
	if err := l.inbox.addProposal(t, l.opt.ProposalBytes); err != nil {
		t.resolve(nil, err)
		c.Memory.Release()
	}
	return t
}

// bodyCRC is the checksum of a command's body, of which the known part is not read again.
func bodyCRC(c *Command) uint32 {
	if from := c.Checked.From; from > 0 && from <= len(c.Body) {
		return crc32c.Combine(crc32c.Sum(c.Body[:from]), c.Checked.CRC, len(c.Body)-from)
	}
	return crc32c.Sum(c.Body)
}

// isLarge says that a command is an entry of its own. Half a bundle is where copying it would cost more than the
// header that it saves.
func (l *Log) isLarge(c *Command) bool { return len(c.Body) > l.opt.BundleBytes/2 }

// WaitRoom returns when the proposals in memory are below the budget: a front that waits here before it reads on from
// its socket slows its producers instead of refusing them.
func (l *Log) WaitRoom(ctx context.Context) error {
	return l.inbox.waitRoom(ctx, l.opt.ProposalBytes)
}

// bundles cuts proposals into entries, at most about RoundBytes of them, and returns what is left.
func (l *Log) bundles(queue []*Ticket, now int64) (out []*bundle, rest []*Ticket) {
	round := 0
	first, bytes, weight := 0, 0, 0 // of the small ones that share the next entry, up to the one that is looked at
	flush := func(i int) {
		if i > first {
			sortLanes(queue[first:i])
			out = append(out, pack(queue[first:i:i], bytes, now))
			bytes, weight = 0, 0
		}
		first = i
	}
	for i, t := range queue {
		if round >= l.opt.RoundBytes {
			flush(i)
			return out, queue[i:]
		}
		size := t.command.Size() + commandHeader
		round += size
		if l.isLarge(&t.command) {
			flush(i)
			out = append(out, single(t, now))
			first = i + 1
			continue
		}
		w := int(t.command.Weight)
		if i > first && (bytes+size > l.opt.BundleBytes || weight+w > l.opt.BundleWeight) {
			flush(i)
		}
		bytes, weight = bytes+size, weight+w
	}
	flush(len(queue))
	return out, nil
}

// sortLanes sorts the commands of one entry by their lanes. None passes a command without a lane, or one of its own.
func sortLanes(tickets []*Ticket) {
	first := 0
	for i := 0; i <= len(tickets); i++ {
		if i == len(tickets) || tickets[i].command.Lane == 0 {
			slices.SortStableFunc(tickets[first:i], func(a, b *Ticket) int { return cmp.Compare(a.command.Lane, b.command.Lane) })
			first = i + 1
		}
	}
}
