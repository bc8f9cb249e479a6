package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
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
	env := newEnv(cmd)
	cmd.AddCommand(newUpgradeStatus(env), newUpgradeFinalize(env))
	return cmd
}

func newUpgradeStatus(env *Env) *cobra.Command {
	return &cobra.Command{
		Use:     "status",
		Short:   "Show the feature level, the versions of the nodes, and whether a rollback is possible",
		Example: "  duolog upgrade status",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.call(cmd, func(ctx context.Context, c *admin.Client) error {
				status, err := c.UpgradeStatus(ctx)
				if err != nil {
					return fmt.Errorf("reading the upgrade status: %w", err)
				}
				return env.print(cmd.OutOrStdout(), status, func(w io.Writer) error { return printUpgrade(w, status) })
			})
		},
	}
}

func newUpgradeFinalize(env *Env) *cobra.Command {
	return &cobra.Command{
		Use:     "finalize",
		Short:   "Raise the feature level, which enables new features and rules out a rollback",
		Example: "  duolog upgrade finalize",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return env.call(cmd, func(ctx context.Context, c *admin.Client) error {
				before, after, err := c.FinalizeUpgrade(ctx)
				if err != nil {
					return err
				}
				if before.State == upgrade.Finalized {
					return env.printf(cmd.OutOrStdout(), after, "already finalized at feature level %d",
						after.FeatureLevel)
				}
				return env.printf(cmd.OutOrStdout(), after, "upgrade finalized: feature level raised from %d to %d",
					before.FeatureLevel, after.FeatureLevel)
			})
		},
	}
}

func printUpgrade(w io.Writer, s *upgrade.Status) error {
	fmt.Fprintln(w, summarizeUpgrade(s))
	if s.State != upgrade.Finalized {
		fmt.Fprintln(w, nextUpgradeStep(s))
	}
	table := newTable(w, "NODE", "UP", "VERSION", "SUPPORTED LEVEL", "UPGRADED")
	for _, n := range s.Nodes {
		level, upgraded := "-", "-"
		if n.Up {
			level = strconv.Itoa(int(n.SupportedLevel))
		}
		if n.UpgradedAt != 0 {
			upgraded = upgradeTime(n.UpgradedAt)
		}
		table.row(n.ID, yesNo(n.Up), cmp.Or(n.Version, "-"), level, upgraded)
	}
	return table.flush()
}

func summarizeUpgrade(s *upgrade.Status) string {
	if s.State == upgrade.Finalized {
		return fmt.Sprintf("feature level %d, finalized", s.FeatureLevel)
	}
	return fmt.Sprintf("feature level %d; the upgrade to level %d is not finalized and can be rolled back",
		s.FeatureLevel, s.TargetLevel)
}

// nextUpgradeStep describes how an upgrade that is not finalized continues.
func nextUpgradeStep(s *upgrade.Status) string {
	switch {
	case s.State == upgrade.Blocked:
		return "it cannot be finalized yet: " + s.Reason
	case s.Automatic:
		return fmt.Sprintf("it will be finalized automatically at %s; to do so now, run duolog upgrade finalize",
			upgradeTime(s.FinalizeAt))
	}
	return "automatic finalization is off (upgrade.finalize.delay.ms); run duolog upgrade finalize"
}

func upgradeTime(ms int64) string { return time.UnixMilli(ms).Format("2006-01-02 15:04:05 MST") }
