package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/message"
)

const (
	ledgerTopic      = "ledger"
	ledgerPartitions = 3 // each on its own shard
	// transactionTimeout is how long a transaction may take before its coordinator aborts it.
	transactionTimeout = 3 * time.Second
)

// ledger models a topic that is written only in transactions: the records sent, their outcomes, and what readers saw.
type ledger struct {
	c *clients

	mu           sync.Mutex // guards the fields below
	transactions map[string]*transaction
	pages        []page
}

// transaction is a transaction as known to its producer.
type transaction struct {
	name    string
	outcome outcome
	records map[string]recordPosition // acknowledged records, by value
}

type outcome int

const (
	undecided outcome = iota // no commit was requested, or it was rejected: must be aborted
	requested                // commit requested; outcome unknown
	committed
)

// recordPosition is the partition and offset of a record.
type recordPosition struct {
	partition int32
	offset    int64
}

// page is the records that a reader saw in an offset range of a partition.
type page struct {
	reader      string
	uncommitted bool // the reader also sees open and aborted transactions
	partition   int32
	from, next  int64
	records     []record
}

func newLedger(c *clients) *ledger { return &ledger{c: c, transactions: map[string]*transaction{}} }

func (l *ledger) newKafka(name string, number int) *kafka {
	k := l.c.w.newKafka(name, number)
	k.topic = ledgerTopic
	return k
}

func (l *ledger) prepare() bool {
	if !l.c.w.profile.ledger() {
		return true
	}
	admin := l.newKafka("ledger", 80)
	defer admin.close()
	return l.c.retry("creating the transaction topic failed", func() error {
		return admin.createTopic(ledgerPartitions, l.c.w.tierSettings()...)
	})
}

func (l *ledger) start() {
	p := l.c.w.profile
	if !p.ledger() {
		return
	}
	for i := range p.transactors {
		l.c.running.Go(newTransactor(l, 81+i, fmt.Sprint("transfers-", i)).run)
	}
	for i := range p.rivals {
		l.c.running.Go(newRival(l, 111+i).run)
	}
	group := newOwnership(l.c, processorGroup)
	for i := range p.processors {
		l.c.running.Go(func() { runProcessor(l, 115+i, group) })
	}
	for _, source := range l.sources(91) {
		l.c.running.Go(newLedgerReader(l, source).run)
	}
}

// open records a transaction that is about to begin.
func (l *ledger) open(name string) *transaction {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := &transaction{name: name, records: map[string]recordPosition{}}
	l.transactions[name] = x
	return x
}

// send builds uniquely named records that are about to be sent, one for each note.
func (l *ledger) send(x *transaction, partition int32, notes ...string) (records []message.Record) {
	for i, note := range notes {
		value := fmt.Sprintf("%s/%d.%d.%d %s", x.name, partition, len(x.records), i, note)
		records = append(records, message.Record{Value: []byte(value), Timestamp: time.Now().UnixMilli()})
	}
	return records
}

// stored records the positions of a batch's records.
func (l *ledger) stored(x *transaction, partition int32, first int64, records []message.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range records {
		x.records[string(records[i].Value)] = recordPosition{partition, first + int64(i)}
	}
}

func (l *ledger) decide(x *transaction, o outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x.outcome = o
}

func (l *ledger) read(p page) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pages = append(l.pages, p)
}

// audit waits until no transaction is open, reads the whole topic, and checks all other readers' pages against it.
func (l *ledger) audit() bool {
	if !l.c.w.profile.ledger() {
		return true
	}
	sources := l.sources(96)
	for _, s := range sources {
		defer s.close()
	}
	k := sources[0].(ledgerKafka).kafka
	if !l.c.retry("transactions did not complete", func() error { return checkNoOpenTransactions(k) }) {
		return false
	}
	var whole [len(ledgerKinds)][ledgerPartitions]page
	for i, s := range sources {
		for partition := range int32(ledgerPartitions) {
			var end int64
			if !l.c.retry("reading the end offset of a transactional partition failed", func() (err error) {
				end, err = k.end(partition)
				return err
			}) {
				return false
			}
			p := &whole[i][partition]
			p.reader = s.reader()
			p.uncommitted = i == uncommittedKind
			p.partition = partition
			for p.next < end {
				if !l.c.retry("reading a transactional partition failed", func() error {
					more, err := s.readLedger(partition, p.next)
					if err == nil && more.next <= p.next {
						err = fmt.Errorf("%s got no records from partition %d at offset %d, but it ends at %d",
							s.reader(), partition, p.next, end)
					}
					if err == nil {
						p.next, p.records = more.next, append(p.records, more.records...)
					}
					return err
				}) {
					return false
				}
			}
			l.read(*p)
		}
	}
	l.check(whole[committedKind][:], whole[uncommittedKind][:])
	return l.auditInput(whole[committedKind][:])
}

// checkNoOpenTransactions returns an error if a transaction is open, or if a partition still lacks its marker.
func checkNoOpenTransactions(k *kafka) error {
	for partition := range int32(ledgerPartitions) {
		k.isolation = readUncommitted
		end, err := k.end(partition)
		k.isolation = readCommitted
		stable, failed := k.end(partition)
		if err = errors.Join(err, failed); err == nil && stable < end {
			err = fmt.Errorf("partition %d is stable up to %d and ends at %d", partition, stable, end)
		}
		if err != nil {
			return err
		}
	}
	for _, n := range k.w.nodes() {
		r := kmsg.NewPtrListTransactionsRequest()
		r.StateFilters = []string{"Ongoing", "PrepareCommit", "PrepareAbort"}
		response, err := k.request(addressOf(n.host, kafkaPort).String(), r)
		if err != nil {
			return err
		}
		listed := response.(*kmsg.ListTransactionsResponse)
		if err := kerr.ErrorForCode(listed.ErrorCode); err != nil {
			return err
		}
		for _, t := range listed.TransactionStates {
			return fmt.Errorf("%s is in state %s", t.TransactionalID, t.TransactionState)
		}
	}
	return nil
}

// check compares the producers' and readers' views with the content of the partitions.
func (l *ledger) check(truth, all []page) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w, shown := l.c.w, map[string]recordPosition{}
	for _, p := range truth {
		for _, r := range p.records {
			if before, again := shown[r.value]; again {
				w.violate("transactions: %q is duplicated, on partition %d at %d and on %d at %d", r.value,
					before.partition, before.offset, p.partition, r.offset)
			}
			shown[r.value] = recordPosition{p.partition, r.offset}
			x := l.transactions[transactionOf(r.value)]
			if x == nil {
				w.violate("transactions: %q, which no client sent, is on partition %d at %d", r.value, p.partition,
					r.offset)
			} else if _, known := x.records[r.value]; !known || x.outcome == undecided {
				w.violate("transactions: %q was not committed, but is visible on partition %d at %d", r.value,
					p.partition, r.offset)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.transactions)) {
		x, n := l.transactions[name], 0
		for value, at := range x.records {
			if found, there := shown[value]; there && found == at {
				n++
			}
		}
		if n < len(x.records) && (n > 0 || x.outcome == committed) {
			w.violate("transactions: only %d of %d records of committed transaction %s are visible", n, len(x.records),
				name)
		}
	}
	for i := range l.pages {
		p := &l.pages[i]
		of := truth
		if p.uncommitted {
			of = all
		}
		if reason := p.differs(of[p.partition].records); reason != "" {
			w.violate("transactions: %s read partition %d from %d to %d: %s", p.reader, p.partition, p.from, p.next-1,
				reason)
		}
	}
}

// transactionOf returns the name of a record's transaction.
func transactionOf(value string) string { return value[:max(strings.LastIndexByte(value, '/'), 0)] }

// differs describes a record that a reader saw but should not have, or missed. A reader past the end of a transaction
// must have seen all of it.
func (p *page) differs(truth []record) string {
	at, _ := slices.BinarySearchFunc(truth, p.from, func(r record, offset int64) int { return int(r.offset - offset) })
	truth = truth[at:]
	for i, r := range p.records {
		if i >= len(truth) || truth[i] != r {
			return fmt.Sprintf("saw unexpected record %q at %d", r.value, r.offset)
		}
	}
	if len(truth) > len(p.records) && truth[len(p.records)].offset < p.next {
		missed := truth[len(p.records)]
		return fmt.Sprintf("missed record %q at %d", missed.value, missed.offset)
	}
	return ""
}

// inputOf returns the id by which a transformer's output refers to its input record.
func inputOf(group string, partition int32, offset int64) string {
	return fmt.Sprintf("%s:%d:%d", group, partition, offset)
}

// auditInput compares the offsets committed in transactions with the records written in the same transactions.
func (l *ledger) auditInput(truth []page) bool {
	w, made := l.c.w, map[string]int{}
	for _, p := range truth {
		for _, r := range p.records {
			if _, input, _ := strings.Cut(r.value, " "); input != "" {
				made[input]++
			}
		}
	}
	for i, group := range []string{rivalGroup, processorGroup} {
		if !l.auditOffsets(newConsumer(l.c, 131+i, group), made) {
			return false
		}
	}
	for _, input := range slices.Sorted(maps.Keys(made)) {
		w.violate("transactions: the output of %s exists, but its offset was not committed", input)
	}
	w.event("checked %d transactions against %d pages", len(l.transactions), len(l.pages))
	return true
}

// auditOffsets expects one output for each record below a group's committed offsets, and removes it from made.
func (l *ledger) auditOffsets(c *consumer, made map[string]int) bool {
	defer c.kafka.close()
	w := l.c.w
	for partition := range w.profile.partitions {
		var end int64
		if !l.c.retry("reading a transactional offset failed", func() (err error) {
			end, err = c.fetchOffset(partition)
			return err
		}) {
			return false
		}
		for offset := range max(end, 0) {
			input := inputOf(c.group, partition, offset)
			if made[input] != 1 {
				w.violate(
					"transactions: group %s has committed %d on partition %d, but the output of %s exists %d times",
					c.group, end, partition, input, made[input])
			}
			delete(made, input)
		}
	}
	return true
}
