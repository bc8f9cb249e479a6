package raftlog

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

func setInline(key, value string) Command {
	c := set(key, value)
	c.Inline = true
	return c
}

// proposeAlone proposes a command to an idle log n times, and returns how many of them were stored inline.
func proposeAlone(t *testing.T, l *Log, c Command, n int) (inline int) {
	t.Helper()
	for range n {
		synctest.Wait()
		ticket := l.Propose(c)
		if ticket.StoredInline() {
			inline++
		}
		_, err := ticket.Wait(t.Context())
		must.OK(t, err)
	}
	synctest.Wait()
	return inline
}

func TestInlineAdmission(t *testing.T) {
	for _, c := range []struct {
		name    string
		command Command
		want    int
	}{
		{"small", setInline("a", "1"), 2*inlineProbe - inlineAfter - 2},
		{"not allowed", set("a", "1"), 0},
		{"large", setInline("a", string(make([]byte, smallOptions.BundleBytes))), 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				l, _ := openLone(t, vfs.NewMemory())
				defer closeLog(t, l)
				if got := proposeAlone(t, l, c.command, 2*inlineProbe); got != c.want {
					t.Errorf("%d inline rounds, want %d", got, c.want)
				}
			})
		})
	}
}

func TestReplicatedLogHasNoInlineRounds(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		for range inlineProbe - 1 {
			w.sleep(10 * time.Millisecond)
			_, ticket := w.propose(l, simKey{client: 1, sequence: w.ledger.serial + 1}, nil)
			if _, err := ticket.Wait(t.Context()); err != nil || ticket.StoredInline() {
				t.Fatalf("stored inline: %t, error: %v", ticket.StoredInline(), err)
			}
		}
	})
}

// Without the probe, a proposer that pipelines would get one sync per command.
func TestPipelinedProposerLeavesInlineMode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewFault(1)
		l, _ := openLone(t, disk)
		defer closeLog(t, l)
		proposeAlone(t, l, setInline("a", "1"), inlineAfter)
		disk.BeforeOp(func(vfs.Op) { time.Sleep(time.Microsecond) })
		inline := 0
		var last *Ticket
		for range 10 * inlineProbe {
			last = l.Propose(setInline("a", "1"))
			if last.StoredInline() {
				inline++
			}
		}
		_, err := last.Wait(t.Context())
		must.OK(t, err)
		if inline == 0 || inline >= inlineProbe {
			t.Errorf("%d inline rounds, want 1 to %d", inline, inlineProbe-1)
		}
	})
}

func TestStalledInlineRound(t *testing.T) {
	for _, closes := range []bool{false, true} {
		t.Run(fmt.Sprint("close=", closes), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				disk := vfs.NewFault(1)
				l, m := openLone(t, disk)
				defer closeLog(t, l)
				proposeAlone(t, l, setInline("a", "1"), inlineAfter)
				resume := make(chan struct{})
				disk.BeforeOp(func(op vfs.Op) {
					if op.Kind == vfs.OpSync {
						<-resume
					}
				})
				stalled := make(chan *Ticket, 1)
				go func() { stalled <- l.Propose(setInline("a", "2")) }()
				synctest.Wait()
				if len(stalled) > 0 {
					t.Fatal("Propose returned before the sync")
				}
				must.OK(t, l.ReadIndex(t.Context())) // needs the host
				next := l.Propose(setInline("a", "3"))

				closed := make(chan error, 1)
				if closes {
					go func() { closed <- l.Close() }()
				}
				synctest.Wait()
				if len(closed) > 0 {
					t.Error("Close returned during the sync")
				}
				close(resume)
				_, first := (<-stalled).Wait(t.Context())
				_, second := next.Wait(t.Context())
				ok := first == nil && second == nil && m.value("a") == "3"
				if closes {
					must.OK(t, <-closed)
					ok = errors.Is(first, ErrUnknownOutcome) && errors.Is(second, ErrClosed)
				}
				if !ok {
					t.Errorf("stalled proposal: %v; next proposal: %v; a=%q", first, second, m.value("a"))
				}
			})
		})
	}
}

// Proposers compete for inline rounds until the power fails. No acknowledged command may be lost.
func TestInlineRoundsSurvivePowerLoss(t *testing.T) {
	var inline atomic.Int64
	for seed := range uint64(20) {
		bubble.Test(t, func(t *testing.T) {
			disk := vfs.NewFault(seed)
			l, _ := openLone(t, disk)
			disk.BeforeOp(func(vfs.Op) { time.Sleep(10 * time.Microsecond) })
			var proposers sync.WaitGroup
			var acknowledged [3]int
			for p := range acknowledged {
				proposers.Go(func() {
					for {
						ticket := l.Propose(setInline(fmt.Sprint(p, "-", acknowledged[p]), "stored"))
						if _, err := ticket.Wait(t.Context()); err != nil {
							return
						}
						acknowledged[p]++
						if ticket.StoredInline() {
							inline.Add(1)
						}
						time.Sleep(time.Duration(1+p*p*37) * 50 * time.Microsecond)
					}
				})
			}
			time.Sleep(30*time.Millisecond + time.Duration(seed)*7*time.Microsecond)
			disk.Crash()
			proposers.Wait()
			l.Crash()

			l, m := openLone(t, disk.Reboot(vfs.Loss{}))
			defer closeLog(t, l)
			for p, n := range acknowledged {
				for i := range n {
					if m.value(fmt.Sprint(p, "-", i)) == "" {
						t.Fatalf("seed %d: command %d of proposer %d is lost", seed, i, p)
					}
				}
			}
		})
	}
	if inline.Load() == 0 {
		t.Error("no round ran inline")
	}
}
