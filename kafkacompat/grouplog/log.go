package grouplog

import (
	"sync"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Record is one record of the topic. A null value deletes the key.
type Record struct {
	Offset     int64
	Time       int64 // ms
	Key, Value []byte
}

// recordBytes is a record's overhead beyond key and value, including its own batch header.
const recordBytes = 80

// Log is one shard's partition of the topic. It is safe for concurrent use.
type Log struct {
	records *rocketcore.Records
	offsets *rocketcore.Offsets
	writer  writer

	mu      sync.Mutex
	rebuilt []*rebuiltRange // the most recently rebuilt ranges of old changes
	next    int64           // End has scanned all changes below this number
	last    rocketcore.GroupChange
}

// New returns the log of a shard's groups. topic returns the Kafka name for a topic id, or false if the id is unknown.
func New(records *rocketcore.Records, offsets *rocketcore.Offsets, topic func(message.TopicID) (string, bool)) *Log {
	return &Log{
		records: records, offsets: offsets, writer: writer{topic: topic, names: map[message.TopicID]string{}}, next: -1,
	}
}

// changesPerRead is the number of changes read from the shard at a time.
const changesPerRead = 1024

// Read returns records in order, starting at from: as many as fit in maxBytes, and at least one if there is any.
func (l *Log) Read(from int64, maxBytes int) (records []Record) {
	left := maxBytes
	for {
		changes, since := l.records.Changes(from, changesPerRead)
		if past := l.past(from, since); len(past) > 0 {
			changes = past
		}
		if len(changes) == 0 {
			return records
		}
		for i := range changes {
			r, ok := l.writer.record(&changes[i])
			if !ok {
				continue
			}
			left -= recordBytes + len(r.Key) + len(r.Value)
			if left < 0 && len(records) > 0 {
				return records
			}
			records = append(records, r)
		}
		from = changes[len(changes)-1].Number + 1
	}
}

// End returns the offset after the last record. All changes numbered below seen have been scanned. Not every change
// yields a record, so a waiting reader should watch from seen.
func (l *Log) End() (end, seen int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last.Number > 0 && !l.writer.shows(&l.last) {
		l.next = -1 // its topic was deleted
	}
	if _, since := l.records.Changes(0, 0); l.last.Number > 0 && l.last.Time < since && l.hasLeft(&l.last) {
		l.next = -1
	}
	for {
		changes, since := l.records.Changes(max(l.next, 0), changesPerRead)
		if l.next < rocketcore.FirstNumber(since) { // some changes left the history before they were scanned
			l.last = l.newest(since)
			l.next = rocketcore.FirstNumber(since)
		}
		for i := range changes {
			if l.writer.shows(&changes[i]) {
				l.last = changes[i]
			}
			l.next = changes[i].Number + 1
		}
		if len(changes) < changesPerRead {
			break
		}
	}
	if l.last.Number > 0 {
		end = l.last.Number + 1
	}
	return end, l.next
}

// hasLeft reports whether a change's group has moved to another shard, which leaves no tombstone.
func (l *Log) hasLeft(c *rocketcore.GroupChange) bool {
	switch {
	case c.Gone:
		return false
	case c.Record != "":
		return l.records.Number(c.Record) == 0
	}
	return len(l.offsets.OfGroup(c.Group)) == 0
}

// Last returns the last record, or false if there is none.
func (l *Log) Last() (Record, bool) {
	if end, _ := l.End(); end == 0 {
		return Record{}, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writer.record(&l.last)
}

// Since returns the first record at or after a time in ms, or false if there is none.
func (l *Log) Since(ms int64) (Record, bool) {
	found := l.Read(rocketcore.FirstNumber(ms), 0)
	if len(found) == 0 {
		return Record{}, false
	}
	return found[0], true
}
