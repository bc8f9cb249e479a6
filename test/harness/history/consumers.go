package history

import (
	"fmt"
	"slices"
	"strings"
)

// declare records a client's guarantees.
func (c *checker) declare(client name, words string) error {
	var p guarantees
	for word := range strings.SplitSeq(words, ",") {
		switch word {
		case Once:
			p.once = true
		case Ordered:
			p.ordered = true
		case Counted:
			p.counted = true
		case Transactional:
			p.transactional = true
		default:
			return fmt.Errorf("client %s promises %q, which is not a known guarantee", c.clients.strings[client], word)
		}
	}
	c.guarantees[client] = p
	return nil
}

// session is one client's read state on one queue since its last start event.
type session struct {
	next      int64 // None means the group's committed offset
	minOffset int64 // the group's committed offset at session start, if next is None
	was       *groupOffsets
	reset     int // was.resets at that time
}

func (c *checker) start(client, queue name, offset int64) {
	s := &session{next: offset}
	if group, is := c.member[client]; is {
		s.was = c.offsetsOf(group, queue)
		s.minOffset, s.reset = s.was.acked, s.was.resets
	}
	c.sessions[pair{client, queue}] = s
}

// read checks a consumer's read offset. A consumer without a start event may read in any order.
func (c *checker) read(client, queue name, e *Event) error {
	c.report.Read++
	if s := c.sessions[pair{client, queue}]; s != nil {
		switch {
		case s.next == None && s.was != nil:
			if e.Offset < s.minOffset && !s.was.allows(e.Offset, s.minOffset, s.reset) {
				c.report.addViolation(ruleCommitted, e.Time,
					"%s began to read %v at %d, though its group had committed %d before", e.Client, e.Queue, e.Offset,
					s.minOffset)
			}
		case s.next != None && e.Offset != s.next:
			c.report.addViolation(ruleDense, e.Time, "%s read %v at %d, where %d was next", e.Client, e.Queue, e.Offset,
				s.next)
		}
		s.next = e.Offset + 1
	}
	if group, is := c.member[client]; is {
		if fresh := c.offsetsOf(group, queue).delivered.add(e.Offset); !fresh && c.guarantees[client].once {
			c.report.addViolation(ruleAgain, e.Time, "%s read %v at %d, which its group had got before", e.Client,
				e.Queue, e.Offset)
		}
	}
	c.observe(queue, e.Offset)
	if e.Record == (Record{}) {
		return nil
	}
	return c.facts.add(fact{producer: c.clients.of(e.Record.Producer), number: e.Record.Number, kind: wasRead,
		queue: queue, offset: e.Offset, time: e.Time})
}

// groupOffsets tracks a group's offset commits for one queue.
type groupOffsets struct {
	acked   int64          // last acknowledged commit, or None
	highest int64          // highest commit, acknowledged or not
	open    map[int64]bool // unacknowledged commits, which may take effect at any later time
	resets  int            // number of commits below the acknowledged offset

	delivered spans // offsets delivered to members, which start at offset 0
}

func (c *checker) offsetsOf(group, queue name) *groupOffsets {
	key := pair{group, queue}
	p := c.offsets[key]
	if p == nil {
		p = &groupOffsets{acked: None, highest: None, open: map[int64]bool{}}
		c.offsets[key] = p
	}
	return p
}

// allows reports whether an offset fetch may return offset, given the acknowledged commit and reset count at request
// time.
func (p *groupOffsets) allows(offset, settled int64, resets int) bool {
	return offset >= settled || p.open[offset] || p.resets != resets
}

// offsetQuery is a group's commit state at the time of an offset fetch.
type offsetQuery struct {
	acked  int64
	resets int
}

// committed handles offset commit and offset fetch events.
func (c *checker) committed(client, group, queue name, e *Event) {
	p, query := c.offsetsOf(group, queue), triple{client, group, queue}
	switch e.Op {
	case Commit:
		if e.Offset < p.acked {
			p.acked = e.Offset
			p.resets++
		}
		p.open[e.Offset] = true
		p.highest = max(p.highest, e.Offset)
		if _, member := c.member[client]; member && !p.delivered.covers(e.Offset) {
			c.report.addViolation(ruleSkipped, e.Time,
				"%s commits %d for group %s on %v, which has got offsets below %d only",
				e.Client, e.Offset, e.Group, e.Queue, p.delivered.reach())
		}
	case Committed:
		delete(p.open, e.Offset)
		p.acked = e.Offset
	case FetchOffset:
		c.offsetQueries[query] = offsetQuery{p.acked, p.resets}
	case FetchedOffset:
		before, is := c.offsetQueries[query]
		delete(c.offsetQueries, query)
		switch {
		case is && !p.allows(e.Offset, before.acked, before.resets):
			c.report.addViolation(ruleCommitted, e.Time, "group %s was at %d on %v, after %d had been committed",
				e.Group, e.Offset, e.Queue, before.acked)
		case e.Offset > p.highest:
			c.report.addViolation(ruleCommitted, e.Time, "group %s was at %d on %v, but the highest commit was %d",
				e.Group, e.Offset, e.Queue, p.highest)
		}
	}
}

// span is an offset range: from ≤ offset < to.
type span struct{ from, to int64 }

// spans is a sorted list of non-adjacent offset ranges.
type spans []span

// add inserts an offset and reports whether it is new.
func (s *spans) add(offset int64) bool {
	at, inside := slices.BinarySearchFunc(*s, offset, func(r span, o int64) int {
		switch {
		case o < r.from:
			return 1
		case o >= r.to:
			return -1
		}
		return 0
	})
	if inside {
		return false
	}
	joinsBefore := at > 0 && (*s)[at-1].to == offset
	joinsAfter := at < len(*s) && (*s)[at].from == offset+1
	switch {
	case joinsBefore && joinsAfter:
		(*s)[at-1].to = (*s)[at].to
		*s = slices.Delete(*s, at, at+1)
	case joinsBefore:
		(*s)[at-1].to++
	case joinsAfter:
		(*s)[at].from--
	default:
		*s = slices.Insert(*s, at, span{offset, offset + 1})
	}
	return true
}

// reach returns the first missing offset, starting at 0.
func (s spans) reach() int64 {
	if len(s) == 0 || s[0].from > 0 {
		return 0
	}
	return s[0].to
}

func (s spans) covers(end int64) bool { return s.reach() >= end }

// hole returns the first gap, or nil.
func (s spans) hole() *span {
	switch {
	case len(s) > 0 && s[0].from > 0:
		return &span{0, s[0].from}
	case len(s) > 1:
		return &span{s[0].to, s[1].from}
	}
	return nil
}
