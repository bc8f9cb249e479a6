package text

import (
	"strconv"
	"strings"
)

// Count formats a number with its noun: 1 topic, 2 topics.
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	plural := "s"
	if strings.HasSuffix(noun, "s") {
		plural = "es"
	}
	return strconv.Itoa(n) + " " + noun + plural
}
