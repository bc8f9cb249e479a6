package cleaner

import (
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/rocketcore/message"
)

// Progress is the compaction progress of a queue on this replica. Each replica compacts independently.
type Progress struct {
	// Until is the offset below which the queue is compacted, or 0 if it never was.
	Until message.Offset
	// Written is the original size in bytes of the retained offsets below Until, and Left is their size after
	// compaction. Dirty is the size of the offsets from Until on.
	Written, Left, Dirty int64
	// Last is the log time of the last round in ms, or 0 if there was none.
	Last int64
	// Failed is the error of the last attempt, or empty if it succeeded.
	Failed string
}

// Progress returns the compaction progress of a queue. Errors: ErrUnknownQueue.
func (c *Compactor) Progress(q message.Queue) (Progress, error) {
	v, err := c.cfg.Shard.View(q)
	if err != nil {
		return Progress{}, err
	}
	c.mu.Lock()
	out := Progress{Dirty: v.Total - v.Trimmed, Failed: c.failed[v.ID]}
	c.mu.Unlock()
	if files := v.Compacted; v.Logged > v.Start && files.Before > 0 {
		out.Until = v.Logged
		out.Written = max(files.Before-v.Trimmed, 0)
		out.Left = files.Left
		out.Dirty = v.Total - files.Before
	}
	for _, p := range v.Files.Parts(v.ID) {
		out.Last = max(out.Last, p.Made)
	}
	return out, nil
}

// Backlog is the part of a queue that awaits compaction. It excludes the queue's newest segment, which is never
// compacted.
type Backlog struct {
	Bytes int64
	Ratio float64 // fraction of the queue's bytes, as in min.cleanable.dirty.ratio
}

// Backlog returns the backlog as of the last check, which runs every PoolOptions.Backoff. ok is false if the queue
// is not compacted or has not been checked.
func (c *Compactor) Backlog(q message.Queue) (b Backlog, ok bool) {
	v, err := c.cfg.Shard.View(q)
	if err != nil {
		return Backlog{}, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	b, ok = c.backlog[v.ID]
	return b, ok
}

// Backlogs summarizes the compaction backlog of all queues.
type Backlogs struct {
	Ratio     float64   // the highest dirty ratio
	Failed    int       // queues whose last compaction failed
	LastCheck time.Time // time of the last check, or of Open
}

// Backlogs returns the compaction backlog of this replica.
func (c *Compactor) Backlogs() Backlogs {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := Backlogs{Failed: len(c.failed), LastCheck: c.lastCheck}
	for _, b := range c.backlog {
		out.Ratio = max(out.Ratio, b.Ratio)
	}
	return out
}

// counters holds the metrics of compaction. All shards of a node add to the same metrics.
type counters struct {
	rounds, failures, read, kept metrics.Counter
	duration                     metrics.Histogram
	last                         metrics.Gauge
}

func newCounters(r *metrics.Registry) counters {
	return counters{
		rounds:   r.Counter("duolog_compaction_rounds_total", "Completed queue compactions."),
		failures: r.Counter("duolog_compaction_failures_total", "Failed queue compactions."),
		read:     r.Counter("duolog_compaction_read_bytes_total", "Bytes of batches read by compaction."),
		kept:     r.Counter("duolog_compaction_kept_bytes_total", "Bytes of batches retained by compaction."),
		duration: r.Histogram("duolog_compaction_seconds", "Duration of a queue compaction.",
			[]float64{.01, .1, 1, 10, 60, 300, 1800, 7200}),
		last: r.Gauge("duolog_compaction_last_timestamp_seconds", "Log time of the last queue compaction."),
	}
}

// compacted counts a completed compaction.
func (c *counters) compacted(r *Round, took time.Duration, nowMs int64) {
	c.rounds.Inc()
	c.read.Add(float64(r.Read.Bytes))
	c.kept.Add(float64(r.Kept.Bytes))
	c.duration.Observe(took.Seconds())
	c.last.Set(float64(nowMs) / 1000)
}
