package text

import "strconv"

// Number formats a number with thousands separators: 5,120,233.
func Number(n int) string {
	text := strconv.Itoa(n)
	first := 0
	if n < 0 {
		first = 1 // the sign
	}
	for i := len(text) - 3; i > first; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
