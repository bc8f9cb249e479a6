package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// txnCommands holds the state shared by the txn subcommands.
type txnCommands struct{ *cli.Env }

func newTxn() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "txn",
		Short: "List and resolve open transactions of either protocol",
	}
	v := &txnCommands{cli.NewEnv(cmd)}
	cmd.AddCommand(v.list(), v.resolve(), v.describe(), v.abort())
	return cmd
}

func (v *txnCommands) list() *cobra.Command {
	var group string
	var limit int
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the open transactions of both protocols",
		Long: "List RocketMQ's pending transactional (half) messages, oldest first, and Kafka's open " +
			"transactions.\nIn JSON output, a message has a position field and a Kafka transaction has a " +
			"transactionalId field.",
		Example: "  duolog txn list --group order-service",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return v.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				waiting, err := admin.HalfMessages(ctx, c, group, limit)
				if err != nil {
					return err
				}
				var open []admin.Transaction
				if group == "" {
					if open, err = v.openTransactions(cmd); err != nil {
						return err
					}
				}
				return v.Print(cmd.OutOrStdout(), rowsOf(waiting, open), func(w io.Writer) error {
					if err := printPrepared(w, waiting, time.Now()); err != nil || len(open) == 0 {
						return err
					}
					if _, err := fmt.Fprintln(w); err != nil {
						return err
					}
					return printTransactions(w, open, time.Now())
				})
			})
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "RocketMQ producer group (default: all groups, and Kafka transactions)")
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum number of messages")
	return cmd
}

// rowsOf returns the JSON list: half messages first, then Kafka transactions.
func rowsOf(waiting []admin.HalfMessage, open []admin.Transaction) []any {
	rows := make([]any, 0, len(waiting)+len(open))
	for _, h := range waiting {
		rows = append(rows, h)
	}
	for _, t := range open {
		rows = append(rows, t)
	}
	return rows
}

func printPrepared(w io.Writer, waiting []admin.HalfMessage, now time.Time) error {
	t := output.NewTable(w, "POSITION", "AGE", "CHECKS", "TOPIC", "PARTITION", "BYTES", "KEYS", "PRODUCER GROUP")
	for i := range waiting {
		h := &waiting[i]
		t.Row(h.Location(), now.Sub(time.UnixMilli(h.Prepared)).Round(time.Second), h.Checks, h.Topic,
			admin.PartitionOf(h.Partition, h.QueueID), h.Bytes, output.OrDash(h.Keys), h.Group)
	}
	return t.Flush()
}

func (v *txnCommands) resolve() *cobra.Command {
	var commit, rollback bool
	cmd := &cobra.Command{
		Use:   "resolve POSITION...",
		Short: "Commit or roll back a transactional message on behalf of its producer",
		Long: "Commit or roll back a transactional message whose producer will not do so. A committed message is " +
			"delivered; a\nrolled-back message is discarded. This cannot be undone.",
		Example: "  duolog txn resolve broker-0/4711.0 --rollback",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, positions []string) error {
			if commit == rollback {
				return fmt.Errorf("%w: specify either --commit or --rollback", admin.ErrUsage)
			}
			return v.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				for _, position := range positions {
					if err := v.decide(ctx, cmd.OutOrStdout(), c, position, commit); err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&commit, "commit", false, "deliver the message")
	cmd.Flags().BoolVar(&rollback, "rollback", false, "discard the message")
	return cmd
}

// decide commits or rolls back one message and prints the result.
func (v *txnCommands) decide(
	ctx context.Context, w io.Writer, c *rocketclient.Client, position string, commit bool,
) error {
	topic, err := admin.Resolve(ctx, c, position, commit)
	if err != nil {
		return err
	}
	done := "rolled back"
	if commit {
		done = "committed"
	}
	return v.Printf(w, map[string]string{"position": position, "decision": done, "topic": topic}, "%s %s of topic %s",
		done, position, topic)
}
