package stats

import (
	"context"
	"errors"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

// DueQuery requests a histogram of delayed messages by due time.
type DueQuery struct {
	Topic      string // "": all
	From, Step int64  // ms. Overdue messages count in the first bucket
	Buckets    int
}

// TopicsDueQuery is a DueQuery for one or more topics.
type TopicsDueQuery struct {
	DueQuery
	Topics []string
}

// DueCounts is the result of a DueQuery.
type DueCounts struct {
	Counts  []int64
	Partial bool // a shard has more than maxCountedDelayed
}

// MaxDueBuckets bounds DueQuery.Buckets.
const MaxDueBuckets = 1000

const maxCountedDelayed = 200_000

// countDue counts in the given topics, or in all if there are none.
func (s *Collector) countDue(ctx context.Context, q DueQuery, topics []string) (all []DueCounts, err error) {
	if q.Step < 1 || q.Buckets < 1 || q.Buckets > MaxDueBuckets {
		return nil, errors.New("invalid or unsupported statistics request")
	}
	for shard, store := range s.ledShards() {
		var queues []message.Queue
		for _, name := range topics {
			if t, ok := s.node.Metadata.Image().Resolve(name); ok {
				queues = append(queues, route.QueuesOn(t, shard)...)
			}
		}
		if len(topics) > 0 && len(queues) == 0 {
			continue
		}
		counts, err := q.count(ctx, store.Timers(), queues)
		if err != nil {
			return nil, err
		}
		all = append(all, counts)
	}
	return all, nil
}

func (q DueQuery) count(ctx context.Context, timers *rocketcore.Timers, queues []message.Queue) (DueCounts, error) {
	counts := make([]int64, q.Buckets)
	o := rocketcore.DelayedOptions{Queues: queues, Until: q.From + q.Step*int64(q.Buckets) - 1}
	for seen := 0; seen < maxCountedDelayed; {
		list, err := timers.List(ctx, o)
		if err != nil || len(list) == 0 {
			return DueCounts{Counts: counts}, err
		}
		for _, d := range list {
			counts[min(max(d.Due-q.From, 0)/q.Step, int64(q.Buckets-1))] += int64(d.Records)
		}
		seen, o.After = seen+len(list), list[len(list)-1]
	}
	return DueCounts{Counts: counts, Partial: true}, nil
}
