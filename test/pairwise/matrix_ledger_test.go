package pairwise

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// entry is the model of a message in a cell. Its value is its id.
type entry struct {
	id       string
	sequence string // the messages of a sequence have an order
	round    string
	written  time.Time

	required bool // the consumer must process it
	settled  bool // the consumer has processed and committed it, and must not receive it again

	deliveries int       // including those on which the application crashed
	received   time.Time // of the first delivery
	processed  bool
}

// ledger compares the messages that a consumer receives with those that were written.
type ledger struct {
	mu       sync.Mutex
	entries  []*entry
	byID     map[string]*entry
	latest   map[string]int // by sequence, the index of the last entry that was processed
	problems []string

	ordered bool
	rewound bool
	// truncated is set once records may be deleted before the consumer reads them.
	truncated bool
}

func newLedger(ordered bool) *ledger {
	return &ledger{byID: map[string]*entry{}, latest: map[string]int{}, ordered: ordered}
}

// add records a message before it is sent, and returns its id.
func (l *ledger) add(round, sequence string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := &entry{
		id: fmt.Sprintf("%s-%d", round, len(l.entries)), sequence: sequence, round: round, written: time.Now(),
		required: true,
	}
	l.entries = append(l.entries, e)
	l.byID[e.id] = e
	return e.id
}

func (l *ledger) deliver(ids []string, processed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range ids {
		e := l.byID[id]
		if e == nil {
			l.problems = append(l.problems, fmt.Sprintf("received %q, which was not written to the topic", id))
			continue
		}
		if e.settled {
			l.problems = append(l.problems, "received "+id+" again, after it was committed")
		}
		e.deliveries++
		if e.deliveries == 1 {
			e.received = time.Now()
		}
		if processed && !e.processed {
			e.processed = true
			l.checkOrder(e)
		}
	}
}

func (l *ledger) checkOrder(e *entry) {
	if !l.ordered || !e.required {
		return
	}
	index := slices.Index(l.entries, e)
	if last := l.latest[e.sequence]; last > index {
		l.problems = append(l.problems,
			fmt.Sprintf("received %s of key %s after %s", e.id, e.sequence, l.entries[last].id))
		return
	}
	l.latest[e.sequence] = index
}

// update calls change for each entry.
func (l *ledger) update(change func(*entry)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		change(e)
	}
}

// ids returns the ids of the entries that match.
func (l *ledger) ids(match func(*entry) bool) (ids []string) {
	l.update(func(e *entry) {
		if match(e) {
			ids = append(ids, e.id)
		}
	})
	return ids
}

func (l *ledger) missing() []string {
	return l.ids(func(e *entry) bool { return e.required && !e.processed })
}

// excuseAll releases the consumer from the messages that were written so far.
func (l *ledger) excuseAll() { l.update(func(e *entry) { e.required = false }) }

// rewind requires the consumer to process all messages again, in order. It returns the function that undoes this.
func (l *ledger) rewind() (restore func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := map[*entry]entry{}
	for _, e := range l.entries {
		before[e] = *e
		e.required, e.settled, e.processed, e.deliveries = true, false, false, 0
	}
	clear(l.latest)
	l.rewound = true
	return func() {
		l.update(func(e *entry) {
			e.required, e.settled = before[e].required, before[e].settled
			e.processed = e.processed || before[e].processed
			e.deliveries += before[e].deliveries
		})
	}
}

// rejoin records that a Kafka consumer has lost its positions. After a reset, the order starts again here: a fetch does
// not name its group, so a member that has timed out reads at its old positions until its next heartbeat.
func (l *ledger) rejoin() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rewound {
		clear(l.latest)
	}
}

// endOrder stops checking the order, for a consumer that may start again anywhere.
func (l *ledger) endOrder() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ordered = false
}

func (l *ledger) truncate() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.truncated = true
}

// resetToLatest records that a Kafka consumer was told OFFSET_OUT_OF_RANGE, and went to the end as it is configured
// to. That excuses it only if records at its position can have been deleted.
func (l *ledger) resetToLatest() {
	l.mu.Lock()
	truncated := l.truncated
	l.mu.Unlock()
	if truncated {
		l.excuseAll()
	}
}

func (l *ledger) violations() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.problems)
}

// abridge joins the first few items of a list.
func abridge(items []string) string {
	const shown = 6
	if len(items) <= shown {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:shown], ", "), len(items)-shown)
}
