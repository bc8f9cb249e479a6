package group

import (
	"testing"

	"github.com/duolog/duolog/rocketcore/message"
)

func TestBacklogOf(t *testing.T) {
	for _, test := range []struct {
		position, start, end message.Offset
		want                 Backlog
	}{
		{10, 0, 100, Backlog{Next: 10, Lag: 90}},
		{10, 40, 100, Backlog{Next: 40, Lag: 60, Skipped: 30}},
		{10, 100, 100, Backlog{Next: 100, Skipped: 90}},
		{120, 0, 100, Backlog{Next: 100}},
		{StartAtBeginning, 40, 100, Backlog{Next: 40, Lag: 60}},
		{StartAtEndIfTrimmed, 0, 100, Backlog{Lag: 100}},
		{StartAtEndIfTrimmed, 40, 100, Backlog{Next: 100}},
		{StartAtEnd, 0, 100, Backlog{Next: 100}},
	} {
		if got := BacklogOf(test.position, test.start, test.end); got != test.want {
			t.Errorf("position %d in [%d, %d): %+v, want %+v", test.position, test.start, test.end, got, test.want)
		}
	}
}
