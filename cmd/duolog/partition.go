package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/summary"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/placement"
)

func newPartition() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "partition",
		Short: "Move partitions between shards",
		Long: `Show which shard holds a partition, and move it to another while clients keep working.

The balancer also moves partitions by itself.`,
		Example: `  duolog partition list orders
  duolog partition move orders 3 --node 2
  duolog partition moves`,
	}
	env := cli.NewEnv(cmd)
	for _, sub := range []*cobra.Command{newPartitionList(env), newPartitionMove(env), newPartitionCancel(env),
		newPartitionUnpin(env)} {
		cmd.AddCommand(env.WithCompletion(sub, cli.TopicNames))
	}
	cmd.AddCommand(newPartitionMoves(env))
	return cmd
}

func newPartitionList(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "list TOPIC",
		Short:   "List a topic's partitions with their shards and RocketMQ addresses",
		Example: "  duolog partition list orders",
		Args:    cli.Exactly("a topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				all, err := c.PartitionPlacements(ctx, args[0])
				if err != nil {
					return err
				}
				return printPlacements(env, cmd, all)
			})
		},
	}
}

func newPartitionMoves(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "moves",
		Short:   "Show the progress of all partition moves",
		Example: "  duolog partition moves",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				report, err := c.Placement(ctx, false)
				if err != nil {
					return err
				}
				moves := append([]placement.PartitionMoveReport{}, report.Moving...)
				return env.Print(cmd.OutOrStdout(), moves, func(w io.Writer) error {
					if len(moves) > 0 {
						return printPartitionMoves(w, moves)
					}
					_, err := fmt.Fprintln(w, "no partition is moving")
					return err
				})
			})
		},
	}
}

func newPartitionMove(env *cli.Env) *cobra.Command {
	var to admin.MoveTarget
	var node int32
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "move TOPIC PARTITION… (--shard SHARD | --node NODE)",
		Short: "Move partitions to another shard",
		Long: `Move partitions to another shard, with their offsets, producer state, open transactions, delayed and half
messages and in-flight records. Writes pause briefly at the end. The move continues if this command is interrupted, and
after any crash. The setting follower.replication.throttled.rate limits the copy.

Without --unpinned, the partitions are pinned: the balancer leaves them there until "duolog partition unpin".

A partition keeps its RocketMQ broker name and queue id. The leader of that broker forwards requests to the partition's
shard, which costs RocketMQ clients one more hop.`,
		Example: `  duolog partition move orders 3 --node 2
  duolog partition move orders 4 5 --shard broker-1 --wait 0`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) < 2 {
				return fmt.Errorf("%w: %s takes a topic name and partition numbers", admin.ErrUsage, cmd.CommandPath())
			}
			partitions, err := partitionNumbers(args[1:])
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("node") {
				to.Node = &node
			}
			if (to.Shard == "") == (to.Node == nil) {
				return fmt.Errorf("%w: give either --shard or --node", admin.ErrUsage)
			}
			var placed []admin.PartitionPlacement
			err = env.Call(cmd, func(ctx context.Context, c *admin.Client) (err error) {
				placed, err = c.MovePartitions(ctx, args[0], partitions, to)
				return err
			})
			if err == nil && wait > 0 {
				placed, err = awaitMoves(env, cmd, placed, wait)
			}
			if err != nil {
				return err
			}
			return printPlacements(env, cmd, placed)
		},
	}
	cmd.Flags().StringVar(&to.Shard, "shard", "", "the `name` of the target shard")
	cmd.Flags().Int32Var(&node, "node", 0, "move to a shard whose preferred leader has this `id`")
	cmd.Flags().BoolVar(&to.Unpinned, "unpinned", false, "let the balancer move the partitions again")
	cmd.Flags().BoolVar(&to.ConfirmRocketMQ, "confirm-rocketmq", false,
		"deprecated: moves need no confirmation")
	cmd.Flags().DurationVar(&wait, "wait", 24*time.Hour, "how long to wait for the moves; 0 returns immediately")
	return cmd
}

// awaitMoves returns the placement of partitions after their moves, or an error if one has not reached its target.
func awaitMoves(
	env *cli.Env, cmd *cobra.Command, started []admin.PartitionPlacement, wait time.Duration,
) (placed []admin.PartitionPlacement, err error) {
	var partitions []int32
	for _, p := range started {
		partitions = append(partitions, p.Partition)
	}
	err = env.Poll(cmd, wait, func(ctx context.Context, c *admin.Client) (_ string, err error) {
		if placed, err = c.PartitionPlacements(ctx, started[0].Topic, partitions...); err != nil {
			return "", err
		}
		var moving []placement.PartitionMoveReport
		for i, p := range placed {
			if p.Move != nil {
				moving = append(moving, *p.Move)
			} else if m := started[i].Move; m != nil && p.Shard != m.To {
				return "", fmt.Errorf("the move of partition %d was cancelled or replaced; it is in shard %s",
					p.Partition, p.Shard)
			}
		}
		return summary.Moves(moving), nil
	})
	return placed, err
}

func newPartitionCancel(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "cancel TOPIC [PARTITION…]",
		Short: "Cancel the moves of some or all of a topic's partitions",
		Long: `Cancel the moves of some or all of a topic's partitions. They stay where they are, and their copies are deleted.

Cancelling a move of the balancer pins the partition, so that the move does not start again.`,
		Example: "  duolog partition cancel orders 3",
		Args:    cli.AtLeast("a topic name"),
		RunE:    changePartitions(env, (*admin.Client).CancelMoves),
	}
}

func newPartitionUnpin(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "unpin TOPIC [PARTITION…]",
		Short:   "Let the balancer move some or all of a topic's partitions again",
		Example: "  duolog partition unpin orders 3",
		Args:    cli.AtLeast("a topic name"),
		RunE:    changePartitions(env, (*admin.Client).UnpinPartitions),
	}
}

// changePartitions runs a command whose arguments are a topic and any number of its partitions.
func changePartitions(
	env *cli.Env, change func(*admin.Client, context.Context, string, ...int32) ([]admin.PartitionPlacement, error),
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		partitions, err := partitionNumbers(args[1:])
		if err != nil {
			return err
		}
		return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
			placed, err := change(c, ctx, args[0], partitions...)
			if err != nil {
				return err
			}
			return printPlacements(env, cmd, placed)
		})
	}
}

// partitionNumbers accepts separate arguments and lists with commas.
func partitionNumbers(args []string) (partitions []int32, err error) {
	for _, arg := range args {
		for word := range strings.SplitSeq(arg, ",") {
			n, err := strconv.ParseUint(strings.TrimSpace(word), 10, 31)
			if err != nil {
				return nil, fmt.Errorf("%w: %.40q is not a partition number", admin.ErrUsage, word)
			}
			partitions = append(partitions, int32(n))
		}
	}
	return partitions, nil
}

func printPlacements(env *cli.Env, cmd *cobra.Command, all []admin.PartitionPlacement) error {
	return env.Print(cmd.OutOrStdout(), all, func(w io.Writer) error {
		t := output.NewTable(w, "PARTITION", "SHARD", "QUEUE ID", "NODES", "PINNED", "ROCKETMQ BROKER", "MOVE")
		for _, p := range all {
			move := "-"
			if p.Move != nil {
				move = fmt.Sprintf("to %s, %s", p.Move.To, summary.MoveProgress(p.Move.Progress))
			}
			broker := cmp.Or(p.Broker, p.Shard) // older nodes report none
			t.Row(p.Partition, p.Shard, p.QueueID, output.NodeList(p.Replicas), output.YesNo(p.Pinned), broker, move)
		}
		return t.Flush()
	})
}

func printPartitionMoves(w io.Writer, moves []placement.PartitionMoveReport) error {
	t := output.NewTable(w, "TOPIC", "PARTITION", "FROM", "TO", "REASON", "SIZE", "STATE")
	for _, m := range moves {
		t.Row(m.Topic, m.Partition, m.From, m.To, m.Reason, text.Size(m.Bytes), summary.MoveProgress(m.Progress))
	}
	return t.Flush()
}
