package controller

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// OffsetReset is the start position of a group without committed offsets. The zero value means the end.
type OffsetReset struct {
	Earliest bool          // start at the first retained record
	Ago      time.Duration // start at the first record no older than this
}

// byDuration is the prefix of values that specify a duration (KIP-1106).
const byDuration = "by_duration:"

// ParseOffsetReset parses ShareReset: latest, earliest, or by_duration with a duration in java.time.Duration format. ""
// means latest.
func ParseOffsetReset(value string) (OffsetReset, error) {
	switch {
	case value == "" || value == "latest":
		return OffsetReset{}, nil
	case value == "earliest":
		return OffsetReset{Earliest: true}, nil
	case strings.HasPrefix(value, byDuration):
		ago, err := parseISO(strings.TrimPrefix(value, byDuration))
		return OffsetReset{Ago: ago}, err
	}
	return OffsetReset{}, fmt.Errorf("must be latest, earliest, or a duration such as %sPT1H", byDuration)
}

var isoDuration = regexp.MustCompile(`^P(?:(\d+)D)?(T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d{1,9})?)S)?)?$`)

// maxDays limits a duration so that it fits in a time.Duration.
const maxDays = 100 * 365

// parseISO parses an ISO 8601 duration, such as P1DT12H or PT0.5S.
func parseISO(text string) (time.Duration, error) {
	parts := isoDuration.FindStringSubmatch(strings.ToUpper(text))
	if parts == nil || parts[0] == "P" || parts[2] == "T" {
		return 0, fmt.Errorf("%s is not an ISO 8601 duration; PT1H is one hour, P7D one week", quoted(text))
	}
	total := 0.0
	for _, unit := range []struct {
		part    string
		seconds float64
	}{{parts[1], 24 * 3600}, {parts[3], 3600}, {parts[4], 60}, {parts[5], 1}} {
		if unit.part != "" {
			n, _ := strconv.ParseFloat(unit.part, 64) // digits only
			total += n * unit.seconds
		}
	}
	if total > maxDays*24*3600 {
		return 0, fmt.Errorf("%s is longer than a hundred years", quoted(text))
	}
	return time.Duration(total * float64(time.Second)), nil
}

func checkOffsetReset(value string, _ *configCheck) string {
	if _, err := ParseOffsetReset(value); err != nil {
		return err.Error()
	}
	return ""
}
