package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/test/harness/node"
)

// startLimit is the timeout after which a start counts as failed.
const startLimit = 2 * time.Minute

// runStarts repeatedly starts the real binary in an empty directory and stops it, every other time with SIGKILL. It
// fails if a node does not become ready or does not shut down cleanly.
func runStarts(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("starts", flag.ExitOnError)
	binary := f.String("binary", "bin/duolog", "the node's binary")
	count := f.Int("n", 10_000, "how many starts")
	workers := f.Int("workers", 2, "nodes at a time")
	_ = f.Parse(args) // exits on error
	return startAll(ctx, *binary, *count, *workers)
}

func startAll(ctx context.Context, binary string, count, workers int) error {
	var mu sync.Mutex
	var took []time.Duration
	began := time.Now()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for i := range count {
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			ready, err := startOnce(ctx, binary, i%2 == 0)
			if err != nil {
				return fmt.Errorf("start %d: %w", i+1, err)
			}
			mu.Lock()
			defer mu.Unlock()
			took = append(took, ready)
			if len(took)%max(count/10, 1) == 0 {
				fmt.Printf("%6d of %d   %v\n", len(took), count, time.Since(began).Round(time.Second))
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	slices.Sort(took)
	fmt.Printf("OK  %d starts, all came up; ready after %d ms in the median, %d ms at p99, %d ms at most\n", count,
		took[len(took)/2].Milliseconds(), took[len(took)*99/100].Milliseconds(), took[len(took)-1].Milliseconds())
	return nil
}

// anyPorts lets the system assign the ports, because another process can take a port that was free a moment ago.
const anyPorts = "PLAINTEXT://127.0.0.1:0,ROCKETMQ://127.0.0.1:0,NAMESRV://127.0.0.1:0,HTTP://127.0.0.1:0"

// startOnce returns how long a node took to be ready.
func startOnce(ctx context.Context, binary string, kill bool) (ready time.Duration, err error) {
	dir, err := os.MkdirTemp("", "duolog-start-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	n, err := node.Start(ctx,
		node.Options{Binary: binary, DataDir: dir, Listeners: anyPorts, Args: []string{"--log-level=warn"}})
	if err != nil {
		return 0, err
	}
	if kill {
		n.Kill()
		return n.Ready, nil
	}
	return n.Ready, n.Stop()
}
