package mqttcompat

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/rocketcore/message"
)

// scan is a cursor's request for the records between its offset and the feed.
type scan struct {
	cursor *cursor
	subs   []*subscription
	ended  atomic.Bool // set under the session's lock

	// Owned by the scanner.
	next   message.Offset
	served int // the read that last served it
}

// scanner serves the scans of one partition, one read at a time. Each read serves all scans in its range, so sessions
// that reconnect together share the work. Its goroutine exists only while there are scans.
type scanner struct {
	mu       sync.Mutex // guards the fields below
	arrivals map[*cursor]*scan
	running  bool
}

func (d *feed) request(sc *scan) {
	s := &d.scanner
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.arrivals == nil {
		s.arrivals = map[*cursor]*scan{}
	}
	s.arrivals[sc.cursor] = sc
	if !s.running {
		s.running = d.front.cluster.Go(d.serveScans)
	}
}

// take returns the new scans. If there are none and the goroutine has no others, it must exit.
func (s *scanner) take(busy bool) (arrived []*scan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	arrived, s.arrivals = slices.Collect(maps.Values(s.arrivals)), nil
	s.running = busy || len(arrived) > 0
	return arrived
}

// scanOrders select the scan at which a read begins, and take turns. The oldest offset lets a scan collect those ahead
// of it, the newest offset finishes short scans promptly, and the longest wait prevents starvation.
var scanOrders = [...]func(a, b *scan) int{
	func(a, b *scan) int { return int(a.next - b.next) },
	func(a, b *scan) int { return int(b.next - a.next) },
	func(a, b *scan) int { return a.served - b.served },
}

func (d *feed) serveScans(context.Context) {
	var scans []*scan
	var filters trie[target]
	for reads, fruitless := 0, 0; ; reads++ {
		arrived := d.scanner.take(len(scans) > 0)
		if len(scans)+len(arrived) == 0 {
			return
		}
		for _, sc := range arrived {
			sc.served, scans = reads, append(scans, sc)
			for _, sub := range sc.subs {
				filters.add(sub.filter, target{sub, sc})
			}
		}
		before := len(scans)
		scans = slices.DeleteFunc(scans, func(sc *scan) bool {
			if !sc.ended.Load() && d.ctx.Err() == nil {
				return false
			}
			for _, sub := range sc.subs {
				filters.remove(sub.filter, target{sub, sc})
			}
			return true
		})
		d.front.count.catchingUp.Add(float64(len(arrived) + len(scans) - before))
		if len(scans) == 0 {
			continue
		}
		from := slices.MinFunc(scans, scanOrders[reads%len(scanOrders)]).next
		fruitless++
		if d.scanFrom(from, scans, &filters, reads) {
			fruitless = 0
		} else if fruitless >= len(scanOrders) { // the replica lags, or a transaction is open
			cluster.Sleep(d.ctx, cluster.RetryDelay)
		}
	}
}

// scanFrom makes one read, and reports whether it advanced.
func (d *feed) scanFrom(from message.Offset, scans []*scan, filters *trie[target], number int) bool {
	f := d.front
	var found matches[target]
	read, err := f.cluster.Read(d.ctx, cluster.ReadRequest{Position: d.at(from)},
		func(offset message.Offset, r *message.Record) bool {
			if name, ok := f.options().Mapping.Name(d.topic, r.Key); ok {
				filters.match(name, &found)
				found.values = slices.DeleteFunc(found.values, func(t target) bool {
					return t.scan.next < from || t.scan.next > offset || t.scan.ended.Load()
				})
				d.dispatch(offset, name, r, &found)
			}
			return len(scans) > 1 || !scans[0].ended.Load()
		})
	if err != nil {
		read = cluster.Progress{Next: from}
	}
	for _, sc := range scans {
		if from <= sc.next && sc.next <= read.Next {
			f.countLost(int64(from-sc.next) + read.Lost)
			sc.next, sc.served = read.Next, number+1
			sc.cursor.scanned(sc)
		}
	}
	return read.Next > from
}
