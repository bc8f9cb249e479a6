package mirror

import (
	"cmp"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// counters count the work of this node's copiers.
type counters struct{ bytes, records *metrics.CounterFamily }

// gauges describe a whole mirror, as of its manager's last round. Only the manager's node exports them.
var gauges = []struct {
	metrics.Family
	value func(*mirrorapi.Summary) float64
}{
	{gauge("lag_offsets", "Offsets of the source that are not copied; -1 if unknown."),
		func(s *mirrorapi.Summary) float64 { return float64(s.Offsets) }},
	{gauge("lag_seconds", "Age of the last copied record of the partition that is furthest behind."),
		func(s *mirrorapi.Summary) float64 { return float64(s.Ms) / 1000 }},
	{gauge("reverse_lag_offsets", "Offsets that are not copied back to the source; -1 if unknown."),
		func(s *mirrorapi.Summary) float64 { return float64(*cmp.Or(s.ReverseLag, new(int64))) }},
	{gauge("problems", "Problems that duolog mirror status lists."),
		func(s *mirrorapi.Summary) float64 { return float64(len(s.Problems)) }},
	{gauge("failed_topics", "Topics whose copy cannot continue."),
		func(s *mirrorapi.Summary) float64 { return float64(s.TopicStates[mirrorapi.Failed]) }},
	{gauge("lost_offsets", "Offsets that the source deleted before they were copied, and undeliverable messages."),
		func(s *mirrorapi.Summary) float64 { return float64(s.Lost) }},
}

// unhealthy is exported by every node, so that an alert on it always has data.
var unhealthy = metrics.Family{
	Name: "duolog_mirror_unhealthy", Help: "Mirrors that this node manages and that have problems.",
}

func gauge(name, help string) metrics.Family {
	return metrics.Family{Name: "duolog_mirror_" + name, Help: help, Labels: []string{"mirror"}}
}

func (s *Service) registerMetrics() {
	s.counters = counters{
		bytes: s.Metrics.Counters("duolog_mirror_bytes_total", "Bytes of batches read from a mirror's source.",
			"mirror"),
		records: s.Metrics.Counters("duolog_mirror_records_total", "Records read from a mirror's source.", "mirror"),
	}
	s.Metrics.Rows(func(show metrics.Show) {
		var summaries []*mirrorapi.Summary
		for _, found := range s.managers.Range {
			g := found.(*manager)
			g.mu.Lock()
			if g.summary != nil {
				summaries = append(summaries, g.summary)
			}
			g.mu.Unlock()
		}
		troubled := 0
		for _, summary := range summaries {
			if len(summary.Problems) > 0 {
				troubled++
			}
		}
		show(&unhealthy, float64(troubled))
		for i := range gauges {
			for _, summary := range summaries {
				show(&gauges[i].Family, gauges[i].value(summary), summary.Name)
			}
		}
	})
}
