package history

import (
	"fmt"
	"os"
	"slices"
)

// Options limits the resources of a check.
type Options struct {
	Facts int    // maximum record facts in memory, 40 bytes each; default one million
	Dir   string // directory for spilled facts; default the system's temporary directory
}

// CheckFiles runs Check on log files.
func CheckFiles(o Options, files ...string) (*Report, error) {
	var logs []Source
	for _, name := range files {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }() // read-only
		logs = append(logs, Source{name, file})
	}
	return Check(o, logs...)
}

// Check checks the merged history of the logs. An error means that the history is unreadable; violations are in the
// report.
func Check(o Options, logs ...Source) (*Report, error) {
	if o.Facts <= 0 {
		o.Facts = 1 << 20
	}
	c := newChecker(o)
	defer c.facts.close()
	for e, err := range merge(logs) {
		if err == nil {
			err = c.process(e)
		}
		if err != nil {
			return nil, err
		}
	}
	c.finish()
	c.report.Indeterminate = c.report.Sent - c.report.Acked - c.report.Failed - c.report.Withdrawn
	if err := c.checkRecords(); err != nil {
		return nil, fmt.Errorf("comparing records: %w", err)
	}
	return c.report, nil
}

// name is an interned string.
type name uint32

// names interns strings.
type names struct {
	numbers map[string]name
	strings []string
}

func (n *names) of(s string) name {
	number, known := n.numbers[s]
	if !known {
		if n.numbers == nil {
			n.numbers = map[string]name{}
		}
		number = name(len(n.strings))
		n.numbers[s] = number
		n.strings = append(n.strings, s)
	}
	return number
}

// checker processes a history. Rules that depend only on earlier events are checked immediately. Facts about individual
// records are collected and compared at the end.
type checker struct {
	report *Report
	facts  sorter

	clients, groups, queues names // queues by topic/name

	guarantees    map[name]guarantees // by client
	member        map[name]name       // the group of a client
	sessions      map[pair]*session   // by client and queue
	known         map[name]int64      // lower bound of each queue's end offset, as observed by clients
	endQueries    map[pair]int64      // value of known when a client queried the end offset
	offsets       map[pair]*groupOffsets
	offsetQueries map[triple]offsetQuery
	audits        map[name]*audit // by queue
	ordered       map[pair]uint64 // by producer and queue: the number of the last record found

	transactions *transactions
}

type (
	pair   struct{ a, b name }
	triple struct{ a, b, c name }
)

type guarantees struct{ once, ordered, counted, transactional bool }

// audit is the offset range that the audit read from a queue.
type audit struct{ first, next int64 }

func newChecker(o Options) *checker {
	c := &checker{
		report: &Report{Counts: map[string]int{}}, facts: sorter{limit: o.Facts, dir: o.Dir},
		guarantees: map[name]guarantees{}, member: map[name]name{}, sessions: map[pair]*session{},
		known:      map[name]int64{},
		endQueries: map[pair]int64{}, offsets: map[pair]*groupOffsets{}, offsetQueries: map[triple]offsetQuery{},
		audits:  map[name]*audit{},
		ordered: map[pair]uint64{},
	}
	c.transactions = newTransactions(c)
	return c
}

func (c *checker) queue(q Queue) name { return c.queues.of(q.Topic + "/" + q.Name) }

// process handles the next event.
func (c *checker) process(e *Event) error {
	client := c.clients.of(e.Client)
	if c.guarantees[client].transactional && !slices.Contains([]Op{Is, QueryEnd, End, Note}, e.Op) {
		return c.transactions.process(client, e)
	}
	switch e.Op {
	case Is:
		return c.declare(client, e.Words)
	case Send, Ack, Withdraw, Fail:
		return c.produced(e)
	case Join:
		c.member[client] = c.groups.of(e.Group)
	case Start:
		c.start(client, c.queue(e.Queue), e.Offset)
	case Read:
		return c.read(client, c.queue(e.Queue), e)
	case Commit, Committed, FetchOffset, FetchedOffset:
		c.committed(client, c.groups.of(e.Group), c.queue(e.Queue), e)
	case QueryEnd:
		q := c.queue(e.Queue)
		c.endQueries[pair{client, q}] = c.known[q]
	case End:
		c.end(client, c.queue(e.Queue), e)
	case Found:
		return c.found(c.queue(e.Queue), e)
	case Corrupt:
		c.report.addViolation(ruleCorrupt, e.Time, "%v at %v offset %d", e.Record, e.Queue, e.Offset)
	case Begin, Try, Done:
		return fmt.Errorf("client %s is not declared transactional", e.Client)
	case Note:
	}
	return nil
}

// produced handles a producer event.
func (c *checker) produced(e *Event) error {
	f := fact{producer: c.clients.of(e.Record.Producer), number: e.Record.Number}
	switch e.Op {
	case Send:
		c.report.Sent++
		f.kind, f.time = wasSent, e.Due
	case Ack:
		c.report.Acked++
		f.kind, f.offset = wasAcked, e.Offset
		if e.Offset != None {
			f.queue = c.queue(e.Queue)
			c.observe(f.queue, e.Offset)
		}
	case Withdraw:
		c.report.Withdrawn++
		f.kind = wasWithdrawn
	case Fail:
		c.report.Failed++
		return nil
	}
	return c.facts.add(f)
}

// observe notes that a queue has a record at an offset.
func (c *checker) observe(queue name, offset int64) {
	c.known[queue] = max(c.known[queue], offset+1)
}

// end checks a reported end offset.
func (c *checker) end(client, queue name, e *Event) {
	if minEnd, queried := c.endQueries[pair{client, queue}]; queried && e.Offset < minEnd {
		c.report.addViolation(ruleStale, e.Time,
			"%v ended at %d, though it was known to reach %d before the query by %s", e.Queue, e.Offset, minEnd,
			e.Client)
	}
	delete(c.endQueries, pair{client, queue})
	c.known[queue] = max(c.known[queue], e.Offset)
}

// found handles a record read by the audit.
func (c *checker) found(queue name, e *Event) error {
	c.report.Found++
	a := c.audits[queue]
	if a == nil {
		a = &audit{first: e.Offset, next: e.Offset}
		if s := c.sessions[pair{c.clients.of(e.Client), queue}]; s != nil && s.next != None {
			a.first, a.next = s.next, s.next
		}
		c.audits[queue] = a
	}
	if e.Offset != a.next {
		c.report.addViolation(ruleDense, e.Time, "%v has nothing from offset %d to %d", e.Queue, a.next, e.Offset)
	}
	a.next = e.Offset + 1
	c.observe(queue, e.Offset)
	if e.Record == (Record{}) {
		return nil
	}
	producer := c.clients.of(e.Record.Producer)
	if c.guarantees[producer].ordered {
		last := pair{producer, queue}
		if before, any := c.ordered[last]; any && e.Record.Number < before {
			c.report.addViolation(ruleOrder, e.Time, "%v at offset %d of %v comes after number %d", e.Record, e.Offset,
				e.Queue, before)
		}
		c.ordered[last] = e.Record.Number
	}
	return c.facts.add(fact{
		producer: producer, number: e.Record.Number, kind: wasFound, queue: queue, offset: e.Offset, time: e.Time,
	})
}

// finish runs the checks that need the complete history.
func (c *checker) finish() {
	c.transactions.finish()
	for queue, a := range c.audits {
		if minEnd := c.known[queue]; a.next < minEnd {
			c.report.addViolation(ruleDense, 0, "%s ends at %d, though it was known to reach %d",
				c.queues.strings[queue], a.next, minEnd)
		}
	}
	for of, p := range c.offsets {
		if hole := p.delivered.hole(); hole != nil {
			c.report.addViolation(ruleSkipped, 0, "group %s never got offsets %d to %d of %s",
				c.groups.strings[of.a], hole.from, hole.to-1, c.queues.strings[of.b])
		}
	}
}
