package raftlog

import (
	"fmt"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// TestUrgentCommands checks that when a slow disk has filled the proposal budget, an urgent command is still accepted
// and is stored before the queued ones.
func TestUrgentCommands(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewFault(1)
		config := loneConfig(disk, newListMachine())
		config.Options.RoundBytes = 64 << 10
		l, err := Open(config)
		must.OK(t, err)
		defer closeLog(t, l)
		mustPropose(t, l, set("a", "1"))
		disk.BeforeOp(func(op vfs.Op) {
			if op.Kind == vfs.OpSync {
				time.Sleep(time.Second)
			}
		})
		var data []*Ticket
		for i := range 60 {
			data = append(data, l.Propose(set(fmt.Sprint(i), string(make([]byte, 20<<10)))))
		}
		if _, err := data[len(data)-1].Wait(t.Context()); err != ErrFull {
			t.Fatalf("the budget is not used up: %v", err)
		}
		urgent := set("urgent", "1")
		urgent.Urgent = true
		mustPropose(t, l, urgent)
		waiting := 0
		for _, ticket := range data {
			select {
			case <-ticket.Done():
			default:
				waiting++
			}
		}
		if waiting < 10 {
			t.Errorf("only %d commands of data were left behind it", waiting)
		}
		for _, ticket := range data {
			if _, err := ticket.Wait(t.Context()); err != nil && err != ErrFull {
				t.Error(err)
			}
		}
	})
}
