package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/test/harness/node"
)

// sample is the node's resource usage at one point in time.
type sample struct {
	at         time.Duration
	resident   int64
	goroutines int64
	disk       int64
}

type series []sample

// watch prints a sample at regular intervals until the workloads finish.
func (s soak) watch(ctx context.Context, n *node.Node, dir string) (series, error) {
	fmt.Printf("records are kept for %v\n%10s %12s %12s %12s\n", s.retention(), "after", "resident", "goroutines",
		"disk")
	began := time.Now()
	ticker := time.NewTicker(s.duration / time.Duration(s.samples+1))
	defer ticker.Stop()
	var taken series
	for len(taken) < s.samples {
		select {
		case <-ctx.Done():
			return taken, ctx.Err()
		case <-ticker.C:
		}
		resident, _, err := n.RSS()
		if err != nil {
			return taken, err
		}
		goroutines, err := node.Metrics(ctx, n.HTTP, "go_goroutines")
		if err != nil {
			return taken, err
		}
		disk, err := node.SizeOf(dir)
		if err != nil {
			return taken, err
		}
		now := sample{time.Since(began), resident, int64(goroutines[0]), disk}
		fmt.Printf("%10v %8d MiB %12d %8d MiB\n", now.at.Round(time.Second), now.resident>>20, now.goroutines,
			now.disk>>20)
		taken = append(taken, now)
	}
	return taken, nil
}

// check compares the last third of the run with the middle third; the first third is warm-up. Medians and a tolerance
// for garbage collection and load spikes prevent false failures in a short run on a busy machine.
func (s series) check() error {
	third := len(s) / 3
	if third == 0 {
		return errors.New("too few samples")
	}
	before, after := s[third:2*third], s[len(s)-third:]
	var grown []error
	for _, w := range []struct {
		name string
		of   func(sample) int64
		room int64
	}{
		{"memory", func(s sample) int64 { return s.resident }, 48 << 20},
		{"the number of goroutines", func(s sample) int64 { return s.goroutines }, 100},
		{"the disk", func(s sample) int64 { return s.disk }, 64 << 20}, // four segments
	} {
		if was, is := median(before, w.of), median(after, w.of); is > was+was/10+w.room {
			grown = append(grown, fmt.Errorf("%s grew from %d to %d", w.name, was, is))
		}
	}
	return errors.Join(grown...)
}

func median(part series, of func(sample) int64) int64 {
	values := make([]int64, len(part))
	for i := range part {
		values[i] = of(part[i])
	}
	slices.Sort(values)
	return values[len(values)/2]
}
