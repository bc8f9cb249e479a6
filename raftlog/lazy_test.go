package raftlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// TestLazyCommands checks that a lazy command shares an entry with the next command, is flushed after a tick otherwise,
// and is flushed immediately if a caller waits for it.
func TestLazyCommands(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, err := Open(loneConfig(vfs.NewMemory(), newListMachine()))
		must.OK(t, err)
		defer closeLog(t, l)
		mustPropose(t, l, set("first", "1"))
		lazy := set("lazy", "1")
		lazy.Lazy = true
		index := func(c *Ticket) any {
			t.Helper()
			result, err := c.Wait(t.Context())
			must.OK(t, err)
			return result
		}
		settled := func(c *Ticket) bool {
			synctest.Wait()
			return isDone(c)
		}

		alone := l.Propose(lazy)
		if settled(alone) {
			t.Error("it began a round of its own")
		}
		next := l.Propose(set("next", "1"))
		if !settled(alone) || index(alone) != index(next) {
			t.Errorf("entries %v and %v, want one", index(alone), index(next))
		}

		awaited, began := l.Propose(lazy), time.Now()
		index(awaited)
		if time.Since(began) > 0 {
			t.Errorf("waiting for the lazy proposal took %v", time.Since(began))
		}

		left := l.Propose(lazy)
		time.Sleep(l.opt.Tick)
		if !settled(left) {
			t.Error("it is not stored after a tick")
		}
	})
}

// TestLazyCommandsBypassBudget checks that a lazy command is accepted while the proposal budget is exhausted.
func TestLazyCommandsBypassBudget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewFault(1)
		l, err := Open(loneConfig(disk, newListMachine()))
		must.OK(t, err)
		defer closeLog(t, l)
		mustPropose(t, l, set("first", "1"))
		disk.BeforeOp(func(op vfs.Op) {
			if op.Kind == vfs.OpSync {
				time.Sleep(time.Second)
			}
		})
		last := l.Propose(set("data", string(make([]byte, 20<<10))))
		for !isDone(last) {
			last = l.Propose(set("data", string(make([]byte, 20<<10))))
		}
		if _, err := last.Wait(t.Context()); err != ErrFull {
			t.Fatalf("the budget is not used up: %v", err)
		}
		lazy := set("lazy", "1")
		lazy.Lazy = true
		mustPropose(t, l, lazy)
	})
}

// isDone checks a ticket without flushing a lazy command.
func isDone(c *Ticket) bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}
