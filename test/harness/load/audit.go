package load

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/history"
)

// audit reads every queue from start to end, and waits for outstanding delayed and transactional messages.
func (w *Workload) audit(ctx context.Context) error {
	if err := w.read(ctx, "audit-reader", w.topics()); err != nil {
		return err
	}
	w.log.Add(history.Event{Client: w.name("committed-reader"), Op: history.Is, Words: history.Transactional})
	return w.read(ctx, "committed-reader", []string{w.name(appended)}, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

// read audits the given topics.
func (w *Workload) read(ctx context.Context, reader string, topics []string, options ...kgo.Opt) error {
	client := w.name(reader)
	starts, err := listed(ctx, w.admin.ListStartOffsets, topics)
	if err != nil {
		return err
	}
	ends, err := w.ends(ctx, client, topics)
	if err != nil {
		return err
	}
	from := map[string]map[int32]kgo.Offset{}
	next := map[history.Queue]int64{}
	starts.Each(func(o kadm.ListedOffset) {
		q := partition(o.Topic, o.Partition)
		if from[o.Topic] == nil {
			from[o.Topic] = map[int32]kgo.Offset{}
		}
		from[o.Topic][o.Partition] = kgo.NewOffset().At(o.Offset)
		next[q] = o.Offset
		w.log.Add(history.Event{Client: client, Op: history.Start, Queue: q, Offset: o.Offset})
	})
	options = append(options, kgo.ConsumePartitions(from), kgo.KeepControlRecords())
	c, err := kgo.NewClient(append(w.franzOptions(reader), options...)...)
	if err != nil {
		return err
	}
	defer c.Close()
	for awaited := w.markFound(history.Record{}); awaited > 0 || short(next, ends) != ""; {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("%w; %d delayed or transactional messages not received%s", ctx.Err(), awaited,
				short(next, ends))
		}
		fetches.EachRecord(func(r *kgo.Record) {
			q := partition(r.Topic, r.Partition)
			awaited = w.markFound(w.arrived(client, history.Found, q, r.Offset, string(r.Key), r.Value))
			next[q] = r.Offset + 1
		})
	}
	return nil
}

// ends returns the end offsets of all queues.
func (w *Workload) ends(ctx context.Context, client string, topics []string) (map[history.Queue]int64, error) {
	for _, topic := range topics {
		for p := range w.cfg.Partitions {
			w.log.Add(history.Event{Client: client, Op: history.QueryEnd, Queue: partition(topic, p)})
		}
	}
	listed, err := listed(ctx, w.admin.ListEndOffsets, topics)
	if err != nil {
		return nil, err
	}
	ends := map[history.Queue]int64{}
	listed.Each(func(o kadm.ListedOffset) {
		q := partition(o.Topic, o.Partition)
		ends[q] = o.Offset
		w.log.Add(history.Event{Client: client, Op: history.End, Queue: q, Offset: o.Offset})
	})
	return ends, nil
}

func listed(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics []string,
) (kadm.ListedOffsets, error) {
	listed, err := list(ctx, topics...)
	if err == nil {
		err = listed.Error()
	}
	return listed, err
}

// short describes a queue that was not read to its end, or returns "".
func short(next, ends map[history.Queue]int64) string {
	for q, end := range ends {
		if next[q] < end {
			return fmt.Sprintf("; %v was read up to %d of %d", q, next[q], end)
		}
	}
	return ""
}
