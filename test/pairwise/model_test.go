package pairwise

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/bubble"
)

const (
	longestDelay  = 5 * time.Second
	compactionLag = 3 * time.Second // lets the observer see every record
	leaseDuration = 15 * time.Second
	pollWait      = 100 * time.Millisecond
	deliveryLimit = 3
	noOffset      = -1

	// The filters, and the records that they select; see record.matches.
	tagFilter = "red || blue"
	sqlFilter = `TAGS IN ('red', 'blue') AND "app.region" IS NOT NULL`
	regionKey = "app.region"
)

// record is the model of a produced record. Its value is its id.
type record struct {
	id, key, tag string
	delay        time.Duration
	delayName    string    // the header that sets the delay, where the protocol has a choice
	due          time.Time // zero without a delay
	poison       bool      // consumers fail to process it
	reported     int64     // the offset that the producer was told
	offset       int64     // the offset at which the observer found it

	open, aborted bool // state of its transaction
	deleted       bool // its topic was deleted
}

func (r *record) matches() bool { return r.tag != "green" }

func (r *record) String() string { return fmt.Sprintf("%+v", *r) }

// headers returns the record's headers, other than its key.
func (r *record) headers() map[string]string {
	h := map[string]string{"TAGS": r.tag, regionKey: "eu"}
	switch r.delayName {
	case "DELAY", "TIMER_DELAY_SEC": // level n is n seconds
		h[r.delayName] = strconv.Itoa(int(r.delay / time.Second))
	case "TIMER_DELAY_MS":
		h[r.delayName] = strconv.FormatInt(r.delay.Milliseconds(), 10)
	case "TIMER_DELIVER_MS":
		h[r.delayName] = strconv.FormatInt(r.due.UnixMilli(), 10)
	}
	return h
}

func (s *scenario) newRecord(transactional bool) *record {
	pick := func(from ...string) string { return from[s.random.IntN(len(from))] }
	r := &record{
		id: fmt.Sprint("r", len(s.records)), key: pick("a", "b", "c", "d", "e"), tag: pick("red", "blue", "green"),
		poison: s.has(deadLetters) && s.random.IntN(5) == 0, reported: noOffset, offset: noOffset, open: transactional,
	}
	if s.has(delay) && !transactional && s.random.IntN(2) == 0 {
		r.delay = time.Duration(1+s.random.IntN(int(longestDelay/time.Second))) * time.Second
		r.delayName = pick("DELAY", "TIMER_DELAY_SEC", "TIMER_DELAY_MS", "TIMER_DELIVER_MS")
		r.due = time.Now().Add(r.delay).Truncate(time.Millisecond)
	}
	s.records[r.id] = r
	return r
}

type transaction struct {
	records []*record
	end     func(commit bool)
}

// advance lets time pass while the observer records the offset of every record, before compaction can remove it.
func (s *scenario) advance(d time.Duration) {
	for until := time.Now().Add(d); ; bubble.Sleep(time.Second) {
		found, _ := s.fetchAll(s.kafkaName, s.observed, false)
		for _, f := range found {
			r := s.records[string(f.Value)]
			if r == nil || r.deleted || r.offset != noOffset || time.Now().Before(r.due) {
				s.t.Fatalf("unexpected record %q at offset %d: %v", f.Value, f.Offset, r)
			}
			r.offset, s.observed = f.Offset, f.Offset+1
		}
		if !time.Now().Before(until) {
			return
		}
	}
}

// visible returns the committed records of the current topic, in offset order.
func (s *scenario) visible() []*record {
	all := slices.DeleteFunc(slices.Collect(maps.Values(s.records)), func(r *record) bool {
		return r.deleted || r.aborted
	})
	slices.SortFunc(all, func(a, b *record) int { return int(a.offset - b.offset) })
	return all
}

// retained returns the visible records that compaction cannot remove.
func (s *scenario) retained() []*record {
	all, newest := s.visible(), map[string]*record{}
	for _, r := range all {
		newest[r.key] = r
	}
	return slices.DeleteFunc(all, func(r *record) bool { return s.has(compaction) && newest[r.key] != r })
}

// checkLog checks that every record is stored at the offset that its producer was told.
func (s *scenario) checkLog() {
	for _, r := range s.visible() {
		if r.offset == noOffset || r.reported != noOffset && r.reported != r.offset {
			s.t.Errorf("record is missing or not at its reported offset: %v", r)
		}
	}
	if s.tiered() && s.listOffset(s.kafkaName, -4) == 0 {
		s.t.Error("no record was evicted")
	}
	if left, _ := s.fetchAll(s.kafkaName, 0, false); s.has(compaction) && len(left) >= len(s.visible()) {
		s.t.Errorf("compaction left %d records of %d committed ones", len(left), len(s.visible()))
	}
}

// delivery is a record as a consumer received it.
type delivery struct {
	id, key string
	offset  int64
	attempt int  // from 1; 0 without leases
	delayed bool // the consumer can see that the record was delayed
	// ack and reject settle the delivery. forward copies it to copiesTopic with all its headers.
	ack, reject, forward func()
	release              func() // nil: the lease expires
}

// showsDelay reports whether a header name belongs to a delay.
func showsDelay(name string) bool {
	return strings.Contains(name, "DELAY") || name == "TIMER_DELIVER_MS"
}

// reader is the model of a consumer group with one member.
type reader struct {
	group    string
	consumer consumer
	leased   bool // unacknowledged records are redelivered
	filtered bool

	deliveries map[*record]int
	settled    map[*record]bool // acknowledged or rejected
	last       *record
}

// read processes the records that a reader can receive now, and returns their number.
func (s *scenario) read(c *reader) (n int) {
	for batch := c.consumer.poll(); len(batch) > 0; batch = c.consumer.poll() {
		s.advance(0)
		for _, d := range batch {
			s.process(c, s.checkDelivery(c, d), d)
		}
		n += len(batch)
	}
	return n
}

func (s *scenario) checkDelivery(c *reader, d delivery) *record {
	r := s.records[d.id]
	fail := func(reason string) { s.t.Fatalf("group %s: %s: %+v, record %v", c.group, reason, d, r) }
	switch {
	case r == nil || r.deleted:
		fail("record of another topic")
	case r.open || r.aborted:
		fail("uncommitted record")
	case c.filtered && !r.matches():
		fail("record does not match the filter")
	case c.settled[r]:
		fail("duplicate")
	case d.offset != r.offset || d.key != r.key:
		fail("wrong offset or key")
	case d.delayed != (r.delay > 0):
		fail("wrong delay marker")
	case c.leased && (d.attempt <= c.deliveries[r] || d.attempt > deliveryLimit):
		fail("wrong delivery count")
	case !c.leased && c.last != nil && !c.last.deleted && c.last.offset >= r.offset:
		fail("out of order")
	}
	c.deliveries[r], c.last = max(d.attempt, 1), r
	return r
}

func (s *scenario) process(c *reader, r *record, d delivery) {
	switch mayExpire := c.leased && s.has(leases); {
	case mayExpire && (r.poison || d.attempt == 1 && s.random.IntN(4) == 0): // poison reaches the delivery limit
		if d.release != nil {
			d.release()
		}
		return
	case r.poison:
		d.reject()
	default:
		d.ack()
	}
	c.settled[r] = true
	if r.delay > 0 || s.random.IntN(8) == 0 {
		s.forward(r, d.forward)
	}
}

// forward copies a record, and checks that neither its delay nor its transaction applies to the copy.
func (s *scenario) forward(r *record, send func()) {
	send()
	found, next := s.fetchAll(copiesTopic, s.copiesEnd, false)
	if len(found) != 1 || string(found[0].Value) != r.id {
		s.t.Fatalf("%d copies are visible immediately, want 1 of %v", len(found), r)
	}
	s.copiesEnd = next
}

// checkCopies checks that no copy has arrived late, and that the topic of the other namespace is untouched.
func (s *scenario) checkCopies() {
	bubble.Sleep(longestDelay)
	if late, _ := s.fetchAll(copiesTopic, s.copiesEnd, false); len(late) > 0 {
		s.t.Errorf("%d unexpected copies", len(late))
	}
	if found, _ := s.fetchAll(neighbourTopic, 0, false); len(found) != 1 {
		s.t.Errorf("topic %s has %d records, want 1", neighbourTopic, len(found))
	}
}

func (s *scenario) checkReader(c *reader) {
	for _, r := range s.retained() {
		if !c.settled[r] && !(c.filtered && !r.matches()) && !(r.poison && c.deliveries[r] == deliveryLimit) {
			s.t.Errorf("group %s missed a record, after %d deliveries: %v", c.group, c.deliveries[r], r)
		}
	}
	committed := s.committedOffset(c)
	for r := range c.deliveries {
		if c.leased && !r.deleted && r.offset >= committed {
			s.t.Fatalf("group %s is stuck at offset %d, below %v", c.group, committed, r)
		}
	}
}

// checkDeadLetters checks that a group's dead letters are the records that it failed to process, once each, for Kafka
// and remoting readers.
func (s *scenario) checkDeadLetters(c *reader) {
	fetched, pulled := s.deadLettersOf(c.group)
	found := map[*record]bool{}
	for _, f := range fetched {
		r := s.records[string(f.Value)]
		if r == nil || !r.poison || c.deliveries[r] == 0 || found[r] || string(f.Key) != r.key {
			s.t.Fatalf("group %s: unexpected dead letter %q with key %q: %v", c.group, f.Value, f.Key, r)
		}
		// The protocols list the queues of a topic on several shards in different orders.
		i := slices.IndexFunc(pulled, func(d delivery) bool { return d.id == r.id })
		if len(pulled) != len(fetched) || i < 0 {
			s.t.Fatalf("group %s: dead letters differ between the protocols: %d and %d", c.group, len(fetched),
				len(pulled))
		}
		found[r] = true
		s.forward(r, func() { s.forwardRecord(f) })
		s.forward(r, pulled[i].forward)
	}
	for r := range c.deliveries {
		// A record that compaction or its topic's deletion removes before it is dead-lettered is not copied.
		if r.poison && !found[r] && (c.settled[r] && !s.has(compaction) || slices.Contains(s.retained(), r)) {
			s.t.Errorf("group %s has no dead letter for %v", c.group, r)
		}
	}
}

func headersOf(properties map[string]string) (headers []kgo.RecordHeader) {
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte(properties[name])})
	}
	return headers
}
