package rocketcore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/keyindex"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// FindOptions limits a search by key.
type FindOptions struct {
	// Begin and End are the inclusive range of store times, in ms of log time. An End of 0 means unbounded.
	Begin, End int64
	// Max is the maximum number of records, at most 1024. The default is 64, RocketMQ's maxMsgsNumBatch.
	Max int
	// MaxBytes limits the total size of keys, values and headers, but one record is always allowed. The default is 16
	// MiB.
	MaxBytes int
}

const (
	defaultFindMax   = 64
	findMaxLimit     = 1024
	defaultFindBytes = 16 << 20
	// findBatches limits the batches that one search reads, so that false index hits cannot make it endless.
	findBatches = 4096
)

// Match is a record that was found.
type Match struct {
	// Batch describes the record's batch, without the batch's bytes.
	Batch  Found
	Offset message.Offset
	Record message.Record
}

// Position returns the record's position.
func (m *Match) Position() message.Position {
	return m.Batch.Position + message.Position(m.Record.OffsetDelta)
}

// FindByKey finds records of a topic by key, newest first. It matches the whole record key, its space-separated parts,
// the parts of the KEYS header, and the UNIQ_KEY header, so it finds records of both protocols. It covers every entry
// applied on this replica at the time of the call, and waits until their keys are indexed or ctx is done.
//
// Errors: ctx's error, ErrClosed, ErrFailed, and ErrCorrupt or ErrRemote if a candidate is unreadable.
func (x *Search) FindByKey(ctx context.Context, topic message.TopicID, key string, o FindOptions) ([]Match, error) {
	s := x.store
	return s.find(ctx, topic, key, false, o)
}

// FindByUniqueID is FindByKey restricted to the message IDs that RocketMQ clients assign (UNIQ_KEY).
func (x *Search) FindByUniqueID(ctx context.Context, topic message.TopicID, id string, o FindOptions) ([]Match, error) {
	s := x.store
	return s.find(ctx, topic, id, true, o)
}

func (s *Store) find(
	ctx context.Context, topic message.TopicID, key string, unique bool, o FindOptions,
) ([]Match, error) {
	if o.Max <= 0 {
		o.Max = defaultFindMax
	}
	o.Max = min(o.Max, findMaxLimit)
	if o.MaxBytes <= 0 {
		o.MaxBytes = defaultFindBytes
	}
	if o.End == math.MaxInt64 { // clients send this for "unbounded"
		o.End = 0
	}
	s.counters.finds.Inc()
	for {
		s.machine.mu.RLock()
		incarnation, applied := s.machine.incarnation, s.machine.state.Applied
		s.machine.mu.RUnlock()
		if err := s.keys.CatchUp(ctx, applied); err != nil {
			return nil, fmt.Errorf("the latest keys are not indexed yet, %s: %w", s.keys.Progress(), fromLog(err))
		}
		f := finder{
			store: s, ctx: ctx, topic: topic, key: key, unique: unique, options: o, applied: applied,
			views: map[int32]*view{},
		}
		err := f.all()
		if err == nil {
			err = f.findInFiles()
		}
		if err == nil {
			err = f.findInRemote()
		}
		s.machine.mu.RLock()
		same := incarnation == s.machine.incarnation
		s.machine.mu.RUnlock()
		if !same {
			continue // a snapshot replaced the log meanwhile
		}
		if err == nil && (!unique || len(f.found) == 0) {
			err = f.corruption
		}
		if err != nil {
			return nil, err
		}
		return f.found, nil
	}
}

// Applied returns the position after the last entry visible to searches and reads, and its log time in ms.
func (s *Store) Applied() (message.Position, int64) {
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	return message.NewPosition(s.machine.state.Applied+1, 0), s.machine.state.Time
}

// finder is the state of one search.
type finder struct {
	store   *Store
	ctx     context.Context
	topic   message.TopicID
	key     string
	unique  bool
	options FindOptions
	applied uint64

	views      map[int32]*view // nil: there is no such queue
	found      []Match
	bytes      int
	batches    int
	corruption error // first error of a skipped batch
}

// all searches the segments, newest first.
func (f *finder) all() error {
	s := f.store
	leaderships := s.machine.leaderships()
	for _, g := range slices.Backward(s.reader.Segments()) {
		if g.Last < g.First || uint64(g.First) > f.applied {
			continue
		}
		// The applied time, corrected for the first leader's clock, may be later than the time in the log.
		if last := max(g.LastTime, leaderships.At(uint64(g.Last)).Time); g.Closed && g.LastTime > 0 &&
			last < f.options.Begin {
			continue
		}
		if f.options.End > 0 && g.FirstTime > f.options.End {
			continue
		}
		more, err := f.segment(&g)
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// segment searches one segment.
func (f *finder) segment(g *raftlog.SegmentInfo) (more bool, err error) {
	before := f.applied + 1
	if f.options.End > 0 {
		first, ok, err := f.store.firstIndexAt(g.Sequence, f.options.End+1)
		if err != nil {
			return false, err
		}
		if ok {
			before = min(before, first)
		}
	}
	return f.store.keys.Find(f.ctx, g, &keyindex.Search{
		Topic: f.topic, Key: f.key, Below: message.NewPosition(before, 0), Broken: f.pass,
		Visit: func(queue int32, at message.Position) (bool, error) { return f.visit(g.Sequence, queue, at) },
	})
}

// visit checks a batch that may have the key. It returns false when a limit is reached.
func (f *finder) visit(sequence uint64, queue int32, p message.Position) (more bool, err error) {
	v, err := f.view(queue)
	if v == nil || err != nil {
		return err == nil, err
	}
	at, ok, err := f.store.entryAt(v, sequence, p)
	if err != nil || !ok || at.End() <= int64(v.logged) {
		return err == nil, err // not stored, or no longer in the log
	}
	f.batches++
	if f.batches > findBatches {
		return false, nil
	}
	f.store.counters.findReads.Inc()
	b, err := f.store.load(f.ctx, v, at)
	if err := f.ctx.Err(); err != nil {
		return false, err
	}
	if err == nil {
		return f.batch(v, &b)
	}
	if errors.Is(err, errLost) || f.store.machine.moved(v, message.Offset(at.Base)) {
		return true, nil
	}
	f.pass(err)
	return true, nil
}

// pass records the error of a skipped batch.
func (f *finder) pass(err error) {
	f.corruption = cmp.Or(f.corruption, err)
}

func (f *finder) view(number int32) (*view, error) {
	if v, ok := f.views[number]; ok {
		return v, nil
	}
	v, err := f.store.machine.view(message.Queue{Topic: f.topic, Number: number})
	switch {
	case errors.Is(err, ErrUnknownQueue):
		f.views[number] = nil
		return nil, nil
	case err != nil:
		return nil, err
	}
	f.views[number] = &v
	return &v, nil
}

// batch collects the matching records of a batch, newest first, up to the limits.
func (f *finder) batch(v *view, b *Found) (more bool, err error) {
	if b.Time < f.options.Begin {
		return false, nil // all others are older
	}
	if f.options.End > 0 && b.Time > f.options.End {
		return true, nil
	}
	if committed, err := f.store.committed(v, b); err != nil || !committed {
		return err == nil, err
	}
	var own []Match
	around := *b
	around.Batch, around.Attributes = nil, bytes.Clone(b.Attributes)
	err = f.store.Decoder().EachRecord(f.ctx, b, v.start, func(r *message.Record, lasting bool) bool {
		if !r.HasKey(f.key, f.unique) {
			return true
		}
		if len(own) == f.options.Max { // keep the newest
			own = append(own[:0], own[1:]...)
		}
		kept := *r
		if !lasting {
			kept = r.Clone()
		}
		own = append(own, Match{Batch: around, Offset: b.offset(r), Record: kept})
		return true
	})
	if err != nil && !errors.Is(err, ErrUndecodableBatch) {
		return false, err
	}
	for i := range slices.Backward(own) {
		f.bytes += recordBytes(&own[i].Record)
		if len(f.found) == f.options.Max || len(f.found) > 0 && f.bytes > f.options.MaxBytes {
			return false, nil
		}
		f.found = append(f.found, own[i])
	}
	return len(f.found) < f.options.Max, nil
}

func recordBytes(r *message.Record) int {
	n := len(r.Key) + len(r.Value)
	for i := range r.Headers {
		n += len(r.Headers[i].Key) + len(r.Headers[i].Value)
	}
	return n
}

// dropStaleKeys removes the key index files of a log that a snapshot has replaced: its segments had the same numbers,
// but may have held fewer batches. It must run before the index records the new log.
func (s *Store) dropStaleKeys() error {
	owner, err := s.machine.index.Owner()
	if err != nil || owner == "" || owner == s.reader.Files().Path("") {
		return err
	}
	return errors.Join(s.cfg.FS.RemoveAll(path.Join(s.cfg.Dir, "keys")), s.cfg.FS.SyncDir(s.cfg.Dir))
}

func (s *Store) openKeys() (err error) {
	s.keys, err = keyindex.Open(keyindex.Config{
		FS: s.cfg.FS, Dir: path.Join(s.cfg.Dir, "keys"), UID: s.cfg.UID,
		CacheBytes: s.options.KeyCacheBytes, Files: s.options.KeyFiles, TableBytes: s.options.KeyTableBytes,
		Feed: &s.machine.keys, Applied: s.machine.keysApplied, Segments: s.reader.Segments, Batches: s.eachBatch,
		DiskFull: func() bool { return s.options.Log.Space.State().Level >= diskspace.Full },
		Metrics:  s.cfg.Metrics, Logger: s.logger,
	})
	return err
}

// keysApplied reports the apply progress to the key index.
func (m *machine) keysApplied() keyindex.Applied {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return keyindex.Applied{Entry: m.state.Applied, Keyed: m.keyed, Restored: m.covered, Incarnation: m.incarnation}
}

// eachBatch visits, in order, the batches that a range of log entries adds to queues: appended batches and delivered
// hidden batches. Each batch is valid until visit returns.
func (s *Store) eachBatch(from, to uint64, visit func(*keyindex.Batch) error) error {
	leaderships := s.machine.leaderships()
	var found keyindex.Batch
	return s.reader.ScanTo(raftlog.Index(from), raftlog.Index(to), func(e *raftlog.Entry) error {
		leaderships.Correct(e)
		for b := range state.Batches(e) {
			found = keyindex.Batch{Entry: uint64(e.Index), At: b.At, Queue: b.Queue}
			switch {
			case b.Waits:
				continue
			case b.Delivers != nil:
				batch, err := s.hiddenBatch(b.Delivers)
				if _, corrupt := errors.AsType[*CorruptError](err); corrupt {
					return err // its keys are indexed after the repair
				}
				if errors.Is(err, ErrCorrupt) || index.IsGone(err) {
					continue // a batch whose bytes are missing has since been trimmed
				}
				if err != nil {
					return err
				}
				found.Batch = batch
			default:
				found.Batch, found.Keyless = b.Append.Batch, b.Append.Keyless
			}
			if err := visit(&found); err != nil {
				return err
			}
		}
		return nil
	})
}

// hiddenBatch reads the bytes of a batch that was hidden.
func (s *Store) hiddenBatch(t *state.HiddenBatch) (message.Batch, error) {
	p := batchLocation{Entry: index.Entry{Count: int(t.Count)}}
	if err := s.resolveHidden(&p, t.Key()); err != nil {
		return nil, err
	}
	buf := make([]byte, p.Size)
	at := raftlog.Location{Segment: p.sequence, Offset: p.Offset, Length: uint32(p.Size)}
	if err := s.reader.ReadAt(context.Background(), at, 0, buf); err != nil {
		return nil, err
	}
	cmd, err := state.ReadAppend(buf)
	if err != nil || state.Corruption(cmd.Batch, p.Count) != "" {
		return nil, s.corrupt(&p, "the batch does not match its checksum")
	}
	if cmd.Lost {
		return message.Blank(message.BatchHeaderBytes, 0, 0), nil
	}
	return cmd.Batch, nil
}
