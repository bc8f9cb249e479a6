package mqttcompat

import (
	"github.com/duolog/duolog/rocketcore/message"
)

// cursor is a session's position in a partition. It is live (the feed offers it records), scanning (the scanner does),
// or stopped. The session's lock guards it.
type cursor struct {
	session *session
	feed    *feed // nil until a resumed session is restored
	// next is the first offset that the session has not seen. A live cursor has also passed all records that the feed
	// has dispatched, so a record costs nothing for the sessions that it does not match.
	next message.Offset
	// offline is the end of the partition when the session was resumed. QoS 0 messages below it are not delivered.
	offline message.Offset
	live    bool
	scan    *scan
}

func (c *cursor) position() message.Offset {
	if c.live {
		return max(c.next, message.Offset(c.feed.done.Load()))
	}
	return c.next
}

func (c *cursor) stop() {
	c.next, c.live = c.position(), false
	c.endScan()
	c.session.stopped = true
}

func (c *cursor) endScan() {
	if c.scan != nil {
		c.scan.ended.Store(true)
		c.scan = nil
	}
}

// tryLive makes the cursor live if the feed has not begun to dispatch a record that the cursor needs.
func (c *cursor) tryLive() bool {
	c.live = int64(c.next) >= c.feed.started.Load()
	if c.live {
		c.endScan()
	}
	return c.live
}

func (c *cursor) release() {
	c.stop()
	if c.feed != nil {
		c.session.front.detach(c.feed)
		c.feed = nil
	}
}

// scanned reports that a scan has offered all records below its offset.
func (c *cursor) scanned(sc *scan) {
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	if c.scan == sc {
		c.next = max(c.next, sc.next)
		c.tryLive()
	}
}

// resume restarts the stopped cursors, if the session can take more messages. Retained messages come first, so that an
// old value never follows a newer one.
func (s *session) resume() {
	// Waiting for half of the queue keeps a slow client from starting a scan for every message.
	ready := s.stopped && !s.paused && !s.closed && s.hasRoom(2)
	if !ready {
		return
	}
	if retainedFirst := s.continueRetained(); retainedFirst {
		return
	}
	s.stopped = false
	var subs []*subscription
	for _, c := range s.cursors {
		if c.live || c.scan != nil || c.tryLive() {
			continue
		}
		if subs == nil {
			subs = s.unsharedSubscriptions()
		}
		c.scan = &scan{cursor: c, subs: subs, next: c.next}
		c.feed.request(c.scan)
	}
}

// follows reports whether the cursor takes its records from a feed's scan or, if sc is nil, from the feed itself.
func (c *cursor) follows(from *feed, sc *scan) bool {
	return c.feed == from && c.scan == sc && (sc != nil || c.live)
}

// wants reports whether a subscription receives a message that matches its filter.
func (sub *subscription) wants(m *publication) bool {
	start, _ := sub.Starts.Of(m.Queue)
	ownMessage := sub.NoLocal && m.client == sub.session.id
	return !sub.removed && m.Offset >= start && !ownMessage
}

// offer queues a message for the matching subscriptions, or stops the cursor before it if the queue is full.
func (s *session) offer(from *feed, m *publication, targets []target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, sc := s.cursors[m.Queue], targets[0].scan
	if c == nil || !c.follows(from, sc) || m.Offset < c.next {
		return
	}
	d, wanted := outgoing{publication: m}, false
	for _, t := range targets {
		sub := t.sub
		if !sub.wants(m) {
			continue
		}
		wanted = true
		d.QoS = max(d.QoS, min(sub.QoS, m.qos))
		if sub.RetainAsPublished && m.retain {
			d.Retain = true
		}
		d.addID(sub)
	}
	missedOffline := d.QoS == 0 && m.Offset < c.offline
	switch {
	case !wanted || missedOffline:
	case !s.hasRoom(1):
		c.stop()
		c.next = m.Offset
		return
	default:
		s.enqueue(new(d))
	}
	c.next = m.Offset + 1
}
