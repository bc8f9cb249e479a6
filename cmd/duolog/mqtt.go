package main

import (
	"cmp"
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
	"github.com/duolog/duolog/protocol/mqtt/report"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// mqttCommands holds the state shared by the mqtt subcommands.
type mqttCommands struct{ *cli.Env }

// maxMQTTList limits the rows of a list, which the command holds in memory.
const maxMQTTList = 1_000_000

func newMQTT() *cobra.Command {
	cmd := &cobra.Command{Use: "mqtt", Short: "Manage MQTT sessions, subscriptions and retained messages"}
	m := &mqttCommands{cli.NewEnv(cmd)}
	session := &cobra.Command{Use: "session", Short: "List, describe and delete sessions, and end their subscriptions"}
	session.AddCommand(m.listSessions(), m.describeSession(), m.deleteSession(), m.unsubscribe())
	retained := &cobra.Command{Use: "retained", Short: "List, print and delete retained messages"}
	retained.AddCommand(m.listRetained(), m.getRetained(), m.deleteRetained())
	cmd.AddCommand(session, retained)
	return cmd
}

// mqttPaging holds the flags of a list.
type mqttPaging struct {
	after string
	limit int
}

func (p *mqttPaging) addFlags(cmd *cobra.Command, key string) {
	cmd.Flags().StringVar(&p.after, "after", "", "start the list after this "+key)
	cmd.Flags().IntVar(&p.limit, "limit", 100, "maximum number of rows")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		return cli.CheckBounds([]cli.Bound{{Flag: "limit", Value: p.limit, Max: maxMQTTList}})
	}
}

// finish writes a table, and a hint if the list continues.
func (p *mqttPaging) finish(w io.Writer, t *output.Table, next string) error {
	if err := t.Flush(); err != nil || next == "" {
		return err
	}
	_, err := fmt.Fprintf(w, "the list stops at --limit %d; raise it, or continue with --after\n", p.limit)
	return err
}

func (m *mqttCommands) listSessions() *cobra.Command {
	var paging mqttPaging
	cmd := &cobra.Command{
		Use: "list [PREFIX]", Short: "List sessions, connected or not, in the order of their client ids",
		Example: "  duolog mqtt session list sensor-", Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				page, err := admin.MQTTSessions(ctx, c, strings.Join(args, ""), paging.after, paging.limit)
				if err != nil {
					return err
				}
				return m.Print(cmd.OutOrStdout(), page, func(w io.Writer) error {
					t := output.NewTable(w, "CLIENT ID", "STATE", "SINCE", "USER", "VERSION", "NODE", "ADDRESS",
						"EXPIRY")
					for _, s := range page.Sessions {
						state, since := sessionState(&s)
						t.Row(output.Untruncated(s.ClientID), state, since, strings.TrimPrefix(s.Principal, "User:"),
							s.Version, s.Node, s.Address, time.Duration(s.ExpiryMs)*time.Millisecond)
					}
					return paging.finish(w, t, page.Next)
				})
			})
		},
	}
	paging.addFlags(cmd, "client id")
	return cmd
}

func sessionState(s *report.Session) (state, since string) {
	if s.Connected {
		return "connected", output.Timestamp(time.UnixMilli(s.ConnectedAt).UTC())
	}
	return "disconnected", output.Timestamp(time.UnixMilli(s.DisconnectedAt).UTC())
}

func (m *mqttCommands) describeSession() *cobra.Command {
	return &cobra.Command{
		Use: "describe CLIENT_ID", Short: "Show a session with its subscriptions and its messages in flight",
		Example: "  duolog mqtt session describe sensor-17", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				d, err := admin.MQTTSession(ctx, c, args[0])
				if err != nil {
					return err
				}
				return m.Print(cmd.OutOrStdout(), d, func(w io.Writer) error { return printSession(w, &d) })
			})
		},
	}
}

func printSession(w io.Writer, d *report.SessionDetails) error {
	state, since := sessionState(&d.Session)
	t := output.NewTable(w)
	t.Row("client id", output.Untruncated(d.ClientID))
	t.Row("state", state+" since "+since)
	t.Row("user", strings.TrimPrefix(d.Principal, "User:"))
	t.Row("connection",
		output.Untruncated(fmt.Sprintf("MQTT %s from %s to listener %s of node %d", d.Version, d.Address,
			d.Listener, d.Node)))
	t.Row("session expiry", time.Duration(d.ExpiryMs)*time.Millisecond)
	t.Row("will topic", output.Untruncated(output.OrDash(d.WillTopic)))
	t.Row("messages", fmt.Sprintf("%d in flight, %d queued in memory", d.InFlight, d.Queued))
	if err := t.Flush(); err != nil || len(d.Subscriptions) == 0 {
		return err
	}
	fmt.Fprintln(w)
	t = output.NewTable(w, "FILTER", "QOS", "NO LOCAL", "RETAIN AS PUBLISHED", "IDENTIFIER")
	for _, s := range d.Subscriptions {
		id := "-"
		if s.ID != 0 {
			id = fmt.Sprint(s.ID)
		}
		t.Row(output.Untruncated(s.Filter), s.QoS, s.NoLocal, s.RetainAsPublished, id)
	}
	return t.Flush()
}

func (m *mqttCommands) deleteSession() *cobra.Command {
	return &cobra.Command{
		Use: "delete CLIENT_ID", Short: "Disconnect a client, discard its session and publish its will",
		Example: "  duolog mqtt session delete sensor-17", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				if err := admin.DeleteMQTTSession(ctx, c, args[0]); err != nil {
					return err
				}
				return m.Printf(cmd.OutOrStdout(), map[string]string{"deleted": args[0]}, "deleted the session of %q",
					args[0])
			})
		},
	}
}

func (m *mqttCommands) unsubscribe() *cobra.Command {
	return &cobra.Command{
		Use: "unsubscribe CLIENT_ID FILTER", Short: "End a subscription; the client is not notified",
		Example: "  duolog mqtt session unsubscribe dashboard 'sensors/#'", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				if err := admin.DeleteMQTTSubscription(ctx, c, args[0], args[1]); err != nil {
					return err
				}
				return m.Printf(cmd.OutOrStdout(), map[string]string{"clientId": args[0], "unsubscribed": args[1]},
					"unsubscribed %q from %q", args[0], args[1])
			})
		},
	}
}

func (m *mqttCommands) listRetained() *cobra.Command {
	var paging mqttPaging
	cmd := &cobra.Command{
		Use: "list [FILTER]", Short: "List the retained messages that match a topic filter, by default all",
		Example: "  duolog mqtt retained list 'sensors/+/status'", Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				page, err := admin.MQTTRetained(ctx, c, cmp.Or(strings.Join(args, ""), "#"), paging.after, paging.limit)
				if err != nil {
					return err
				}
				return m.Print(cmd.OutOrStdout(), page, func(w io.Writer) error {
					t := output.NewTable(w, "MQTT TOPIC", "QOS", "PUBLISHED", "CLIENT ID", "BYTES", "PAYLOAD")
					for _, r := range page.Messages {
						t.Row(output.Untruncated(r.Name), r.QoS, output.Timestamp(time.UnixMilli(r.Timestamp).UTC()),
							r.ClientID, r.Bytes, cmp.Or(r.Payload, "(binary)"))
					}
					return paging.finish(w, t, page.Next)
				})
			})
		},
	}
	paging.addFlags(cmd, "MQTT topic")
	return cmd
}

func (m *mqttCommands) getRetained() *cobra.Command {
	return &cobra.Command{
		Use: "get MQTT_TOPIC", Short: "Print the payload of a retained message",
		Example: "  duolog mqtt retained get sensors/17/status", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" || strings.ContainsAny(args[0], "+#") {
				return fmt.Errorf("%w: %q is not a topic name; for a filter, use mqtt retained list", admin.ErrUsage,
					args[0])
			}
			return m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				page, err := admin.MQTTRetained(ctx, c, args[0], "", 1)
				if err != nil {
					return err
				}
				if len(page.Messages) == 0 {
					return fmt.Errorf("%q has no retained message", args[0])
				}
				r := page.Messages[0]
				return m.Print(cmd.OutOrStdout(), r, func(w io.Writer) error {
					payload := r.Payload + string(r.PayloadBase64)
					if output.IsTerminal(cmd.OutOrStdout()) {
						payload = text.Printable(payload) + "\n"
					}
					_, err := io.WriteString(w, payload)
					return err
				})
			})
		},
	}
}

func (m *mqttCommands) deleteRetained() *cobra.Command {
	return &cobra.Command{
		Use: "delete MQTT_TOPIC", Short: "Delete a retained message; subscribers are not notified",
		Example: "  duolog mqtt retained delete sensors/17/status", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return m.CallRocketMQ(cmd, func(ctx context.Context, c *rocketclient.Client) error {
				if err := admin.DeleteMQTTRetained(ctx, c, args[0]); err != nil {
					return err
				}
				return m.Printf(cmd.OutOrStdout(), map[string]string{"deleted": args[0]},
					"deleted the retained message of %q", args[0])
			})
		},
	}
}
