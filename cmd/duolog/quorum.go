package main

import (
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
	"github.com/duolog/duolog/internal/ticks"
)

func newQuorum() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "quorum",
		Short: "Show the metadata quorum and change its voters",
	}
	env := cli.NewEnv(cmd)
	add := &cobra.Command{Use: "add NODE", Short: "Promote an observer to voter", Example: "  duolog quorum add 4"}
	remove := &cobra.Command{
		Use: "remove NODE", Short: "Demote a voter to observer", Example: "  duolog quorum remove 1",
	}
	cmd.AddCommand(newQuorumStatus(env),
		withNode(env, add, "becomes a voter of the metadata quorum once it has caught up",
			func(ctx context.Context, c *admin.Client, id int32) error {
				return c.SetVoter(ctx, id, true)
			}),
		withNode(env, remove, "is an observer of the metadata quorum",
			func(ctx context.Context, c *admin.Client, id int32) error {
				if err := c.SetVoter(ctx, id, false); err != nil {
					return err
				}
				return awaitDemotion(ctx, c, id)
			}))
	return cmd
}

// awaitDemotion returns when the node no longer votes. Until then, stopping it may cost the quorum its majority.
func awaitDemotion(ctx context.Context, c *admin.Client, id int32) error {
	for range ticks.Every(ctx, 100*time.Millisecond) {
		q, err := c.Quorum(ctx)
		if err == nil && !slices.ContainsFunc(q.Voters, func(v admin.QuorumNode) bool { return v.ID == id }) {
			return nil
		}
	}
	return fmt.Errorf("node %d is still a voter; the change remains pending (see duolog quorum status): %w", id,
		ctx.Err())
}

func newQuorumStatus(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the leader, voters and observers with their replication lag",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				q, err := c.Quorum(ctx)
				if err != nil && len(q.Voters) == 0 {
					return fmt.Errorf("describing the metadata quorum: %w", err)
				}
				printing := env.Print(cmd.OutOrStdout(), q, func(w io.Writer) error { return printQuorum(w, &q) })
				if err != nil {
					err = fmt.Errorf("the metadata quorum has no leader: start %s",
						output.NodeNames(summary.InactiveVoters(&q), "or"))
				}
				return errors.Join(err, printing)
			})
		},
	}
}

func printQuorum(w io.Writer, q *admin.Quorum) error {
	if q.Leader < 0 {
		fmt.Fprintln(w, "no leader")
	} else {
		fmt.Fprintf(w, "led by node %d in epoch %d, committed up to %d\n", q.Leader, q.Epoch, q.Committed)
	}
	table := output.NewTable(w, "NODE", "ROLE", "LOG END", "LAG", "ACTIVE")
	for _, part := range []struct {
		role  string
		nodes []admin.QuorumNode
	}{{"voter", q.Voters}, {"observer", q.Observers}} {
		for _, n := range part.nodes {
			role := part.role
			if n.ID == q.Leader {
				role = "leader"
			} else if n.Rejoining {
				role = "rejoining"
			}
			table.Row(n.ID, role, n.LogEnd, n.Lag, output.YesNo(n.Active))
		}
	}
	return table.Flush()
}
