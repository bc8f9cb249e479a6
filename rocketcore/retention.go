package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// RetentionPolicy says for how long a queue keeps its records. The zero value keeps everything.
type RetentionPolicy struct {
	// MaxAge drops leading records that are older; 0 or less: no bound (retention.ms). A record counts from its append, by the log's
	// time: what clients say of its time may be anything. Only Kafka's producers can make records older than that, and then those
	// of one segment go together, by the greatest time among them, as in Kafka.
	MaxAge time.Duration
	// SegmentBytes and SegmentAge say how much of a queue, and how much time between its records, is one segment then (segment.bytes,
	// segment.ms). Without them each batch is.
	SegmentBytes int64
	SegmentAge   time.Duration
	// MaxBytes drops leading batches while the rest is at least so large; 0 or less: no bound (retention.bytes).
	MaxBytes int64
	// KeepNothing drops all records: a bound of no bytes (retention.bytes=0).
	KeepNothing bool
	// Compact keeps the newest record of each key (cleanup.policy=compact). Nil: the queue is not compacted. The bounds above are set
	// beside it only if old records are to go as well (compact,delete).
	Compact *CompactionPolicy
}

// CompactionPolicy says when a queue is compacted, and how long its tombstones stay. All times are the log's.
type CompactionPolicy struct {
	// MinLag keeps what is younger as it was written; 0: no bound (min.compaction.lag.ms).
	MinLag time.Duration
	// MaxLag has a queue compacted when a record that never was is older, however little there is to gain; 0 or less: no bound
	// (max.compaction.lag.ms).
	MaxLag time.Duration
	// DeleteRetention is how long a tombstone stays after it was compacted first, so that whoever reads the queue from its start
	// hears of the deletion (delete.retention.ms).
	DeleteRetention time.Duration
	// MinDirtyRatio is the part of a queue's bytes, from 0 to 1, that must never have been compacted for a round to be worth it
	// (min.cleanable.dirty.ratio).
	MinDirtyRatio float64
}

// trimsPerCommand keeps a round of retention over many queues from being one large command.
const trimsPerCommand = 1024

// Retain runs one round of retention now: a leader moves the starts of queues as their policies ask, and every replica gives
// back segments in which nothing, or hardly anything, is kept. It runs by itself every Options.RetentionInterval.
func (s *Store) Retain(ctx context.Context) error {
	return errors.Join(s.trimExpired(ctx), s.reclaimer.Free(), s.reclaimer.Pack(ctx))
}

// trimExpired has a leader move the starts of queues.
func (s *Store) trimExpired(ctx context.Context) error {
	s.retaining.Lock()
	defer s.retaining.Unlock()
	if s.cfg.Retention == nil || !s.log.IsLeader() {
		return nil
	}
	return s.retainQueues(ctx)
}

// keeps says how long a queue keeps its records, and how many bytes; 0: there is no bound.
func (s *Store) keeps(q message.Queue) (age time.Duration, bytes int64) {
	if s.cfg.Retention == nil {
		return 0, 0
	}
	p := s.cfg.Retention(q)
	return p.MaxAge, p.MaxBytes
}

// round is one look at all queues.
type round struct {
	store *Store
	now   int64              // by the log's time, as that of appends: a leader's own clock may be wrong
	since map[int64]logPlace // what the log got from a time on
}

// retainQueues proposes the trims that are due.
func (s *Store) retainQueues(ctx context.Context) error {
	r := round{store: s, now: s.log.LogTime(), since: map[int64]logPlace{}}
	var trims []state.NewStart
	for keys := range slices.Chunk(s.machine.queueKeys(), trimsPerCommand) {
		for _, k := range keys {
			t, ok, err := r.due(k)
			if err != nil {
				return fmt.Errorf("retention of queue %s: %w", k, err)
			}
			if ok {
				trims = append(trims, t)
			}
		}
		if len(trims) >= trimsPerCommand {
			if err := s.proposeTrims(ctx, trims); err != nil {
				return err
			}
			trims = trims[:0]
		}
	}
	return s.proposeTrims(ctx, trims)
}

func (s *Store) proposeTrims(ctx context.Context, trims []state.NewStart) error {
	if len(trims) == 0 {
		return nil
	}
	if _, err := s.trimAll(ctx, trims); err != nil {
		return fmt.Errorf("retention of %d queues: %w", len(trims), err)
	}
	s.counters.retained.Add(float64(len(trims)))
	return nil
}

// due works out where a queue has to begin. Most queues cost two comparisons.
func (r *round) due(k message.Queue) (t state.NewStart, ok bool, err error) {
	policy := r.store.cfg.Retention(k)
	if policy.MaxAge <= 0 && policy.MaxBytes <= 0 && !policy.KeepNothing {
		return state.NewStart{}, false, nil
	}
	err = r.store.withView(k, func(v *view) (err error) {
		t, ok, err = r.dueBy(v, policy)
		return err
	})
	if errors.Is(err, ErrUnknownQueue) || errors.Is(err, ErrClosed) {
		return state.NewStart{}, false, nil
	}
	return t, ok, err
}

func (r *round) dueBy(v *view, policy RetentionPolicy) (state.NewStart, bool, error) {
	if v.start == v.end {
		return state.NewStart{}, false, nil
	}
	to, err := v.start, error(nil)
	if policy.MaxAge > 0 {
		if to, err = r.keptByAge(v, policy); err != nil {
			return state.NewStart{}, false, err
		}
	}
	if policy.MaxBytes > 0 && v.kept > policy.MaxBytes {
		bySize, err := r.store.keptBySize(v, policy.MaxBytes)
		if err != nil {
			return state.NewStart{}, false, err
		}
		to = max(to, bySize)
	}
	if policy.KeepNothing {
		to = v.end
	}
	if to <= v.start {
		return state.NewStart{}, false, nil
	}
	before, err := r.store.bytesBefore(v, to)
	return state.NewStart{Queue: v.key, Start: to, Bytes: before}, err == nil, err
}

// keptByAge is the offset of the first record that is to be kept.
func (r *round) keptByAge(v *view, policy RetentionPolicy) (message.Offset, error) {
	cutoff := r.now - policy.MaxAge.Milliseconds()
	if v.expiry >= cutoff {
		return v.start, nil
	}
	if b, ok, err := r.store.storedInFiles(v, cutoff); err != nil {
		return v.start, err
	} else if ok { // what was compacted goes by its append alone
		if message.Offset(b.Base) <= v.start {
			r.store.machine.hint(v, b.Time)
		}
		return max(message.Offset(b.Base), v.start), nil
	}
	since, err := r.sinceTime(cutoff)
	if err != nil {
		return v.start, err
	}
	from, ok, err := r.store.offsetAtIndex(v, since.segment, since.index)
	if err != nil || !ok {
		return from, err
	}
	p, ok, err := r.store.firstEntry(v, from, nil, func(*index.Entry) bool { return true })
	if err != nil || !ok {
		return from, err
	}
	appended, _, ok, err := p.leaf.TimeOf(p.Index)
	if err != nil || !ok {
		return from, fmt.Errorf("log time of entry %d: %w", p.Index, orCorrupt(err))
	}
	g := datedSegment{
		maxBytes: policy.SegmentBytes, maxSpan: policy.SegmentAge.Milliseconds(), cutoff: cutoff, appended: appended, begin: from,
	}
	if from == v.start { // else the trim makes the hint void
		g.looks = hintLooks
	}
	_, _, err = r.store.firstEntry(v, from, nil, func(e *index.Entry) bool { return !g.take(e) })
	if err != nil || g.gone() {
		return v.end, err
	}
	r.store.machine.hint(v, g.time)
	return g.begin, nil
}

// hintLooks is how many more batches are looked at when it is clear that a segment is kept, to know for how long.
const hintLooks = 1024

// datedSegment is what of a queue goes at once when its records' own times are old, as far as it was looked at.
type datedSegment struct {
	maxBytes, maxSpan int64
	cutoff            int64
	appended          int64 // when the first batch that is looked at was stored; the others were not before
	begin             message.Offset
	first             int64 // time of the first batch
	bytes             int64
	time              int64 // from which all of it counts: the greatest of its batches'
	looks             int
}

// gone says that nothing of the segment is kept.
func (g *datedSegment) gone() bool { return g.time < g.cutoff }

// take adds the next batch, which may begin a new segment if the one before is gone. It returns false when there is no need to
// look on.
func (g *datedSegment) take(e *index.Entry) bool {
	time := g.appended
	if e.Dated {
		time = min(time, e.MaxTime)
	}
	full := g.bytes+int64(e.Size) > g.maxBytes || time-g.first > g.maxSpan
	if g.bytes > 0 && full {
		if !g.gone() {
			return false
		}
		g.begin, g.bytes, g.time = message.Offset(e.Base), 0, 0
	}
	if g.bytes == 0 {
		g.first = time
	}
	g.bytes += int64(e.Size)
	g.time = max(g.time, time)
	if !g.gone() {
		g.looks--
	}
	return g.time < g.appended && g.looks >= 0 // what has reached appended is kept until its first record goes by its append
}

// sinceTime is what the log got from a time on. Many queues ask for the same.
func (r *round) sinceTime(ms int64) (logPlace, error) {
	if at, known := r.since[ms]; known {
		return at, nil
	}
	at, _, err := r.store.storedSince(ms)
	if err == nil {
		r.since[ms] = at
	}
	return at, err
}

// hint notes that nothing of a queue goes by its age until the cutoff has passed this time, so that the next rounds need not look.
func (m *machine) hint(v *view, time int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if q := m.state.Queues.Get(v.key); q != nil && q.ID == v.id {
		q.Expiry = time
	}
}

// keptBySize is the first offset of what is kept when leading batches go as long as the rest is at least so large. What was compacted goes file
// by file, as segments do in Kafka: of the batches in one that are kept, nobody knows the size.
func (s *Store) keptBySize(v *view, most int64) (message.Offset, error) {
	to, err := v.start, error(nil)
	if v.logged > v.start {
		if v.compacted.Before == 0 {
			return to, nil // it is not known yet
		}
		rest := v.total - v.compacted.Before
		parts := v.files.Parts(v.id)
		for _, p := range parts {
			rest += p.Bytes
		}
		for _, p := range parts {
			if rest -= p.Bytes; rest < most {
				return to, nil
			}
			to = min(message.Offset(p.To), v.logged)
		}
	}
	excess := v.total - most // of all bytes that the queue ever had
	err = s.machine.index.Visit(v.id, int64(v.logged), func(r index.Run) bool { return r.Before+r.Bytes > excess },
		func(l index.Leaf, r index.Run) (bool, error) {
			sum := r.Before
			err := l.EachEntry(r, 0, func(e *index.Entry) bool {
				to = message.Offset(e.Base)
				sum += int64(e.Size)
				return sum <= excess
			})
			return false, err
		})
	return min(to, v.end), err
}

// Dropped is about how many bytes the log's closed files hold that retention, or a deletion, has given up. They lie beside records that
// are kept, and go with those.
func (s *Store) Dropped() int64 {
	var closed int64
	for _, g := range s.reader.Segments() {
		if g.Closed {
			closed += g.Bytes
		}
	}
	s.machine.mu.RLock()
	defer s.machine.mu.RUnlock()
	for _, q := range s.machine.state.Queues.All() {
		closed -= q.Bytes - max(q.Trimmed, q.Compacted.Before)
	}
	return max(closed, 0)
}
