package message

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// DelayLevels are the delays of RocketMQ's delay levels 1, 2, … (messageDelayLevel).
type DelayLevels []time.Duration

// DefaultDelayLevels returns Apache RocketMQ's default levels.
func DefaultDelayLevels() DelayLevels {
	const m, h = time.Minute, time.Hour
	return DelayLevels{
		time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second, m, 2 * m, 3 * m, 4 * m, 5 * m, 6 * m, 7 * m,
		8 * m,
		9 * m, 10 * m, 20 * m, 30 * m, h, 2 * h,
	}
}

// ParseDelayLevels parses delays in the format of messageDelayLevel: space-separated numbers with the units s, m, h and
// d.
func ParseDelayLevels(text string) (DelayLevels, error) {
	units := map[byte]time.Duration{'s': time.Second, 'm': time.Minute, 'h': time.Hour, 'd': 24 * time.Hour}
	var levels DelayLevels
	for _, word := range strings.Fields(text) {
		unit, ok := units[word[len(word)-1]]
		n, err := strconv.ParseUint(word[:len(word)-1], 10, 31)
		if err != nil || !ok || int64(n) > math.MaxInt64/int64(unit) {
			return nil, fmt.Errorf("delay level %d is %.20q, not a number with a unit of s, m, h or d", len(levels)+1,
				word)
		}
		levels = append(levels, time.Duration(n)*unit)
	}
	if len(levels) == 0 {
		return nil, errors.New("at least one delay level is required")
	}
	return levels, nil
}

// Delay returns the delay of a level, starting at 1. A level that is too high counts as the highest.
func (l DelayLevels) Delay(level int) time.Duration { return l[min(max(level, 1), len(l))-1] }

// IsLevel reports whether the value of a Kafka header is a delay level. RocketMQ clamps a level that is too high. Here
// only levels up to the default count are clamped, so that a value in milliseconds does not delay a record for hours.
func (l DelayLevels) IsLevel(value string) bool {
	n, err := strconv.Atoi(value)
	return err == nil && n >= 0 && n <= max(len(l), usualLevels)
}

var usualLevels = len(DefaultDelayLevels())

// DelayValueError means that a delay property is not a number.
type DelayValueError struct{ Name, Value string }

func (e *DelayValueError) Error() string {
	return fmt.Sprintf("%s is %.100q, not a number", e.Name, e.Value)
}

// Due computes a message's delivery time in ms from its properties or headers (classes HookUtils and MessageConst), or
// 0 for immediate delivery. A delay level above 0 takes precedence and sets level. Otherwise the precedence is
// TIMER_DELAY_SEC, TIMER_DELAY_MS, TIMER_DELIVER_MS. Relative delays count from now. A time that overflows an int64 is
// clamped. Elapsed delays are ignored.
func (l DelayLevels) Due(property func(name string) (string, bool), now int64) (due int64, level int, err error) {
	if v, ok := property(PropertyDelay); ok && !IsElapsed(v) {
		if level, err = strconv.Atoi(v); err != nil {
			return 0, 0, &DelayValueError{PropertyDelay, v}
		}
		if level > 0 {
			return now + l.Delay(level).Milliseconds(), level, nil
		}
	}
	for _, p := range [...]struct {
		name        string
		scale, from int64
	}{{PropertyTimerDelaySec, 1000, now}, {PropertyTimerDelayMs, 1, now}, {PropertyTimerDeliverMs, 1, 0}} {
		v, ok := property(p.name)
		if !ok || IsElapsed(v) {
			continue
		}
		n, err := strconv.ParseInt(v, 10, 64)
		switch {
		case err != nil:
			return 0, 0, &DelayValueError{p.name, v}
		case n > (math.MaxInt64-p.from)/p.scale:
			return math.MaxInt64, 0, nil
		}
		due = p.from + max(n, 0)*p.scale
		if due <= now {
			due = 0
		}
		return due, 0, nil
	}
	return 0, 0, nil
}

// Pending reports whether a single property would delay a message sent now, or cause its rejection.
func (l DelayLevels) Pending(name, value string, now int64) bool {
	due, _, err := l.Due(func(wanted string) (string, bool) { return value, wanted == name }, now)
	return due != 0 || err != nil
}

// Delays reports whether a property or header with this name can delay a message.
func Delays(name string) bool {
	switch name {
	case PropertyDelay, PropertyTimerDelaySec, PropertyTimerDelayMs, PropertyTimerDeliverMs:
		return true
	}
	return false
}

// elapsedPrefix marks the value of a delay that has elapsed. Clients parse the same number from it, and their setters
// never write it, so a copied value differs from one that is set again. Copies store it, so it must never change.
const elapsedPrefix = "+0"

// MarkElapsed returns the value of a delay property that no longer delays a message.
func MarkElapsed(value string) string { return elapsedPrefix + strings.TrimPrefix(value, "+") }

// IsElapsed reports whether the value of a delay property comes from MarkElapsed.
func IsElapsed(value string) bool { return strings.HasPrefix(value, elapsedPrefix) }
