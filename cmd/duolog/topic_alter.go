package main

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

func newTopicAlter(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "alter NAME…",
		Short: "Add partitions to topics or change their configs",
		Long: `Add partitions to topics or change their configs.

With more partitions, Kafka and RocketMQ producers send most keys to another partition, so a consumer with a
backlog can receive a key's newer records before its older ones. MQTT topic names and the message groups of gRPC
clients stay in their partitions until you change the topic's ordering.partitions.`,
		Example: `  duolog topic alter orders --partitions 8
  duolog topic alter orders refunds --config retention.ms=1d --delete-config max.message.bytes`,
	}
	partitions := cmd.Flags().Int32P("partitions", "p", 0, "new total number of partitions; can only increase")
	set := cmd.Flags().StringArrayP("config", "c", nil, "config to set as KEY=VALUE; can be repeated")
	unset := cmd.Flags().StringArray("delete-config", nil, "config to reset to the node's setting; can be repeated")
	var changes []admin.ConfigChange
	cmd.PreRunE = func(*cobra.Command, []string) error {
		configs, err := cli.ConfigValues(*set)
		changes = admin.Changes(configs, *unset)
		if err == nil && *partitions == 0 && len(changes) == 0 {
			return fmt.Errorf("%w: no changes; specify --partitions, --config or --delete-config", admin.ErrUsage)
		}
		return err
	}
	return env.Each(cmd, cli.TopicResource.ForChanging(cmd),
		func(ctx context.Context, c *admin.Client, name string) (output.Result, error) {
			topic, err := c.ChangeTopic(ctx, name, *partitions, changes)
			if err == nil && *partitions != 0 {
				explainGrowth(ctx, cmd.ErrOrStderr(), c, name, len(topic.Partitions))
			}
			return output.Resultf(topic, "altered %s: %s, %s changed", name,
				text.Count(len(topic.Partitions), "partition"), text.Count(len(changes), "config")), err
		})
}

// explainGrowth tells the user how added partitions affect the order of a topic's records.
func explainGrowth(ctx context.Context, w io.Writer, c *admin.Client, name string, partitions int) {
	shown := text.Name(name)
	fmt.Fprintf(w, "duolog: keys of %s will move: Kafka and RocketMQ producers now choose among %d partitions, so a "+
		"consumer with a backlog can receive a key's newer records first\n", shown, partitions)
	configs, _ := c.TopicConfigs(ctx, name, image.OrderingPartitions) // the user may lack the permission
	for _, config := range configs {
		if limit, err := strconv.Atoi(output.ValueOf(config.Value)); err == nil && limit > 0 && limit < partitions {
			fmt.Fprintf(w, "duolog: MQTT topic names and gRPC message groups stay in the original %s; to spread them "+
				"when consumers have caught up, run: duolog topic alter %s --delete-config %s\n",
				text.Count(limit, "partition"), shown, image.OrderingPartitions)
		}
	}
}

func newTopicPurge(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "purge NAME…", Short: "Delete the records of topics and keep the topics",
		Example: "  duolog topic purge orders\n  duolog topic purge orders --partition 0",
	}
	partition := cmd.Flags().Int32P("partition", "p", admin.AllPartitions, "purge only this partition")
	before := cmd.Flags().Int64("before", admin.Latest,
		"with --partition: purge only records below this offset; see also duolog topic trim")
	return env.Each(cmd, cli.TopicResource.ForChanging(cmd),
		cli.Reporting("purged", func(c *admin.Client, ctx context.Context, name string) error {
			return c.PurgeTopic(ctx, name, *partition, *before)
		}))
}

func newTopicTrim(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "trim NAME…", Short: "Delete the records below an offset",
		Long: `Delete the records below an offset, in all partitions or the given ones. If the offset is beyond the
end of one of these partitions, the topic is not changed.`,
		Example: "  duolog topic trim orders --offset 1000\n  duolog topic trim orders --offset 1000 -p 0,1",
	}
	offset := cmd.Flags().Int64("offset", 0, "first offset to keep (required)")
	wanted := cmd.Flags().Int32SliceP("partitions", "p", nil, "trim only these partitions")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if !cmd.Flags().Changed("offset") || *offset < 0 {
			return fmt.Errorf("%w: specify the first offset to keep with --offset; duolog topic purge deletes all "+
				"records", admin.ErrUsage)
		}
		return nil
	}
	return env.Each(cmd, cli.TopicResource.ForChanging(cmd),
		func(ctx context.Context, c *admin.Client, name string) (output.Result, error) {
			trimmed, err := c.TrimTopic(ctx, name, *wanted, *offset)
			return output.Resultf(map[string]any{"trimmed": name, "offset": *offset, "partitions": trimmed},
				"trimmed %s below offset %d in %s", name, *offset, text.Count(len(trimmed), "partition")), err
		})
}

func newTopicConfig(env *cli.Env) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:     "config NAME [KEY…]",
		Example: "  duolog topic config orders\n  duolog topic config orders retention.ms",
		Short:   "Show a topic's configs and their sources",
		Long: `Show a topic's configs and their sources: the topic, the node's settings or the default.

Without keys, only non-default configs are shown; --all shows every config.`,
		Args: cli.AtLeast("a topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				configs, err := c.TopicConfigs(ctx, args[0], args[1:]...)
				if err != nil {
					return cli.TopicResource.Explain(ctx, c, args[0], err)
				}
				return printConfigs(env, cmd.OutOrStdout(), configs, all || len(args) > 1)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "include defaults")
	return cmd
}

// printConfigs prints configs, including defaults if all is set.
func printConfigs(env *cli.Env, w io.Writer, configs []admin.Config, all bool) error {
	shown := []admin.Config{}
	for _, c := range configs {
		if all || c.IsSet {
			shown = append(shown, c)
		}
	}
	return env.Print(w, shown, func(w io.Writer) error {
		table := output.NewTable(w, "CONFIG", "VALUE", "SOURCE", "DEFAULT", "READABLE")
		for _, c := range shown {
			table.Row(c.Name, output.Untruncated(output.ValueOf(c.Value)), c.Source,
				output.Untruncated(output.ValueOf(c.Default)),
				output.Preescaped(units.WithUnit(c.Name, output.ValueOf(c.Value))))
		}
		return table.Flush()
	})
}
