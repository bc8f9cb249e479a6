package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/internal/text"
)

func newGroupMove(env *cli.Env) *cobra.Command {
	var shard string
	cmd := &cobra.Command{
		Use:   "move GROUP --shard SHARD",
		Short: "Move a group's coordinator to another shard",
		Long: `Move a group's coordinator to another shard, for instance to separate two busy groups. Members keep their
assignments, and committed offsets move with the group.

The group's whole coordinator slot moves, with the other groups, transactional ids and MQTT sessions whose names hash to
it. The balancer then moves other slots to keep their number even. duolog node rebalance --dry-run -o json lists the shards.`,
		Example: "  duolog group move billing --shard broker-0",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var moved admin.Coordinator
			started := false
			err := env.Poll(cmd, time.Minute, func(ctx context.Context, c *admin.Client) (_ string, err error) {
				if started {
					moved, err = c.CoordinatorOf(ctx, args[0])
				} else {
					moved, err = c.MoveCoordinator(ctx, args[0], shard)
				}
				started = started || err == nil
				switch {
				case err != nil:
					return "", err
				case moved.Moving:
					return fmt.Sprintf("coordinator slot %d is moving", moved.Slot), nil
				case moved.Shard != shard:
					return "", fmt.Errorf("the move was cancelled, and the group stays in shard %s; check that shard "+
						"%s has a leader and free disk space (duolog doctor)", moved.Shard, shard)
				}
				return "", nil
			})
			if err != nil {
				return fmt.Errorf("move group %q: %w", text.Short(args[0], text.MaxName), err)
			}
			return env.Print(cmd.OutOrStdout(), moved, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "group %q is coordinated by shard %s (slot %d)\n", moved.Group, moved.Shard,
					moved.Slot)
				return err
			})
		},
	}
	cmd.Flags().StringVar(&shard, "shard", "", "the `name` of the shard that is to coordinate the group")
	_ = cmd.MarkFlagRequired("shard") // the flag exists
	return cmd
}
