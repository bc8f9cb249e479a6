package traffic

import (
	"maps"
	"time"
)

// Amount is a count of messages and, if known, their bytes.
type Amount struct{ Messages, Bytes int64 }

// sample is the value of a counter at a time.
type sample struct {
	at int64 // ms
	Amount
}

// window is the number and spacing of retained samples (class StatsItem).
type window struct {
	every time.Duration
	keep  int
}

// windows are for the last minute, hour and day.
var windows = [3]window{{SampleInterval, 7}, {10 * time.Minute, 7}, {time.Hour, 25}}

// SampleInterval is the time between samples.
const SampleInterval = 10 * time.Second

// sampledCounter is a monotonic counter with its samples.
type sampledCounter struct {
	now  sample
	past [len(windows)][]sample // oldest first
}

// rates samples existing counters, such as queue end offsets. A counter that does not change costs almost nothing. It
// is not safe for concurrent use.
type rates[K comparable] struct {
	limit int // maximum number of counters
	all   map[K]*sampledCounter
	last  map[K]Amount // values of the last sample
	at    int64        // time of the last sample, in ms; 0 if none
}

func newRates[K comparable](limit int) *rates[K] {
	return &rates[K]{limit: limit, all: map[K]*sampledCounter{}}
}

// sample records the counters' values and takes ownership of the map. Counters missing from it are dropped.
func (r *rates[K]) sample(now int64, counters map[K]Amount) {
	for k, at := range counters {
		x, before := r.all[k], r.last[k]
		if at.Messages < before.Messages { // the counter was reset
			x, before = nil, Amount{}
		}
		if x == nil {
			if r.at == 0 || at == before || len(r.all) >= r.limit && r.all[k] == nil {
				continue
			}
			x = &sampledCounter{}
			x.add(sample{r.at, before})
			r.all[k] = x
		}
		x.add(sample{now, at})
	}
	maps.DeleteFunc(r.all, func(k K, x *sampledCounter) bool {
		_, counted := counters[k]
		day := x.past[len(windows)-1]
		return !counted || len(day) == windows[len(windows)-1].keep && day[0].Amount == x.now.Amount
	})
	r.at, r.last = now, counters
}

func (x *sampledCounter) add(s sample) {
	x.now = s
	for i, w := range windows {
		past := x.past[i]
		if len(past) > 0 && s.at-past[len(past)-1].at < w.every.Milliseconds() {
			continue
		}
		if len(past) == w.keep {
			past = append(past[:0], past[1:]...)
		}
		x.past[i] = append(past, s)
	}
}

// Rate is the increase of a counter over a period.
type Rate struct {
	Amount
	Over time.Duration
}

// PerSecond is the rate of messages.
func (r Rate) PerSecond() float64 {
	if r.Over <= 0 {
		return 0
	}
	return float64(r.Messages) / r.Over.Seconds()
}

// within returns how much a counter rose in the last minute, hour or day.
func (r *rates[K]) within(k K, n int) Rate {
	x := r.all[k]
	if x == nil || len(x.past[n]) == 0 {
		return Rate{}
	}
	return x.since(x.past[n][0])
}

// recent returns how much a counter rose in about the last d, which is no longer than an hour.
func (r *rates[K]) recent(k K, d time.Duration) Rate {
	x := r.all[k]
	if x == nil {
		return Rate{}
	}
	from := x.now
	for _, past := range x.past[:2] {
		for _, s := range past {
			if isBetterStart(s, from, x.now.at-d.Milliseconds()) {
				from = s
			}
		}
	}
	return x.since(from)
}

// isBetterStart reports whether a period that should begin at start is better measured from s than from best. The best
// sample is the newest one that is old enough or, if there is none, the oldest.
func isBetterStart(s, best sample, start int64) bool {
	if best.at <= start {
		return best.at < s.at && s.at <= start
	}
	return s.at < best.at
}

func (x *sampledCounter) since(s sample) Rate {
	return Rate{
		Amount{x.now.Messages - s.Messages, x.now.Bytes - s.Bytes}, time.Duration(x.now.at-s.at) * time.Millisecond,
	}
}
