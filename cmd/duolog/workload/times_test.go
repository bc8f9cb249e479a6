package workload

import (
	"testing"
	"time"
)

// TestHistogramPrecision checks that a quantile is never underestimated, and is overestimated by at most 1/64.
func TestHistogramPrecision(t *testing.T) {
	var all Histogram
	for us := range 100_000 {
		all.Add(time.Duration(us+1) * time.Microsecond)
	}
	for _, share := range []float64{.001, .5, .99, .999} {
		want := time.Duration(share*100_000) * time.Microsecond
		if got := all.At(share); got < want || got > want+want/63+time.Microsecond {
			t.Errorf("at %v: %v, want %v", share, got, want)
		}
	}
	for _, d := range []time.Duration{0, 63 * time.Microsecond, 64 * time.Microsecond, time.Second, 20 * time.Hour} {
		var one Histogram
		one.Add(d)
		if got := one.At(.5); got != d {
			t.Errorf("median of the single sample %v is %v", d, got)
		}
	}
	if l := new(Histogram).Latency(); l != (Latency{}) {
		t.Errorf("latency of an empty histogram is %+v", l)
	}
}
