package raftlog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/raftlog/internal/entry"
)

// Ticket is a future for the result of a proposed command.
type Ticket struct {
	command Command
	bodyCRC uint32
	done    chan struct{}
	result  any
	err     error

	then   func(stored bool) // see Then
	second atomic.Bool       // Then or resolve has run; the second of them calls then

	inbox  *inbox // may still hold a lazy command
	number uint64 // position in the inbox; 0 if the command is not lazy
	inline bool

	// See Times.
	began  time.Time
	taken  atomic.Bool // by a write round
	queued atomic.Int64
	stored time.Duration
}

// Times returns how long the command was queued until a write round took it, and how long it then took to be applied.
// If it has not been applied, the stage that it has reached lasts until now.
func (t *Ticket) Times() (queued, stored time.Duration) {
	if t.began.IsZero() {
		return 0, 0
	}
	if !t.taken.Load() {
		return time.Since(t.began), 0
	}
	queued = time.Duration(t.queued.Load())
	select {
	case <-t.done:
		if t.err == nil {
			return queued, t.stored
		}
	default:
	}
	return queued, time.Since(t.began) - queued
}

// Done returns a channel that is closed when the outcome is known. Calling Done flushes a lazy command.
func (t *Ticket) Done() <-chan struct{} {
	if t.number > 0 {
		t.inbox.flushLazy(t.number)
	}
	return t.done
}

// Then calls f when the outcome is known; stored is true if Wait will return no error. It may be called only once. f
// must not block: it runs on the caller's goroutine or on one of the log's.
func (t *Ticket) Then(f func(stored bool)) {
	t.then = f
	if t.second.Swap(true) {
		f(t.err == nil)
	}
	t.Done()
}

// Rejected, called right after Propose, returns the error if the log rejected the command. If it returns nil, the
// command precedes all commands proposed later.
func (t *Ticket) Rejected() error {
	select {
	case <-t.done:
		return t.err
	default:
		return nil
	}
}

// Wait returns the result of Apply. If ctx is done first, the error wraps ErrUnknownOutcome and ctx's cause, and the
// command may still be stored. Any error other than ErrUnknownOutcome means that it was not stored.
func (t *Ticket) Wait(ctx context.Context) (any, error) {
	select {
	case <-t.done:
		return t.result, t.err
	default:
	}
	defer worktime.Pause(ctx).Resume()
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

// cost returns the ticket's share of Options.ProposalBytes until it is resolved.
func (t *Ticket) cost() int64 { return int64(t.command.Size()) + ticketOverhead }

const ticketOverhead = 256

// failedTicket returns a ticket for a command that never reached the log.
func failedTicket(err error) *Ticket {
	t := &Ticket{done: make(chan struct{})}
	t.resolve(nil, err)
	return t
}

// Propose submits a command to the log. It never blocks, except for Command.Inline. One caller's commands are stored in
// call order, but see Command.Lane. The ticket returns the errors: ErrTooLarge, ErrFull (see WaitCapacity),
// ErrNotLeader, ErrClosed, ErrFailed.
func (l *Log) Propose(c Command) *Ticket {
	if c.Kind == 0 || c.Kind >= entry.FirstInternalKind {
		return failedTicket(fmt.Errorf("command kind %d is outside 1..%d: %w", c.Kind, entry.FirstInternalKind-1,
			ErrUndecodable))
	}
	if c.Size() > l.opt.CommandBytes || len(c.Head) > MaxHead {
		return failedTicket(fmt.Errorf("%w: %d bytes with a head of %d, limits %d and %d",
			ErrTooLarge, c.Size(), len(c.Head), l.opt.CommandBytes, MaxHead))
	}
	c.Inline = c.Inline && l.allowsInline(&c)
	t := &Ticket{command: c, done: make(chan struct{}), began: time.Now(), inbox: l.inbox}
	if l.isLarge(&c) {
		t.bodyCRC = bodyCRC(&c)
	}
	c.Memory.Hold()
	if err := l.inbox.addProposal(t, l.opt.ProposalBytes); err != nil {
		t.resolve(nil, err)
		c.Memory.Release()
	} else if t.inline {
		l.runRound()
	}
	return t
}

// bodyCRC returns the checksum of a command's body, without rereading the part whose checksum is known.
func bodyCRC(c *Command) uint32 {
	if from := c.Checked.From; from > 0 && from <= len(c.Body) {
		return crc32c.Combine(crc32c.Sum(c.Body[:from]), c.Checked.CRC, len(c.Body)-from)
	}
	return crc32c.Sum(c.Body)
}

// isLarge reports whether a command gets its own entry. Above half a bundle, copying it would cost more than the header
// that bundling saves.
func (l *Log) isLarge(c *Command) bool { return len(c.Body) > l.opt.BundleBytes/2 }

// WaitCapacity blocks until the proposals in memory are below the budget. A front that calls it before reading more
// from its socket applies back-pressure to producers instead of rejecting them.
func (l *Log) WaitCapacity(ctx context.Context) error {
	return l.inbox.waitCapacity(ctx, l.opt.ProposalBytes)
}

// bundles groups about RoundBytes of proposals into entries and returns the remaining proposals.
func (l *Log) bundles(queue []*Ticket, now int64) (out []*bundle, rest []*Ticket) {
	round := 0
	first := 0
	bytes := 0
	weight := 0 // the small commands collected so far for the next entry
	flush := func(i int) {
		if i > first {
			sortLanes(queue[first:i])
			out = append(out, bundleSmall(queue[first:i:i], bytes, now))
			bytes, weight = 0, 0
		}
		first = i
	}
	for i, t := range queue {
		if round >= l.opt.RoundBytes {
			flush(i)
			return out, queue[i:]
		}
		size := t.command.Size() + entry.CommandHeaderBytes
		round += size
		if l.isLarge(&t.command) {
			flush(i)
			out = append(out, bundleLarge(t, now))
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

// sortLanes sorts the commands of one entry by lane. No command overtakes one of the same lane or one without a lane.
func sortLanes(tickets []*Ticket) {
	first := 0
	for i := 0; i <= len(tickets); i++ {
		if i == len(tickets) || tickets[i].command.Lane == 0 {
			slices.SortStableFunc(tickets[first:i], func(a, b *Ticket) int {
				return cmp.Compare(a.command.Lane, b.command.Lane)
			})
			first = i + 1
		}
	}
}
