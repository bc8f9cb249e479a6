package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// txnVerbs is what the verbs about transactional messages share.
type txnVerbs struct{ delayVerbs }

func newTxn() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "txn",
		Short: "List and end transactions of either protocol that wait for their producers",
	}
	v := &txnVerbs{}
	v.flags(cmd)
	cmd.AddCommand(v.list(), v.resolve(), v.describe(), v.abort())
	return cmd
}

func (v *txnVerbs) list() *cobra.Command {
	var group string
	var limit int
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the transactions of either protocol that are under way",
		Long: "List RocketMQ's transactional messages about which nothing is decided, oldest first, and Kafka's transactions that are under way.\n" +
			"In JSON a message has a position, and a Kafka transaction a transactionalId.",
		Example: "  duolog txn list --group order-service",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return v.call(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				waiting, err := admin.HalfMessages(ctx, c, group, limit)
				if err != nil {
					return err
				}
				var open []admin.Transaction
				if group == "" {
					if open, err = v.underWay(cmd); err != nil {
						return err
					}
				}
				return v.print(cmd.OutOrStdout(), rowsOf(waiting, open), func(w writer) error {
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
	cmd.Flags().StringVar(&group, "group", "", "RocketMQ producer group; default: all, and Kafka's transactions")
	cmd.Flags().IntVar(&limit, "limit", 50, "messages at most")
	return cmd
}

// rowsOf is the list as JSON has it: messages first, as they were when there was nothing else.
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

func printPrepared(w writer, waiting []admin.HalfMessage, now time.Time) error {
	t := newTable(w, "POSITION", "AGE", "ASKED", "TOPIC", "PARTITION", "BYTES", "KEYS", "PRODUCER GROUP")
	for i := range waiting {
		h := &waiting[i]
		t.row(h.Place(), now.Sub(time.UnixMilli(h.Prepared)).Round(time.Second), h.Checks, h.Topic, admin.PartitionOf(h.Partition, h.QueueID), h.Bytes, orDash(h.Keys), h.Group)
	}
	return t.flush()
}

func (v *txnVerbs) resolve() *cobra.Command {
	var commit, rollback bool
	cmd := &cobra.Command{
		Use:   "resolve POSITION...",
		Short: "Decide for a producer that never will: commit or roll back",
		Long: "Decide for a producer that never will. A committed message is delivered, one that was rolled back is never seen. This\n" +
			"cannot be taken back: a decided message is never decided again.",
		Example: "  duolog txn resolve broker-0/4711.0 --rollback",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, positions []string) error {
			if commit == rollback {
				return fmt.Errorf("%w: say either --commit or --rollback", errUsage)
			}
			return v.call(cmd, func(ctx context.Context, c *rocketclient.Client) error {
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
	cmd.Flags().BoolVar(&rollback, "rollback", false, "let nobody ever see it")
	return cmd
}

// decide ends one message's transaction as its producer would.
func (v *txnVerbs) decide(ctx context.Context, w writer, c *rocketclient.Client, position string, commit bool) error {
	topic, err := admin.Resolve(ctx, c, position, commit)
	if err != nil {
		return err
	}
	done := "rolled back"
	if commit {
		done = "committed"
	}
	return v.say(w, map[string]string{"position": position, "decision": done, "topic": topic}, "%s %s of %s", done, position, topic)
}
