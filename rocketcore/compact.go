package rocketcore

import (
	"github.com/duolog/duolog/rocketcore/internal/cleaner"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Types of compaction; see package internal/cleaner.
type (
	// Cleaner holds the compaction resources that the shards of a node share.
	Cleaner = cleaner.Pool
	// CleanerOptions limits the resources that compaction uses on a node.
	CleanerOptions = cleaner.PoolOptions
	// CompactionPolicy determines when a queue is compacted and how long its tombstones are retained.
	CompactionPolicy = cleaner.Policy
	// Compactor compacts the queues of a replica.
	Compactor = cleaner.Compactor
	// Backlogs summarizes the compaction backlog of all queues.
	Backlogs = cleaner.Backlogs
)

// NewCleaner returns a Cleaner to pass to a node's shards as Config.Cleaner.
func NewCleaner(o CleanerOptions) *Cleaner { return cleaner.NewPool(o) }

// Compactor returns the compactor of the replica.
func (s *Store) Compactor() *Compactor { return s.compactor }

func (s *Store) newCompactor() *Compactor {
	cfg := cleaner.Config{
		Pool: s.cfg.Cleaner, Shard: s.machine, Reader: s.reads, Log: s.log, Reclaim: s.space.reclaim,
		Uploaded: func(q message.Queue) bool {
			extent, _ := s.machine.Extent(q) // an unknown queue has no data
			return extent.RemoteEnd > 0
		},
		FS: s.cfg.FS, Dir: s.cfg.Dir, Disk: s.options.Log.Space, EraseDelay: s.options.EraseDelay,
		Faults: s.cfg.InjectedFaults, Metrics: s.cfg.Metrics, Logger: s.logger,
	}
	if policyOf := s.cfg.Retention; policyOf != nil {
		cfg.Policy = func(q message.Queue) cleaner.QueuePolicy {
			p := policyOf(q)
			return cleaner.QueuePolicy{Compact: p.Compact, SegmentBytes: p.SegmentBytes, SegmentAge: p.SegmentAge}
		}
	}
	return cleaner.NewCompactor(cfg)
}

// SetCompacted records the range and size of a queue's compacted files, and reports the log space that they replace.
func (m *machine) SetCompacted(v *read.View, now state.Compacted) {
	m.mu.Lock()
	defer m.mu.Unlock()
	q := m.state.Queues.Get(v.Key)
	if q == nil || q.ID != v.ID || m.incarnation != v.Incarnation {
		return
	}
	freed := now.Before - max(q.Compacted.Before, q.Trimmed)
	q.Compacted = now
	m.space.Freed(max(freed, 0), freed > 0)
}
