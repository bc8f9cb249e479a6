package history

import (
	"fmt"
	"slices"
	"strings"
)

// found handles a record read by the audit.
func (t *transactions) found(x *transaction, id recordID, queue name, e *Event) {
	log := t.log(queue)
	log.found = append(log.found, e.Offset)
	r := &x.records[id.number-1]
	r.times++
	if r.times == 1 {
		r.found = location{queue, e.Offset}
	} else {
		t.report.addViolation(ruleRepeated, e.Time, "%v is there %d times, at %s and %v offset %d", e.Record, r.times,
			t.describe(r.found), e.Queue, e.Offset)
	}
	if last, any := log.last[x.client]; any && (last.of > id.of || last.of == id.of && last.number > id.number) {
		t.report.addViolation(ruleOrder, e.Time, "%v at offset %d of %v comes after %v", e.Record, e.Offset, e.Queue,
			t.record(last))
	}
	log.last[x.client] = id
}

func (t *transactions) describe(p location) string {
	return fmt.Sprintf("%s offset %d", t.queues.strings[p.queue], p.offset)
}

// finish runs the checks that need the complete history.
func (t *transactions) finish() {
	for i := range t.all {
		t.conclude(&t.all[i])
	}
	for queue, log := range t.logs {
		for offset, s := range log.seen {
			if !s.found {
				t.report.addViolation(ruleChanged, 0, "%s read %v at %s, and in the end it is not there",
					t.clients.strings[s.reader], t.record(s.recordID),
					t.describe(location{queue, offset}))
			}
		}
		slices.Sort(log.found)
	}
	for _, p := range t.passed {
		log := t.log(p.queue)
		if i, _ := slices.BinarySearch(log.found, p.from); i < len(log.found) && log.found[i] < p.to {
			missed := log.found[i]
			t.report.addViolation(rulePassed, p.time, "%s went from offset %d to %d of %s and passed over %v at %d",
				t.clients.strings[p.reader], p.from, p.to,
				t.queues.strings[p.queue], t.record(log.seen[missed].recordID), missed)
		}
	}
}

// conclude checks the final state of a transaction.
func (t *transactions) conclude(x *transaction) {
	var there, missing []string
	for i := range x.records {
		r := &x.records[i]
		switch {
		case r.times == 0 && r.acked.offset == None:
			missing = append(missing, fmt.Sprintf("number %d", i+1))
		case r.times == 0:
			missing = append(missing, fmt.Sprintf("number %d, which was acknowledged at %s", i+1, t.describe(r.acked)))
		default:
			there = append(there, fmt.Sprintf("number %d at %s", i+1, t.describe(r.found)))
			if r.acked.offset != None && r.acked != r.found {
				t.report.addViolation(ruleLost, 0, "%s/%d was acknowledged at %s, and is at %s", x.name, i+1,
					t.describe(r.acked), t.describe(r.found))
			}
		}
	}
	list := func(of []string) string { return strings.Join(of, " and ") }
	switch {
	case x.ended == committed:
		t.report.Committed++
		if len(missing) > 0 {
			t.report.addViolation(ruleLost, 0, "%s was committed, and lacks %s", x.name, list(missing))
		}
		return
	case x.ended == aborted:
		t.report.Aborted++
	default:
		t.report.Undecided++
	}
	switch {
	case len(there) == 0 && x.inferred == committed:
		t.report.addViolation(rulePartial, 0, "%s has committed its offsets, and lacks %s", x.name, list(missing))
	case len(there) == 0:
	case x.requested == undecided:
		t.report.addViolation(ruleUncommitted, 0, "%s never requested a commit, but has %s", x.name, list(there))
	case x.requested == aborted || x.ended == aborted:
		t.report.addViolation(ruleUncommitted, 0, "%s was aborted, and has %s", x.name, list(there))
	case x.inferred == aborted:
		t.report.addViolation(rulePartial, 0, "the cluster has shown that %s was aborted, and it has %s", x.name,
			list(there))
	case len(missing) > 0:
		t.report.addViolation(rulePartial, 0, "%s has %s, and lacks %s", x.name, list(there), list(missing))
	}
}
