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
	"github.com/duolog/duolog/protocol/remoting/client"
)

// traceFlags holds the flags of duolog trace.
type traceFlags struct {
	readFlags
	options client.TraceOptions
}

func newTrace() *cobra.Command {
	t := &traceFlags{}
	cmd := &cobra.Command{
		Use:   "trace KEY",
		Short: "Trace a message: storage, consumption by groups, retries and dead letters",
		Long: `Trace the messages with a key, from any protocol: where they were stored, how long they were delayed
or awaited a transaction commit, which groups consumed them, and any retries and dead letters.

KEY is one of a message's KEYS, its unique id, the key of a Kafka record, or an offset message id. RocketMQ clients
with tracing enabled add send and consume durations. Exit status 1 means that no message was found.`,
		Example: "  duolog trace order-42\n  duolog trace order-42 --topic orders -o json",
		Args:    cli.Exactly("a key or an id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if t.options.Max < 1 {
				return fmt.Errorf("%w: --limit is %d, must be positive", admin.ErrUsage, t.options.Max)
			}
			if args[0] == "" {
				return fmt.Errorf("%w: the key is empty", admin.ErrUsage)
			}
			_, stop := output.StartActivity(cmd, "searching")
			defer stop()
			c, err := t.open(cmd)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }() // read-only
			ctx, cancel := context.WithTimeout(cmd.Context(), cli.Timeout)
			defer cancel()
			traces, err := c.Traces(ctx, args[0], t.options)
			if err != nil {
				return err
			}
			return t.Print(cmd.OutOrStdout(), admin.ShowTraces(traces), func(w io.Writer) error {
				return writeTraces(w, traces)
			})
		},
	}
	t.flags(cmd)
	cmd.Flags().StringVar(&t.options.Topic, "topic", "", "search only this topic")
	cmd.Flags().StringVar(&t.options.TraceTopic, "trace-topic", "RMQ_SYS_TRACE_TOPIC",
		"topic to which RocketMQ clients write traces")
	cmd.Flags().IntVar(&t.options.Max, "limit", 10, "maximum number of messages, newest first")
	return cmd
}

func writeTraces(w io.Writer, traces []client.Trace) error {
	for i := range traces {
		s := &traces[i]
		if i > 0 {
			fmt.Fprintln(w)
		}
		title := "message not stored in the cluster"
		if m := s.Message; m != nil {
			title = fmt.Sprintf("%s partition %d%s   %s", m.Topic, m.Partition, keysAndTag(m, nil),
				text.Count(len(m.Body), "byte"))
		}
		if _, err := fmt.Fprintln(w, title); err != nil {
			return err
		}
		steps := output.NewTable(w)
		for j := range s.Steps {
			step := &s.Steps[j]
			writeLine(steps, output.Timestamp(step.Time), step.Event, aboutStep(step))
		}
		for _, g := range s.Groups {
			writeLine(steps, "group "+g.Group, groupStateLabels[g.State], behind(g.Behind))
		}
		if err := steps.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// writeLine writes an indented row without trailing whitespace.
func writeLine(t *output.Table, first, description, about string) {
	if about == "" {
		t.Row("", first, output.Preescaped(description))
		return
	}
	t.Row("", first, description, output.Untruncated(about))
}

var groupStateLabels = map[string]string{
	client.ReaderPast: "consumed", client.ReaderBefore: "not consumed", client.ReaderRetries: "retrying",
	client.ReaderDead: "dead-lettered",
}

func behind(messages int64) string {
	if messages == 0 {
		return ""
	}
	return text.Count(int(messages), "message") + " behind"
}

// aboutStep formats the group, location, client and outcome of a step.
func aboutStep(s *client.Step) string {
	var about []string
	if s.Group != "" {
		about = append(about, "by "+s.Group)
	}
	if s.Location != "" {
		about = append(about, "in "+s.Location)
	}
	if s.Client != "" {
		about = append(about, "at "+s.Client)
	}
	if s.Retries > 0 {
		about = append(about, "after "+text.Count(int(s.Retries), "failure"))
	}
	if s.TookMS > 0 {
		about = append(about, "took "+(time.Duration(s.TookMS)*time.Millisecond).String())
	}
	if s.Failed {
		about = append(about, "failed")
	}
	return strings.Join(about, ", ")
}
