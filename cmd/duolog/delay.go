package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// delayCommands holds the state shared by the delay subcommands.
type delayCommands struct{ *cli.Env }

func newDelay() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delay",
		Short: "List, recall and deliver delayed messages",
	}
	d := &delayCommands{cli.NewEnv(cmd)}
	cmd.AddCommand(d.list(), d.recall(), d.flush())
	return cmd
}

func (d *delayCommands) list() *cobra.Command {
	var limit int
	var key string
	cmd := &cobra.Command{
		Use:     "list [TOPIC]",
		Short:   "List pending delayed messages in order of delivery time",
		Example: "  duolog delay list orders --limit 20",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				list, err := admin.ListDelayed(ctx, c, strings.Join(args, ""), key, limit)
				if err != nil {
					return err
				}
				return d.Print(cmd.OutOrStdout(), list, func(w io.Writer) error {
					return printDelayed(w, list, time.Now())
				})
			})
		},
	}
	cmd.Flags().StringVar(&key, "key", "",
		"list only messages with this key or unique id; searches the first 10,000 of each shard")
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum number of messages")
	return cmd
}

func printDelayed(w io.Writer, list *remoting.DelayedList, now time.Time) error {
	t := output.NewTable(w, "DUE", "REMAINING", "TOPIC", "PARTITION", "RECORDS", "BYTES", "KEYS", "HANDLE")
	for _, m := range list.Delayed {
		due := time.UnixMilli(m.Due)
		t.Row(output.Timestamp(due.UTC()), due.Sub(now).Round(time.Second), m.Topic,
			admin.PartitionOf(m.Partition, m.QueueID),
			m.Records, m.Bytes, output.OrDash(m.Keys), output.Untruncated(m.Handle))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%d listed, %d pending in all topics\n", len(list.Delayed), list.Pending)
	return err
}

func (d *delayCommands) recall() *cobra.Command {
	return &cobra.Command{
		Use:     "recall HANDLE...",
		Short:   "Cancel delayed messages by the recall handles from delay list or the send response",
		Example: "  duolog delay recall djEgb3JkZXJzIGR1b2xvZy0wIDE3…",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, handles []string) error {
			return d.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				for _, handle := range handles {
					id, topic, err := admin.Recall(ctx, c, handle)
					if err != nil {
						return err
					}
					err = d.Printf(cmd.OutOrStdout(), map[string]string{"recalled": id, "topic": topic},
						"recalled %s of %s", id, topic)
					if err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
}

func (d *delayCommands) flush() *cobra.Command {
	var handles []string
	cmd := &cobra.Command{
		Use:     "flush [TOPIC]",
		Short:   "Deliver delayed messages now, by topic or by recall handle",
		Example: "  duolog delay flush orders",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if (len(args) == 0) == (len(handles) == 0) {
				return fmt.Errorf("%w: specify either a topic or --handle", admin.ErrUsage)
			}
			return d.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				sum, err := admin.DeliverNow(ctx, c, strings.Join(args, ""), handles)
				if err != nil {
					return err
				}
				return d.Printf(cmd.OutOrStdout(), map[string]int64{"delivered": sum}, "delivered %s",
					text.Count(int(sum), "message"))
			})
		},
	}
	cmd.Flags().StringArrayVar(&handles, "handle", nil, "recall handle of a message; can be repeated")
	return cmd
}
