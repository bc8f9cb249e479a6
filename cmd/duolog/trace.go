package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// tracing says whose stories to tell.
type tracing struct {
	reading
	options client.StoryOptions
}

func newTrace() *cobra.Command {
	t := &tracing{}
	cmd := &cobra.Command{
		Use:   "trace KEY",
		Short: "Tell what became of a message: where it was stored, which groups read it, retries, dead letters",
		Long: `Tell what became of the messages with a key, whichever protocol wrote them: where they were stored, how long they were delayed or waited for their
producer's decision, which groups have read them, and what came of failures.

KEY is one of a message's KEYS, its unique id, the key of a Kafka record, or an offset message id. RocketMQ's clients with their trace switched on
add how long a send or a consumer took. Exit status 1 means that nobody knows such a message.`,
		Example: "  duolog trace order-42\n  duolog trace order-42 --topic orders -o json",
		Args:    exactly("a key or an id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if t.options.Max < 1 {
				return fmt.Errorf("%w: --limit is %d, must be positive", errUsage, t.options.Max)
			}
			if args[0] == "" {
				return fmt.Errorf("%w: the key is empty", errUsage)
			}
			c, err := t.open(cmd)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }() // it only read
			ctx, cancel := context.WithTimeout(cmd.Context(), clientTimeout)
			defer cancel()
			stories, err := c.Stories(ctx, args[0], t.options)
			if err != nil {
				return err
			}
			return t.print(cmd.OutOrStdout(), admin.ShowStories(stories), func(w writer) error { return writeStories(w, stories) })
		},
	}
	t.flags(cmd)
	cmd.Flags().StringVar(&t.options.Topic, "topic", "", "look in this topic alone")
	cmd.Flags().StringVar(&t.options.TraceTopic, "trace-topic", "RMQ_SYS_TRACE_TOPIC", "where RocketMQ's clients write their traces")
	cmd.Flags().IntVar(&t.options.Max, "limit", 10, "how many messages at most, the latest first")
	return cmd
}

func writeStories(w writer, stories []client.Story) error {
	for i := range stories {
		s := &stories[i]
		if i > 0 {
			fmt.Fprintln(w)
		}
		title := "a message that the cluster does not have"
		if m := s.Message; m != nil {
			title = fmt.Sprintf("%s partition %d%s   %s", m.Topic, m.Partition, marks(m), count(len(m.Body), "byte"))
		}
		if _, err := fmt.Fprintln(w, title); err != nil {
			return err
		}
		steps := newTable(w)
		for j := range s.Steps {
			step := &s.Steps[j]
			writeLine(steps, timestamp(step.Time), step.What, aboutStep(step))
		}
		for _, g := range s.Groups {
			writeLine(steps, "group "+g.Group, readerWords[g.State], behind(g.Behind))
		}
		if err := steps.flush(); err != nil {
			return err
		}
	}
	return nil
}

// writeLine indents a line, and leaves nothing behind its last word.
func writeLine(t *table, first, what, about string) {
	if about == "" {
		t.row("", first, made(what))
		return
	}
	t.row("", first, what, whole(about))
}

var readerWords = map[string]string{
	client.ReaderPast: "has read it", client.ReaderBefore: "has not read it", client.ReaderRetries: "gets it once more", client.ReaderDead: "has given it up",
}

func behind(messages int64) string {
	if messages == 0 {
		return ""
	}
	return count(int(messages), "message") + " to go"
}

// aboutStep says who did it, where, and how it went.
func aboutStep(s *client.Step) string {
	var about []string
	if s.Group != "" {
		about = append(about, "by "+s.Group)
	}
	if s.Place != "" {
		about = append(about, "in "+s.Place)
	}
	if s.Client != "" {
		about = append(about, "at "+s.Client)
	}
	if s.Retries > 0 {
		about = append(about, "after "+count(int(s.Retries), "failure"))
	}
	if s.TookMS > 0 {
		about = append(about, "took "+(time.Duration(s.TookMS)*time.Millisecond).String())
	}
	if s.Failed {
		about = append(about, "failed")
	}
	return strings.Join(about, ", ")
}
