package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

func newNodeDrain(env *cli.Env) *cobra.Command {
	var wait time.Duration
	var cancel bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move a node's replicas and its vote to other nodes, so that it can be decommissioned",
		Long: `Move a node's replicas and its vote in the metadata quorum to other nodes, and wait until nothing
depends on the node. That includes RocketMQ clients, which refresh their routes every 30 seconds.

Afterwards stop the node and run "duolog node remove NODE". The drain continues if this command is interrupted; run
it again to keep waiting. A drained node receives no replicas until the drain is cancelled.`,
		Example: "  duolog node drain 2\n  duolog node drain 2 --cancel",
		Args:    cli.Exactly("a node id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := nodeID(args[0])
			if err != nil {
				return err
			}
			partitions := 0
			err = env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				if cancel {
					partitions, err = c.CancelDrain(ctx, id)
				} else {
					partitions, err = c.Drain(ctx, id)
				}
				return err
			})
			if err != nil {
				return aboutNode(id, err)
			}
			if cancel {
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s stay on node %d\n", text.Count(partitions, "partition"),
					id)
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "moving %s from node %d to other nodes\n",
				text.Count(partitions, "partition"), id)
			if wait <= 0 {
				return nil
			}
			return awaitDrained(env, cmd, image.NodeID(id), wait)
		},
	}
	cmd.Flags().BoolVar(&cancel, "cancel", false, "keep the replicas that have not left yet, and accept new ones again")
	cmd.Flags().DurationVar(&wait, "wait", time.Hour,
		"how long to wait until the node can be stopped; 0 returns immediately")
	return cmd
}

// awaitDrained returns nil only when the node can be stopped.
func awaitDrained(env *cli.Env, cmd *cobra.Command, id image.NodeID, wait time.Duration) error {
	err := env.Poll(cmd, wait, func(ctx context.Context, c *admin.Client) (waiting string, err error) {
		report, err := c.Placement(ctx, false)
		if err != nil {
			return "", err
		}
		i := slices.IndexFunc(report.Nodes, func(n placement.NodeReport) bool { return n.ID == id })
		switch {
		case i < 0:
			return "the node is not registered", nil
		case !report.Nodes[i].Drained:
			return "", errors.New("the drain was cancelled")
		case report.Nodes[i].Blocked:
			return "", errors.New(report.Nodes[i].Waiting)
		}
		return report.Nodes[i].Waiting, nil
	})
	if err != nil {
		return fmt.Errorf("node %d must not be stopped yet: %w", id, err)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "node %d can be stopped, and then removed\n", id)
	return err
}
