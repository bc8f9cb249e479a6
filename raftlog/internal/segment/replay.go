package segment

import (
	"fmt"

	"github.com/duolog/duolog/internal/vfs"
)

// replay accumulates the state of the frames of one or more segments, in order. It is used for recovery, for rebuilding
// a table, and for verifying a copied file.
type replay struct {
	head  header // header of the current segment
	table *table

	last     uint64 // last entry of the log
	lastTime int64
	hard     HardState
	commit   uint64 // highest commit index in any frame
	synced   int64  // highest durable offset in any frame of the segment
	bootID   string
	clean    bool   // the last frame was the clean marker
	floor    uint64 // topType is the highest type of any entry after floor, including superseded ones
	topType  uint8
}

// begin starts the next segment. It returns a reason if that segment cannot follow the replayed ones.
func (r *replay) begin(h header) (reason string) {
	if r.table == nil {
		r.last, r.lastTime = h.first-1, h.prevTime
	}
	if h.first > r.last+1 {
		return fmt.Sprintf("the segment begins with entry %d, but the log before it ends with entry %d", h.first,
			r.last)
	}
	if t := r.table; t != nil && t.holds(h.first-1) && t.term(h.first-1) != h.termBefore {
		return fmt.Sprintf("the segment follows term %d, but entry %d has term %d", h.termBefore, h.first-1,
			t.term(h.first-1))
	}
	r.head, r.table = h, &table{first: h.first, end: headerBytes, link: h.crc}
	r.hard = h.hard
	r.bootID = h.bootID
	r.clean = false
	r.synced = headerBytes
	r.commit = max(r.commit, h.hard.Commit)
	return ""
}

// frame processes the frame at off. It returns a reason if the frame is invalid.
func (r *replay) frame(f *frame, payload []byte, off int64) (reason string) {
	r.clean = false
	switch f.typ {
	case typeHard:
		r.hard = decodeHard(payload)
	case typeBoot:
		r.bootID = decodeBoot(payload).id
	case typeClean:
		r.clean = true
	default:
		reason = r.entry(f, off)
		if reason != "" {
			return reason
		}
	}
	r.commit = max(r.commit, f.commit)
	r.synced = max(r.synced, int64(f.synced))
	if f.typ == typeHard {
		r.commit = max(r.commit, r.hard.Commit)
	}
	r.table.end, r.table.link = off+frameSpan(int(f.length)), f.crc
	return ""
}

func (r *replay) entry(f *frame, off int64) (reason string) {
	t, termBefore := r.table, r.head.termBefore
	if t.empty() && f.index != t.first {
		return fmt.Sprintf("first entry is %d, but the header specifies %d", f.index, t.first)
	}
	if f.index < t.first || f.index > t.last()+1 {
		return fmt.Sprintf("entry %d does not follow entry %d", f.index, t.last())
	}
	if f.index <= r.last && f.index <= r.commit {
		return fmt.Sprintf("entry %d overwrites a committed entry (commit index %d)", f.index, r.commit)
	}
	if f.index > t.first {
		termBefore = t.term(f.index - 1)
	}
	if f.term < termBefore {
		return fmt.Sprintf("entry %d has term %d, lower than the previous entry's", f.index, f.term)
	}
	t.put(f.index, f.term, uint32(off), f.length)
	r.last, r.lastTime = f.index, f.time
	if f.index > r.floor {
		r.topType = max(r.topType, f.typ)
	}
	return ""
}

// scanTo replays a whole segment that is known to end at offset end. Any error is corruption, because a segment is
// synced before the next one is created.
func (r *replay) scanTo(dir string, s *segment, file vfs.File, end int64) error {
	if reason := r.begin(s.head); reason != "" {
		return s.corrupt(dir, 0, s.head.first, reason)
	}
	scan := newScanner(file, end, &s.head)
	for scan.off < end {
		off := scan.off
		f, payload, bad, err := scan.next()
		if err != nil {
			return err
		}
		reason := string(bad)
		if reason == "" {
			reason = r.frame(&f, payload, off)
		}
		if reason != "" {
			return s.corrupt(dir, off, r.table.last()+1, reason)
		}
	}
	return nil
}

// scanClosed replays a segment and checks that its end matches the next segment's header.
func (r *replay) scanClosed(dir string, s *segment, file vfs.File, next header) error {
	if err := r.scanTo(dir, s, file, next.prevEnd); err != nil {
		return err
	}
	t := r.table
	if t.link != next.prevLink || t.last() != next.prevLast {
		return s.corrupt(dir, t.end, t.last()+1, fmt.Sprintf(
			"the segment ends with entry %d, but the next segment's header specifies %d", t.last(), next.prevLast))
	}
	return nil
}

// tail replays the last segment until its frames stop, and returns the reason why they stop.
func (r *replay) tail(dir string, s *segment, scan *scanner) (stopReason, error) {
	if reason := r.begin(s.head); reason != "" {
		return "", s.corrupt(dir, 0, s.head.first, reason)
	}
	for {
		off := scan.off
		f, payload, bad, err := scan.next()
		if err != nil || bad != "" {
			return bad, err
		}
		if reason := r.frame(&f, payload, off); reason != "" {
			return "", s.corrupt(dir, off, r.table.last()+1, reason)
		}
	}
}
