package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// tailFlags holds the flags of duolog tail, which duolog consume also has.
type tailFlags struct {
	streamFlags
	tag     string
	filter  string
	records int
	follow  bool
	raw     bool

	where, search string
	fields        fieldSelection // set by stream
}

func newTail() *cobra.Command {
	t := &tailFlags{}
	cmd := &cobra.Command{
		Use:   "tail TOPIC",
		Short: "Show a topic's latest messages and follow new ones",
		Long: "Show a topic's latest messages, of any protocol, and follow new ones until interrupted. Each line " +
			"has\npartition@offset, the store time, the keys, the tag and the body. The command does not join a " +
			"consumer group.\nFor scripts, use duolog consume TOPIC.",
		Example: "  duolog tail orders\n  duolog tail orders --tag paid -n 100 --follow=false -o json\n" +
			"  duolog tail orders --filter \"region = 'eu' AND amount > 100\"",
		Args: cli.Exactly("a topic name"),
		RunE: func(cmd *cobra.Command, args []string) error { return t.tail(cmd, args[0], func() {}) },
	}
	t.flags(cmd)
	return cmd
}

func (t *tailFlags) flags(cmd *cobra.Command) {
	t.streamFlags.flags(cmd)
	cmd.Flags().StringVar(&t.tag, "tag", "*", "only messages with this tag; combine tags as 'a || b'")
	cmd.Flags().StringVar(&t.filter, "filter", "",
		"only messages whose properties, or a Kafka record's headers, match an SQL92 expression")
	cmd.MarkFlagsMutuallyExclusive("tag", "filter")
	cmd.Flags().StringVar(&t.where, "where", "",
		"only messages whose decoded or JSON fields match an SQL92 expression, such as 'value.total > 100'")
	cmd.Flags().StringVar(&t.search, "search", "", "only messages that contain this text, as stored or as decoded")
	cmd.Flags().IntVarP(&t.records, "records", "n", 10, "number of existing messages to show")
	cmd.Flags().BoolVarP(&t.follow, "follow", "f", true, "follow new messages")
	cmd.Flags().BoolVar(&t.raw, "raw", false, rawUsage)
}

// tail prints the latest messages and follows the topic. It calls truncated if there are older messages.
func (t *tailFlags) tail(cmd *cobra.Command, topic string, truncated func()) error {
	if t.records < 0 {
		return fmt.Errorf("%w: --records is %d, must not be negative", admin.ErrUsage, t.records)
	}
	write := func(w *bufio.Writer, m *client.Message, decoded *admin.Decoded) error {
		if t.Format == "json" {
			shown := admin.Show(*m)
			shown.Decoded = decoded
			return output.WriteJSON(w, shown, "")
		}
		_, err := fmt.Fprintf(w, "%-8s %s%s   %s\n", m.Location(), output.Timestamp(m.Stored), keysAndTag(m, decoded),
			bodyText(m, decoded))
		return err
	}
	return t.stream(cmd, topic, write, func(ctx context.Context, route *admin.TopicRoute, show messagePrinter) error {
		o := admin.ReadOptions{Backward: true, Limit: t.records, Tag: t.tag, Filter: t.filter, Fields: t.fields.filter}
		// This bounds the backward scan when filtering.
		o.MaxRecords = max(100*int64(t.records), 10_000) * int64(len(route.Queues()))
		last, err := admin.Read(ctx, route.Client(), topic, o)
		if err != nil {
			return err
		}
		for _, u := range last.Undecodable {
			t.fields.skip(u)
		}
		if last.Older {
			truncated()
		}
		if err := show(last.Messages); err != nil || !t.follow {
			return err
		}
		return admin.Consume(ctx, route, admin.ConsumeOptions{
			From: last.Next, FromEnd: true, Tag: t.tag, SQL: t.filter, Fields: t.fields.filter,
			Undecodable: t.fields.skip,
		}, show)
	})
}

// messagePrinter writes messages to standard output and flushes it.
type messagePrinter = func([]client.Message) error

// stream connects and runs read. An interrupt and a closed output are normal ways to stop it.
func (t *tailFlags) stream(
	cmd *cobra.Command, topic string, write func(*bufio.Writer, *client.Message, *admin.Decoded) error,
	read func(context.Context, *admin.TopicRoute, messagePrinter) error,
) error {
	defer catchBrokenPipe()()
	d := newDecoder(cmd, t.Dialer, topic, t.raw)
	defer d.Close()
	filter, err := admin.NewFieldFilter(t.where, t.search, d.Decoder)
	if err != nil {
		return err
	}
	t.fields = fieldSelection{filter: filter, cmd: cmd}
	route, err := t.openRoute(cmd.Context(), topic, false)
	if errors.Is(cmd.Context().Err(), context.Canceled) && err != nil {
		return nil
	}
	if err != nil {
		return err
	}
	defer route.Close()
	out := bufio.NewWriterSize(cmd.OutOrStdout(), 64<<10)
	var outputErr error
	err = read(cmd.Context(), route, func(messages []client.Message) error {
		for i := 0; i < len(messages) && outputErr == nil; i++ {
			outputErr = write(out, &messages[i], d.decode(&messages[i]))
		}
		if outputErr == nil {
			outputErr = out.Flush()
		}
		return outputErr
	})
	if cmd.Context().Err() != nil || isBrokenPipe(outputErr) {
		err = nil
	}
	return errors.Join(err, t.fields.result())
}
