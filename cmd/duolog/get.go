package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// readFlags holds the connection settings of commands that read messages.
type readFlags struct{ cli.Env }

func (d *readFlags) flags(cmd *cobra.Command) { d.AddFlags(cmd.Flags()) }

// open connects with a timeout that does not apply to the command itself.
func (d *readFlags) open(cmd *cobra.Command) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), cli.Timeout)
	defer cancel()
	return d.ConnectRocketMQ(ctx)
}

// getFlags selects the messages for duolog get.
type getFlags struct {
	readFlags
	key, id string
	offset  int64
	queue   int32
	broker  string
	limit   int
	raw     bool

	begin, end, time      string
	beginAt, upTo, timeAt time.Time
}

func newGet() *cobra.Command {
	g := &getFlags{}
	cmd := &cobra.Command{
		Use:   "get [TOPIC]",
		Short: "Show messages by key, id, offset or time",
		Long: "Show messages of any protocol, newest first. --key finds RocketMQ messages by one of their KEYS " +
			"or their unique id,\nand Kafka records by their key or a KEYS header. --id takes a unique id, or an " +
			"offset message id, which needs no topic.\nExit status 1 means that no message was found.",
		Example: "  duolog get orders --key order-42\n  duolog get orders --id 7F0000010A2B18B4AAC2\n  duolog get " +
			"orders --offset 42 --partition 1 -o json\n  duolog get orders --time 2h",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			topic := strings.Join(args, "")
			if err := g.check(cmd, topic); err != nil {
				return err
			}
			unconnected := g.Dialer
			c, err := g.open(cmd)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }() // read-only
			ctx, cancel := context.WithTimeout(cmd.Context(), cli.Timeout)
			defer cancel()
			found, err := g.find(ctx, c, topic)
			if err != nil {
				return err
			}
			shown := admin.ShowAll(found)
			if len(found) > 0 {
				d := newDecoder(cmd, unconnected, cmp.Or(topic, found[0].Topic), g.raw)
				defer d.Close()
				for i := range found {
					shown[i].Decoded = d.decode(&found[i])
				}
			}
			return g.Print(cmd.OutOrStdout(), shown, func(w io.Writer) error { return writeMessages(w, shown) })
		},
	}
	g.flags(cmd)
	cmd.Flags().StringVar(&g.key, "key", "", "message key (exact match)")
	cmd.Flags().StringVar(&g.id, "id", "", "unique id (UNIQ_KEY), or offset message id of 32 or 56 digits")
	cmd.Flags().Int64Var(&g.offset, "offset", 0, "offset in a partition")
	cmd.Flags().Int32VarP(&g.queue, "partition", "p", 0, "partition for --offset")
	cmd.Flags().Int32Var(&g.queue, "queue", 0, "alias of --partition, not the broker-local queue id (see --broker)")
	cmd.MarkFlagsMutuallyExclusive("partition", "queue")
	cmd.Flags().StringVar(&g.broker, "broker", "", brokerUsage)
	cmd.Flags().BoolVar(&g.raw, "raw", false, rawUsage)
	cmd.Flags().IntVar(&g.limit, "limit", 10, "maximum number of messages; at most 64 per broker")
	cmd.Flags().StringVar(&g.time, "time", "",
		"show the first messages stored at or after this time: RFC 3339, or a duration ago such as 2h")
	cmd.Flags().StringVar(&g.begin, "begin", "",
		"only messages stored at or after this time: RFC 3339, or a duration ago such as 2h")
	cmd.Flags().StringVar(&g.end, "end", "", "only messages stored at or before this time")
	return cmd
}

// check validates the command line.
func (g *getFlags) check(cmd *cobra.Command, topic string) error {
	given := 0
	for _, name := range []string{"key", "id", "offset", "time"} {
		if cmd.Flags().Changed(name) {
			given++
		}
	}
	_, _, notOffsetID := rocketfmt.ParseOffsetMessageID(g.id)
	needsTopic := g.id == "" || notOffsetID != nil
	hasPartition := cmd.Flags().Changed("queue") || cmd.Flags().Changed("partition")
	switch {
	case given != 1:
		return fmt.Errorf("%w: specify exactly one of --key, --id, --offset and --time; got %d", admin.ErrUsage, given)
	case topic == "" && needsTopic:
		return fmt.Errorf("%w: a topic is required (duolog get TOPIC), except with an offset message id (32 or 56 "+
			"hexadecimal digits)", admin.ErrUsage)
	case hasPartition && !cmd.Flags().Changed("offset"):
		return fmt.Errorf("%w: --queue and --partition require --offset", admin.ErrUsage)
	case g.limit < 1:
		return fmt.Errorf("%w: --limit is %d, must be positive", admin.ErrUsage, g.limit)
	case cmd.Flags().Changed("offset") && g.offset < 0:
		return fmt.Errorf("%w: --offset is %d, must not be negative", admin.ErrUsage, g.offset)
	}
	for _, m := range []struct {
		flag, text string
		to         *time.Time
	}{{"begin", g.begin, &g.beginAt}, {"end", g.end, &g.upTo}, {"time", g.time, &g.timeAt}} {
		var err error
		if *m.to, err = parseTimeFlag(m.flag, m.text, time.Now()); err != nil {
			return err
		}
	}
	return nil
}

// parseTimeFlag parses an RFC 3339 time or a duration before now.
func parseTimeFlag(flag, text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if ago, err := units.ParseDuration(text); err == nil {
		return now.Add(-ago), nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return t, fmt.Errorf("%w: invalid --%s %q; use a time such as 2026-01-31T09:00:00Z or a duration such as 7d",
			admin.ErrUsage, flag, text)
	}
	return t, nil
}

func (g *getFlags) find(ctx context.Context, c *client.Client, topic string) ([]client.Message, error) {
	q := client.Query{Key: g.key + g.id, Max: g.limit, Begin: g.beginAt, End: g.upTo}
	switch {
	case g.key != "":
		return admin.FindByKey(ctx, c, topic, q)
	case g.id != "":
		return admin.FindByID(ctx, c, topic, q)
	case g.time != "":
		page, err := admin.Read(ctx, c, topic, admin.ReadOptions{Time: g.timeAt, Limit: g.limit})
		if err == nil && len(page.Messages) == 0 {
			err = fmt.Errorf("topic %q has no message stored at or after %s", topic, output.Timestamp(g.timeAt.UTC()))
		}
		return page.Messages, err
	}
	return admin.FindByOffset(ctx, c, topic, g.queue, g.broker, g.offset)
}

// brokerUsage is the help of --broker, for users who have queue ids from RocketMQ's tools.
const brokerUsage = "interpret --queue as the RocketMQ queue id on this broker"

// writeMessages writes each message as a line, the headers that its producer set, and its body.
func writeMessages(w io.Writer, found []admin.Message) error {
	for i := range found {
		m, decoded := &found[i].Message, found[i].Decoded
		if _, err := fmt.Fprintf(w, "%s %s   born %s   stored %s%s\n", m.Topic, m.Location(), output.Timestamp(m.Born),
			output.Timestamp(m.Stored), keysAndTag(m, decoded)); err != nil {
			return err
		}
		fmt.Fprintf(w, "  id %s\n", m.OffsetID)
		if m.Partition != m.QueueID {
			fmt.Fprintf(w, "  RocketMQ queue %d of %s\n", m.QueueID, cmp.Or(m.Broker, "its broker"))
		}
		r := admin.RecordOf(m)
		if !admin.IsKafkaRecord(m) && r.Key != nil {
			fmt.Fprintf(w, "  KEYS = %s\n", text.Printable(string(r.Key)))
		}
		for _, h := range r.Headers {
			if h.Value == nil {
				fmt.Fprintf(w, "  %s (null)\n", text.Printable(h.Key))
			} else {
				fmt.Fprintf(w, "  %s = %s\n", text.Printable(h.Key), text.Printable(string(h.Value)))
			}
		}
		size := text.Count(len(m.Body), "byte") + ": "
		if _, value := decoded.Parts(); r.Value == nil {
			size = ""
		} else if value.Or(nil) != nil {
			size = fmt.Sprintf("%s, %s schema %s: ", text.Count(len(m.Body), "byte"), value.SchemaType,
				cmp.Or(value.SchemaGUID, strconv.Itoa(value.SchemaID)))
		}
		if _, err := fmt.Fprintf(w, "  %s%s\n", size, bodyText(m, decoded)); err != nil {
			return err
		}
	}
	return nil
}

// tombstoneText stands for a null value.
const tombstoneText = "(tombstone)"

// bodyText returns a body for one line of a terminal. decoded can be nil.
func bodyText(m *client.Message, decoded *admin.Decoded) string {
	if _, value := decoded.Parts(); value.Or(nil) != nil {
		return string(output.EscapeControls(value.Data))
	}
	if len(m.Body) == 0 && admin.RecordOf(m).Value == nil {
		return tombstoneText
	}
	return text.Printable(string(m.Body))
}

func keysAndTag(m *client.Message, decoded *admin.Decoded) string {
	var b strings.Builder
	key, _ := decoded.Parts()
	keys := cmp.Or(string(key.Or(admin.RecordOf(m).Key)), m.Keys) // KEYS cannot hold a binary key
	for _, mark := range [][2]string{{"keys", keys}, {"tag", m.Tag}} {
		if mark[1] != "" {
			fmt.Fprintf(&b, "   %s %s", mark[0], text.Printable(mark[1]))
		}
	}
	return b.String()
}
