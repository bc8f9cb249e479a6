package remoting

import "math/bits"

// A word is eight bytes of a string that are scanned at once. Most header strings are short and vary in length, so a
// byte loop would incur a branch misprediction at the end of each.
type word uint64

// marks has the high bit set in the first byte of a word that matches a condition, and in no earlier byte. It is 0 if
// no byte matches.
type marks uint64

const (
	wordBytes = 8
	lowBits   = 0x0101010101010101
	highBits  = 0x8080808080808080
)

// wordAt loads the word at s[i:], which must have at least wordBytes bytes.
func wordAt(s string, i int) word {
	s = s[i : i+wordBytes]
	return word(s[0]) | word(s[1])<<8 | word(s[2])<<16 | word(s[3])<<24 | word(s[4])<<32 | word(s[5])<<40 | word(s[6])<<48 | word(s[7])<<56
}

// below marks the first byte less than limit, which must be at most 128.
func (w word) below(limit byte) marks { return marks((w - lowBits*word(limit)) &^ w & highBits) }

func (w word) equal(c byte) marks { return (w ^ lowBits*word(c)).below(1) }

func (w word) beyondASCII() marks { return marks(w & highBits) }

// first returns the index of the first marked byte.
func (m marks) first() int { return bits.TrailingZeros64(uint64(m)) / 8 }
