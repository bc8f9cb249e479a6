package tiering

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/must"
)

func TestValidHolds(t *testing.T) {
	now := time.UnixMilli(1000)
	// The schedule has deleted backup 1 and kept 2 and 4. Attempt 3 has failed, and 5 may be running.
	holds := map[string]struct{ until, backup int64 }{
		"deleted": {2000, 1}, "old": {900, 2}, "failed": {2001, 3}, "recent": {2002, 4}, "running": {2003, 5},
		"command": {2004, 0}, "expired": {901, 0}, "older": {800, 0},
	}
	for _, c := range []struct {
		holds   string
		enabled bool
		want    string
	}{
		{"deleted old failed recent running command expired", true, "command old recent running"},
		{"deleted old failed recent running command expired", false, "command recent running"},
		{"old expired", false, ""},
		{"older expired running", true, "expired running"}, // after an upgrade
		{"older expired recent", true, "recent"},
	} {
		store, labels := &objectstore.Fault{}, map[string]string{}
		for label := range strings.FieldsSeq(c.holds) {
			var backup time.Time
			if holds[label].backup != 0 {
				backup = time.UnixMilli(holds[label].backup)
			}
			name := HoldName("h", time.UnixMilli(holds[label].until), backup)
			labels[name] = label
			must.OK(t, Hold(t.Context(), store, name, nil))
		}
		schedule := Schedule{Enabled: c.enabled, Backups: func(context.Context, string) (map[int64]bool, error) {
			return map[int64]bool{2: true, 4: true}, nil
		}}
		valid, expired, err := listHolds(t.Context(), store, "h", schedule, now)
		var got []string
		for _, hold := range valid {
			got = append(got, labels[hold.Name])
		}
		slices.Sort(got)
		if err != nil || strings.Join(got, " ") != c.want || len(valid)+len(expired) != len(labels) {
			t.Errorf("%+v: %v are valid, and %d expired: %v", c, got, len(expired), err)
		}
	}
}

func TestReleaseDeletesOnlyOwnHolds(t *testing.T) {
	store := &objectstore.Fault{}
	own := HoldName("h", time.UnixMilli(1), time.Time{})
	for _, name := range []string{own, HoldName("other", time.UnixMilli(1), time.Time{}), "data/h/0/1-a"} {
		must.OK(t, Hold(t.Context(), store, name, nil))
		if err := Release(t.Context(), store, "h", name); (err == nil) != (name == own) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if left := store.Objects(); len(left) != 2 || left[own] != nil {
		t.Errorf("%d objects are left", len(left))
	}
}
