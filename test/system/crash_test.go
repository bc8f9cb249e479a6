package system

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/load"
	"github.com/duolog/duolog/test/harness/node"
)

var kills = flag.Int("kills", 20, "number of times the node is killed under load")

// TestKillUnderLoad sends SIGKILL to a node at random times. The clients keep running and reconnect by themselves.
func TestKillUnderLoad(t *testing.T) {
	t.Parallel()
	moments := cmp.Or(*seed, uint64(time.Now().UnixNano()))
	t.Logf("seed %d: run again with -seed", moments)
	ctx, cancel := context.WithTimeout(t.Context(), 12*time.Minute)
	defer cancel()
	n := start(ctx, t, node.Options{DataDir: t.TempDir(), Args: []string{
		"--log-segment-bytes=16777216", "--log-level=warn", "--group-initial-rebalance-delay-ms=0",
		"--rocketmq-transaction-timeout-ms=200", "--rocketmq-transaction-check-interval-ms=500",
		"--rocketmq-transaction-check-max=1000",
	}})
	l, err := load.Start(ctx, load.Config{
		File: filepath.Join(t.ArtifactDir(), "history.log"), Kafka: []string{n.Kafka},
		NameServers: []string{n.NameServer}, RocketMQ: []string{n.RocketMQ},
	})
	must.OK(t, err)
	n = killRepeatedly(ctx, t, n, rand.New(rand.NewPCG(moments, 0)), l)
	finish(ctx, t, l)
	if err := n.Stop(); err != nil {
		t.Error(err)
	}
	duolog(t, "log", "verify", "--data-dir", n.Again().DataDir)
}

// killRepeatedly kills and restarts the node after random intervals. Every fourth time it also kills the node during
// startup.
func killRepeatedly(ctx context.Context, t *testing.T, n *node.Node, r *rand.Rand, l *load.Workload) *node.Node {
	t.Helper()
	for round := range *kills {
		after(time.Duration(100+r.IntN(600)) * time.Millisecond)
		n.Kill()
		l.Note("killed")
		again := n.Again()
		if round%4 == 3 {
			short, cancel := context.WithTimeout(ctx, time.Duration(r.IntN(150))*time.Millisecond)
			second, err := node.Start(short, again)
			cancel()
			if err == nil {
				second.Kill()
			} else if !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("round %d: %v", round, err)
			}
		}
		n = start(ctx, t, again)
		t.Logf("round %2d: ready again in %v", round, n.Ready.Round(time.Millisecond))
	}
	after(300 * time.Millisecond)
	return n
}

// after sleeps. The test must pass for any duration.
func after(d time.Duration) { <-time.After(d) }
