package group

import "github.com/duolog/duolog/internal/metrics"

// counters are the coordinator metrics. All hosts of a node share the same series.
type counters struct {
	loads   metrics.Counter
	records metrics.Counter
	commits metrics.Counter
	expired metrics.Counter
	assigns metrics.Counter
}

func newCounters(r *metrics.Registry) counters {
	return counters{
		loads: r.Counter("duolog_kafka_group_loads_total", "Loads of a shard's groups by a coordinator."),
		records: r.Counter("duolog_kafka_group_records_total",
			"Group records written: two per rebalance, one when a group becomes empty."),
		commits: r.Counter("duolog_kafka_offset_commits_total", "Offsets committed by Kafka clients."),
		expired: r.Counter("duolog_kafka_offsets_expired_total", "Committed offsets deleted by retention."),
		assigns: r.Counter("duolog_kafka_group_assignments_total", "Target assignments computed for consumer groups."),
	}
}

func (c *counters) count(e *Effects) {
	if e.Assignments > 0 {
		c.assigns.Add(float64(e.Assignments))
	}
	if n := len(e.Writes); n > 0 {
		c.records.Add(float64(n))
	}
}
