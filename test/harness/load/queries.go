package load

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/duolog/duolog/test/harness/history"
)

// pollInterval is the request interval of the clients that only query.
const pollInterval = 50 * time.Millisecond

func total(ends kadm.ListedOffsets) int64 {
	sum := int64(0)
	ends.Each(func(o kadm.ListedOffset) { sum += o.Offset })
	return sum
}

// every calls f until the load ends.
func (w *Workload) every(interval time.Duration, f func(ctx context.Context)) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-w.end.Done():
			return
		case <-ticker.C:
			ctx, cancel := context.WithTimeout(w.end, 2*clientTimeout)
			f(ctx)
			cancel()
		}
	}
}

// pollEndOffsets repeatedly queries the end offsets of the queues.
func (w *Workload) pollEndOffsets() {
	client := w.name("looker")
	topics := []string{w.name(idempotent), w.name(plain)}
	w.every(pollInterval, func(ctx context.Context) {
		for _, topic := range topics {
			for p := range w.cfg.Partitions {
				w.log.Add(history.Event{Client: client, Op: history.QueryEnd, Queue: partition(topic, p)})
			}
		}
		ends, err := w.admin.ListEndOffsets(ctx, topics...)
		if ends == nil && err != nil {
			return
		}
		ends.Each(func(o kadm.ListedOffset) {
			if o.Err == nil && o.Partition >= 0 {
				w.log.Add(history.Event{
					Client: client, Op: history.End, Queue: partition(o.Topic, o.Partition), Offset: o.Offset,
				})
			}
		})
	})
}

// commitOffsets commits increasing offsets for groups without members, and fetches them.
func (w *Workload) commitOffsets() {
	client, next := w.name("committer"), int64(0)
	groups := []string{w.name("audit"), w.name("billing"), w.name("shipping")}
	q := partition(w.name(plain), 0)
	w.every(pollInterval, func(ctx context.Context) {
		next++
		for _, group := range groups {
			w.log.Add(history.Event{Client: client, Op: history.Commit, Group: group, Queue: q, Offset: next})
			var offsets kadm.Offsets
			offsets.AddOffset(q.Topic, 0, next, -1)
			if done, err := w.admin.CommitOffsets(ctx, group, offsets); err == nil && done.Error() == nil {
				w.log.Add(history.Event{Client: client, Op: history.Committed, Group: group, Queue: q, Offset: next})
			}
			w.log.Add(history.Event{Client: client, Op: history.FetchOffset, Group: group, Queue: q})
			reported, err := w.admin.FetchOffsets(ctx, group)
			if err != nil || reported.Error() != nil {
				continue
			}
			offset := history.None
			if at, ok := reported.Lookup(q.Topic, 0); ok {
				offset = at.At
			}
			w.log.Add(history.Event{Client: client, Op: history.FetchedOffset, Group: group, Queue: q, Offset: offset})
		}
	})
}
