package read

import (
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// The queries of retention never wait for the object store: they decide from the replicated state and local files.

// KeptBySize returns the first offset that size-based retention keeps: leading batches are deleted as long as the
// remainder is at least limit bytes.
func (rd *Reader) KeptBySize(v *View, limit int64) (to message.Offset, err error) {
	to = v.Start
	for _, t := range rd.tiersFrom(v, v.Start) {
		var ok bool
		if to, ok, err = t.keptBySize(v, limit, to); err != nil || ok {
			break
		}
	}
	return to, err
}

// AgeLimit describes time-based retention of a queue at one moment. All times are in ms.
type AgeLimit struct {
	// Cutoff is the log time before which records expire.
	Cutoff int64
	// SegmentBytes and SegmentSpan bound the segments in which backdated records expire.
	SegmentBytes, SegmentSpan int64
}

// AgeRound answers the queries of one round of time-based retention. It is not safe for concurrent use.
type AgeRound struct {
	rd    *Reader
	since map[int64]logLocation // cache of storedSince, by time
}

// NewAgeRound begins a round of time-based retention.
func (rd *Reader) NewAgeRound() *AgeRound {
	return &AgeRound{rd: rd, since: map[int64]logLocation{}}
}

// ageQuery is the state of one call of AgeRound.Kept.
type ageQuery struct {
	AgeLimit
	round  *AgeRound
	expiry int64 // set by the tier that knows when the next record expires
}

// Kept returns the first offset that time-based retention keeps. expiry, unless it is 0, is the queue's new
// View.Expiry, which lets later rounds skip the queue.
func (r *AgeRound) Kept(v *View, limit AgeLimit) (to message.Offset, expiry int64, err error) {
	if v.Expiry >= limit.Cutoff {
		return v.Start, 0, nil
	}
	q := ageQuery{AgeLimit: limit, round: r}
	for _, t := range r.rd.tiersFrom(v, v.Start) {
		var ok bool
		if to, ok, err = t.keptByAge(v, &q); err != nil || ok {
			break
		}
	}
	return to, q.expiry, err
}

// sinceTime finds the first log entry stored at or after a time. It caches the result, because many queues share a
// cutoff.
func (r *AgeRound) sinceTime(ms int64) (logLocation, error) {
	if at, known := r.since[ms]; known {
		return at, nil
	}
	at, _, err := r.rd.storedSince(ms)
	if err == nil {
		r.since[ms] = at
	}
	return at, err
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
