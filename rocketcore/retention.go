package rocketcore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// RetentionPolicy determines how long a queue retains its records. The zero value retains everything.
type RetentionPolicy struct {
	// MaxAge deletes leading records that are older (retention.ms); 0 or less means unlimited. Age is measured from the
	// append, in log time, because client timestamps are arbitrary. Only Kafka producers can backdate records. As in
	// Kafka, backdated records expire a segment at a time, by the segment's highest timestamp.
	MaxAge time.Duration
	// SegmentBytes and SegmentAge are the maximum size and time span of such a segment (segment.bytes, segment.ms). If
	// they are unset, each batch is a segment.
	SegmentBytes int64
	SegmentAge   time.Duration
	// MaxBytes deletes leading batches as long as the remainder is at least this large (retention.bytes); 0 or less
	// means unlimited.
	MaxBytes int64
	// KeepNothing deletes all records (retention.bytes=0).
	KeepNothing bool
	// Compact retains the newest record of each key (cleanup.policy=compact). If nil, the queue is not compacted. The
	// limits above are set together with it only for the policy "compact,delete".
	Compact *CompactionPolicy
	// Tier moves records to the object store. The limits above apply to both tiers together.
	Tier TierPolicy
}

// CompactionPolicy determines when a queue is compacted and how long its tombstones are retained. All times are log
// time.
type CompactionPolicy struct {
	// MinLag is the minimum age at which a record is compacted (min.compaction.lag.ms).
	MinLag time.Duration
	// MaxLag forces compaction, regardless of the dirty ratio, when an uncompacted record exceeds this age
	// (max.compaction.lag.ms); 0 or less means unlimited.
	MaxLag time.Duration
	// DeleteRetention is how long a tombstone is retained after its first compaction, so that a consumer reading from
	// the start sees the deletion (delete.retention.ms).
	DeleteRetention time.Duration
	// MinDirtyRatio is the fraction of uncompacted bytes, from 0 to 1, above which a queue is compacted
	// (min.cleanable.dirty.ratio).
	MinDirtyRatio float64
}

// trimsPerCommand limits the number of queues in one trim command.
const trimsPerCommand = 1024

// retention advances the start offsets of queues according to their policies.
type retention struct {
	machine *machine
	log     *commitLog
	reads   *Store
	policy  func(message.Queue) RetentionPolicy // Config.Retention; may be nil
	// discardRemote drops the uploaded records of queues that are no longer tiered.
	discardRemote func(context.Context) error
	trimmed       metrics.Counter

	wake notify.Signal // makes housekeepingLoop start a round
	mu   sync.Mutex    // held during a round
}

// trimExpired, on the leader, advances the start offsets of queues.
func (rt *retention) trimExpired(ctx context.Context) error {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if rt.policy == nil || !rt.log.raft.IsLeader() {
		return nil
	}
	return errors.Join(rt.retainQueues(ctx), rt.discardRemote(ctx))
}

// keeps returns a queue's local retention time and size. 0 means unlimited.
func (rt *retention) keeps(q message.Queue) (age time.Duration, bytes int64) {
	if rt.policy == nil {
		return 0, 0
	}
	p := rt.policy(q)
	if p.Tier.Mode == TierOn {
		return cmp.Or(p.Tier.LocalAge, p.MaxAge), cmp.Or(p.Tier.LocalBytes, p.MaxBytes)
	}
	return p.MaxAge, p.MaxBytes
}

// round is one retention pass over all queues.
type round struct {
	retention *retention
	now       int64                 // log time, as for appends: the leader's own clock may be wrong
	since     map[int64]logLocation // cache of storedSince, by time
}

// retainQueues proposes the trims that are due.
func (rt *retention) retainQueues(ctx context.Context) error {
	r := round{retention: rt, now: rt.log.raft.LogTime(), since: map[int64]logLocation{}}
	var trims []state.NewStart
	for keys := range slices.Chunk(rt.machine.queueKeys(), trimsPerCommand) {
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
			if err := rt.proposeTrims(ctx, trims); err != nil {
				return err
			}
			trims = trims[:0]
		}
	}
	return rt.proposeTrims(ctx, trims)
}

func (rt *retention) proposeTrims(ctx context.Context, trims []state.NewStart) error {
	if len(trims) == 0 {
		return nil
	}
	if _, err := runFor[state.Trimmed](ctx, rt.log, &state.Trim{Starts: trims}); err != nil {
		return fmt.Errorf("retention of %d queues: %w", len(trims), err)
	}
	rt.trimmed.Add(float64(len(trims)))
	return nil
}

// due computes a queue's new start offset. For most queues, it costs two comparisons.
func (r *round) due(k message.Queue) (t state.NewStart, ok bool, err error) {
	policy := r.retention.policy(k)
	if policy.MaxAge <= 0 && policy.MaxBytes <= 0 && !policy.KeepNothing {
		return state.NewStart{}, false, nil
	}
	err = r.retention.reads.withView(k, func(v *view) (err error) {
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
		bySize, err := r.retention.reads.keptBySize(v, policy.MaxBytes)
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
	before, err := r.retention.reads.bytesBefore(context.Background(), v, to)
	return state.NewStart{Queue: v.key, Start: to, Bytes: before}, err == nil, err
}

// keptByAge returns the first offset that time-based retention keeps.
func (r *round) keptByAge(v *view, policy RetentionPolicy) (message.Offset, error) {
	cutoff := r.now - policy.MaxAge.Milliseconds()
	if v.expiry >= cutoff {
		return v.start, nil
	}
	if kept := v.remoteSince(cutoff); kept != nil { // a range expires as a whole, by append time
		return max(kept.From, v.start), nil
	}
	v = v.local()
	if to, ok, err := r.retention.reads.keptMirrored(v, cutoff); err != nil || ok {
		return to, err
	}
	if b, ok, err := r.retention.reads.storedInFiles(context.Background(), v, cutoff); err != nil {
		return v.start, err
	} else if ok { // compacted batches expire only by append time
		if message.Offset(b.Base) <= v.start {
			r.retention.machine.hint(v, b.Time)
		}
		return max(message.Offset(b.Base), v.start), nil
	}
	since, err := r.sinceTime(cutoff)
	if err != nil {
		return v.start, err
	}
	from, ok, err := r.retention.reads.offsetAtIndex(v, since.segment, since.index)
	if err != nil || !ok {
		return from, err
	}
	p, ok, err := r.retention.reads.firstEntry(v, from, nil, func(*index.Entry) bool { return true })
	if err != nil || !ok {
		return from, err
	}
	appended, _, ok, err := p.leaf.TimeOf(p.Index)
	if err != nil || !ok {
		return from, fmt.Errorf("log time of entry %d: %w", p.Index, orCorrupt(err))
	}
	g := datedSegment{
		maxBytes: policy.SegmentBytes, maxSpan: policy.SegmentAge.Milliseconds(), cutoff: cutoff, appended: appended,
		begin: from,
	}
	if from == v.start { // otherwise the trim invalidates the hint
		g.lookahead = hintLookahead
	}
	_, _, err = r.retention.reads.firstEntry(v, from, nil, func(e *index.Entry) bool { return !g.take(e) })
	if err != nil || g.gone() {
		return v.end, err
	}
	r.retention.machine.hint(v, g.time)
	return g.begin, nil
}

// hintLookahead is the number of further batches scanned once a segment is known to be retained, to find out for how
// long.
const hintLookahead = 1024

// datedSegment is the scanned part of a virtual segment: a range of a queue that expires together by its record
// timestamps.
type datedSegment struct {
	maxBytes, maxSpan int64
	cutoff            int64
	appended          int64 // append time of the first scanned batch; no other is earlier
	begin             message.Offset
	first             int64 // time of the first batch
	bytes             int64
	time              int64 // highest timestamp of its batches
	lookahead         int
}

// gone reports whether the whole segment has expired.
func (g *datedSegment) gone() bool { return g.time < g.cutoff }

// take adds the next batch, which may begin a new segment if the previous one has expired. It returns false when the
// scan can stop.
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
		g.begin = message.Offset(e.Base)
		g.bytes = 0
		g.time = 0
	}
	if g.bytes == 0 {
		g.first = time
	}
	g.bytes += int64(e.Size)
	g.time = max(g.time, time)
	if !g.gone() {
		g.lookahead--
	}
	return g.time < g.appended && g.lookahead >= 0 // a segment that reaches appended expires by append time
}

// sinceTime finds the first log entry stored at or after a time. It caches the result, because many queues share a
// cutoff.
func (r *round) sinceTime(ms int64) (logLocation, error) {
	if at, known := r.since[ms]; known {
		return at, nil
	}
	at, _, err := r.retention.reads.storedSince(ms)
	if err == nil {
		r.since[ms] = at
	}
	return at, err
}

// hint records that no record of a queue expires until the cutoff passes this time, so that later rounds can skip the
// queue.
func (m *machine) hint(v *view, time int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if q := m.state.Queues.Get(v.key); q != nil && q.ID == v.id {
		q.Expiry = time
	}
}

// keptBySize returns the first offset that size-based retention keeps: leading batches are deleted as long as the
// remainder is at least limit bytes. Compacted data is deleted a file at a time, like Kafka's segments, because the
// retained size of a partial file is unknown.
func (s *Store) keptBySize(v *view, limit int64) (message.Offset, error) {
	if to, ok := v.remoteKeptBySize(limit); ok {
		return to, nil
	}
	v = v.local()
	to, err := v.start, error(nil)
	if v.logged > v.start {
		if v.compacted.Before == 0 {
			return to, nil // the size is not known yet
		}
		rest := v.total - v.compacted.Before
		parts := v.files.Parts(v.id)
		for _, p := range parts {
			rest += p.Bytes
		}
		for _, p := range parts {
			rest -= p.Bytes
			if rest < limit {
				return to, nil
			}
			to = min(message.Offset(p.To), v.logged)
		}
	}
	excess := v.total - limit // counted over all bytes ever appended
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
