package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/service/coordinator"
)

// stepCrash injects a crash after a given step of a slot move or a partition move.
type stepCrash struct {
	mu      sync.Mutex
	step    string // "": none is armed
	victims crashVictims
	next    int // index of the next step to arm
}

// crashVictims selects the nodes that crash after a step.
type crashVictims int

const (
	crashDriver crashVictims = iota // the node that ran the step
	crashOthers                     // its peers, among them the other shard's leader
	crashAll
	victimKinds
)

// moveSlots moves about half of the coordinator slots to one shard. The balancer then moves as many back.
func (w *World) moveSlots(rng *rand.Rand) {
	names := make([]string, 40)
	for i := range names {
		names[i] = fmt.Sprint(rng.Uint32())
	}
	o := w.slotMover
	o.begin(func() {
		o.try("move coordinator slots", func(ctx context.Context, c admin.Cluster) error {
			report, err := c.Placement(ctx, false)
			if err == nil {
				_, err = c.ChangePlacement(ctx, placement.Request{
					Operation: placement.MoveCoordinators, Groups: names,
					Shard: faults.Pick(o.kafka.rng, report.Shards...).Name,
				})
			}
			return err
		})
	})
}

// crashSlotMove moves slots, and crashes nodes between two steps. It takes the steps in turn.
func (w *World) crashSlotMove(rng *rand.Rand) {
	w.stepCrash.arm(w.seed, coordinator.SlotMoveSteps, rng)
	w.moveSlots(rng)
}

// arm arms the next of the steps, unless one of them is armed.
func (c *stepCrash) arm(seed uint64, steps []string, rng *rand.Rand) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(steps, c.step) {
		c.step = steps[(int(seed%uint64(len(steps)))+c.next)%len(steps)]
		c.victims = crashVictims(rng.IntN(int(victimKinds)))
		c.next++
	}
}

// take disarms the crash, and reports whether it was armed for the step.
func (c *stepCrash) take(step string) (crashVictims, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.step != step {
		return 0, false
	}
	c.step = ""
	return c.victims, true
}

func (c *stepCrash) disarm() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.step = ""
}

// afterMoveStep is called by a process that has completed a step of a move.
func (n *node) afterMoveStep(l *process, step string) {
	if n.running() != l {
		return
	}
	victims, armed := n.w.stepCrash.take(step)
	if !armed {
		return
	}
	n.w.event("%v: crash after step %s", n, step)
	for _, other := range n.w.nodes() {
		if (victims == crashAll || (other == n) == (victims == crashDriver)) && other.crash(n.w.random.loss()) {
			n.w.later(other.start)
		}
	}
}

// checkSlots checks that the shards are at most one slot apart.
func checkSlots(report *placement.Report) error {
	fewest, most := len(report.Slots), 0
	for _, s := range report.Shards {
		fewest, most = min(fewest, s.Slots), max(most, s.Slots)
	}
	if most-fewest > 1 || most == 0 {
		return fmt.Errorf("the shards have between %d and %d coordinator slots", fewest, most)
	}
	return nil
}
