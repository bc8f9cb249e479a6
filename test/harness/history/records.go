package history

import (
	"fmt"
	"strings"
	"time"
)

// record accumulates the sorted facts about one record.
type record struct {
	of        fact // identifies the record by producer and number
	sent      int  // number of send events
	due       int64
	withdrawn bool
	locations []location // first locations at which the audit found it
	found     int
}

type location struct {
	queue  name
	offset int64
}

// maxLocations limits the locations kept for a heavily duplicated record.
const maxLocations = 16

// checkRecords compares the send, ack, read and audit facts of each record.
func (c *checker) checkRecords() error {
	j := recordChecker{checker: c, partitions: map[name]name{}}
	var r record
	begun := false
	for f, err := range c.facts.sorted() {
		if err != nil {
			return err
		}
		if !begun || f.producer != r.of.producer || f.number != r.of.number {
			if begun {
				j.conclude(&r)
			}
			r, begun = record{of: f, locations: r.locations[:0]}, true
		}
		j.take(&r, &f)
	}
	if begun {
		j.conclude(&r)
	}
	return nil
}

// recordChecker maps RocketMQ queue names (broker name and queue id) to partitions.
type recordChecker struct {
	*checker
	partitions map[name]name
}

func (j *recordChecker) name(r *record) Record {
	return Record{j.clients.strings[r.of.producer], r.of.number}
}

// take adds a fact. A record's audit facts precede its ack and read facts.
func (j *recordChecker) take(r *record, f *fact) {
	switch f.kind {
	case wasSent:
		r.sent, r.due = r.sent+1, f.time
	case wasWithdrawn:
		r.withdrawn = true
	case wasFound:
		r.found++
		if len(r.locations) < maxLocations {
			r.locations = append(r.locations, location{f.queue, f.offset})
		}
		j.onTime(r, f)
	case wasAcked:
		switch {
		case f.offset == None && r.found == 0:
			j.report.addViolation(ruleLost, 0, "%v was acknowledged and is missing", j.name(r))
		case f.offset != None && !j.isAt(r, f):
			j.report.addViolation(ruleLost, 0, "%v was acknowledged at %s offset %d, %s", j.name(r),
				j.queues.strings[f.queue], f.offset, j.describeLocations(r))
		}
	case wasRead:
		if !j.isAt(r, f) {
			j.report.addViolation(ruleChanged, f.time, "%v was read at %s offset %d, %s", j.name(r),
				j.queues.strings[f.queue], f.offset, j.describeLocations(r))
		}
		j.onTime(r, f)
	}
}

// onTime checks that a record was allowed to be visible when it was read.
func (j *recordChecker) onTime(r *record, f *fact) {
	if f.time < r.due {
		j.report.addViolation(ruleEarly, f.time, "%v was seen %v before its due time", j.name(r),
			time.Duration(r.due-f.time))
	}
	if r.withdrawn {
		j.report.addViolation(ruleWithdrawn, f.time, "%v was seen at %s offset %d", j.name(r),
			j.queues.strings[f.queue], f.offset)
	}
}

// isAt reports whether the audit found a record at the position in f, or started after that position.
func (j *recordChecker) isAt(r *record, f *fact) bool {
	audited := j.audits[f.queue]
	if audited != nil && f.offset < audited.first {
		return true // retention may have deleted it
	}
	for _, p := range r.locations {
		if p.offset != f.offset {
			continue
		}
		partition, known := j.partitions[f.queue]
		switch {
		case p.queue == f.queue, known && partition == p.queue:
			return true
		case audited == nil && !known: // a queue alias, which this record resolves
			j.partitions[f.queue] = p.queue
			return true
		}
	}
	return false
}

func (j *recordChecker) describeLocations(r *record) string {
	if len(r.locations) == 0 {
		return "and is missing"
	}
	var all []string
	for _, p := range r.locations {
		all = append(all, fmt.Sprintf("%s offset %d", j.queues.strings[p.queue], p.offset))
	}
	return "and is at " + strings.Join(all, " and ")
}

// conclude checks a record once all its facts are known.
func (j *recordChecker) conclude(r *record) {
	if r.sent == 0 {
		j.report.addViolation(ruleInvented, 0, "%v was never sent, %s", j.name(r), j.describeLocations(r))
	}
	most := r.found
	switch p := j.guarantees[r.of.producer]; {
	case p.once:
		most = 1
	case p.counted:
		most = r.sent
	}
	if r.found > most {
		j.report.addViolation(ruleRepeated, 0, "%v is there %d times, %s", j.name(r), r.found, j.describeLocations(r))
	}
}
