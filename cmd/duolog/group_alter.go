package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/internal/text"
)

func newGroupConfig(env *cli.Env) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:     "config NAME [KEY…]",
		Example: "  duolog group config billing --all",
		Short:   "Show a group's configs, such as retries and backoff",
		Long: `Show a group's configs, such as the retry policy of RocketMQ consumers.

Without keys, only non-default configs are shown; --all shows every config.`,
		Args: cli.AtLeast("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				configs, err := c.GroupConfigs(ctx, args[0], args[1:]...)
				if err != nil {
					return fmt.Errorf("group %q: %w", args[0], err)
				}
				return printConfigs(env, cmd.OutOrStdout(), configs, all || len(args) > 1)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "include defaults")
	return cmd
}

func newGroupAlter(env *cli.Env) *cobra.Command {
	var set, unset []string
	cmd := &cobra.Command{
		Use:     "alter NAME",
		Example: "  duolog group alter billing --config retry.max=3 --delete-config retry.policy",
		Short:   "Change a group's configs",
		Args:    cli.Exactly("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			configs, err := cli.ConfigValues(set)
			if err != nil {
				return err
			}
			changes := admin.Changes(configs, unset)
			if len(changes) == 0 {
				return fmt.Errorf("%w: no changes; specify --config or --delete-config", admin.ErrUsage)
			}
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				if err := c.AlterGroup(ctx, args[0], changes...); err != nil {
					return err
				}
				configs, err := c.GroupConfigs(ctx, args[0])
				if err != nil {
					return fmt.Errorf("group %q was changed, but cannot be described: %w", args[0], err)
				}
				return printConfigs(env, cmd.OutOrStdout(), configs, false)
			})
		},
	}
	cmd.Flags().StringArrayVarP(&set, "config", "c", nil, "config to set as KEY=VALUE; can be repeated")
	cmd.Flags().StringArrayVar(&unset, "delete-config", nil, "config to reset to its default; can be repeated")
	return cmd
}

func newGroupPause(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "pause NAME",
		Example: "  duolog group pause billing",
		Short:   "Pause delivery to a RocketMQ consumer group or an MQTT shared subscription",
		Long: `Pause delivery to a RocketMQ consumer group or an MQTT shared subscription until it is resumed. Members
stay connected, offsets are kept, and lag grows.

The groups of Kafka clients cannot be paused, even while they have no members.`,
		Args: cli.Exactly("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				if err := c.PauseGroup(ctx, args[0]); err != nil {
					return err
				}
				return env.Printf(cmd.OutOrStdout(), map[string]string{"paused": args[0]}, "paused %s",
					text.Name(args[0]))
			})
		},
	}
}

func newGroupResume(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "resume NAME",
		Example: "  duolog group resume billing",
		Short:   "Resume delivery to a paused group",
		Args:    cli.Exactly("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				if err := c.ResumeGroup(ctx, args[0]); err != nil {
					return err
				}
				return env.Printf(cmd.OutOrStdout(), map[string]string{"resumed": args[0]}, "resumed %s",
					text.Name(args[0]))
			})
		},
	}
}
