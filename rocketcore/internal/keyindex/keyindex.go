// Package keyindex maps record keys to the batches of a shard's log. It runs asynchronously after apply, because keys
// are inside batches and extracting them takes longer than storing the batch.
//
// The active segment has a key table, in memory and in a temporary file. Once the segment is closed and fully indexed,
// the table is written to a key file and dropped. The whole index is derived from the log: missing parts are rebuilt,
// and searches scan the log for keys that did not fit.
//
//	keys, err := keyindex.Open(cfg)
//	go keys.Follow(ctx)
//	err = keys.CatchUp(ctx, applied)                 // before a search that must see all applied entries
//	more, err := keys.Find(ctx, segment, &search)    // for each segment, newest first
//
// Package index defines the file format. Results may be false positives, so the caller must check each batch.
package keyindex

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// Config describes the log to index. All fields except DiskFull and Metrics are required.
type Config struct {
	FS  vfs.FS
	Dir string // created if missing; must contain no other files
	UID raftlog.UID
	// CacheBytes is the size of the block cache, Files the maximum number of open files, and TableBytes the memory
	// limit for keys that are not in a key file yet.
	CacheBytes int64
	Files      int
	TableBytes int64

	Feed     *Feed
	Applied  func() Applied
	Segments func() []raftlog.SegmentInfo
	// Batches visits, in order, the batches that a range of log entries adds to queues.
	Batches func(from, to uint64, visit func(*Batch) error) error
	// DiskFull defers new files, so that they do not use up the space that checkpoints and compaction need. Searches
	// use the tables in memory, or the log, meanwhile.
	DiskFull func() bool

	Metrics *metrics.Registry
	Logger  *slog.Logger
}

// Applied is the apply progress of the log.
type Applied struct {
	Entry       uint64 // last applied entry
	Keyed       uint64 // no later entry added records with keys to a queue
	Restored    uint64 // index of the checkpoint that the state was restored from
	Incarnation uint64 // number of restores
}

// Batch is a batch in the log. It may have been rejected, which a search detects in the queue's index.
type Batch struct {
	Entry   uint64
	At      message.Position // position of the first record in its queue
	Queue   message.Queue
	Batch   message.Batch
	Keyless bool // no record has a key
}

// Index is the key index of one log. It is safe for concurrent use.
type Index struct {
	cfg      Config
	files    *index.KeyFiles
	counters counters

	gathering sync.Mutex // held during an indexing step; locked before mu
	batchKeys []index.Key

	mu          sync.Mutex        // guards the fields below
	filed       map[uint64]bool   // segments that have a file
	tables      map[uint64]*table // of segments without a file
	floor       uint64            // segments below it are deleted
	kept        map[uint64]bool   // exceptions to floor
	incarnation uint64            // Applied.Incarnation that this state belongs to
	retryAt     time.Time         // next retry of a failed file write
	delay       time.Duration
}

// table holds the keys of a segment that are indexed so far.
type table struct {
	*index.KeyTable
	until uint64 // last log entry indexed
	full  bool   // the memory limit was reached
	// broken is set if the log is corrupt after until. Until the log is repaired, no file is written and searches miss
	// the remaining keys. The log is read again at retryAt.
	broken  error
	retryAt time.Time
}

// Open opens the index. It lists the directory, and reads no file.
func Open(cfg Config) (*Index, error) {
	x := &Index{cfg: cfg, counters: newCounters(cfg.Metrics), tables: map[uint64]*table{}}
	files, err := index.OpenKeyFiles(index.Config{
		FS: cfg.FS, Dir: cfg.Dir, UID: cfg.UID, CacheBytes: cfg.CacheBytes, Files: cfg.Files,
		RecordKeys: message.MaxKeys,
	}, index.KeyReads{Filter: x.counters.filterReads.Inc, Row: x.counters.rowReads.Inc})
	if err != nil {
		return nil, err
	}
	x.files = files
	return x, x.reset(true)
}

// Close closes the files. Follow must have returned.
func (x *Index) Close() {
	x.closeTables()
	x.files.Close()
}

func (x *Index) closeTables() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for q := range x.tables {
		x.drop(q)
	}
}

// reset reloads the index from disk. A file is used only if no entry of its segment was applied since the state was
// restored, because the log may have diverged after a power loss. After a snapshot no file is used, because the
// segments come from another replica.
func (x *Index) reset(keepFiles bool) error {
	x.closeTables()
	applied := x.cfg.Applied()
	last := map[uint64]uint64{}
	segments := x.cfg.Segments()
	for _, g := range segments {
		if g.Closed {
			last[g.Sequence] = uint64(g.Last)
		}
	}
	filed, err := x.files.Keep(func(sequence uint64) bool {
		at, ok := last[sequence]
		return keepFiles && ok && at <= applied.Restored
	})
	if err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.filed = filed
	x.incarnation = applied.Incarnation
	x.floor = 0
	x.kept = nil
	if len(segments) > 0 {
		x.floor = segments[0].Sequence
	}
	return nil
}

// Drop deletes the index of the segments below sequence, except those in kept.
func (x *Index) Drop(sequence uint64, kept map[uint64]bool) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.floor, x.kept = max(x.floor, sequence), kept
	for q := range x.tables {
		if x.gone(q) {
			x.drop(q)
		}
	}
	var failed error
	for q := range x.filed {
		if x.gone(q) {
			delete(x.filed, q)
			failed = errors.Join(failed, x.files.Remove(q))
		}
	}
	return failed
}

// gone reports whether a segment was dropped. The caller holds mu.
func (x *Index) gone(sequence uint64) bool { return sequence < x.floor && !x.kept[sequence] }

// Renew schedules a rebuild of a segment's file after packing has removed part of the segment.
func (x *Index) Renew(sequence uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.filed, sequence)
	x.drop(sequence)
	x.files.Forget(sequence)
	x.cfg.Feed.some.Notify()
}

// drop removes a segment's table. Searches that already hold it use its in-memory rows and scan the log for the rest.
// The caller holds mu.
func (x *Index) drop(sequence uint64) {
	if t := x.tables[sequence]; t != nil {
		delete(x.tables, sequence)
		if err := t.Close(); err != nil {
			x.cfg.Logger.Warn("cannot remove temporary key file; it is removed at the next start", "err", err)
		}
	}
}

// lost schedules a rebuild of a segment's corrupt file.
func (x *Index) lost(sequence uint64, cause error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.filed[sequence] {
		return
	}
	delete(x.filed, sequence)
	x.counters.lost.Inc()
	x.cfg.Logger.Warn("rebuilding key index file", "segment", sequence, "err", cause)
	x.files.Forget(sequence)
	x.cfg.Feed.some.Notify()
}

// Progress describes the indexing progress, for timeout errors.
func (x *Index) Progress() string {
	segments := x.cfg.Segments()
	x.mu.Lock()
	defer x.mu.Unlock()
	return fmt.Sprintf("%d of %d segments are indexed", len(x.filed), len(segments))
}

// keysOf returns the distinct hashes of a batch's keys. They are valid until the next call. The caller holds
// x.gathering.
func (x *Index) keysOf(b *Batch) []index.Key {
	x.batchKeys = x.batchKeys[:0]
	if b.Keyless {
		return nil
	}
	seed := index.NewKeySeed(x.cfg.UID, b.Queue.Topic)
	// An undecodable batch has no searchable records.
	_ = b.Batch.EachKey(message.Limits{}, func(key []byte, _ int) {
		x.batchKeys = append(x.batchKeys, seed.Hash(key))
	})
	slices.Sort(x.batchKeys)
	return slices.Compact(x.batchKeys)
}

// add adds one of a batch's keys to a table.
func (b *Batch) add(t *index.KeyTable, key index.Key) {
	t.Add(index.KeyRow{Key: key, At: uint64(b.At), Queue: uint32(b.Queue.Number)})
}

func segmentOf(g *raftlog.SegmentInfo) index.Segment {
	return index.Segment{Sequence: g.Sequence, First: uint64(g.First), Last: uint64(g.Last), Closed: g.Closed}
}
