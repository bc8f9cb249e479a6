package text

import (
	"fmt"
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

// Size formats a byte count in human-readable units.
func Size(n int64) string {
	for _, unit := range []struct {
		name  string
		bytes int64
	}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}} {
		if n >= unit.bytes {
			return fmt.Sprintf("%.1f %s", float64(n)/float64(unit.bytes), unit.name)
		}
	}
	return Count(int(n), "byte")
}
