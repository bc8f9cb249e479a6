package tiering

import (
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

func TestUploadObstacle(t *testing.T) {
	day := rocketcore.RetentionPolicy{MaxAge: 24 * time.Hour}
	lagging := func(lag time.Duration, bytes int64) rocketcore.RetentionPolicy {
		p := day
		p.Tier = rocketcore.TierPolicy{CopyLag: lag, CopyLagBytes: bytes}
		return p
	}
	for name, test := range map[string]struct {
		tiering image.Tiering
		policy  rocketcore.RetentionPolicy
		want    string
	}{
		"plain":     {policy: day},
		"compacted": {policy: rocketcore.RetentionPolicy{Compact: &rocketcore.CompactionPolicy{}}, want: "=compact"},
		"no copies, and a short local retention": {
			tiering: image.Tiering{CopyDisabled: true, LocalMs: 1000, LocalBytes: -2}, policy: day,
			want: "copy.disable",
		},
		"no copies, and no local retention": {
			tiering: image.Tiering{CopyDisabled: true, LocalMs: -2, LocalBytes: -2}, policy: day,
		},
		"lag within the retention":      {policy: lagging(time.Hour, 0)},
		"lag beyond the retention":      {policy: lagging(24*time.Hour, 0), want: "remote.copy.lag.ms"},
		"size triggers uploads earlier": {policy: lagging(24*time.Hour, 1<<20)},
	} {
		got := uploadObstacle(test.tiering, &test.policy)
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
