package mqttcompat

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/rocketcore/message"
)

// feed reads the end of one partition for all sessions of the node.
type feed struct {
	front   *Front
	queue   cluster.Queue
	topic   string
	ctx     context.Context
	stop    context.CancelFunc
	cursors int // guarded by Front.mu

	// The feed has begun to dispatch the offsets below started, and has dispatched those below done.
	started, done atomic.Int64
	scanner       scanner
}

// attach returns the feed of a partition. A new feed begins at end.
func (f *Front) attach(q cluster.Queue, topic string, end message.Offset) *feed {
	f.mu.Lock()
	defer f.mu.Unlock()
	d := f.feeds[q]
	if d == nil {
		d = &feed{front: f, queue: q, topic: topic}
		d.ctx, d.stop = context.WithCancel(f.cluster.Context())
		d.advance(end)
		f.feeds[q] = d
		f.cluster.Go(d.run)
	}
	d.cursors++
	return d
}

func (f *Front) detach(d *feed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	d.cursors--
	if d.cursors == 0 {
		d.stop()
		delete(f.feeds, d.queue)
	}
}

func (d *feed) advance(to message.Offset) {
	d.started.Store(int64(to))
	d.done.Store(int64(to))
}

// idleDelay is the minimum time of a read that finds nothing.
const idleDelay = 5 * time.Millisecond

func (d *feed) run(context.Context) {
	f := d.front
	var found matches[target]
	visit := func(offset message.Offset, r *message.Record) bool {
		d.started.Store(int64(offset) + 1)
		if name, ok := f.options().Mapping.Name(d.topic, r.Key); ok {
			f.filtersMu.RLock()
			f.filters.match(name, &found)
			f.filtersMu.RUnlock()
			d.dispatch(offset, name, r, &found)
		} else {
			f.count.dropped.With(dropInvalidKey).Inc()
		}
		d.done.Store(int64(offset) + 1)
		return true
	}
	for d.ctx.Err() == nil {
		from, began := message.Offset(d.done.Load()), time.Now()
		read, err := f.cluster.Read(d.ctx, cluster.ReadRequest{Position: d.at(from), Wait: true}, visit)
		switch {
		case err != nil:
			cluster.Sleep(d.ctx, cluster.RetryDelay)
		case read.Next > from:
			d.advance(read.Next)
			f.countLost(read.Lost)
		default:
			cluster.Sleep(d.ctx, idleDelay-time.Since(began))
		}
	}
}

func (d *feed) at(offset message.Offset) cluster.Position {
	return cluster.Position{Queue: d.queue, Offset: offset}
}

func (f *Front) countLost(records int64) {
	if records > 0 {
		f.count.dropped.With(dropRetention).Add(float64(records))
	}
}

// target is a subscription in a trie. scan is nil in the trie of the feeds.
type target struct {
	sub  *subscription
	scan *scan
}

// dispatch offers a record to each matching session once, with all of the session's matching subscriptions.
func (d *feed) dispatch(offset message.Offset, name string, r *message.Record, found *matches[target]) {
	all := found.values
	if len(all) == 0 {
		return
	}
	m := publicationOf(d.at(offset), d.topic, name, r)
	if found.filters > 1 {
		slices.SortFunc(all, func(a, b target) int {
			return cmp.Compare(a.sub.session.connection.Number, b.sub.session.connection.Number)
		})
	}
	for len(all) > 0 {
		s, n := all[0].sub.session, 1
		for n < len(all) && all[n].sub.session == s {
			n++
		}
		s.offer(d, m, all[:n])
		all = all[n:]
	}
}
