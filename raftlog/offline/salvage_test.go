package offline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
)

// TestSalvageWithoutMachine repairs a log like that of the metadata, whose checkpoint holds all state.
func TestSalvageWithoutMachine(t *testing.T) {
	for _, c := range []struct {
		name       string
		newest     bool // the damaged entry follows the checkpoint
		wrongBytes int64
		note, err  string
	}{
		{name: "intact"},
		{name: "one wrong byte", wrongBytes: 1, note: "corrected one wrong byte"},
		{name: "one wrong byte after the checkpoint", newest: true, wrongBytes: 1, note: "corrected one wrong byte"},
		{name: "lost entry", wrongBytes: 8},
		{name: "lost entry after the checkpoint", newest: true, wrongBytes: 8, err: ErrUnknownEffect.Error()},
	} {
		t.Run(c.name, func(t *testing.T) {
			fs := vfs.NewMemory()
			l := openLog(t, fs)
			command := raftlog.Command{Kind: 1, Version: 1, Body: []byte("the body of a command")}
			mustPropose(t, l, command)
			must.OK(t, l.ReadIndex(t.Context()))
			must.OK(t, l.Checkpoint())
			mustPropose(t, l, command)
			mustPropose(t, l, command)
			must.OK(t, l.Close())

			var frames []InspectedFrame
			must.OK(t, Inspect(fs, "shard", Inspector{Frame: func(f InspectedFrame) error {
				if len(f.Commands) > 0 {
					frames = append(frames, f)
				}
				return nil
			}}))
			damaged := frames[0]
			if c.newest {
				damaged = frames[1]
			}
			for i := range c.wrongBytes {
				flipByte(t, fs, damaged.File, int64(damaged.Commands[0].Location.Offset)+i)
			}

			staged := vfs.NewStaged(fs, fs, "staging")
			notes, err := Salvage(SalvageConfig{FS: staged, Dir: "shard"})
			if (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
				t.Fatalf("got %v, want %q", err, c.err)
			}
			if err != nil {
				return
			}
			if !strings.Contains(fmt.Sprint(notes), c.note) || (len(staged.Changes()) > 0) != (c.wrongBytes > 0) {
				t.Errorf("got the notes %q and the changes %v", notes, staged.Changes())
			}
			must.OK(t, staged.Commit())
			l = openLog(t, fs)
			must.OK(t, l.Close())
		})
	}
}
