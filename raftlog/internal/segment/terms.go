package segment

import (
	"cmp"
	"sort"
)

// EachTerm calls visit with each term of the entries up to last and its first retained entry, oldest first.
func (l *Log) EachTerm(last uint64, visit func(term, first uint64)) error {
	for first := l.First(); first <= last; {
		term, err := l.Term(first)
		length := sort.Search(int(last-first+1), func(i int) bool {
			other, failed := l.Term(first + uint64(i))
			err = cmp.Or(err, failed)
			return other > term
		})
		if err != nil {
			return err
		}
		visit(term, first)
		first += uint64(length)
	}
	return nil
}
