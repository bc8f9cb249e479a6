package sim

import (
	"testing"
	"time"
)

// TestUnacknowledgedDeletions checks that a reader may find no value for a key if an unacknowledged deletion is old
// enough to have been compacted away.
func TestUnacknowledgedDeletions(t *testing.T) {
	start := time.Unix(100, 0)
	newest := &update{name: "a/1", key: "k", sent: start, offset: 7}
	for _, c := range []struct {
		name     string
		deletion *update
		latest   map[string]int64
		wrong    bool
	}{
		{"no deletion", &update{name: "a/2", key: "k", sent: start, offset: -1}, nil, true},
		{"deletion of another key", &update{name: "a/2", key: "l", deletion: true, sent: start, offset: -1}, nil, true},
		{
			"deletion with a known offset", &update{name: "a/2", key: "k", deletion: true, sent: start, offset: 3}, nil,
			true,
		},
		{
			"deletion still retained", &update{name: "a/2", key: "k", deletion: true, sent: start.Add(8 * time.Second),
				offset: -1}, nil, true,
		},
		{
			"deletion compacted away", &update{name: "a/2", key: "k", deletion: true, sent: start, offset: -1}, nil,
			false,
		},
		{
			"the reader has an older update", &update{name: "a/2", key: "k", deletion: true, sent: start, offset: -1},
			map[string]int64{"k": 5}, true,
		},
	} {
		w := &World{profile: &Profile{deletions: 6 * time.Second}}
		table := newTable(&clients{w: w})
		table.stored[5], table.stored[7] = &update{name: "a/0", key: "k", offset: 5}, newest
		table.sent = map[string]*update{newest.name: newest, c.deletion.name: c.deletion}
		v := view{reader: "r", end: 8, latest: c.latest, since: start, done: start.Add(10 * time.Second)}
		if reason := table.mismatch(&v, newest); (reason != "") != c.wrong {
			t.Errorf("%s: %q", c.name, reason)
		}
	}
}
