package segment

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// TestSupersedingEntryMayHaveALowerTerm covers a follower that holds an entry from a deposed leader and receives, from
// a later leader, an entry of an earlier term at the same index. (Found by simulation seed 30 of raftlog.)
func TestSupersedingEntryMayHaveALowerTerm(t *testing.T) {
	for _, roll := range []bool{false, true} {
		fs := vfs.NewFault(1)
		l, err := Create(testOptions(fs), 1, 1, HardState{Term: 1})
		must.OK(t, err)
		must.OK(t, fs.SyncDir("")) // the log does not sync this parent directory
		must.OK(t, l.Append(&HardState{Term: 5}, append(entries(2, 4, 4, 50), entries(5, 6, 5, 50)...)))
		if roll {
			must.OK(t, l.Roll())
		}
		want := append(entries(2, 5, 4, 50), entries(6, 8, 7, 50)...)
		must.OK(t, l.Append(&HardState{Term: 9}, want[3:]))
		must.OK(t, l.Sync())
		mustHold(t, l, want)
		l.Abandon()
		again, _, err := Open(testOptions(fs.Reboot(vfs.DropUnsynced)), Floor{Index: 1, Term: 1})
		must.OK(t, err)
		mustHold(t, again, want)
		must.OK(t, again.Close())
	}
}
