// Package units parses and formats the durations, sizes and times of flags and settings, such as 7d and 1GiB.
package units

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/broker/config"
)

const Day = 24 * time.Hour

var leadingDays = regexp.MustCompile(`^(\d+(?:\.\d+)?)([dw])(\d.*)?$`)

// ParseDuration is time.ParseDuration with days or weeks as the first unit: 7d, 1d12h, 2w.
func ParseDuration(value string) (time.Duration, error) {
	invalid := errors.New("expected a duration such as 500ms, 90s, 15m, 12h or 7d")
	days, rest := 0.0, value
	if found := leadingDays.FindStringSubmatch(value); found != nil {
		days, _ = strconv.ParseFloat(found[1], 64) // overflow is checked below
		if found[2] == "w" {
			days *= 7
		}
		rest = "0s" + found[3]
	}
	d, err := time.ParseDuration(rest)
	overflows := days > 0 && days*float64(Day)+float64(d) >= math.MaxInt64
	if err != nil || overflows {
		return 0, invalid
	}
	return time.Duration(math.Round(days*float64(Day))) + d, nil
}

// FormatDuration formats a positive duration without its zero parts: 7d, 1h30m, 500ms.
func FormatDuration(d time.Duration) (text string) {
	for _, unit := range []struct {
		name string
		size time.Duration
	}{{"d", Day}, {"h", time.Hour}, {"m", time.Minute}, {"s", time.Second}, {"ms", time.Millisecond}} {
		if d >= unit.size {
			text += fmt.Sprint(int64(d/unit.size), unit.name)
			d %= unit.size
		}
	}
	return text
}

var byteUnits = map[string]float64{
	"": 1, "b": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40,
	"ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
}

// ParseBytes parses a number with an optional unit. K, Ki and KiB are binary, and KB is decimal.
func ParseBytes(value string) (int64, error) {
	value = strings.ToLower(value)
	number := strings.TrimRight(value, "kmgtib")
	unit, known := byteUnits[value[len(number):]]
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	n *= unit
	inRange := n == 0 || n >= 1 && n < 1<<62
	if err != nil || !known || !inRange {
		return 0, errors.New("expected a size such as 500KiB, 50MiB or 1GiB")
	}
	return int64(math.Round(n)), nil
}

// FormatBytes formats a size as one word, for a table column: 512B, 1.5MiB, 1GiB.
func FormatBytes(n int64) string {
	value, units := float64(n), []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	for value >= 1024 {
		value, units = value/1024, units[1:]
	}
	if value == math.Trunc(value) {
		return fmt.Sprintf("%.0f%s", value, units[0])
	}
	return fmt.Sprintf("%.1f%s", value, units[0])
}

// unitOf returns the unit of a numeric config, setting or quota: a length of time, or bytes.
func unitOf(name string) (period time.Duration, bytes bool) {
	unit, scale := name[strings.LastIndexByte(name, '.')+1:], int64(1)
	if s, alias, ok := config.FindSetting(name); ok {
		unit = s.Unit
		if alias != nil {
			scale = max(alias.Scale, 1)
		}
	}
	period = map[string]time.Duration{"ms": time.Millisecond, "s": time.Second, "min": time.Minute}[unit]
	return period * time.Duration(scale), unit == "bytes" || strings.HasSuffix(name, "_byte_rate")
}

var numberWithUnit = regexp.MustCompile(`^\d[\d.]* ?[A-Za-z][A-Za-z\d.]*$`)

// PlainNumber converts a value such as 7d or 1GiB to the number that a config takes. Other values are unchanged.
func PlainNumber(name, value string) (string, error) {
	period, bytes := unitOf(name)
	if period == 0 && !bytes || !numberWithUnit.MatchString(value) {
		return value, nil
	}
	if bytes {
		n, err := ParseBytes(value)
		return strconv.FormatInt(n, 10), err
	}
	d, err := ParseDuration(strings.ReplaceAll(value, " ", ""))
	if err == nil && d%period != 0 {
		err = fmt.Errorf("expected a multiple of %s", FormatDuration(period))
	}
	return strconv.FormatInt(int64(d/period), 10), err
}

// WithUnit is the reverse of PlainNumber. It returns "" for a value that is not a positive duration or size.
func WithUnit(name, value string) string {
	period, bytes := unitOf(name)
	switch n, err := strconv.ParseInt(value, 10, 64); {
	case err != nil || n <= 0:
	case bytes:
		return FormatBytes(n)
	case period > 0 && n < math.MaxInt64/int64(period):
		return FormatDuration(time.Duration(n) * period)
	}
	return ""
}
