package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// dead is what the verbs about dead letters share.
type dead struct{ reading }

func newDLQ() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dlq",
		Short: "List, show, resend and purge dead letters: messages that a group has given up",
		Long: `List, show, resend and purge dead letters: messages that a consumer group of RocketMQ's, or a share group of Kafka's, has given up.

Each group has a topic of them, %DLQ%GROUP to RocketMQ's clients and dlq.GROUP to Kafka's.`,
	}
	d := &dead{}
	cmd.AddCommand(d.list(), d.show(), d.resend(), d.purge())
	for _, verb := range cmd.Commands() {
		d.flags(verb)
	}
	return cmd
}

// run runs a verb on a connection to the cluster.
func (d *dead) run(cmd *cobra.Command, verb func(ctx context.Context, c *client.Client) error) error {
	c, err := d.open(cmd)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // every answer has arrived
	return verb(cmd.Context(), c)
}

func (d *dead) list() *cobra.Command {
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
				return d.print(cmd.OutOrStdout(), groups, func(w writer) error {
					table := newTable(w, "GROUP", "MESSAGES", "LAST")
					for _, g := range groups {
						table.row(g.Group, g.Messages, timestamp(g.Last))
					}
					return table.flush()
				})
			})
		},
	}
}

func (d *dead) show() *cobra.Command {
	var most int
	cmd := &cobra.Command{
		Use:     "show GROUP",
		Short:   "Show a group's latest dead letters, and where they come from",
		Example: "  duolog dlq show billing -n 5\n  duolog dlq show billing -o json",
		Args:    exactly("a group's name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.run(cmd, func(ctx context.Context, c *client.Client) error {
				found, sum, err := admin.DeadLetters(ctx, c, args[0], most)
				if err != nil {
					return err
				}
				return d.print(cmd.OutOrStdout(), admin.ShowAll(found), func(w writer) error { return writeLetters(w, found, sum) })
			})
		},
	}
	cmd.Flags().IntVarP(&most, "records", "n", 20, "how many, the latest first")
	return cmd
}

// bodyColumn is how much of a body stands in a table.
const bodyColumn = 60

func writeLetters(w writer, found []client.Message, sum int64) error {
	table := newTable(w, "PLACE", "GIVEN UP", "FROM", "KEYS", "BODY")
	for i := range found {
		m := &found[i]
		body := []rune(text.Printable(string(m.Body)))
		if len(body) > bodyColumn {
			body = append(body[:bodyColumn], '…')
		}
		table.row(m.Broker+"/"+m.Place(), timestamp(m.Stored), orDash(admin.OriginTopic(m)), orDash(m.Keys), made(body))
	}
	if err := table.flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%d of %s\n", len(found), count(int(sum), "dead letter"))
	return err
}

func (d *dead) resend() *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:     "resend GROUP [PLACE…]",
		Aliases: []string{"redrive"},
		Short:   "Give a group its dead letters once more: all of them, or those at the places that show names",
		Long: `Give a group its dead letters once more: all of them, or those at the places that "duolog dlq show" names.

They go to the group's retry topic, so no other group sees them again; --to sends them to another topic, for all its readers. Share
groups need it, because they have no retry topic. Each is deleted from the dead letters once it is sent, unless places are
named: those are copies. What is interrupted may be sent again.`,
		Example: "  duolog dlq resend billing\n  duolog dlq resend billing broker-0/0@42\n  duolog dlq resend billing --to orders",
		Args:    atLeast("a group's name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.run(cmd, func(ctx context.Context, c *client.Client) error {
				sent, target, err := admin.ResendDeadLetters(ctx, c, args[0], to, args[1:])
				if err != nil {
					return err
				}
				return d.say(cmd.OutOrStdout(), map[string]any{"group": args[0], "resent": sent},
					"%s sent to %s", count(sent, "message"), target)
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "send them to this topic instead")
	return cmd
}

func (d *dead) purge() *cobra.Command {
	return &cobra.Command{
		Use:     "purge GROUP",
		Short:   "Delete a group's dead letters",
		Example: "  duolog dlq purge billing",
		Args:    exactly("a group's name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.run(cmd, func(ctx context.Context, c *client.Client) error {
				sum, err := admin.PurgeDeadLetters(ctx, c, args[0])
				if err != nil {
					return err
				}
				return d.say(cmd.OutOrStdout(), map[string]any{"group": args[0], "purged": sum},
					"purged %s of %s", count(int(sum), "dead letter"), args[0])
			})
		},
	}
}
