package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

// clientTimeout is how long a client verb waits for the broker in all.
const clientTimeout = 30 * time.Second

// dial is what the client verbs share: where the broker is and how to print.
type dial struct {
	bootstrap string
	output    string
	securityFlags
}

func newTopic() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic",
		Short: "Create, list, describe, alter, purge and delete topics",
		Long: `Create, list, describe, alter, purge and delete topics.

Kafka's partitions and RocketMQ's queues are the same thing here, and so are --partitions and --queues. Configs have Kafka's names;
message.type is RocketMQ's: NORMAL, FIFO, DELAY, TRANSACTION or MIXED.`,
		Example: `  duolog topic create orders --partitions 4
  duolog topic create reminders --queues 8 --config message.type=DELAY
  duolog topic describe orders -o json`,
	}
	d := newDial(cmd)
	cmd.AddCommand(d.create(), d.list())
	remove := &cobra.Command{Use: "delete NAME", Short: "Delete a topic and all that is in it", Example: "  duolog topic delete orders"}
	for _, verb := range []*cobra.Command{
		d.describe(), d.alter(), d.topicConfig(), d.purgeTopic(), d.withTopic(remove, "deleted", (*admin.Client).DeleteTopic),
	} {
		cmd.AddCommand(d.completing(verb, topicNames))
	}
	return cmd
}

// newDial gives a command the flags that its verbs share.
func newDial(cmd *cobra.Command) *dial {
	d := &dial{}
	cmd.PersistentFlags().StringVarP(&d.bootstrap, "bootstrap", "b", "127.0.0.1:9092", "address of any node, Kafka's or RocketMQ's, or several: a:9092,b:9092")
	cmd.PersistentFlags().StringVarP(&d.output, "output", "o", "text", "text or json")
	d.addSecurity(cmd.PersistentFlags())
	return d
}

// call runs a verb on a connection to the broker.
func (d *dial) call(cmd *cobra.Command, verb func(ctx context.Context, c *admin.Client) error) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), clientTimeout)
	defer cancel()
	c, err := d.connect(ctx)
	if err != nil {
		return nobodyThere(err)
	}
	defer c.Close()
	return verb(ctx, c)
}

// print writes a value as JSON, or as text by the given function.
func (d *dial) print(w writer, value any, text func(w writer) error) error {
	if d.output != "json" {
		return text(w)
	}
	return writeJSON(w, value, "  ")
}

// say writes a value as JSON, or a line for people.
func (d *dial) say(w writer, value any, format string, args ...any) error {
	return d.print(w, value, func(w writer) error {
		_, err := fmt.Fprintf(w, format+"\n", args...)
		return err
	})
}

func (d *dial) create() *cobra.Command {
	t := admin.NewTopic{}
	var configs []string
	cmd := &cobra.Command{
		Use:     "create NAME",
		Short:   "Create a topic",
		Example: "  duolog topic create orders --partitions 4 --config retention.ms=86400000",
		Args:    exactly("a topic's name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			t.Name = args[0]
			var err error
			if t.Configs, err = keyValues(configs); err != nil {
				return err
			}
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				if err := c.CreateTopic(ctx, t); err != nil {
					return fmt.Errorf("create topic %q: %w", t.Name, err)
				}
				topic, err := c.Describe(ctx, t.Name)
				if err != nil {
					return fmt.Errorf("topic %q was created, but: %w", t.Name, err)
				}
				return d.say(cmd.OutOrStdout(), topic, "created %s, %s", topic.Name, count(len(topic.Partitions), "partition"))
			})
		},
	}
	cmd.Flags().Int32Var(&t.Partitions, "partitions", 0, "number of partitions, or --queues (default: the node's num.partitions, which is 1 unless it is set)")
	cmd.Flags().StringArrayVar(&configs, "config", nil, "KEY=VALUE, may be repeated: retention.ms, max.message.bytes, …")
	return cmd
}

func (d *dial) list() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List all topics",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				topics, err := c.Topics(ctx)
				if err != nil {
					return err
				}
				if topics == nil {
					topics = []admin.Topic{} // "[]", not "null"
				}
				return d.print(cmd.OutOrStdout(), topics, func(w writer) error {
					table := newTable(w, "TOPIC", "PARTITIONS")
					for _, t := range topics {
						table.row(t.Name, len(t.Partitions))
					}
					return table.flush()
				})
			})
		},
	}
}

func (d *dial) describe() *cobra.Command {
	return &cobra.Command{
		Use:     "describe NAME",
		Example: "  duolog topic describe orders -o json",
		Short:   "Show a topic's partitions with their leaders and offsets",
		Args:    exactly("a topic's name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
				topic, err := c.Describe(ctx, args[0])
				if err != nil {
					return explain(ctx, c, args[0], err)
				}
				return d.print(cmd.OutOrStdout(), topic, func(w writer) error {
					fmt.Fprintf(w, "%s   id %s\n", topic.Name, topic.ID)
					table := newTable(w, "PARTITION", "LEADER", "EPOCH", "REPLICAS", "START", "END", "RECORDS", "IN SYNC")
					var closed []int32
					for _, p := range topic.Partitions {
						start, end, records := any(p.Start), any(p.End), any(p.End-p.Start)
						if p.Start < 0 || p.End < 0 {
							start, end, records = "-", "-", "-"
						}
						if p.Compaction != nil || topic.Name == image.OffsetsTopic { // there are gaps between the offsets
							records = "-"
						}
						table.row(p.Number, p.Leader, p.LeaderEpoch, numbers(p.Replicas), start, end, records, numbers(p.InSync))
						if !p.TakesWrites() {
							closed = append(closed, p.Number)
						}
					}
					if err := table.flush(); err != nil {
						return err
					}
					if err := showCompactions(w, topic.Partitions); err != nil {
						return err
					}
					if len(closed) > 0 {
						fmt.Fprintf(w, "%s of %d: no writes, because most replicas are out of reach (duolog doctor)\n", count(len(closed), "partition"), len(topic.Partitions))
					}
					if topic.Lacks != "" {
						fmt.Fprintf(w, "offsets that are missing: %s\n", text.Escape(topic.Lacks))
					}
					return nil
				})
			})
		},
	}
}

// showCompactions shows how far the leaders have compacted their partitions; nothing if the topic is not compacted.
func showCompactions(w writer, partitions []admin.Partition) error {
	if !slices.ContainsFunc(partitions, func(p admin.Partition) bool { return p.Compaction != nil }) {
		return nil
	}
	fmt.Fprintln(w)
	table := newTable(w, "PARTITION", "COMPACTED BELOW", "BYTES BEFORE", "BYTES AFTER", "NOT YET", "LAST ROUND")
	var failed []string
	for _, p := range partitions {
		c := p.Compaction
		if c == nil {
			continue
		}
		last := "-"
		if c.Last > 0 {
			last = time.UnixMilli(c.Last).Format(time.DateTime)
		}
		if table.row(p.Number, c.Until, c.Written, c.Left, c.Dirty, last); c.Failed != "" {
			failed = append(failed, fmt.Sprintf("partition %d was not compacted: %s", p.Number, text.Escape(c.Failed)))
		}
	}
	err := table.flush()
	for _, line := range failed {
		fmt.Fprintln(w, line)
	}
	return err
}

func (d *dial) purgeTopic() *cobra.Command {
	cmd := &cobra.Command{
		Use: "purge NAME", Short: "Delete all that is in a topic now, and keep the topic",
		Example: "  duolog topic purge orders\n  duolog topic purge orders --partition 0 --before 1000",
	}
	partition := cmd.Flags().Int32("partition", admin.AllPartitions, "only this partition")
	before := cmd.Flags().Int64("before", admin.Latest, "with --partition: only records below this offset")
	return d.withTopic(cmd, "purged", func(c *admin.Client, ctx context.Context, name string) error {
		return c.PurgeTopic(ctx, name, *partition, *before)
	})
}

// withTopic makes a verb of what is done with one topic, and says that it is done.
func (d *dial) withTopic(cmd *cobra.Command, done string, do func(*admin.Client, context.Context, string) error) *cobra.Command {
	cmd.Args = exactly("a topic's name")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return d.call(cmd, func(ctx context.Context, c *admin.Client) error {
			if err := do(c, ctx, args[0]); err != nil {
				return explain(ctx, c, args[0], err)
			}
			return d.say(cmd.OutOrStdout(), map[string]string{done: args[0]}, "%s %s", done, args[0])
		})
	}
	return cmd
}

// keyValues reads the values of --config.
func keyValues(texts []string) (map[string]string, error) {
	configs := map[string]string{}
	for _, c := range texts {
		key, value, ok := strings.Cut(c, "=")
		if !ok {
			return nil, fmt.Errorf("%w: %q is not of the form KEY=VALUE", errUsage, c)
		}
		configs[key] = value
	}
	return configs, nil
}

// explain gives an unknown topic its name and the nearest one that exists.
func explain(ctx context.Context, c *admin.Client, name string, err error) error {
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return fmt.Errorf("topic %q: %w", name, err)
	}
	topics, listing := c.Topics(ctx)
	return missing("topic", name, topics, listing, func(t admin.Topic) string { return t.Name })
}

// missing says that nothing has a name, and which name of those that exist is the nearest. Listing is why they are not known.
func missing[T any](what, name string, all []T, listing error, nameOf func(T) string) error {
	if listing != nil {
		return fmt.Errorf("%s %q does not exist", what, name)
	}
	names := make([]string, len(all))
	for i := range all {
		names[i] = nameOf(all[i])
	}
	if near := broker.Nearest(name, names); near != "" {
		return fmt.Errorf("%s %q does not exist; did you mean %q?", what, name, near)
	}
	verb := "are"
	if len(names) == 1 {
		verb = "is"
	}
	return fmt.Errorf("%s %q does not exist; there %s %s", what, name, verb, count(len(names), what))
}

// exactly demands one argument, and says what it is.
func exactly(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf("%w: %s takes %s, got %d arguments", errUsage, cmd.CommandPath(), what, len(args))
		}
		return nil
	}
}

func numbers(list []int32) string {
	var texts []string
	for _, n := range slices.Sorted(slices.Values(list)) {
		texts = append(texts, strconv.Itoa(int(n)))
	}
	return strings.Join(texts, ",")
}

func count(n int, noun string) string { return text.Count(n, noun) }
