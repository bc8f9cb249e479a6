// Package keyindex says which batches of a shard's log have which keys. It follows the log behind apply, which knows nothing of keys:
// they stand inside batches, and to look for them there takes longer than to store the batch.
//
// The segment that is written has a table, in memory and in a temporary file. When it is closed and gathered, the table becomes a file, and is
// forgotten. All of it is derived: what is missing is gathered again, and what there is no room for is read from the log by those who ask.
//
//	keys, err := keyindex.Open(cfg)
//	go keys.Follow(ctx)
//	err = keys.CatchUp(ctx, applied)                 // before a search that has to see all that is applied
//	more, err := keys.Find(ctx, segment, &search)    // for each segment, the newest first
//
// The files are those of package index. A batch that is found seems to have the key: who reads it knows.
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

// Config says of which log to keep the keys. All fields but DiskFull and Metrics are needed.
type Config struct {
	FS  vfs.FS
	Dir string // made if it is missing; nothing else may be in it
	UID raftlog.UID
	// CacheBytes bounds the blocks of files in memory, Files the open files, TableBytes the keys in memory that have no file yet.
	CacheBytes int64
	Files      int
	TableBytes int64

	Feed     *Feed
	Applied  func() Applied
	Segments func() []raftlog.SegmentInfo
	// Batches visits the batches that some entries of the log bring to their queues, in order.
	Batches func(from, to uint64, visit func(*Batch) error) error
	// DiskFull defers new files, so that they do not use up the space that checkpoints and compaction need. Searches
	// use the tables in memory, or the log, meanwhile.
	DiskFull func() bool

	Metrics *metrics.Registry
	Logger  *slog.Logger
}

// Applied says how far the log is applied.
type Applied struct {
	Entry       uint64 // the last one
	Keyed       uint64 // no entry above it brought a queue records with keys
	Restored    uint64 // entries above it were applied since the state was restored
	Incarnation uint64 // counts how often that was
}

// Batch is a batch as the log has it, stored or not: who looks one up learns that from the queue's index.
type Batch struct {
	Entry   uint64
	At      message.Position // of the first record, where its queue has it
	Queue   message.Queue
	Batch   message.Batch
	Keyless bool // no record has a key
}

// Index is the index of one log's keys. Its methods may be called from any goroutine.
type Index struct {
	cfg      Config
	files    *index.KeyFiles
	counters counters

	gathering sync.Mutex // held by who gathers a part; comes before mu
	batchKeys []index.Key

	mu          sync.Mutex        // guards what follows, for moments
	filed       map[uint64]bool   // segments that have a file
	tables      map[uint64]*table // of segments that have none
	floor       uint64            // segments below it are gone
	kept        map[uint64]bool   // but these
	incarnation uint64            // to which all this belongs
	retryAt     time.Time         // when a file that could not be written is tried again
	delay       time.Duration
}

// table is a segment's keys as far as they were gathered.
type table struct {
	*index.KeyTable
	until uint64 // the last entry of the log that was looked at
	full  bool   // there was no room for more
	// broken says that the log is corrupt there. Until it is repaired there is no file, and a search goes without what
	// is missing. The log is read again from retryAt on.
	broken  error
	retryAt time.Time
}

// Open opens the index. It lists the directory, and reads no file.
func Open(cfg Config) (*Index, error) {
	x := &Index{cfg: cfg, counters: newCounters(cfg.Metrics), tables: map[uint64]*table{}}
	files, err := index.OpenKeyFiles(index.Config{
		FS: cfg.FS, Dir: cfg.Dir, UID: cfg.UID, CacheBytes: cfg.CacheBytes, Files: cfg.Files, RecordKeys: message.MaxKeys,
	}, index.KeyReads{Filter: x.counters.filterReads.Inc, Row: x.counters.rowReads.Inc})
	if err != nil {
		return nil, err
	}
	x.files = files
	return x, x.reset(true)
}

// Close closes the files. Follow has returned.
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

// reset begins with what the disk has. A file counts only if no entry of its segment was applied since the state was restored: after a
// power loss a log may have gone on differently. After a snapshot none counts, because the segments are another replica's.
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
	x.filed, x.incarnation, x.floor, x.kept = filed, applied.Incarnation, 0, nil
	if len(segments) > 0 {
		x.floor = segments[0].Sequence
	}
	return nil
}

// Drop forgets the segments below sequence, but those that are kept.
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

// gone says that a segment was dropped. The caller holds mu.
func (x *Index) gone(sequence uint64) bool { return sequence < x.floor && !x.kept[sequence] }

// Renew has a segment's file made again, because the log has less of the segment than before.
func (x *Index) Renew(sequence uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.filed, sequence)
	x.drop(sequence)
	x.files.Forget(sequence)
	x.cfg.Feed.some.Notify()
}

// drop forgets a segment's table. Who has it already finds what is in memory, and reads the log for the rest. The caller holds mu.
func (x *Index) drop(sequence uint64) {
	if t := x.tables[sequence]; t != nil {
		delete(x.tables, sequence)
		if err := t.Close(); err != nil {
			x.cfg.Logger.Warn("a temporary file of keys can't be removed; the next start does it", "err", err)
		}
	}
}

// lost has a segment's file made again, because it turned out to be damaged.
func (x *Index) lost(sequence uint64, cause error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.filed[sequence] {
		return
	}
	delete(x.filed, sequence)
	x.counters.lost.Inc()
	x.cfg.Logger.Warn("a file of keys is made again", "segment", sequence, "because", cause)
	x.files.Forget(sequence)
	x.cfg.Feed.some.Notify()
}

// Progress says how far the gathering is, for who can't wait for it.
func (x *Index) Progress() string {
	segments := x.cfg.Segments()
	x.mu.Lock()
	defer x.mu.Unlock()
	return fmt.Sprintf("%d of %d segments are done", len(x.filed), len(segments))
}

// keysOf returns the hashes of a batch's keys, each once. They are valid until the next call; the caller gathers.
func (x *Index) keysOf(b *Batch) []index.Key {
	x.batchKeys = x.batchKeys[:0]
	if b.Keyless {
		return nil
	}
	seed := index.NewKeySeed(x.cfg.UID, b.Queue.Topic)
	// A batch that nobody can decode has no records to be found.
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
