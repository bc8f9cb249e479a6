package state

import (
	"iter"
	"math/bits"
)

// rowSet is a bitmap of a table's row IDs. The zero value is empty.
type placeSet []uint64

func (s placeSet) has(place uint32) bool {
	return int(place/64) < len(s) && s[place/64]&(1<<(place%64)) != 0
}

func (s *placeSet) add(place uint32) {
	s.grow(int(place/64) + 1)
	(*s)[place/64] |= 1 << (place % 64)
}

func (s placeSet) remove(place uint32) {
	if int(place/64) < len(s) {
		s[place/64] &^= 1 << (place % 64)
	}
}

func (s *placeSet) addAll(other placeSet) {
	s.grow(len(other))
	for i, word := range other {
		(*s)[i] |= word
	}
}

func (s *placeSet) grow(words int) {
	if words > len(*s) {
		*s = append(*s, make(placeSet, words-len(*s))...)
	}
}

// all yields the row IDs in order. The current one may be removed during the iteration.
func (s placeSet) all() iter.Seq[uint32] {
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
