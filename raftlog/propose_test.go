package raftlog

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// The Then callback runs once, whether it is registered before or after the outcome. Registering it flushes a lazy
// command.
func TestThen(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, err := Open(loneConfig(vfs.NewMemory(), newListMachine()))
		must.OK(t, err)
		defer closeLog(t, l)
		mustPropose(t, l, set("first", "1"))
		lazy := set("lazy", "1")
		lazy.Lazy = true
		for name, c := range map[string]struct {
			command Command
			stored  bool
		}{"after": {set("a", "1"), true}, "before": {lazy, true}, "rejected": {Command{}, false}} {
			var reported []bool
			ticket := l.Propose(c.command)
			synctest.Wait()
			ticket.Then(func(stored bool) { reported = append(reported, stored) })
			synctest.Wait()
			if !slices.Equal(reported, []bool{c.stored}) {
				t.Errorf("%s: reported %v, want %v once", name, reported, c.stored)
			}
		}
	})
}
