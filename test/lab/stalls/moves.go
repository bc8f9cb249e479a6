package stalls

import (
	"context"
	"fmt"
	"strconv"
	"syscall"
	"time"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/test/harness/clients"
)

// PartitionMoves moves partitions between three nodes under RocketMQ's clients. A second set of consumers is paused for
// most of that time.
func PartitionMoves(ctx context.Context, args []string) error {
	var r run
	f := r.flags("partition-moves")
	pause := f.Duration("pause", 3*time.Minute, "how long the second set of consumers is paused")
	interval := f.Duration("interval", 4*time.Second, "delay between two moves")
	_ = f.Parse(args) // exits on error
	choose := func(home *clients.Installation) []*jvm {
		all := rocketMQJVMs(home)
		for _, j := range rocketMQJVMs(home) {
			all = append(all, j.pausedCopy())
		}
		return all
	}
	return r.measure(ctx, choose, func(ctx context.Context) error {
		m := mover{run: &r, interval: *interval}
		if err := m.moveFor(ctx, steadyTime); err != nil {
			return err
		}
		if err := r.signalPaused(syscall.SIGSTOP); err != nil {
			return err
		}
		if err := m.moveFor(ctx, *pause); err != nil {
			return err
		}
		if err := r.signalPaused(syscall.SIGCONT); err != nil {
			return err
		}
		if err := m.moveFor(ctx, remoting.RouteLifetime); err != nil {
			return err
		}
		logf("%d moves", m.moves)
		return r.sleep(ctx, steadyTime)
	})
}

func (r *run) signalPaused(signal syscall.Signal) error {
	for _, j := range r.jvms {
		if !j.paused {
			continue
		}
		logf("%s: %v", j.name, signal)
		if err := j.process.Process.Signal(signal); err != nil {
			return err
		}
	}
	return nil
}

// mover moves each partition in turn to the next node, so that partitions also return to where they began.
type mover struct {
	*run
	interval time.Duration
	moves    int
}

func (m *mover) moveFor(ctx context.Context, d time.Duration) error {
	for end := time.Now().Add(d); time.Now().Before(end); m.moves++ {
		if err := m.move(ctx, m.moves%partitions); err != nil {
			return err
		}
		if err := m.sleep(ctx, m.interval); err != nil {
			return err
		}
	}
	return nil
}

func (m *mover) move(ctx context.Context, partition int) error {
	leaders, err := m.leaders(ctx)
	if err != nil {
		return err
	}
	target := leaders[partition]%nodeCount + 1
	logf("moving partition %d from node %d to node %d", partition, leaders[partition], target)
	err = m.command(ctx, "partition", "move", rocketMQTopic, strconv.Itoa(partition), "--node", strconv.Itoa(target))
	if err != nil {
		return err
	}
	return m.await(ctx, "the partition's new leader", func() error {
		leaders, err := m.leaders(ctx)
		if err == nil && leaders[partition] != target {
			err = fmt.Errorf("node %d leads partition %d", leaders[partition], partition)
		}
		return err
	})
}
