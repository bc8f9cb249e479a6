package upgrade

import (
	"testing"
	"time"

	"github.com/duolog/duolog/kraft/image"
)

func TestEvaluate(t *testing.T) {
	upgraded := func(age, uptime, delay time.Duration) Report {
		return Report{Level: 14, Age: age, Uptime: uptime, Delay: delay}
	}
	const day = 24 * time.Hour
	early := upgraded(20*time.Hour, time.Hour, day)
	tests := []struct {
		name      string
		level     int32
		other     Report
		state     State
		reason    string
		remaining time.Duration // negative: not scheduled
	}{
		{"finalized", 14, early, Finalized, "", -1},
		{"finalized with a node down", 14, Report{}, Finalized, "", -1},
		{"node down", 13, Report{}, Blocked, "node 2 is down; start it, or remove it with duolog node remove 2", -1},
		{"older node", 8, Report{Level: 13}, Blocked, "node 2 supports only feature level 13; upgrade it", -1},
		{"newer node", 14, Report{Level: 15}, Blocked, "node 1 supports only feature level 14; upgrade it", -1},
		{"last upgrade counts", 13, upgraded(time.Hour, time.Hour, day), Ready, "", 23 * time.Hour},
		{"longest delay counts", 13, upgraded(time.Hour, time.Hour, 0), Ready, "", 23 * time.Hour},
		{"one wrong clock", 13, upgraded(365*day, time.Hour, day), Ready, "", 4 * time.Hour},
		{"disabled on one node", 13, upgraded(time.Hour, time.Hour, -1), Ready, "", -1},
	}
	now := time.UnixMilli(1_700_000_000_000)
	for _, tc := range tests {
		s := Evaluate(tc.level, []Member{{image.NodeID(1), early}, {image.NodeID(2), tc.other}}, now)
		var at int64
		if tc.remaining >= 0 {
			at = now.Add(tc.remaining).UnixMilli()
		}
		if s.State != tc.state || s.Reason != tc.reason || s.FinalizeAt != at {
			t.Errorf("%s: %+v", tc.name, s)
		}
	}
}

func TestRestartPostponesOverdueFinalization(t *testing.T) {
	m := Member{Report: Report{Age: 2 * DefaultDelay, Uptime: time.Minute, Delay: DefaultDelay}}
	if got := Remaining(m); got != 9*time.Minute {
		t.Errorf("remaining: %v", got)
	}
}
