package rocketcore

import (
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/rocketcore/internal/state"
)

// counters holds a store's metrics. All shards of a node add to the same metrics.
type counters struct {
	entries, batches, records, bytes, duplicates, rejected metrics.Counter // updated by apply
	queues                                                 metrics.Gauge
	slowed, retained                                       metrics.Counter
	pending                                                metrics.Gauge
	scheduled, fired, recalled                             metrics.Counter
	lateness                                               metrics.Histogram
	undecided                                              metrics.Gauge
	prepared, checks                                       metrics.Counter
	decided                                                map[state.Outcome]metrics.Counter
	open                                                   metrics.Gauge
	committed, aborted                                     metrics.Counter
	leases                                                 metrics.Gauge
	acquired, redelivered, accepted                        metrics.Counter
}

func newCounters(r *metrics.Registry) *counters {
	outcomes := r.Counters("duolog_half_decided_total", "Transactional messages decided, by outcome.", "outcome")
	ended := r.Counters("duolog_core_ended_transactions_total",
		"Kafka transactions committed or aborted, counted once per partition written.", "outcome")
	return &counters{
		open: r.Gauge("duolog_core_open_transactions",
			"Open Kafka transactions, counted once per partition written."),
		committed: ended.With("commit"), aborted: ended.With("abort"),
		undecided: r.Gauge("duolog_half_pending", "Transactional messages awaiting their producer's decision."),
		prepared:  r.Counter("duolog_half_prepared_total", "Transactional messages stored."),
		checks:    r.Counter("duolog_half_checks_total", "Transaction status checks that fell due."),
		decided: map[state.Outcome]metrics.Counter{
			state.OutcomeCommit: outcomes.With("commit"), state.OutcomeRollback: outcomes.With("rollback"),
			state.OutcomeDiscard: outcomes.With("discard"),
		},
		entries:    r.Counter("duolog_core_entries_total", "Log entries with commands that were applied."),
		batches:    r.Counter("duolog_core_batches_total", "Batches that were stored."),
		records:    r.Counter("duolog_core_records_total", "Records that were stored."),
		bytes:      r.Counter("duolog_core_bytes_total", "Bytes of append commands that were stored."),
		duplicates: r.Counter("duolog_core_duplicates_total", "Duplicate batches from idempotent producers."),
		rejected:   r.Counter("duolog_core_refused_total", "Batches rejected when applied, including duplicates."),
		queues:     r.Gauge("duolog_core_queues", "Queues that the shards of this node hold."),
		slowed:     r.Counter("duolog_core_slowed_total", "Proposals that waited for capacity in the log."),
		pending:    r.Gauge("duolog_timer_pending", "Delayed batches that are not due yet."),
		scheduled:  r.Counter("duolog_timer_parked_total", "Delayed batches that were stored."),
		fired:      r.Counter("duolog_timer_fired_total", "Delayed batches that were delivered."),
		recalled:   r.Counter("duolog_timer_recalled_total", "Delayed batches that were recalled."),
		lateness: r.Histogram("duolog_timer_lateness_seconds",
			"How long after its due time a delayed batch became visible.",
			[]float64{.001, .002, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5, 10, 60}),
		retained: r.Counter("duolog_core_retained_total", "Advances of a queue's start offset by retention."),
		leases:   r.Gauge("duolog_lease_pending", "Records acquired by group members and not yet acknowledged."),
		acquired: r.Counter("duolog_lease_lent_total", "Records acquired by group members, including redeliveries."),
		redelivered: r.Counter("duolog_lease_lent_again_total",
			"Records acquired again after an unacknowledged delivery."),
		accepted: r.Counter("duolog_lease_accepted_total", "Acquired records that consumers acknowledged."),
	}
}

// applied counts the effects of an entry.
func (c *counters) applied(effects *state.Effects) {
	c.entries.Inc()
	if effects.Batches > 0 {
		c.batches.Add(float64(effects.Batches))
		c.records.Add(float64(effects.Records))
		c.bytes.Add(float64(effects.Bytes))
	}
	for _, n := range [...]struct {
		counter metrics.Counter
		by      int
	}{
		{c.rejected, effects.Rejected}, {c.duplicates, effects.Duplicates}, {c.scheduled, len(effects.Scheduled)},
		{c.fired, effects.Fired},
		{c.recalled, effects.Recalled}, {c.prepared, effects.Prepared}, {c.checks, effects.Checks},
		{c.committed, effects.Committed}, {c.aborted, effects.Aborted},
		{c.acquired, effects.Acquired}, {c.redelivered, effects.Redelivered}, {c.accepted, effects.Accepted},
	} {
		if n.by > 0 {
			n.counter.Add(float64(n.by))
		}
	}
	for outcome, n := range effects.Decided {
		if n > 0 {
			c.decided[state.Outcome(outcome)].Add(float64(n))
		}
	}
}

// AppendBounds are the exclusive upper bounds of the append latency histogram's buckets.
var AppendBounds = [...]time.Duration{
	time.Millisecond, 2 * time.Millisecond, 5 * time.Millisecond, 10 * time.Millisecond, 20 * time.Millisecond,
	50 * time.Millisecond,
	100 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second,
	3 * time.Second, 4 * time.Second,
	5 * time.Second, 10 * time.Second,
}

// AppendTimes is the latency histogram, from proposal to apply, of all appends since the node started.
type AppendTimes struct {
	Counts  [len(AppendBounds) + 1]int64 // by AppendBounds; the last is the overflow bucket
	Longest time.Duration
}

type appendTimes struct {
	counts  [len(AppendBounds) + 1]atomic.Int64
	longest atomic.Int64
}

func (t *appendTimes) add(d time.Duration) {
	i := 0
	for i < len(AppendBounds) && d >= AppendBounds[i] {
		i++
	}
	t.counts[i].Add(1)
	for longest := t.longest.Load(); int64(d) > longest && !t.longest.CompareAndSwap(longest, int64(d)); {
		longest = t.longest.Load()
	}
}

// AppendTimes returns the append latency histogram.
func (s *Stats) AppendTimes() AppendTimes {
	t := AppendTimes{Longest: time.Duration(s.appendTimes.longest.Load())}
	for i := range t.Counts {
		t.Counts[i] = s.appendTimes.counts[i].Load()
	}
	return t
}
