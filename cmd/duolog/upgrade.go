package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/summary"
	"github.com/duolog/duolog/kraft/upgrade"
)

func newUpgrade() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Show and finalize the upgrade of a cluster",
		Long: "After its nodes are upgraded, a cluster keeps its feature level, and can be rolled back to the " +
			"previous release. Finalizing enables the new features and rules out a rollback. By default it happens " +
			"24 hours after the last node was upgraded; see upgrade.finalize.delay.ms.",
	}
	env := cli.NewEnv(cmd)
	cmd.AddCommand(newUpgradeStatus(env), newUpgradeFinalize(env))
	return cmd
}

func newUpgradeStatus(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "status",
		Short:   "Show the feature level, the versions of the nodes, and whether a rollback is possible",
		Example: "  duolog upgrade status",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				status, err := c.UpgradeStatus(ctx)
				if err != nil {
					return fmt.Errorf("reading the upgrade status: %w", err)
				}
				return env.Print(cmd.OutOrStdout(), status, func(w io.Writer) error { return printUpgrade(w, status) })
			})
		},
	}
}

func newUpgradeFinalize(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "finalize",
		Short:   "Raise the feature level, which enables new features and rules out a rollback",
		Example: "  duolog upgrade finalize",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				before, after, err := c.FinalizeUpgrade(ctx)
				if err != nil {
					return err
				}
				if before.State == upgrade.Finalized {
					return env.Printf(cmd.OutOrStdout(), after, "already finalized at feature level %d",
						after.FeatureLevel)
				}
				return env.Printf(cmd.OutOrStdout(), after, "upgrade finalized: feature level raised from %d to %d",
					before.FeatureLevel, after.FeatureLevel)
			})
		},
	}
}

func printUpgrade(w io.Writer, s *upgrade.Status) error {
	fmt.Fprintln(w, summary.Upgrade(s))
	if s.State != upgrade.Finalized {
		fmt.Fprintln(w, summary.NextUpgradeStep(s))
	}
	table := output.NewTable(w, "NODE", "UP", "VERSION", "SUPPORTED LEVEL", "UPGRADED")
	for _, n := range s.Nodes {
		level, upgraded := "-", "-"
		if n.Up {
			level = strconv.Itoa(int(n.SupportedLevel))
		}
		if n.UpgradedAt != 0 {
			upgraded = summary.UpgradeTime(n.UpgradedAt)
		}
		table.Row(n.ID, output.YesNo(n.Up), cmp.Or(n.Version, "-"), level, upgraded)
	}
	return table.Flush()
}
