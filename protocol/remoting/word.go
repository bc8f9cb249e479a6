package remoting

import "math/bits"

// A word is eight bytes of a text, which are looked at together. Most strings of a header are short and differ in length, so a loop over their
// bytes would mispredict its end for each of them.
type word uint64

// marks has the highest bit set in the first byte of a word that meets a condition, and in none before it. It is 0 if no byte does.
type marks uint64

const (
	wordBytes = 8
	lowBits   = 0x0101010101010101
	highBits  = 0x8080808080808080
)

// wordAt needs wordBytes of s from i on.
func wordAt(s string, i int) word {
	s = s[i : i+wordBytes]
	return word(s[0]) | word(s[1])<<8 | word(s[2])<<16 | word(s[3])<<24 | word(s[4])<<32 | word(s[5])<<40 | word(s[6])<<48 | word(s[7])<<56
}

// below takes a limit up to 128.
func (w word) below(limit byte) marks { return marks((w - lowBits*word(limit)) &^ w & highBits) }

func (w word) equal(c byte) marks { return (w ^ lowBits*word(c)).below(1) }

func (w word) beyondASCII() marks { return marks(w & highBits) }

// first is the place of the first marked byte.
func (m marks) first() int { return bits.TrailingZeros64(uint64(m)) / 8 }
