package segment

import (
	"fmt"
	"sort"

	"github.com/duolog/duolog/internal/vfs"
)

// state is the in-memory state of the log. Recovery builds it; once the log runs, Log.mu guards it.
type state struct {
	segs []*segment // sorted by sequence; the last one is the tail
	live []*segment // closed segments that hold live entries, in ascending order
	tail tail

	base         run // the entry before the first retained one
	last         uint64
	lastTime     int64 // log time of the last entry
	hard         HardState
	hardAppended bool // hard was appended since the log was opened
	commit       uint64
	durable      uint64 // everything up to here is synced
	syncTo       uint64 // value of durable once the running sync completes
	floors       [2]uint64
}

// tail is the active segment, which receives appends.
type tail struct {
	seg     *segment
	file    vfs.File
	seed    uint32
	table   *table // not shared until the segment is closed
	synced  int64  // bytes known to be durable
	syncing int64  // a started sync covers the file up to here
}

// accepts reports whether entry i may be written to the tail. Its table cannot hold an entry below its first one, or a
// gap after its last.
func (t *tail) accepts(i uint64) bool {
	return i == t.table.first || i > t.table.first && i <= t.table.last()+1
}

// relist recomputes live and base after segments were added, removed or superseded.
func (st *state) relist() {
	st.live = st.live[:0:0]
	closed := st.segs[:len(st.segs)-1]
	for _, s := range closed {
		if !s.empty() {
			st.live = append(st.live, s)
		}
	}
	oldest := st.tail.seg
	if len(st.live) > 0 {
		oldest = st.live[0]
	}
	st.base = run{oldest.head.first - 1, oldest.head.termBefore}
}

// supersede marks the entries at and above i as superseded, just before i is added to the tail's table.
func (st *state) supersede(i uint64) {
	if n := len(st.live); n > 0 && st.live[n-1].last >= i {
		supersedeAll(st.live, i)
		st.relist()
	}
	st.durable, st.syncTo = min(st.durable, i-1), min(st.syncTo, i-1)
}

// check returns an error unless entry i is in the log.
func (st *state) check(i uint64) error {
	if i <= st.base.index {
		return fmt.Errorf("%w: index %d, first retained index is %d", ErrCompacted, i, st.base.index+1)
	}
	if i > st.last {
		return fmt.Errorf("%w: index %d, last index is %d", ErrUnavailable, i, st.last)
	}
	return nil
}

// find returns the segment that holds entry i, which must exist, and its table if it is the tail.
func (st *state) find(i uint64) (*segment, *table) {
	if st.tail.table.holds(i) {
		return st.tail.seg, st.tail.table
	}
	n := sort.Search(len(st.live), func(k int) bool { return st.live[k].head.first > i })
	return st.live[n-1], nil
}

// termOf returns the term of entry i, base.index <= i <= last, without reading a file. If that is impossible, it
// returns the segment whose table has the term.
func (st *state) termOf(i uint64) (uint64, *segment) {
	if i == st.base.index {
		return st.base.term, nil
	}
	if st.tail.table.holds(i) {
		return st.tail.table.term(i), nil
	}
	n := sort.Search(len(st.live), func(k int) bool { return st.live[k].head.first > i })
	s := st.live[n-1]
	if s.runs != nil {
		return termAt(s.runs, i), nil
	}
	after := st.tail.seg // terms never decrease: if both ends of a segment have the same term, all its entries do
	if n < len(st.live) {
		after = st.live[n]
	}
	if after.head.first == s.last+1 && (i == s.last || after.head.termBefore == s.head.termBefore) {
		return after.head.termBefore, nil
	}
	return 0, s
}
