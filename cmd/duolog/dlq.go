package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// dlqCommands holds the state shared by the dlq subcommands.
type dlqCommands struct{ readFlags }

func newDLQ() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dlq",
		Short: "List, show, resend and purge dead-letter messages",
		Long: `List, show, resend and purge the dead-letter messages of RocketMQ consumer groups and Kafka share groups.

Each group has a dead-letter topic, named %DLQ%GROUP for RocketMQ clients and dlq.GROUP for Kafka clients.`,
	}
	d := &dlqCommands{}
	cmd.AddCommand(d.list(), d.show(), d.resend(), d.purge())
	for _, sub := range cmd.Commands() {
		d.flags(sub)
	}
	return cmd
}

// run runs a command on a connection to the cluster.
func (d *dlqCommands) run(cmd *cobra.Command, do func(ctx context.Context, c *client.Client) error) error {
	c, err := d.open(cmd)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // all responses have been read
	return do(cmd.Context(), c)
}

func (d *dlqCommands) list() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the groups that have dead letters",
		Example: "  duolog dlq list",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return d.run(cmd, func(ctx context.Context, c *client.Client) error {
				groups, err := admin.DeadGroups(ctx, c)
				if err != nil {
					return err
				}
				return d.Print(cmd.OutOrStdout(), groups, func(w io.Writer) error {
					table := output.NewTable(w, "GROUP", "MESSAGES", "LATEST")
					for _, g := range groups {
						table.Row(g.Group, g.Messages, output.Timestamp(g.Last))
					}
					return table.Flush()
				})
			})
		},
	}
}

func (d *dlqCommands) show() *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:     "show GROUP",
		Short:   "Show a group's newest dead letters and their original topics",
		Example: "  duolog dlq show billing -n 5\n  duolog dlq show billing -o json",
		Args:    cli.Exactly("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.run(cmd, func(ctx context.Context, c *client.Client) error {
				found, sum, err := admin.DeadLetters(ctx, c, args[0], limit)
				if err != nil {
					return err
				}
				return d.Print(cmd.OutOrStdout(), admin.ShowAll(found), func(w io.Writer) error {
					return writeDeadLetters(w, found, sum)
				})
			})
		},
	}
	cmd.Flags().IntVarP(&limit, "records", "n", 20, "number of messages, newest first")
	return cmd
}

// bodyColumn is the maximum number of body characters shown in a table.
const bodyColumn = 60

func writeDeadLetters(w io.Writer, found []client.Message, sum int64) error {
	table := output.NewTable(w, "LOCATION", "DEAD-LETTERED", "ORIGIN TOPIC", "KEYS", "BODY")
	for i := range found {
		m := &found[i]
		body := []rune(bodyText(m, nil))
		if len(body) > bodyColumn {
			body = append(body[:bodyColumn], '…')
		}
		table.Row(m.Broker+"/"+m.Location(), output.Timestamp(m.Stored), output.OrDash(admin.OriginTopic(m)),
			output.OrDash(m.Keys), output.Preescaped(body))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%d of %s\n", len(found), text.Count(int(sum), "dead letter"))
	return err
}

func (d *dlqCommands) resend() *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:     "resend GROUP [LOCATION…]",
		Aliases: []string{"redrive"},
		Short:   "Redeliver a group's dead letters, all or selected ones",
		Long: `Redeliver all of a group's dead letters, or only those listed in the LOCATION column of "duolog dlq
show".

Messages go to the group's retry topic, so other groups do not receive them again. --to sends them to another topic
and all its consumers; share groups require it because they have no retry topic. Sent messages are deleted from the
dead-letter topic, except when selected by LOCATION. An interrupted resend may cause duplicates.`,
		Example: "  duolog dlq resend billing\n  duolog dlq resend billing broker-0/0@42\n  duolog dlq resend " +
			"billing --to orders",
		Args: cli.AtLeast("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.run(cmd, func(ctx context.Context, c *client.Client) error {
				sent, target, err := admin.ResendDeadLetters(ctx, c, args[0], to, args[1:])
				if err != nil {
					return err
				}
				return d.Printf(cmd.OutOrStdout(), map[string]any{"group": args[0], "resent": sent},
					"%s sent to %s", text.Count(sent, "message"), target)
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "send to this topic instead of the retry topic")
	return cmd
}

func (d *dlqCommands) purge() *cobra.Command {
	return &cobra.Command{
		Use:     "purge GROUP",
		Short:   "Delete a group's dead letters",
		Example: "  duolog dlq purge billing",
		Args:    cli.Exactly("a group name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.run(cmd, func(ctx context.Context, c *client.Client) error {
				sum, err := admin.PurgeDeadLetters(ctx, c, args[0])
				if err != nil {
					return err
				}
				return d.Printf(cmd.OutOrStdout(), map[string]any{"group": args[0], "purged": sum},
					"purged %s of group %s", text.Count(int(sum), "dead letter"), args[0])
			})
		},
	}
}
