package read

import (
	"context"
	"errors"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Errors of reads and searches. Package rocketcore exports them.
var (
	ErrNotFound         = errors.New("no record found at this position")
	ErrRemote           = errors.New("cannot read remote data")
	ErrUndecodableBatch = errors.New("the batch cannot be decoded")
)

// Shard is the applied state of a replica. Each method returns a consistent copy, and may be called concurrently.
type Shard interface {
	// View returns the state of a queue. Errors: state.ErrUnknownQueue, state.ErrClosed.
	View(q message.Queue) (View, error)
	// Boundaries returns the current tier boundaries of a queue. ok is false if the queue does not exist.
	Boundaries(q message.Queue) (b Boundaries, ok bool)
	Progress() Progress
	// QueuesByID returns the queues by ID, and the ID of the next queue.
	QueuesByID() (byID map[uint64]message.Queue, next uint64)
	CompactedFiles() *compacted.Set
	// Remotes returns the remote parts of all queues, in order of queues.
	Remotes() []*state.Remote
	// Moving reports whether a queue is being handed over to or from another shard.
	Moving(q message.Queue) bool
	// SourceEpochs returns the leader epochs of a queue's mirrored records, and the offset at which these records end.
	SourceEpochs(q message.Queue) (epochs []state.EpochStart, until message.Offset)
	// Undecided returns the transactional message at a position, if it awaits its decision.
	Undecided(at message.Position) (state.PreparedMessage, bool)
	// Delayed reports whether a delayed batch awaits its delivery.
	Delayed(k state.HiddenKey) bool
}

// Progress describes how much of its log a replica has applied.
type Progress struct {
	Applied     uint64 // the last entry
	Incarnation uint64 // changes when a snapshot replaces the log
	Leaderships state.Leaderships
}

// Log is the read side of raftlog.Log.
type Log interface {
	ReadAt(ctx context.Context, p raftlog.Location, off int, buf []byte) error
	ReadEntry(ctx context.Context, i raftlog.Index) (raftlog.Entry, error)
	ScanTo(from, to raftlog.Index, fn func(*raftlog.Entry) error) error
	Segments() []raftlog.SegmentInfo
	SegmentFile(sequence uint64) string
	ReportCorruption(file string, err error) error
}

// Config holds the shard's components and limits.
type Config struct {
	Shard   Shard
	Decoder *Decoder
	Remote  RemoteConfig
	// MaxBytes limits the result of one Read, and ReadAheadBytes one disk read that fetches several batches.
	MaxBytes, ReadAheadBytes int
	Faults                   state.Faults
	Metrics                  *metrics.Registry // may be nil
}

// Reader reads the queues of one replica. All methods are safe for concurrent use.
type Reader struct {
	shard   Shard
	index   *index.Set
	log     Log
	decoder *Decoder
	tiers   [tierCount]tier

	maxBytes, readAheadBytes int
	faults                   state.Faults
	counters                 counters
}

type counters struct{ reads, readBytes, corrupt, finds, findReads metrics.Counter }

// New returns a Reader for a replica. It can be used after Attach.
func New(cfg Config) *Reader {
	rd := &Reader{
		shard: cfg.Shard, decoder: cfg.Decoder,
		maxBytes: cfg.MaxBytes, readAheadBytes: cfg.ReadAheadBytes, faults: cfg.Faults,
		counters: newCounters(cfg.Metrics),
	}
	rd.tiers[inRemote] = &remoteTier{rd: rd, cfg: cfg.Remote}
	rd.tiers[inCompacted] = &compactedTier{rd: rd}
	rd.tiers[inLog] = &logTier{rd: rd}
	return rd
}

// Attach connects the Reader to the log and its index, once they are open.
func (rd *Reader) Attach(in *index.Set, log Log) {
	rd.index = in
	rd.log = log
}

func newCounters(r *metrics.Registry) counters {
	return counters{
		reads: r.Counter("duolog_core_reads_total", "Reads of log files to fetch batches."),
		readBytes: r.Counter("duolog_core_read_bytes_total",
			"Bytes read from log files to fetch batches, including gaps between batches."),
		corrupt:   r.Counter("duolog_core_corrupt_total", "Batches that failed an integrity check when read."),
		finds:     r.Counter("duolog_core_finds_total", "Searches for records by key or unique ID."),
		findReads: r.Counter("duolog_core_find_batch_reads_total", "Batches that searches read from the log."),
	}
}
