package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// consumeFlags holds the flags of duolog consume.
type consumeFlags struct {
	tailFlags
	own *pflag.FlagSet // the flags that tail does not have

	options              admin.ConsumeOptions
	format, null         string
	fromBeginning        bool
	offset, since, until string
	endOffset            int64
}

func newConsume() *cobra.Command {
	c := &consumeFlags{own: pflag.NewFlagSet("consume", pflag.ContinueOnError)}
	cmd := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Read a topic for a script: values, a format string or JSON",
		Long: `Read committed messages of any protocol, in order within each partition, and print each value on a
line. Reading starts at the beginning unless --offset or --since is given, and continues until an end condition is
reached or the command is interrupted. With --group, it shares the partitions with the group's other members, resumes
at the committed offsets, and commits the messages that it has printed.

--format takes text with the escapes \n, \t and \xHH, and these fields:

  %v, %s  value      %k  key        %h  headers as NAME=VALUE,…   %T  timestamp in ms
  %V, %S  its size   %K  its size   %g  tag                       %d  timestamp in RFC 3339
  %t      topic      %p  partition  %o  offset                    %%  a percent sign

-o json prints JSON Lines from which duolog produce --input json restores the messages.

A key or value that was written with a registered schema is printed as JSON, unless --raw is given. -o json adds it as
"decoded", beside the stored bytes.

--where selects by the fields of such data, or of plain JSON: value.customer.name, value.items.0.sku or key. Messages
that it cannot decode are skipped and counted, and the exit status is then 1.

Given only flags that duolog tail also has, the command behaves as tail: it starts with the latest -n messages.
Add --from-beginning or --exit-at-end to read the whole topic.`,
		Example: `  duolog consume orders --from-beginning
  duolog consume orders --since 2h --exit-at-end --format '%p@%o %k %v\n'
  duolog consume orders -p 0 --offset 42 -n 1
  duolog consume orders --group billing --sql 'amount > 100' --idle-timeout 10s
  duolog consume orders --exit-at-end --where "value.total > 100 AND value.state = 'PAID'"
  duolog consume orders --exit-at-end -o json > orders.jsonl`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 && cmd.Flags().Changed("follow") {
				return fmt.Errorf("%w: -f is --follow and takes no argument; for a format, use -F", admin.ErrUsage)
			}
			return cli.Exactly("a topic name")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error { return c.run(cmd, args[0]) },
	}
	c.flags(cmd)
	f, o := c.own, &c.options
	f.StringVarP(&c.format, "format", "F", `%v\n`, "output for each message")
	f.StringVar(&c.null, "null", "", "text for a null value (default: nothing, or "+tombstoneText+" on a terminal)")
	f.BoolVar(&c.fromBeginning, "from-beginning", false, "start at the first message")
	f.StringVar(&c.offset, "offset", "", "start in each partition: an offset, -N for the last N offsets, start or end")
	f.StringVar(&c.since, "since", "", "start at this store time: RFC 3339, or a duration ago such as 2h")
	f.Int32SliceVarP(&o.Partitions, "partition", "p", nil, "read only these partitions, such as 0 or 0,2")
	f.StringVarP(&o.Group, "group", "g", "", "consumer group; its committed offsets take precedence over the start")
	f.StringVar(&c.filter, "sql", "", "alias of --filter")
	f.IntVar(&o.Count, "count", 0, "stop after this many messages")
	f.BoolVarP(&o.AtEnd, "exit-at-end", "e", false, "stop at the current end of each partition")
	f.Int64Var(&c.endOffset, "end-offset", 0, "stop before this offset in each partition")
	f.StringVar(&c.until, "until", "", "stop before this store time")
	f.DurationVar(&o.Idle, "idle-timeout", 0, "stop when no message has arrived for this long")
	cmd.Flags().AddFlagSet(f)
	cmd.Flags().Lookup("records").Usage = "as --count; when the command behaves as tail, the number of latest messages"
	return cmd
}

// consumeConflicts lists the sets of flags of which only one may be given.
var consumeConflicts = [][]string{
	{"from-beginning", "offset", "since"}, {"partition", "group"}, {"tag", "filter", "sql"}, {"records", "count"},
}

// check validates the command line and completes the options.
func (c *consumeFlags) check(cmd *cobra.Command) (err error) {
	o, given := &c.options, cmd.Flags().Changed
	for _, set := range consumeConflicts {
		if both := slices.DeleteFunc(slices.Clone(set), func(f string) bool { return !given(f) }); len(both) > 1 {
			return fmt.Errorf("%w: --%s cannot be combined with --%s", admin.ErrUsage, both[0], both[1])
		}
	}
	o.Tag = c.tag
	o.SQL = c.filter
	o.AtEnd = o.AtEnd || !c.follow
	if given("records") {
		o.Count = c.records
	}
	if given("end-offset") {
		o.EndOffset = &c.endOffset
	}
	limited := given("records") || given("count")
	switch {
	case limited && o.Count < 1:
		return fmt.Errorf("%w: the count is %d, must be positive", admin.ErrUsage, o.Count)
	case c.endOffset < 0 || o.Idle < 0:
		return fmt.Errorf("%w: --end-offset and --idle-timeout must not be negative", admin.ErrUsage)
	case given("group") && o.Group == "":
		return fmt.Errorf("%w: --group is empty", admin.ErrUsage)
	case given("format") && c.Format == "json":
		return fmt.Errorf("%w: --format cannot be combined with --output json", admin.ErrUsage)
	case c.offset == "end" || c.offset == "latest":
		o.FromEnd = true
	case !slices.Contains([]string{"", "start", "beginning", "earliest"}, c.offset):
		if o.Offset, err = strconv.ParseInt(c.offset, 10, 64); err != nil {
			return fmt.Errorf("%w: invalid --offset %q; use a number, start or end", admin.ErrUsage, c.offset)
		}
		o.FromEnd = o.Offset < 0
	}
	now := time.Now()
	if o.Since, err = parseTimeFlag("since", c.since, now); err == nil {
		o.Until, err = parseTimeFlag("until", c.until, now)
	}
	return err
}

func (c *consumeFlags) run(cmd *cobra.Command, topic string) error {
	asTail := true
	c.own.VisitAll(func(f *pflag.Flag) { asTail = asTail && !f.Changed })
	if asTail { // consume was released as an alias of tail
		return c.tail(cmd, topic, func() {
			if !cmd.Flags().Changed("records") {
				fmt.Fprintln(cmd.ErrOrStderr(), "duolog: older messages are omitted; use --from-beginning to read all")
			}
		})
	}
	if err := c.check(cmd); err != nil {
		return err
	}
	terminal := output.IsTerminal(cmd.OutOrStdout())
	if terminal {
		c.null = cmp.Or(c.null, tombstoneText)
	}
	format, err := parseMessageFormat(c.format, c.null, terminal)
	if err != nil {
		return err
	}
	var printed atomic.Int64
	if !terminal && isRegularFile(cmd.OutOrStdout()) { // in a pipeline, the terminal belongs to the last command
		defer output.StartProgress(cmd.ErrOrStderr(), func(time.Duration) string {
			return "read " + text.Count(int(printed.Load()), "message")
		}).Stop()
	}
	write := func(w *bufio.Writer, m *client.Message, decoded *admin.Decoded) error {
		printed.Add(1)
		if c.Format == "json" {
			exported := admin.Export(m)
			exported.Decoded = decoded
			return output.WriteJSON(w, exported, "")
		}
		_, err := w.Write(format.append(w.AvailableBuffer(), m, decoded))
		return err
	}
	var incomplete error
	c.options.Withheld = func(partition int32, offset int64, reason string) {
		fmt.Fprintf(cmd.ErrOrStderr(), "duolog: skipped the message at %d@%d, which %s\n", partition, offset, reason)
		incomplete = errors.New("the output is incomplete: some messages were skipped")
	}
	return c.stream(cmd, topic, write, func(ctx context.Context, route *admin.TopicRoute, show messagePrinter) error {
		c.options.Fields, c.options.Undecodable = c.fields.filter, c.fields.skip
		if err := admin.Consume(ctx, route, c.options, show); err != nil {
			return err
		}
		return incomplete
	})
}
