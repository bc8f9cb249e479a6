package system

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/test/harness/node"
)

var (
	rounds     = flag.Int("rounds", 1, "number of times each fault is injected")
	faults     = flag.String("faults", "kill,pause,cut,restart", "faults to inject: kill, pause, cut, disk, restart")
	namespaces = flag.Bool("namespaces", false, "run each node in its own network namespace; requires root")
	older      = flag.String("older", "", "binary that the nodes start with, so that restarts are upgrades")
)

func needsDisks() bool { return slices.Contains(strings.Split(*faults, ","), "disk") }

// TestFaults injects faults under load, each time into the leader of a different partition.
func TestFaults(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := startCluster(ctx, t)
	c.startLoad(ctx)
	if *older == "" { // an older build may lack MQTT
		c.devices = startDevices(ctx, t, c.addresses(func(n *node.Node) string { return n.MQTT }))
	}
	rests := map[string][]time.Duration{}
	for round := range *rounds {
		for i, fault := range strings.Split(*faults, ",") {
			harm, known := nodeFaults[fault]
			if !known {
				t.Fatalf("-faults: %q is none", fault)
			}
			victim := c.members[round%members]
			if !harm.inTurn {
				victim = c.leader(ctx, round+i)
			}
			rests[fault] = append(rests[fault], c.injectFault(ctx, fault, harm, victim))
		}
	}
	if c.devices != nil {
		finishDevices(ctx, t, c.devices, c.addresses(func(n *node.Node) string { return n.Kafka }))
	}
	c.checkHistory(ctx)
	for fault, all := range rests {
		t.Log(fault+":", distribution(all))
	}
	c.inspect()
}

// injectFault applies a fault to a node until writes resume, and returns the duration of the write outage.
func (c *cluster) injectFault(ctx context.Context, fault string, harm nodeFault, m *member) time.Duration {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 2*flowTimeout)
	defer cancel()
	c.awaitWrites(ctx, "before "+fault)
	if c.devices != nil {
		awaitDevices(ctx, c.t, c.devices)
	}
	c.load.Note(fmt.Sprintf("%s node %d", fault, m.id))
	if err := harm.inject(c, m); err != nil {
		c.t.Fatalf("%s node %d: %v", fault, m.id, err)
	}
	led := make(chan time.Duration, 1)
	go func() { led <- c.replaced(ctx, m) }()
	select {
	case <-time.After(harm.minDuration):
	case <-ctx.Done():
	}
	rest := c.awaitWrites(ctx, fault)
	c.load.Note(fmt.Sprintf("writes flow again; node %d is healed", m.id))
	if err := harm.heal(ctx, c, m); err != nil {
		c.t.Fatalf("healing node %d after %s: %v", m.id, fault, err)
	}
	c.awaitWrites(ctx, "after "+fault)
	c.t.Logf("%-7s node %d: other leaders after %v, writes rested for %v", fault, m.id,
		(<-led).Round(time.Millisecond), rest.Round(time.Millisecond))
	return rest
}

// distribution summarizes the write outage durations.
func distribution(rests []time.Duration) string {
	slices.Sort(rests)
	at := func(percent int) time.Duration { return rests[(len(rests)-1)*percent/100].Round(time.Millisecond) }
	return fmt.Sprintf("%d times; writes rested for %v at the median, %v at p90, %v at most", len(rests), at(50),
		at(90), at(100))
}
