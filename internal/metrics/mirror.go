package metrics

import (
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Mirror describes how a histogram family with one label is exported a second time, under the name that another
// system's dashboards expect.
type Mirror struct {
	Name, Help string
	Label      string                    // label name in the mirrored metric
	Spell      func(value string) string // maps label values; nil keeps them
	Scale      float64                   // factor from seconds to the mirrored unit
	Quantiles  []float64                 // if set, export a summary of the last minutes instead of a histogram
	Now        func() time.Time          // default time.Now
}

// Mirrored registers a mirror of f as described by m.
func (r *Registry) Mirrored(f *HistogramFamily, m Mirror) {
	if r == nil {
		return
	}
	if m.Spell == nil {
		m.Spell = func(value string) string { return value }
	}
	if m.Now == nil {
		m.Now = time.Now
	}
	register(r, &mirror{Mirror: m, of: f, desc: prometheus.NewDesc(m.Name, m.Help, []string{m.Label}, nil)})
}

// mirror is the Prometheus collector for a Mirror.
type mirror struct {
	Mirror
	of   *HistogramFamily
	desc *prometheus.Desc

	mu     sync.Mutex // guards the fields below
	before reading    // baseline for quantiles; at least mirrorWindow old once set
	latest reading    // the next baseline
}

// mirrorWindow is the minimum period that quantiles cover. With frequent scrapes, the maximum is twice as long.
const mirrorWindow = time.Minute

// reading is a snapshot of the bucket counts, by label value.
type reading struct {
	at      time.Time
	buckets map[string][]uint64
}

func (m *mirror) Describe(to chan<- *prometheus.Desc) { to <- m.desc }

func (m *mirror) Collect(to chan<- prometheus.Metric) {
	now := reading{at: m.Now(), buckets: map[string][]uint64{}}
	before := m.baseline()
	for label, h := range m.of.read() {
		if h.GetSampleCount() == 0 {
			continue
		}
		counts := make([]uint64, len(h.GetBucket()))
		bounds := make([]float64, len(counts))
		for i, b := range h.GetBucket() {
			counts[i], bounds[i] = b.GetCumulativeCount(), b.GetUpperBound()*m.Scale
		}
		now.buckets[label] = append(counts, h.GetSampleCount())
		sum, name := h.GetSampleSum()*m.Scale, m.Spell(label)
		if len(m.Quantiles) == 0 {
			cumulative := map[float64]uint64{}
			for i := range bounds {
				cumulative[bounds[i]] = counts[i]
			}
			to <- prometheus.MustNewConstHistogram(m.desc, h.GetSampleCount(), sum, cumulative, name)
			continue
		}
		recent := since(now.buckets[label], before.buckets[label])
		quantiles := map[float64]float64{}
		for _, q := range m.Quantiles {
			quantiles[q] = quantile(q, bounds, recent)
		}
		to <- prometheus.MustNewConstSummary(m.desc, h.GetSampleCount(), sum, quantiles, name)
	}
	m.keep(now)
}

// baseline returns the reading from which quantiles are counted.
func (m *mirror) baseline() reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.before
}

// keep records a reading. When the latest recorded reading is old enough, it becomes the baseline.
func (m *mirror) keep(now reading) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.at.Sub(m.latest.at) >= mirrorWindow {
		m.before, m.latest = m.latest, now
	}
}

// read returns the histograms by the value of their single label.
func (f *HistogramFamily) read() map[string]*dto.Histogram {
	const some = 64
	all := make(chan prometheus.Metric, some)
	go func() {
		f.vec.Collect(all)
		close(all)
	}()
	found := map[string]*dto.Histogram{}
	for metric := range all {
		var written dto.Metric
		if err := metric.Write(&written); err == nil && len(written.GetLabel()) > 0 {
			found[written.GetLabel()[0].GetValue()] = written.GetHistogram()
		}
	}
	return found
}

// since subtracts an earlier reading, which may be empty.
func since(now, before []uint64) []uint64 {
	recent := slices.Clone(now)
	for i := range before {
		recent[i] -= before[i]
	}
	return recent
}

// quantile estimates a quantile as Prometheus does: by linear interpolation within a bucket, capped at the highest
// bound. counts are cumulative and end with the total. It returns NaN if there are no observations.
func quantile(q float64, bounds []float64, counts []uint64) float64 {
	all := counts[len(counts)-1]
	if all == 0 {
		return math.NaN()
	}
	rank := q * float64(all)
	low := 0.0
	below := uint64(0)
	for i, bound := range bounds {
		if float64(counts[i]) >= rank && counts[i] > below {
			return low + (bound-low)*(rank-float64(below))/float64(counts[i]-below)
		}
		low, below = bound, counts[i]
	}
	return low
}

// Lower converts a label value to lower case.
func Lower(value string) string { return strings.ToLower(value) }
