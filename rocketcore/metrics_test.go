package rocketcore

import (
	"testing"
	"time"
)

func TestAppendTimes(t *testing.T) {
	var s Stats
	for _, d := range []time.Duration{0, time.Millisecond - 1, time.Millisecond, 3 * time.Second, time.Minute,
		10 * time.Second} {
		s.appendTimes.add(d)
	}
	want := AppendTimes{Longest: time.Minute}
	want.Counts[0], want.Counts[1], want.Counts[12], want.Counts[15] = 2, 1, 1, 2
	if got := s.AppendTimes(); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}
