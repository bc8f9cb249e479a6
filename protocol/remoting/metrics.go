package remoting

import (
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
)

// counters holds request metrics by code. A code is exported from its first request on. Unknown codes are counted as
// "other".
type counters struct {
	requests *metrics.CounterFamily
	seconds  *metrics.HistogramFamily
	byCode   sync.Map // RequestCode → *codeMetrics
}

// codeMetrics holds the metrics of one request code.
type codeMetrics struct {
	requests metrics.Counter
	seconds  metrics.Histogram
}

func newCounters(r *metrics.Registry, held func() float64) *counters {
	r.GaugeFunc("duolog_remoting_parked_polls", "RocketMQ pulls that are held until messages arrive (long polls).",
		held)
	return &counters{
		requests: r.Counters("duolog_remoting_requests_total", "RocketMQ remoting requests by code.", "code"),
		seconds: r.Histograms("duolog_remoting_request_seconds",
			"Time from decoding a RocketMQ request to queuing its response, including waits.", metrics.Latencies,
			"code"),
	}
}

func (c *counters) of(code RequestCode) *codeMetrics {
	if found, ok := c.byCode.Load(code); ok {
		return found.(*codeMetrics)
	}
	name, known := requestNames[code]
	if !known {
		name, code = "other", -1
	}
	fresh, _ := c.byCode.LoadOrStore(code, &codeMetrics{c.requests.With(name), c.seconds.With(name)})
	return fresh.(*codeMetrics)
}

func (c *codeMetrics) done(took time.Duration) {
	c.requests.Inc()
	c.seconds.Observe(took.Seconds())
}
