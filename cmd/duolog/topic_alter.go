package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
)

func (d *dial) alter() *cobra.Command {
	var partitions int32
	var set, unset []string
	cmd := &cobra.Command{
		Use:   "alter NAME",
		Short: "Add partitions to a topic or change its configs",
		Example: `  duolog topic alter orders --partitions 8
  duolog topic alter orders --config retention.ms=86400000 --delete-config max.message.bytes`,
		Args: exactly("a topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			configs, err := keyValues(set)
			if err != nil {
				return err
			}
			changes := admin.Changes(configs, unset)
			if partitions == 0 && len(changes) == 0 {
				return fmt.Errorf("%w: no changes; specify --partitions, --config or --delete-config", errUsage)
			}
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				return d.alterTopic(ctx, cmd.OutOrStdout(), c, args[0], partitions, changes)
			})
		},
	}
	cmd.Flags().Int32Var(&partitions, "partitions", 0, "new total number of partitions; can only increase")
	cmd.Flags().StringArrayVar(&set, "config", nil, "config to set as KEY=VALUE; can be repeated")
	cmd.Flags().StringArrayVar(&unset, "delete-config", nil, "config to reset to the node's setting; can be repeated")
	return cmd
}

func (d *dial) alterTopic(
	ctx context.Context, w writer, c *admin.Client, name string, partitions int32, changes []admin.ConfigChange,
) error {
	topic, err := c.ChangeTopic(ctx, name, partitions, changes)
	if err != nil {
		return explain(ctx, c, name, err)
	}
	return d.printf(w, topic, "altered %s: %s, %s changed", name, count(len(topic.Partitions), "partition"),
		count(len(changes), "config"))
}

func (d *dial) topicConfig() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:     "config NAME [KEY…]",
		Example: "  duolog topic config orders\n  duolog topic config orders retention.ms",
		Short:   "Show a topic's configs and their sources",
		Long: `Show a topic's configs and their sources: the topic, the node's settings or the default.

Without keys, only non-default configs are shown; --all shows every config.`,
		Args: atLeast("a topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				configs, err := c.TopicConfigs(ctx, args[0], args[1:]...)
				if err != nil {
					return explain(ctx, c, args[0], err)
				}
				return d.printConfigs(cmd.OutOrStdout(), configs, all || len(args) > 1)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "include defaults")
	return cmd
}

// printConfigs prints configs, including defaults if all is set.
func (d *dial) printConfigs(w writer, configs []admin.Config, all bool) error {
	shown := []admin.Config{}
	for _, c := range configs {
		if all || c.IsSet {
			shown = append(shown, c)
		}
	}
	return d.print(w, shown, func(w writer) error {
		table := newTable(w, "CONFIG", "VALUE", "SOURCE", "DEFAULT")
		for _, c := range shown {
			table.row(c.Name, untruncated(valueOf(c.Value)), c.Source, untruncated(valueOf(c.Default)))
		}
		return table.flush()
	})
}

// valueOf returns *s, or a dash if s is nil.
func valueOf(s *string) string {
	if s == nil {
		return "-"
	}
	return *s
}

// atLeast requires at least one argument, described by what.
func atLeast(description string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return fmt.Errorf("%w: %s takes %s", errUsage, cmd.CommandPath(), description)
		}
		return nil
	}
}
