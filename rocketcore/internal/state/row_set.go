package state

import (
	"iter"
	"math/bits"
)

// rowSet is a bitmap of a table's row IDs. The zero value is empty.
type rowSet []uint64

func (s rowSet) has(rowID uint32) bool {
	return int(rowID/64) < len(s) && s[rowID/64]&(1<<(rowID%64)) != 0
}

func (s *rowSet) add(rowID uint32) {
	s.grow(int(rowID/64) + 1)
	(*s)[rowID/64] |= 1 << (rowID % 64)
}

func (s rowSet) remove(rowID uint32) {
	if int(rowID/64) < len(s) {
		s[rowID/64] &^= 1 << (rowID % 64)
	}
}

func (s *rowSet) addAll(other rowSet) {
	s.grow(len(other))
	for i, word := range other {
		(*s)[i] |= word
	}
}

func (s *rowSet) grow(words int) {
	if words > len(*s) {
		*s = append(*s, make(rowSet, words-len(*s))...)
	}
}

// all yields the row IDs in order. The current one may be removed during the iteration.
func (s rowSet) all() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for i, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(uint32(i*64 + bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}
