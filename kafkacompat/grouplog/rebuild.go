package grouplog

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/records"
)

// rebuiltRange is a range of old changes that have left the shard's history, rebuilt from the current state and ordered
// by time. A key that changes after the rebuild appears again with a higher number, as long as that change is in the
// history.
type rebuiltRange struct {
	since    int64 // start of the shard's history when the range was built
	from, to int64 // covers the change numbers in [from, to)
	changes  []rocketcore.GroupChange
}

const (
	// changesPerRange is the size of a range, which is exceeded only to keep changes of the same time together.
	// Building a range scans the whole state.
	changesPerRange = 16 << 10
	// cachedRanges is the number of ranges cached for other readers.
	cachedRanges = 2
)

// past returns changes numbered from or higher that precede the log time since.
func (l *Log) past(from, since int64) []rocketcore.GroupChange {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rebuilt = slices.DeleteFunc(l.rebuilt, func(s *rebuiltRange) bool { return s.since != since })
	for from < rocketcore.FirstNumber(since) {
		at := slices.IndexFunc(l.rebuilt, func(s *rebuiltRange) bool { return s.from <= from && from < s.to })
		if at < 0 {
			l.rebuilt = append(l.rebuilt, l.rebuild(from, since))
			l.rebuilt = l.rebuilt[max(len(l.rebuilt)-cachedRanges, 0):]
			at = len(l.rebuilt) - 1
		}
		part := l.rebuilt[at]
		first := sort.Search(len(part.changes), func(i int) bool { return part.changes[i].Number >= from })
		if first < len(part.changes) {
			return part.changes[first:min(first+changesPerRead, len(part.changes))]
		}
		from = part.to
	}
	return nil
}

// rebuild builds the range that starts at change number from.
func (l *Log) rebuild(from, since int64) *rebuiltRange {
	part := &rebuiltRange{since: since, from: from, to: rocketcore.FirstNumber(since)}
	first, last := msOf(from), since-1
	var times []int64
	l.each(since, func(c *rocketcore.GroupChange) {
		if c.Time >= first {
			times = append(times, c.Time)
		}
	})
	if len(times) > changesPerRange {
		slices.Sort(times)
		last = times[changesPerRange-1]
		part.to = rocketcore.FirstNumber(last + 1)
	}
	l.each(since, func(c *rocketcore.GroupChange) {
		if c.Time >= first && c.Time <= last {
			part.changes = append(part.changes, *c)
		}
	})
	slices.SortFunc(part.changes, func(a, b rocketcore.GroupChange) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Number, b.Number), strings.Compare(a.Record, b.Record),
			strings.Compare(a.Group, b.Group), a.Offset.Queue.Compare(b.Offset.Queue))
	})
	number := int64(0)
	for i := range part.changes {
		// changes stored by builds before 0.1.0 all carry the first number of their millisecond
		number = max(number+1, part.changes[i].Number)
		part.changes[i].Number = number
	}
	return part
}

// newest returns the last change before a log time.
func (l *Log) newest(since int64) (newest rocketcore.GroupChange) {
	latest := int64(math.MinInt64)
	l.each(since, func(c *rocketcore.GroupChange) { latest = max(latest, c.Time) })
	if latest == math.MinInt64 {
		return newest
	}
	changes := l.rebuild(rocketcore.FirstNumber(latest), since).changes
	if len(changes) == 0 { // the key changed again concurrently
		return newest
	}
	return changes[len(changes)-1]
}

// each visits, in no order, the changes before a log time that the current state reflects.
func (l *Log) each(since int64, visit func(*rocketcore.GroupChange)) {
	for _, name := range l.offsets.Groups() {
		for _, o := range l.offsets.OfGroup(name) {
			c := rocketcore.GroupChange{Number: o.Number, Time: o.CommitTime, Group: name, Offset: o}
			if o.CommitTime < since && l.writer.shows(&c) {
				visit(&c)
			}
		}
	}
	later := l.recorded()
	_ = l.records.Each(records.KafkaGroup, func(key string, value []byte) error { // the callback never fails
		c := rocketcore.GroupChange{Number: l.records.Number(key), Record: key, Value: value}
		r, err := group.ReadRecord(value)
		if err != nil || later[key] || !l.writer.shows(&c) {
			return nil
		}
		c.Time = msOf(c.Number)
		if c.Number == 0 {
			c.Time = min(r.Since, since-1) // the coordinator's clock differs from log time
			c.Number = rocketcore.FirstNumber(c.Time)
		}
		if c.Time < since {
			visit(&c)
		}
		return nil
	})
}

// recorded returns the keys of group records that have changes in the shard's history.
func (l *Log) recorded() map[string]bool {
	keys := map[string]bool{}
	changes, _ := l.records.Changes(0, math.MaxInt)
	for i := range changes {
		if changes[i].Record != "" {
			keys[changes[i].Record] = true
		}
	}
	return keys
}

// msOf returns the log time in ms of a change number.
func msOf(number int64) int64 { return number / rocketcore.FirstNumber(1) }
