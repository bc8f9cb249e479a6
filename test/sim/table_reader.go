package sim

import (
	"fmt"
	"maps"
	"time"

	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// tableReader keeps the latest update of each key. It continues from its position or restarts from the beginning.
type tableReader struct {
	t          *table
	source     tableSource
	next       int64
	end        int64            // highest end offset reported by any leader
	got        int              // updates read since the last restart
	reachedEnd bool             // it has reached the end since the last restart
	since      time.Time        // see view
	latest     map[string]int64 // see view
}

// tableSource is a client of either protocol.
type tableSource interface {
	reader() string
	chance(n int) int
	// readTable returns records from an offset, and the next offset. end is the topic's end offset as reported by the
	// leader, or -1.
	readTable(from int64) (found []tableRecord, next, end int64, err error)
	// forgetLeader is called when a leader's response is older than another leader's.
	forgetLeader()
	close()
}

// tableRecord is an update as received by a client.
type tableRecord struct {
	offset   int64
	name     string
	deletion bool
}

func newTableReader(t *table, source tableSource) *tableReader {
	r := &tableReader{t: t, source: source}
	r.startOver()
	return r
}

func (r *tableReader) startOver() {
	r.next = 0
	r.got = 0
	r.reachedEnd = false
	r.since = time.Now()
	r.latest = map[string]int64{}
}

func (r *tableReader) run() {
	defer r.source.close()
	for !r.t.c.over() {
		if r.source.chance(3) == 0 || time.Since(r.since) > r.t.c.w.profile.deletions {
			r.startOver() // it may have missed deletions
		}
		_ = r.catchUp() // the next iteration continues
		r.t.c.w.sleep(time.Duration(r.source.chance(int(time.Second))))
	}
}

// catchUp reads to the topic's end.
func (r *tableReader) catchUp() error {
	for {
		requested := time.Now()
		atEnd, err := r.read()
		if err != nil {
			if !r.reachedEnd {
				// The next leader may long ago have dropped tombstones for keys that the previous leader still had.
				r.startOver()
			}
			return err
		}
		if atEnd {
			r.t.addView(view{
				reader: r.source.reader(), end: r.next, latest: maps.Clone(r.latest), since: r.since, done: time.Now(),
			})
			r.since, r.reachedEnd = requested, true
			return nil
		}
	}
}

func (r *tableReader) read() (atEnd bool, err error) {
	found, next, end, err := r.source.readTable(r.next)
	if err != nil {
		return false, err
	}
	if end >= 0 && end < r.end {
		r.source.forgetLeader()
		return false, fmt.Errorf("the compacted topic ends at %d, but previously ended at %d", end, r.end)
	}
	r.end = max(r.end, end)
	if next <= r.next && r.next < r.end {
		return false, fmt.Errorf("the compacted topic returned no records at %d, but ends at %d", r.next, r.end)
	}
	for _, record := range found {
		if record.offset < r.next {
			r.t.c.w.violate("%s got offset %d of the compacted topic after %d", r.source.reader(), record.offset,
				r.next-1)
		}
		r.next, r.got = record.offset+1, r.got+1
		u := r.t.found(record.offset, record.name)
		if u == nil {
			continue
		}
		r.latest[u.key] = record.offset
		if u.deletion != record.deletion {
			r.t.c.w.violate("%s read %s with tombstone=%t, want %t", r.source.reader(), u.name, record.deletion,
				u.deletion)
		}
	}
	r.next = max(r.next, next) // the last records may have been compacted away
	return end >= 0 && r.next >= r.end, nil
}

// kafkaTable reads as a Kafka consumer.
type kafkaTable struct{ *kafka }

func (k kafkaTable) reader() string   { return k.name }
func (k kafkaTable) chance(n int) int { return k.rng.IntN(n) }
func (k kafkaTable) forgetLeader()    { delete(k.leaders, 0) }

func (k kafkaTable) readTable(from int64) (found []tableRecord, next, end int64, err error) {
	result, err := k.fetchBatches(0, from)
	if err != nil {
		return nil, 0, 0, err
	}
	batches, err := message.Split(result.RecordBatches)
	if err != nil {
		return nil, 0, 0, err
	}
	next = from
	for _, batch := range batches {
		records, err := batch.Records(message.Limits{})
		if err != nil {
			return nil, 0, 0, err
		}
		for i := range records {
			// A batch may begin before the requested offset.
			if at := int64(batch.BaseOffset()) + int64(records[i].OffsetDelta); at >= from {
				found = append(found, tableRecord{at, nameOf(&records[i]), records[i].Value == nil})
			}
		}
		next = int64(batch.LastOffset()) + 1
	}
	return found, next, result.HighWatermark, nil
}

func nameOf(r *message.Record) string {
	for _, h := range r.Headers {
		if h.Key == nameHeader {
			return string(h.Value)
		}
	}
	return ""
}

// rocketTable reads as a RocketMQ consumer, which learns the topic's end only when there is nothing to read.
type rocketTable struct{ *rocket }

func (r rocketTable) reader() string   { return r.name }
func (r rocketTable) chance(n int) int { return r.rng.IntN(n) }
func (r rocketTable) forgetLeader()    {}

func (r rocketTable) readTable(from int64) (found []tableRecord, next, end int64, err error) {
	queues, err := r.queues(tableTopic)
	if err != nil {
		return nil, 0, 0, err
	}
	var page client.Page
	if page, err = r.pull(queues[0], from); err != nil {
		return nil, 0, 0, err
	}
	for i := range page.Messages {
		m := &page.Messages[i]
		found = append(found, tableRecord{m.Offset, m.Properties[nameHeader], len(m.Body) == 0})
	}
	if len(found) == 0 && page.Next <= from {
		return nil, page.Next, page.Next, nil
	}
	return found, page.Next, -1, nil
}
