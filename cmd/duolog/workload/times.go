package workload

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// Histogram counts durations from a microsecond to several hours, with a relative bucket width of 1/64. It is safe for
// concurrent use.
type Histogram struct {
	buckets   [64 * 40]atomic.Int64
	maxMicros atomic.Int64 // µs
}

// Add counts a duration.
func (t *Histogram) Add(d time.Duration) {
	us := max(d.Microseconds(), 0)
	t.buckets[bucketOf(us)].Add(1)
	for old := t.maxMicros.Load(); us > old && !t.maxMicros.CompareAndSwap(old, us); old = t.maxMicros.Load() {
	}
}

// bucketOf returns a duration's bucket: one per microsecond below 64 µs, then 64 per doubling.
func bucketOf(us int64) int {
	if us < 64 {
		return int(us)
	}
	shift := bits.Len64(uint64(us)) - 7
	return min(64*(shift+1)+int(us>>shift)-64, 64*40-1)
}

// highest returns the upper bound of a bucket, in µs.
func highest(bucket int) int64 {
	if bucket < 64 {
		return int64(bucket)
	}
	shift := bucket/64 - 1
	return int64(bucket%64+64+1)<<shift - 1
}

// Count returns the number of recorded durations.
func (t *Histogram) Count() (n int64) {
	for i := range t.buckets {
		n += t.buckets[i].Load()
	}
	return n
}

// At returns the duration at a quantile, or 0 if there are none.
func (t *Histogram) At(quantile float64) time.Duration {
	want := int64(quantile * float64(t.Count()))
	for i, sum := 0, int64(0); i < len(t.buckets); i++ {
		sum += t.buckets[i].Load()
		if sum > want || sum > 0 && sum == want {
			return time.Duration(min(highest(i), t.maxMicros.Load())) * time.Microsecond
		}
	}
	return 0
}

// Latency holds latency percentiles in milliseconds.
type Latency struct {
	P50  float64 `json:"p50"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p99.9"`
	Max  float64 `json:"max"`
}

// Latency returns the percentiles of the recorded durations.
func (t *Histogram) Latency() Latency {
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	return Latency{ms(t.At(.5)), ms(t.At(.99)), ms(t.At(.999)), float64(t.maxMicros.Load()) / 1000}
}
