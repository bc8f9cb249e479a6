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
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

func newTopic() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic",
		Short: "Create, list, describe, alter, trim and delete topics",
		Long: `Create, list, describe, alter, trim and delete topics.

Kafka partitions and RocketMQ queues are the same, and --queues is an alias of --partitions. Configs use Kafka's
names, except RocketMQ's message.type: NORMAL, FIFO, DELAY, TRANSACTION or MIXED. Times and sizes accept units, as in
retention.ms=7d and retention.bytes=1GiB.`,
		Example: `  duolog topic create orders --partitions 4
  duolog topic create reminders --queues 8 --config message.type=DELAY
  duolog topic describe orders -o json`,
	}
	env := cli.NewEnv(cmd)
	cmd.AddCommand(newTopicCreate(env), newTopicList(env))
	remove := &cobra.Command{
		Use: "delete NAME…", Short: "Delete topics and their records",
		Example: "  duolog topic delete orders refunds --if-exists\n  duolog topic delete --regex 'test-.*' --dry-run",
	}
	for _, sub := range []*cobra.Command{
		newTopicDescribe(env), newTopicAlter(env), newTopicConfig(env), newTopicPurge(env), newTopicTrim(env),
		env.Each(remove, cli.TopicResource.ForChanging(remove), cli.Reporting("deleted", (*admin.Client).DeleteTopic)),
	} {
		cmd.AddCommand(env.WithCompletion(sub, cli.TopicNames))
	}
	return cmd
}

func newTopicCreate(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create NAME…",
		Short: "Create topics",
		Example: `  duolog topic create orders -p 4 -c retention.ms=7d -c retention.bytes=1GiB
  duolog topic create orders refunds --if-not-exists`,
	}
	var t admin.NewTopic
	cmd.Flags().Int32VarP(&t.Partitions, "partitions", "p", 0,
		"number of partitions; alias --queues (default: the node's num.partitions, 1 unless set)")
	configs := cmd.Flags().StringArrayP("config", "c", nil,
		"topic config as KEY=VALUE, such as retention.ms or max.message.bytes; can be repeated")
	ifNotExists := cmd.Flags().Bool("if-not-exists", false, "leave an existing topic unchanged instead of failing")
	cmd.PreRunE = func(*cobra.Command, []string) (err error) {
		t.Configs, err = cli.ConfigValues(*configs)
		return err
	}
	return env.Each(cmd, &cli.Selection{Resource: cli.TopicResource},
		func(ctx context.Context, c *admin.Client, name string) (output.Result, error) {
			t.Name = name
			format := "created %s, %s"
			switch err := c.CreateTopic(ctx, t); {
			case errors.Is(err, kerr.TopicAlreadyExists) && *ifNotExists:
				format = "%s already exists, %s"
			case errors.Is(err, kerr.TopicAlreadyExists):
				return output.Result{}, fmt.Errorf("%w; --if-not-exists skips existing topics", err)
			case err != nil:
				return output.Result{}, err
			}
			topic, err := c.Describe(ctx, name)
			if err != nil {
				return output.Result{}, fmt.Errorf("the topic exists, but cannot be described: %w", err)
			}
			return output.Resultf(topic, format, topic.Name, text.Count(len(topic.Partitions), "partition")), nil
		})
}

func newTopicList(env *cli.Env) *cobra.Command {
	var internal bool
	cmd := &cobra.Command{
		Use:   "list [PATTERN…]",
		Short: "List all topics, or those that match a regular expression",
		Long: `List all topics, or those whose whole name matches a regular expression.

RECORDS is the number of retained offsets, which include transaction markers, and SIZE is the size of one replica.
A dash stands for an unknown value, such as the number of records in a compacted topic.`,
		Example: "  duolog topic list\n  duolog topic list 'orders.*' -o json",
		RunE: func(cmd *cobra.Command, patterns []string) error {
			matches, err := cli.Matcher(patterns)
			if err != nil {
				return err
			}
			return env.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				all, err := c.Topics(ctx)
				if err != nil {
					return err
				}
				topics := []admin.Topic{} // "[]", not "null"
				for _, t := range all {
					selected := len(patterns) == 0 || matches(t.Name)
					if selected && (internal || env.Format == "json" || !cli.IsSystemTopic(t)) {
						topics = append(topics, t)
					}
				}
				c.AddUsage(ctx, topics)
				return env.Print(cmd.OutOrStdout(), topics, func(w io.Writer) error { return writeTopics(w, topics) })
			})
		},
	}
	cmd.Flags().BoolVarP(&internal, "internal", "i", false,
		"also list system topics such as __consumer_offsets; JSON output always has them")
	return cmd
}

func writeTopics(w io.Writer, topics []admin.Topic) error {
	table := output.NewTable(w, "TOPIC", "PARTITIONS", "RECORDS", "SIZE")
	for _, t := range topics {
		records, size := int64(0), "-"
		for _, p := range t.Partitions {
			n := recordsIn(&t, &p)
			records += n
			if n < 0 {
				records = -1
				break
			}
		}
		if bytes := t.Size(); bytes >= 0 {
			size = units.FormatBytes(bytes)
		}
		table.Row(t.Name, len(t.Partitions), output.OrNone(records), size)
	}
	return table.Flush()
}

// recordsIn returns the number of records in a partition, or -1 if its offsets are unknown or have gaps.
func recordsIn(t *admin.Topic, p *admin.Partition) int64 {
	if p.Start < 0 || p.End < 0 || p.Compaction != nil || t.Name == image.OffsetsTopic {
		return -1
	}
	return p.End - p.Start
}

func newTopicDescribe(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "describe NAME…",
		Example: "  duolog topic describe orders -o json\n  duolog topic describe --regex 'orders.*'",
		Short:   "Show the partitions of topics with their leaders and offsets",
	}
	return env.Each(cmd, cli.TopicResource.ForReading(cmd),
		func(ctx context.Context, c *admin.Client, name string) (output.Result, error) {
			topic, err := c.Describe(ctx, name)
			return output.Result{Value: topic, Text: func(w io.Writer) error { return writeTopic(env, w, &topic) }}, err
		})
}

func writeTopic(env *cli.Env, w io.Writer, topic *admin.Topic) error {
	fmt.Fprintf(w, "%s   id %s\n", topic.Name, topic.ID)
	table := output.NewTable(w, "PARTITION", "LEADER", "EPOCH", "REPLICAS", "START", "END", "RECORDS", "IN SYNC")
	closed := 0
	for _, p := range topic.Partitions {
		if p.Start < 0 || p.End < 0 {
			p.Start, p.End = -1, -1
		}
		table.Row(p.Number, p.Leader, p.LeaderEpoch, output.Numbers(p.Replicas), output.OrNone(p.Start),
			output.OrNone(p.End), output.OrNone(recordsIn(topic, &p)), output.Numbers(p.InSync))
		if !p.Writable() {
			closed++
		}
	}
	if err := cmp.Or(table.Flush(), showCompactions(w, topic.Partitions),
		showTiers(w, topic.Partitions)); err != nil {
		return err
	}
	if closed > 0 {
		fmt.Fprintf(w, "%s of %d unavailable for writes: a majority of replicas is unreachable (%s)\n",
			text.Count(closed, "partition"), len(topic.Partitions), env.WithConnection("see duolog doctor"))
	}
	if topic.Lacks != "" {
		fmt.Fprintf(w, "some offsets are unavailable: %s\n", text.Escape(topic.Lacks))
	}
	return nil
}

// showCompactions prints the compaction progress of a compacted topic's partitions.
func showCompactions(w io.Writer, partitions []admin.Partition) error {
	if !slices.ContainsFunc(partitions, func(p admin.Partition) bool { return p.Compaction != nil }) {
		return nil
	}
	fmt.Fprintln(w)
	table := output.NewTable(w, "PARTITION", "COMPACTED BELOW", "BYTES BEFORE", "BYTES AFTER", "DIRTY BYTES",
		"LAST RUN")
	var failed []string
	for _, p := range partitions {
		c := p.Compaction
		if c == nil {
			continue
		}
		last := "-"
		if c.LastRound > 0 {
			last = time.UnixMilli(c.LastRound).Format(time.DateTime)
		}
		table.Row(p.Number, c.Until, c.BytesBefore, c.BytesAfter, c.Dirty, last)
		if c.Failed != "" {
			failed = append(failed,
				fmt.Sprintf("compaction of partition %d failed: %s", p.Number, text.Escape(c.Failed)))
		}
	}
	err := table.Flush()
	for _, line := range failed {
		fmt.Fprintln(w, line)
	}
	return err
}

// showTiers prints the local and remote extent of a tiered topic's partitions.
func showTiers(w io.Writer, partitions []admin.Partition) error {
	if !slices.ContainsFunc(partitions, func(p admin.Partition) bool { return p.Tiers != nil }) {
		return nil
	}
	fmt.Fprintln(w)
	table := output.NewTable(w, "PARTITION", "LOCAL FROM", "LOCAL SIZE", "UPLOADED BELOW", "REMOTE SIZE")
	for _, p := range partitions {
		if t := p.Tiers; t != nil {
			table.Row(p.Number, t.LocalStart, text.Size(t.LocalBytes), t.RemoteEnd, text.Size(t.RemoteBytes))
		}
	}
	return table.Flush()
}
