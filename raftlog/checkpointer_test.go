package raftlog

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// freezeHook calls a function at the start of every checkpoint.
type freezeHook struct {
	*listMachine
	onFreeze func()
}

func (m *freezeHook) Freeze() Frozen {
	m.onFreeze()
	return m.listMachine.Freeze()
}

// TestCheckpointIsNotRetriedDuringShutdown covers the time between the stop of a node's disk monitor and the close of
// a log. The monitor no longer delays retries then.
func TestCheckpointIsNotRetriedDuringShutdown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const largeDisk = 1 << 40
		disk, m := vfs.NewFault(1), &freezeHook{listMachine: newListMachine(), onFreeze: func() {}}
		disk.SetCapacity(largeDisk)
		ctx, shutDown := context.WithCancel(t.Context())
		defer shutDown()
		cfg := loneConfig(disk, m)
		cfg.Options.Space = diskspace.New(ctx, disk, ".", func() diskspace.Limits {
			return diskspace.Limits{LowPercent: 90, HighPercent: 95}
		})
		l, err := Open(cfg)
		must.OK(t, err)
		defer closeLog(t, l)
		mustPropose(t, l, set("key", "value"))
		synctest.Wait()

		attempts := 0
		m.onFreeze = func() {
			attempts++
			if attempts == 10 {
				disk.SetCapacity(largeDisk) // ends a busy loop
			}
		}
		disk.SetCapacity(1)
		shutDown()
		if err := l.Checkpoint(); !errors.Is(err, vfs.ErrNoSpace) {
			t.Errorf("checkpoint: %v, want ErrNoSpace", err)
		}
		synctest.Wait()
		if attempts != 1 {
			t.Errorf("%d checkpoint attempts, want 1", attempts)
		}
		disk.SetCapacity(largeDisk)
		must.OK(t, l.Checkpoint())
	})
}
