package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/output"
)

// Kafka transactions are identified by transactional id, RocketMQ transactional messages by position.

// openTransactions returns the Kafka transactions in progress, or none if the node has no Kafka listener.
func (v *txnCommands) openTransactions(cmd *cobra.Command) (open []admin.Transaction, err error) {
	err = v.Call(cmd, func(ctx context.Context, c *admin.Client) error {
		open, err = c.OpenTransactions(ctx)
		return err
	})
	if errors.Is(err, dial.ErrNoKafka) {
		return nil, nil
	}
	return open, err
}

func printTransactions(w io.Writer, all []admin.Transaction, now time.Time) error {
	t := output.NewTable(w, "TRANSACTIONAL ID", "STATE", "AGE", "TIMEOUT", "PRODUCER", "COORDINATOR", "PARTITIONS")
	for _, x := range all {
		age := "-"
		if x.InProgress() {
			age = now.Sub(time.UnixMilli(x.Started)).Round(time.Second).String()
		}
		t.Row(x.ID, x.State, age, time.Duration(x.TimeoutMS)*time.Millisecond,
			fmt.Sprintf("%d/%d", x.ProducerID, x.Epoch), x.Coordinator, output.OrDash(partitionList(x.Partitions)))
	}
	return t.Flush()
}

// partitionList formats partitions as topic-0,1.
func partitionList(partitions []admin.TransactionPartition) string {
	var b strings.Builder
	for i, p := range partitions {
		switch {
		case i > 0 && partitions[i-1].Topic == p.Topic:
			fmt.Fprintf(&b, ",%d", p.Partition)
		case i > 0:
			fmt.Fprintf(&b, " %s-%d", p.Topic, p.Partition)
		default:
			fmt.Fprintf(&b, "%s-%d", p.Topic, p.Partition)
		}
	}
	return b.String()
}

func (v *txnCommands) describe() *cobra.Command {
	return &cobra.Command{
		Use:     "describe [TRANSACTIONAL-ID...]",
		Short:   "Describe Kafka transactional ids; all by default",
		Example: "  duolog txn describe payments-1",
		RunE: func(cmd *cobra.Command, ids []string) error {
			return v.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				all, err := c.Transactions(ctx, ids...)
				if err != nil {
					return err
				}
				return v.Print(cmd.OutOrStdout(), all, func(w io.Writer) error {
					return printTransactions(w, all, time.Now())
				})
			})
		},
	}
}

func (v *txnCommands) abort() *cobra.Command {
	return &cobra.Command{
		Use:   "abort TRANSACTIONAL-ID...",
		Short: "Abort a Kafka producer's transaction and fence the producer",
		Long: "Abort a Kafka producer's open transaction and fence the producer. The application must then create " +
			"a new producer.\nOnly the producer itself can commit a transaction.",
		Example: "  duolog txn abort payments-1",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, ids []string) error {
			return v.Call(cmd, func(ctx context.Context, c *admin.Client) error {
				for _, id := range ids {
					if err := c.AbortTransaction(ctx, id); err != nil {
						return err
					}
					err := v.Print(cmd.OutOrStdout(), map[string]string{"transactionalId": id, "decision": "aborted"},
						func(w io.Writer) error {
							_, err := fmt.Fprintf(w, "aborted %s\n", id)
							return err
						})
					if err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
}
