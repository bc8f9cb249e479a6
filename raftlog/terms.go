package raftlog

import (
	"cmp"
	"sort"
)

// TermStart is the first retained entry of a term.
type TermStart struct {
	Term  Term
	First Index
}

// Terms lists the terms of the applied entries that are in segments, oldest first.
func (l *Log) Terms() ([]TermStart, error) {
	seg := l.seg()
	last := uint64(l.Applied())
	var terms []TermStart
	for first := seg.First(); first <= last; {
		term, err := seg.Term(first)
		terms = append(terms, TermStart{Term(term), Index(first)})
		first += uint64(sort.Search(int(last-first+1), func(i int) bool {
			other, failed := seg.Term(first + uint64(i))
			err = cmp.Or(err, failed)
			return other > term
		}))
		if err != nil {
			return nil, err
		}
	}
	return terms, nil
}
