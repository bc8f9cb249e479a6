package raftlog

import (
	"sync/atomic"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// counters are a log's cumulative counters.
type counters struct {
	rounds, entries, bytes atomic.Int64
	syncs                  atomic.Int64
	checkpoints            atomic.Int64
	snapshots              atomic.Int64
	inline                 metrics.Counter // rounds
	direct, hugePages      metrics.Counter // bytes
}

// latencies are the histograms of the write stages, for Config.Metrics.
type latencies struct{ sync, queued, stored metrics.Histogram }

func newLatencies(r *metrics.Registry) latencies {
	return latencies{
		sync: r.Histogram("duolog_log_sync_seconds", "Duration of one fdatasync.", metrics.Latencies),
		queued: r.Histogram("duolog_log_queue_seconds",
			"Time that commands were queued before a write round took them; the longest per entry.", metrics.Latencies),
		stored: r.Histogram("duolog_log_store_seconds",
			"Time from the start of a write round until an entry was written, synced, committed and applied.",
			metrics.Latencies),
	}
}

// Metrics holds a log's counters since it was opened.
type Metrics struct {
	Appends       int64 // append rounds that carried entries
	Entries       int64
	Bytes         int64 // payload bytes
	Syncs         int64
	Checkpoints   int64
	Snapshots     int64 // installed from a leader
	ProposalBytes int64 // currently queued or not yet applied
}

func (m *counters) appended(entries []segment.Entry) {
	if len(entries) == 0 {
		return
	}
	m.rounds.Add(1)
	m.entries.Add(int64(len(entries)))
	for i := range entries {
		m.bytes.Add(int64(entries[i].Len()))
	}
}

// Metrics reads the counters.
func (l *Log) Metrics() Metrics {
	m := &l.counters
	l.inbox.mu.Lock()
	proposals := l.inbox.bytes
	l.inbox.mu.Unlock()
	return Metrics{
		Appends: m.rounds.Load(), Entries: m.entries.Load(), Bytes: m.bytes.Load(), Syncs: m.syncs.Load(),
		Checkpoints: m.checkpoints.Load(), Snapshots: m.snapshots.Load(),
		ProposalBytes: proposals,
	}
}
