package group

import (
	"errors"
	"fmt"
)

// item is an entry of the write queue: steps to store or, without steps, a barrier. done is called once with the
// outcome.
type item struct {
	steps []Step
	write uint64 // the Write's number; 0: none
	group string // the group whose offsets it changes; "" for none
	// decided means that the in-memory state already reflects the steps, as it does for a Write.
	decided bool
	done    func(error)
}

func itemOf(w Write) item {
	i := item{write: w.Number, done: func(error) {}}
	switch {
	case w.Record != nil:
		i.steps = append(make([]Step, 0, 1+len(w.Members)), PutRecord{w.Group, w.Record})
	case w.Forget:
		i.steps = []Step{DeleteRecord{w.Group}, ForgetGroup{w.Group}}
	default:
		i.steps = []Step{DeleteRecord{w.Group}}
	}
	for _, mem := range w.Members {
		if mem.Record != nil {
			i.steps = append(i.steps, PutMember{w.Group, mem})
		} else {
			i.steps = append(i.steps, DeleteMember{w.Group, mem.Member})
		}
	}
	return i
}

// maxStoreBytes limits the size of one command. A single item may exceed it.
const maxStoreBytes = 4 << 20

// checkOffsetCount limits a change of n offsets, because each of its steps repeats the group's name.
func checkOffsetCount(group string, n int) error {
	const ordinaryName = 255 // covered by the limit on the entries of a request
	if int64(len(group)-ordinaryName)*int64(n) > maxStoreBytes {
		return fmt.Errorf("%w: %d offsets with a group name of %d bytes; change fewer at a time", ErrTooLarge, n,
			len(group))
	}
	return nil
}

// storeAll drains the write queue in batches. New items accumulate while a batch is in flight.
func (h *Host) storeAll() {
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-h.queued:
		}
		for h.storeSome() {
		}
	}
}

// storeSome stores the next batch of items. It returns false if the queue is empty.
func (h *Host) storeSome() bool {
	l, items, steps := h.nextItems()
	if len(items) == 0 {
		return false
	}
	var err error
	if len(steps) > 0 {
		err = h.cfg.Storage.Store(l.ctx, l.term, steps)
	}
	h.stored(l, items, err)
	return true
}

func (h *Host) nextItems() (l *leadership, items []item, steps []Step) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l = h.leading
	if l == nil {
		return nil, nil, nil
	}
	bytes := 0
	for len(l.queue) > 0 {
		size := 0
		for _, s := range l.queue[0].steps {
			size += s.bytes()
		}
		if len(items) > 0 && bytes+size > maxStoreBytes {
			break
		}
		bytes += size
		items, steps = append(items, l.queue[0]), append(steps, l.queue[0].steps...)
		l.queue[0] = item{}
		l.queue = l.queue[1:]
	}
	l.storing = len(items) > 0
	if !l.storing {
		l.queue = nil
	}
	return l, items, steps
}

// stored completes the items and the replies that waited for them. If a failed write was already reflected in memory,
// the machine is ahead of storage and is discarded. A failed write of offsets alone keeps the machine, unless
// leadership has ended.
func (h *Host) stored(l *leadership, items []item, err error) {
	switch {
	case err != nil && h.ctx.Err() != nil:
		err = ErrNotCoordinator
	case err != nil:
		err = fmt.Errorf("store group state: %w", err)
	}
	h.mu.Lock()
	var last uint64
	decided := false
	for _, i := range items {
		last = max(last, i.write)
		decided = decided || i.write > 0 || i.decided
		l.uncertain[i.group]--
		if l.uncertain[i.group] <= 0 {
			delete(l.uncertain, i.group)
		}
	}
	if err == nil && h.leading == l {
		l.durable = max(l.durable, last)
		held := l.held[:0]
		for _, r := range l.held {
			if r.After <= l.durable {
				l.reply(r)
			} else {
				held = append(held, r)
			}
		}
		clear(l.held[len(held):])
		l.held = held
	}
	h.mu.Unlock()
	switch {
	case err == nil:
	case errors.Is(err, ErrNotCoordinator):
		h.finish(l, ErrNotCoordinator)
	case decided:
		h.finish(l, fmt.Errorf("%w: %w", ErrUnavailable, err))
	}
	for _, i := range items {
		i.done(err)
	}
}
