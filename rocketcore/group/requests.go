package group

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"strconv"
	"time"
)

// call submits a request that the machine completes with a Reply.
func call[T any](h *Host, failed func(error) T, decide func(m *Machine, c Call) Effects) Future[T] {
	a := newFuture[T]()
	err := h.decide(func(l *leadership) Effects {
		l.lastCall++
		l.calls[l.lastCall] = pendingCall{
			resolve: func(body any) { a.c <- body.(T) },
			fail:    func(err error) { a.c <- failed(err) },
		}
		return decide(l.machine, l.lastCall)
	})
	if err != nil {
		a.c <- failed(err)
	}
	return a
}

// Join adds a member; see Machine.Join. It fills in NewID.
func (h *Host) Join(j *Join) Future[Joined] {
	j.NewID = newID()
	j.Metadata = h.topics()
	return call(h, func(err error) Joined { return Joined{Err: err, Member: j.Member} },
		func(m *Machine, c Call) Effects {
			if err := h.leading.checkClaims(h.cfg.Now(), j.Group, false, j.subscribes); err != nil {
				return Effects{Replies: []Reply{{Call: c, Body: Joined{Err: err, Member: j.Member}}}}
			}
			return m.Join(h.cfg.Now(), c, j)
		})
}

// ConsumerHeartbeat serves a consumer group member; see Machine.ConsumerHeartbeat. It fills in the group's settings and
// the topics, and the id of a member that joins without one, as version 0 of the request does.
func (h *Host) ConsumerHeartbeat(b *ConsumerHeartbeat) Future[HeartbeatResult] {
	if b.Member == "" && b.Epoch == 0 {
		b.Member = newID()
	}
	b.Metadata = h.topics()
	o := h.options()
	if b.Share {
		b.Session = h.setting(&o, b.Group, ShareSessionSetting, o.Share.Session)
		b.Interval = h.setting(&o, b.Group, ShareIntervalSetting, o.Share.Interval)
	} else {
		b.Session = h.setting(&o, b.Group, ConsumerSessionSetting, o.ConsumerSession)
		b.Interval = h.setting(&o, b.Group, ConsumerIntervalSetting, o.ConsumerInterval)
		b.AssignmentInterval = h.setting(&o, b.Group, AssignmentIntervalSetting, o.AssignmentInterval)
	}
	h.findMatching(b)
	return call(h, func(err error) HeartbeatResult { return HeartbeatResult{Err: err} },
		func(m *Machine, c Call) Effects {
			if err := h.leading.checkClaims(h.cfg.Now(), b.Group, b.Share, b.subscribes); err != nil {
				return Effects{Replies: []Reply{{Call: c, Body: HeartbeatResult{Err: err}}}}
			}
			return m.ConsumerHeartbeat(h.cfg.Now(), c, b)
		})
}

// setting returns a group's duration override, clamped to the node's bounds, or otherwise if it has none.
func (h *Host) setting(o *Options, group, name string, otherwise time.Duration) time.Duration {
	if h.cfg.Setting == nil {
		return otherwise
	}
	ms, err := strconv.ParseInt(h.cfg.Setting(group, name), 10, 32)
	if err != nil {
		return otherwise
	}
	lower, upper := o.Bounds(name)
	return min(max(time.Duration(ms)*time.Millisecond, lower), upper)
}

func (h *Host) topics() Topics {
	if h.cfg.Topics == nil {
		return noTopics{}
	}
	return h.cfg.Topics()
}

// findMatching evaluates the regular expressions that a heartbeat needs ahead of time, so that the machine does not do
// so under the lock.
func (h *Host) findMatching(b *ConsumerHeartbeat) {
	var all []string
	if b.Regex != nil {
		all = append(all, *b.Regex)
	}
	// without a machine there is nothing to evaluate
	_ = h.with(func(l *leadership) { all = append(all, l.machine.regexes(b.Group, b.Metadata)...) })
	for _, regex := range all {
		_, _ = b.Metadata.Matching(regex) // warms the cache; the machine reports errors
	}
}

// newID returns a random UUID.
func newID() string {
	var b [16]byte
	rand.Read(b[:]) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	s := hex.EncodeToString(b[:])
	return s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
}

// Sync returns a member's assignment; see Machine.Sync.
func (h *Host) Sync(s *Sync) Future[Synced] {
	s.Metadata = h.topics()
	return call(h, func(err error) Synced { return Synced{Err: err} },
		func(m *Machine, c Call) Effects { return m.Sync(h.cfg.Now(), c, s) })
}

// Leave removes members; see Machine.Leave.
func (h *Host) Leave(l *Leave) Future[Left] {
	return call(h, func(err error) Left { return Left{Err: err} },
		func(m *Machine, c Call) Effects { return m.Leave(h.cfg.Now(), c, l) })
}

// Heartbeat renews a member's session; see Machine.Heartbeat.
func (h *Host) Heartbeat(b *Heartbeat) error {
	var err error
	if absent := h.with(func(l *leadership) { err = l.machine.Heartbeat(h.cfg.Now(), b) }); absent != nil {
		return absent
	}
	if errors.Is(err, ErrRebalanceInProgress) {
		h.rearm.Notify() // in a consumer group, this may have started the member's rejoin deadline
	}
	return err
}

// with calls inspect under the lock, or returns the reason why there is no machine. inspect must not produce machine
// effects or move a deadline earlier.
func (h *Host) with(inspect func(l *leadership)) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.leading == nil {
		return h.absent()
	}
	inspect(h.leading)
	return nil
}

// enqueue queues an item after all earlier decisions. The caller holds mu.
func (h *Host) enqueue(l *leadership, i item) {
	if i.group != "" {
		l.uncertain[i.group]++
	}
	l.queue = append(l.queue, i)
	if !l.storing {
		h.queued.Notify()
	}
}

// hasOffsets reports whether a group has offsets, stored or in flight.
func (h *Host) hasOffsets(l *leadership, group string) bool {
	return l.uncertain[group] > 0 || len(l.pending[group]) > 0 || h.cfg.Storage.HasOffsets(group)
}

// Commit stores offsets if the sender may commit; see Machine.Commit. It fills in HasOffsets. Transactional offsets
// stay pending until the transaction ends.
func (h *Host) Commit(c *Commit, offsets []Progress) Future[error] {
	a := newFuture[error]()
	if err := checkOffsetCount(c.Group, len(offsets)); err != nil {
		a.c <- err
		return a
	}
	for _, o := range offsets {
		c.Queues = append(c.Queues, o.Queue)
	}
	absent := h.with(func(l *leadership) {
		c.HasOffsets = c.Generation >= 0 && !l.machine.Knows(c.Group) && h.hasOffsets(l, c.Group)
		if err := l.machine.Commit(h.cfg.Now(), c); err != nil || len(offsets) == 0 {
			a.c <- err
			return
		}
		if c.Transaction != nil && !h.opts.InjectedFaults.CommitPending {
			h.commitPending(l, c, offsets, func(err error) { a.c <- err })
			return
		}
		i := item{group: c.Group, steps: make([]Step, len(offsets)), done: func(err error) { a.c <- err }}
		for n, o := range offsets {
			i.steps[n] = PutProgress{c.Group, o}
		}
		i.void(l, queuesOf(offsets))
		h.enqueue(l, i)
		h.counters.commits.Add(float64(len(offsets)))
	})
	if absent != nil {
		a.c <- absent
	}
	return a
}

// Barrier returns when all earlier decisions are stored, including offsets committed without acknowledgement, and all
// acknowledged changes have been applied locally. Offsets can then be read from the Storage.
func (h *Host) Barrier(ctx context.Context) error {
	a := newFuture[error]()
	err := h.with(func(l *leadership) {
		if len(l.queue) == 0 && !l.storing {
			a.c <- nil
			return
		}
		h.enqueue(l, item{done: func(err error) { a.c <- err }})
	})
	if err != nil {
		return err
	}
	switch err, ok := a.Wait(ctx, nil); {
	case !ok:
		return ctx.Err()
	case err != nil:
		return err
	}
	if err := h.cfg.Storage.Flush(ctx); err != nil {
		return err
	}
	return h.cfg.Storage.Barrier(ctx)
}

// CheckFetch checks that the sender may fetch a group's offsets; see Machine.CheckFetch.
func (h *Host) CheckFetch(group, member string, epoch int32) error {
	var err error
	absent := h.with(func(l *leadership) { err = l.machine.CheckFetch(group, member, epoch) })
	return cmp.Or(absent, err)
}

// Delete deletes groups and their offsets. The result has one error per group, nil on success.
func (h *Host) Delete(names []string) Future[[]error] {
	a := newFuture[[]error]()
	err := h.decide(func(l *leadership) Effects {
		effects, errs := l.machine.Delete(h.cfg.Now(), names, func(name string) bool {
			return h.hasOffsets(l, name) || l.locks.has(name)
		})
		if len(effects.Writes) == 0 {
			a.c <- errs
			return effects
		}
		for _, w := range effects.Writes {
			i := itemOf(w)
			i.steps = append(i.steps, l.forgetPending(w.Group)...)
			i.steps = append(i.steps, l.locks.forget(w.Group)...)
			l.queue = append(l.queue, i)
		}
		l.queue[len(l.queue)-1].done = func(err error) { a.c <- orAll(errs, err) }
		effects.Writes = nil
		return effects
	})
	if err != nil {
		a.c <- orAll(make([]error, len(names)), err)
	}
	return a
}

// orAll replaces every nil entry of errs with err.
func orAll(errs []error, err error) []error {
	for i := range errs {
		errs[i] = cmp.Or(errs[i], err)
	}
	return errs
}
