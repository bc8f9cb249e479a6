package kafkacompat

import (
	"context"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/lease"
)

// run reads until MinBytes are available or the deadline passes.
//
// fetch_errors.go describes which errors let the fetch keep waiting.
//
// A waiting fetch holds no data: the result of its first pass is dropped and read again on completion. Otherwise a few
// clients with large requests and long waits could hold all fetch memory. Queue sizes show when another read is
// worthwhile, so a large MinBytes does not cost one read per append.
//
// A pass never waits for the object store. It starts the downloads of all remote partitions, which count as empty until
// their data has arrived.
func (x *fetch) run(ctx context.Context, draining <-chan struct{}) error {
	x.pass(ctx)
	if x.loading && x.bytes == 0 { // an immediate empty response would look like the end of the partition
		x.minBytes = max(x.minBytes, 1)
		if earliest := time.Now().Add(lease.RemoteWait); x.deadline.Before(earliest) {
			x.deadline = earliest
		}
	}
	for again := true; again && ctx.Err() == nil; {
		left, minBytes := time.Until(x.deadline), min(x.minBytes, x.credit)
		if x.urgent || len(x.parts) == 0 || x.bytes >= minBytes || left <= 0 {
			break
		}
		if x.withheld { // no notification announces that a coordinator is available
			left = min(left, membershipRetry)
		}
		missing := minBytes - x.bytes
		x.drop()
		x.budget.Settle(0)
		began := time.Now()
		again = x.await(ctx, missing, left, draining)
		x.waited += time.Since(began)
		if ctx.Err() == nil {
			x.pass(ctx)
		}
	}
	return ctx.Err()
}

// await blocks until the partitions have grown by some bytes, or another pass is due for another reason. It reports
// whether the fetch may wait again after that pass.
func (x *fetch) await(ctx context.Context, bytes int, timeout time.Duration, draining <-chan struct{}) (again bool) {
	for i := range x.parts {
		x.parts[i].waitFor(x.isolation)
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	x.watch()
	defer x.stopWatching()
	defer worktime.Pause(ctx).Resume()
	var loaded notify.Signal
	if x.loading {
		loaded = x.loaded
	}
	for created := x.created(x.hints.img); ; {
		select {
		case <-x.notify:
			if grown, gone := x.grown(); gone || grown >= bytes {
				return x.loading && !gone
			}
			x.watch()
		case <-loaded:
			return true
		case <-created:
			img := x.front.svc.Image()
			if x.found(img) {
				return false
			}
			created = x.created(img)
		case <-timer.C:
			return x.withheld
		case <-draining:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// waitFor sets the offset from which records count as new: the end of the range that was readable in the first pass.
func (p *fetchPartition) waitFor(i rocketcore.Isolation) {
	p.watched, p.gained = false, 0
	if p.partition.groups != nil { // for __consumer_offsets, the read has set seen
		return
	}
	p.seen = max(p.end, p.from)
	if i == rocketcore.ReadCommitted {
		p.seen = max(p.stable, p.from)
	}
}

// watch registers a watch on every partition that has no active one.
func (x *fetch) watch() {
	for i := range x.parts {
		p := &x.parts[i]
		if p.err != nil || p.watched && !p.watch.Notified() {
			continue
		}
		p.watched = true
		if p.partition.groups != nil {
			p.partition.store.Records().Watch(&p.watch, x.notify, int64(p.seen))
		} else {
			p.partition.store.Watch(&p.watch, x.notify, p.partition.queue, p.seen, x.isolation)
		}
	}
}

// stopWatching cancels the watches and drains the notification channel.
func (x *fetch) stopWatching() {
	for i := range x.parts {
		x.parts[i].watch.Stop()
	}
	select {
	case <-x.notify:
	default:
	}
}

// grown returns how many bytes the notified queues have gained since the first pass. Concurrent retention or compaction
// hides some growth: a fetch with a large MinBytes then waits slightly longer, but one that accepts any record does
// not. gone means that the wait must end, because a partition was deleted, trimmed past the fetch offset, or moved.
func (x *fetch) grown() (bytes int, gone bool) {
	for i := range x.parts {
		p := &x.parts[i]
		if p.watched && p.watch.Notified() {
			if p.partition.groups != nil {
				return 0, true // only a read can determine the size
			}
			b, err := p.partition.store.Bounds(p.partition.queue)
			if err != nil || b.Start > p.from {
				return 0, true
			}
			if x.isolation == rocketcore.ReadCommitted && (p.stable < p.end || b.Stable < b.End) {
				return 0, true // an open transaction hid or hides some bytes; only a read can determine the size
			}
			end := max(b.End, message.Offset(p.from))
			if end > p.seen {
				p.gained = 1 // retention and compaction may have removed more than was appended
			}
			p.seen, p.gained = end, max(b.Bytes-p.stored, p.gained)
		}
		bytes += int(p.gained)
	}
	return bytes, false
}
