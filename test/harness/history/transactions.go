package history

import "fmt"

// Transaction histories are checked like list-append tests: a queue is a list, the audit defines its order, and a
// transaction depends on those whose records it read. In the terms of Adya and Jepsen, these anomalies are detected:
//
//   - aborted reads (G1a) and reads before the commit request. The latter include transactions that read each other's
//     records (G1c): events are totally ordered, so a cycle implies a premature read;
//   - lost writes, duplicates, and transactions that lack some of their records or group offsets;
//   - inconsistent offsets, at which two readers get different records;
//   - readers that skip a committed record, which is the log equivalent of an intermediate read (G1b), or whose
//     position decreases;
//   - records of one client stored out of send order.
//
// Kafka permits other anomalies by design. It completes a transaction by writing a marker to each partition in turn,
// and does not isolate writes. So two transactions may be ordered differently in two queues (G0), a reader may see a
// transaction in one queue but not yet in another, and a read right after a commit may miss it. Therefore write-write
// and read-write dependencies are not tracked across queues.

// transactions checks the "transactional" clients. It keeps all transactions in memory, about 100 bytes per record.
type transactions struct {
	*checker
	all    []transaction // in begin order
	named  map[string]int32
	latest map[name]int32      // each client's latest transaction
	logs   map[name]*txnLog    // by queue
	next   map[pair]int64      // next read offset, by client and queue
	passed []skippedRange      // offset ranges that readers skipped
	joint  map[triple]position // the latest offset of a transaction, by client, group and queue
}

// outcome is the result of a transaction.
type outcome uint8

const (
	undecided outcome = iota
	committed
	aborted
)

var outcomes = map[string]outcome{"commit": committed, "abort": aborted}

type transaction struct {
	name      string
	client    name
	requested outcome // outcome that the client requested
	ended     outcome // outcome in the response
	inferred  outcome // outcome inferred from the group's offset when there was no response
	records   []txnRecord
	offsets   []position
}

// txnRecord is a record sent in a transaction. Records are numbered from 1 within the transaction.
type txnRecord struct {
	acked, found location // offset is None if not acknowledged or not found
	times        int      // occurrences in the audit
}

// position is an offset that a transaction commits for a group.
type position struct {
	of            int32 // the transaction
	group, queue  name
	offset, since int64 // since is the group's previous offset
}

// txnLog holds the records that readers received from a queue.
type txnLog struct {
	seen  map[int64]observation
	found []int64 // audit offsets, in order
	last  map[name]recordID
}

type (
	recordID    struct{ of, number int32 }
	observation struct {
		recordID
		reader name
		found  bool
	}
	// skippedRange is the gap between a reader's position and the next record that it received.
	skippedRange struct {
		reader, queue name
		from, to      int64
		time          int64
	}
)

func newTransactions(c *checker) *transactions {
	return &transactions{
		checker: c, named: map[string]int32{}, latest: map[name]int32{}, logs: map[name]*txnLog{},
		next: map[pair]int64{}, joint: map[triple]position{},
	}
}

// process handles the next event of a transactional client.
func (t *transactions) process(client name, e *Event) error {
	switch e.Op {
	case Begin:
		return t.begin(client, e)
	case Try, Done:
		return t.end(e)
	case Send, Ack, Fail:
		return t.wrote(e)
	case Commit:
		return t.commits(client, e)
	case FetchedOffset:
		t.fetchedOffset(client, e)
	case FetchOffset:
		t.committed(client, t.groups.of(e.Group), t.queue(e.Queue), e)
	case Start:
		t.next[pair{client, t.queue(e.Queue)}] = e.Offset
	case Read, Found:
		t.read(client, t.queue(e.Queue), e)
	case Corrupt:
		t.report.addViolation(ruleCorrupt, e.Time, "%v at %v offset %d", e.Record, e.Queue, e.Offset)
	default:
		return fmt.Errorf("%s is transactional, and %q is not valid for such clients", e.Client, string(e.Op))
	}
	return nil
}

func (t *transactions) begin(client name, e *Event) error {
	if _, known := t.named[e.Transaction]; known {
		return fmt.Errorf("%s has begun before", e.Transaction)
	}
	if last, any := t.latest[client]; any && t.all[last].requested == undecided {
		t.all[last].inferred = aborted // the cluster must have completed it before the next one could begin
	}
	t.latest[client] = int32(len(t.all))
	t.named[e.Transaction] = int32(len(t.all))
	t.all = append(t.all, transaction{name: e.Transaction, client: client})
	return nil
}

// transaction looks up a started transaction.
func (t *transactions) transaction(called string) (*transaction, error) {
	i, known := t.named[called]
	if !known {
		return nil, fmt.Errorf("transaction %q has not begun", called)
	}
	return &t.all[i], nil
}

// end handles a commit or abort request, or its response. A commit may take effect as soon as it is requested.
func (t *transactions) end(e *Event) error {
	x, err := t.transaction(e.Transaction)
	if err != nil {
		return err
	}
	how, known := outcomes[e.Words]
	if !known {
		return fmt.Errorf("%q is not a transaction outcome: want commit or abort", e.Words)
	}
	verb := Commit
	if e.Op == Done {
		x.ended, verb = how, Committed
	} else {
		x.requested = how
	}
	for _, p := range x.offsets {
		if how == committed && x.inferred == undecided {
			t.applyOffset(x, p, verb)
		}
	}
	return nil
}

// applyOffset passes a transactional offset commit to the group offset checks.
func (t *transactions) applyOffset(x *transaction, p position, verb Op) {
	t.committed(x.client, p.group, p.queue, &Event{Op: verb, Offset: p.offset})
}

func (t *transactions) wrote(e *Event) error {
	x, err := t.transaction(e.Record.Producer)
	if err != nil {
		return err
	}
	switch e.Op {
	case Send:
		if e.Record.Number != uint64(len(x.records)+1) {
			return fmt.Errorf("%v is not the next record of its transaction", e.Record)
		}
		t.report.Sent++
		x.records = append(x.records, txnRecord{acked: location{offset: None}, found: location{offset: None}})
	case Ack:
		if e.Record.Number == 0 || e.Record.Number > uint64(len(x.records)) {
			return fmt.Errorf("%v was not sent", e.Record)
		}
		t.report.Acked++
		x.records[e.Record.Number-1].acked = location{t.queue(e.Queue), e.Offset}
	case Fail:
		t.report.Failed++
	}
	return nil
}

// commits adds an offset to the client's transaction.
func (t *transactions) commits(client name, e *Event) error {
	i, any := t.latest[client]
	if !any {
		return fmt.Errorf("%s has begun no transaction", e.Client)
	}
	group := t.groups.of(e.Group)
	queue := t.queue(e.Queue)
	p := position{i, group, queue, e.Offset, t.offsetsOf(group, queue).acked}
	t.all[i].offsets = append(t.all[i].offsets, p)
	t.joint[triple{client, group, queue}] = p
	return nil
}

// fetchedOffset handles the fetched offset of a client's own group. The client fetches it after the cluster has
// completed its abandoned transaction, so the offset reveals the outcome.
func (t *transactions) fetchedOffset(client name, e *Event) {
	group := t.groups.of(e.Group)
	queue := t.queue(e.Queue)
	t.committed(client, group, queue, e)
	p, any := t.joint[triple{client, group, queue}]
	if !any {
		return
	}
	x := &t.all[p.of]
	shows := aborted
	if e.Offset == p.offset {
		shows = committed
	}
	if x.ended != undecided || p.offset == p.since {
		return
	}
	if x.inferred != undecided && x.inferred != shows {
		t.report.addViolation(rulePartial, e.Time,
			"%s has committed only a part of its offsets: group %s is at %d on %v", x.name, e.Group, e.Offset, e.Queue)
	}
	if x.inferred != undecided {
		return
	}
	x.inferred = shows
	if shows == committed {
		t.applyOffset(x, p, Committed)
	} else {
		delete(t.offsetsOf(group, queue).open, p.offset)
	}
}

func (t *transactions) log(queue name) *txnLog {
	log := t.logs[queue]
	if log == nil {
		log = &txnLog{seen: map[int64]observation{}, last: map[name]recordID{}}
		t.logs[queue] = log
	}
	return log
}

// read handles a record received by a read_committed consumer.
func (t *transactions) read(client, queue name, e *Event) {
	audit := e.Op == Found
	log := t.log(queue)
	session := pair{client, queue}
	if next, any := t.next[session]; any && e.Offset < next {
		t.report.addViolation(ruleBack, e.Time, "%s read %v at %d, and had come to %d before", e.Client, e.Queue,
			e.Offset, next)
	} else if any && e.Offset > next && !audit {
		t.passed = append(t.passed, skippedRange{client, queue, next, e.Offset, e.Time})
	}
	t.next[session] = e.Offset + 1
	if audit {
		t.report.Found++
	} else {
		t.report.Read++
	}
	if e.Record == (Record{}) {
		return
	}
	i, known := t.named[e.Record.Producer]
	if !known || e.Record.Number == 0 || e.Record.Number > uint64(len(t.all[i].records)) {
		t.report.addViolation(ruleInvented, e.Time, "%v was never sent, and is at %v offset %d", e.Record, e.Queue,
			e.Offset)
		return
	}
	x, id := &t.all[i], recordID{i, int32(e.Record.Number)}
	switch before, any := log.seen[e.Offset]; {
	case any && before.recordID != id:
		before.found = before.found || audit
		log.seen[e.Offset] = before
		t.report.addViolation(ruleChanged, e.Time, "%s read %v at %v offset %d, where %s had read %s", e.Client,
			e.Record, e.Queue, e.Offset,
			t.clients.strings[before.reader], t.record(before.recordID))
	case !any || audit:
		log.seen[e.Offset] = observation{id, client, audit}
	}
	if audit {
		t.found(x, id, queue, e)
		return
	}
	switch {
	case x.requested == aborted || x.ended == aborted || x.inferred == aborted:
		t.report.addViolation(ruleUncommitted, e.Time, "%s read %v at %v offset %d, whose transaction was aborted",
			e.Client, e.Record, e.Queue, e.Offset)
	case x.requested == undecided:
		t.report.addViolation(ruleUncommitted, e.Time,
			"%s read %v at %v offset %d before its transaction requested a commit", e.Client, e.Record, e.Queue,
			e.Offset)
	}
}

// record returns a record's name for messages.
func (t *transactions) record(id recordID) Record {
	return Record{t.all[id.of].name, uint64(id.number)}
}
