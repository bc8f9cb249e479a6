package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/summary"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/placement"
)

func newNodeRebalance(env *cli.Env) *cobra.Command {
	var dryRun, unpin bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Spread shards and partitions evenly over racks and nodes",
		Long: `Spread shards over the racks, then even out the nodes' replicas and preferred leaders. Shards move one
at a time. Coordinator slots, which hold groups and transactions, are spread evenly over the shards. Then single
partitions move, to even out their number, traffic and size, and shards that the cluster no longer needs are retired.
Partitions that RocketMQ clients use stay where they are.

The balancer does the same by itself unless balancer.enable is false. Shards and partitions that were assigned
explicitly, for instance with kafka-reassign-partitions.sh, are pinned and stay where they are, unless --unpin is given.
If this command is interrupted, the moves in progress are completed.`,
		Example: "  duolog node rebalance --dry-run\n  duolog node rebalance",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var report *placement.Report
			err := env.Call(cmd, func(ctx context.Context, c *admin.Client) (err error) {
				if unpin && !dryRun {
					report, err = c.ChangePlacement(ctx, placement.Request{Operation: placement.Unpin})
				} else {
					report, err = c.Placement(ctx, unpin)
				}
				return err
			})
			if err == nil && !dryRun {
				report, err = rebalance(env, cmd, wait)
			}
			if err != nil {
				return fmt.Errorf("rebalance: %w", err)
			}
			return env.Print(cmd.OutOrStdout(), report, func(w io.Writer) error { return printPlacement(w, report) })
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the placement and the planned moves, and change nothing")
	cmd.Flags().BoolVar(&unpin, "unpin", false,
		"also move shards and partitions that were assigned explicitly, now and in the future")
	cmd.Flags().DurationVar(&wait, "wait", 24*time.Hour, "how long to keep moving shards and partitions")
	return cmd
}

// rebalance starts one move after another, and returns the report of the balanced cluster.
func rebalance(env *cli.Env, cmd *cobra.Command, wait time.Duration) (report *placement.Report, err error) {
	err = env.Poll(cmd, wait, func(ctx context.Context, c *admin.Client) (waiting string, err error) {
		if report, err = c.ChangePlacement(ctx, placement.Request{Operation: placement.Rebalance}); err != nil {
			return "", err
		}
		if left := len(report.Moves) + len(report.SlotMoves); left > 0 {
			return fmt.Sprintf("%s left; %s", text.Count(left, "move"),
				cmp.Or(report.Paused, "the next one is starting")), nil
		}
		return cmp.Or(report.Paused, partitionWork(report)), nil
	})
	return report, err
}

// partitionWork describes what the partition balancer has left to do, or returns "".
func partitionWork(r *placement.Report) string {
	if len(r.Moving) > 0 {
		return summary.Moves(r.Moving)
	}
	if len(r.PartitionMoves) > 0 {
		return text.Count(len(r.PartitionMoves), "partition move") + " left"
	}
	for _, s := range r.Shards {
		if s.Closing {
			return fmt.Sprintf("shard %s is being retired, which takes a few minutes", s.Name)
		}
	}
	return ""
}

func printPlacement(w io.Writer, r *placement.Report) error {
	nodes := output.NewTable(w, "NODE", "RACK", "REPLICAS", "LEADERS", "SIZE", "DRAINED", "SLOTS", "PARTITIONS")
	for _, n := range r.Nodes {
		nodes.Row(n.ID, cmp.Or(n.Rack, "-"), n.Replicas, n.Leaders, output.Mebibytes(float64(n.Bytes)),
			output.YesNo(n.Drained), n.Slots, n.Partitions)
	}
	err := nodes.Flush()
	fmt.Fprintln(w)
	for _, s := range r.Shards {
		if s.Pinned {
			fmt.Fprintf(w, "shard %s is pinned to nodes %s\n", s.Name, output.NodeList(s.Replicas))
		}
		if s.Surplus {
			fmt.Fprintf(w, "shard %s is surplus, and is to be emptied and retired\n", s.Name)
		}
	}
	if r.PinnedPartitions > 0 {
		fmt.Fprintf(w, "pinned: %s\n", text.Count(r.PinnedPartitions, "partition"))
	}
	for _, m := range r.SlotMoves {
		fmt.Fprintf(w, "%s to move from shard %s to shard %s\n", text.Count(m.Slots, "coordinator slot"), m.From, m.To)
	}
	partitions := slices.Concat(r.Moving, r.PartitionMoves)
	if len(partitions) > 0 {
		err = errors.Join(err, printPartitionMoves(w, partitions))
	}
	if len(r.Moves)+len(r.SlotMoves)+len(partitions) == 0 {
		_, last := fmt.Fprintln(w, "no moves are needed")
		return errors.Join(err, last)
	} else if len(r.Moves) == 0 {
		return err
	}
	if len(partitions) > 0 {
		fmt.Fprintln(w)
	}
	moves := output.NewTable(w, "SHARD", "FROM", "TO", "REASON", "TO COPY")
	for _, m := range r.Moves {
		moves.Row(cmp.Or(m.Shard, "(new)"), cmp.Or(output.NodeList(m.From), "-"), output.NodeList(m.To), m.Reason,
			output.Mebibytes(float64(m.Bytes)))
	}
	return errors.Join(err, moves.Flush())
}
