package history

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// TestTally checks that missing, duplicate and unexpected records are detected, and that Await returns the failure.
func TestTally(t *testing.T) {
	tally := NewTally()
	for _, r := range []string{"0", "1", "2", "1"} {
		tally.Got(r)
	}
	if err := tally.Await(t.Context(), 3); err != nil || tally.Records() != 3 || tally.Again() != 1 ||
		tally.Times("1") != 2 {
		t.Errorf("%d records, %d again: %v", tally.Records(), tally.Again(), err)
	}
	for _, c := range []struct {
		from, to, times int
		want            string
	}{
		{0, 3, 1, "record 1 came 2 times, want 1"}, {0, 4, 1, "record 1 came"}, {3, 4, 1, "record 3 came 0 times"},
	} {
		if err := tally.Check(c.times, Numbers(c.from, c.to)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	tally.Got("0")
	tally.Got("2")
	if err := tally.Check(2, Numbers(0, 3)); err != nil {
		t.Error(err)
	}
	short, cancel := context.WithCancel(t.Context())
	cancel()
	if err := tally.Await(short, 4); !errors.Is(err, context.Canceled) {
		t.Errorf("waiting for one that does not come: %v", err)
	}
	wrong := errors.New("damaged")
	go tally.Fail(wrong)
	if err := tally.Await(t.Context(), 4); !errors.Is(err, wrong) || !errors.Is(tally.Check(2, Numbers(0, 3)), wrong) {
		t.Errorf("after a failure: %v", err)
	}
}
