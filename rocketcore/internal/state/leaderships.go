package state

import "github.com/duolog/duolog/raftlog"

// Leadership is the first entry with commands in a term. Time is the entry's time as applied. Within a term the log
// time increases, but a new leader's clock may be behind its predecessor's, and apply then holds the time constant.
type Leadership struct {
	Term  raftlog.Term
	First uint64 // index of that entry
	Time  int64
}

// Leaderships lists, in order, the terms that have retained entries. The list is copy-on-write.
type Leaderships []Leadership

// begin records a new term if e is its first entry, and reports whether it is.
func (l *Leaderships) begin(e *raftlog.Entry) bool {
	n := len(*l)
	if n > 0 && (*l)[n-1].Term == e.Term {
		return false
	}
	*l = append((*l)[:n:n], Leadership{e.Term, uint64(e.Index), e.Time})
	return true
}

// At finds the leadership under which an entry was stored.
func (l Leaderships) At(index uint64) Leadership {
	for i := len(l) - 1; i >= 0; i-- {
		if l[i].First <= index {
			return l[i]
		}
	}
	return Leadership{}
}

// Correct sets the time of an entry read from the log to the time at which it was applied.
func (l Leaderships) Correct(e *raftlog.Entry) { e.Time = max(e.Time, l.At(uint64(e.Index)).Time) }

// Prune drops the leaderships that are needed only for entries below index.
func (l *Leaderships) Prune(index uint64) {
	n := 0
	for n+1 < len(*l) && (*l)[n+1].First <= index {
		n++
	}
	*l = (*l)[n:len(*l):len(*l)]
}
