package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// tailer holds the flags and state of duolog tail.
type tailer struct {
	readFlags
	tag     string
	filter  string
	records int
	follow  bool

	mu  sync.Mutex // held while a message is written
	out writer
}

const (
	tailPage = 32
	tailWait = 15 * time.Second
	// tailRetry is the backoff after a failed pull.
	tailRetry = time.Second
)

func newTail() *cobra.Command {
	t := &tailer{}
	cmd := &cobra.Command{
		Use:   "tail TOPIC",
		Short: "Show a topic's latest messages and follow new ones",
		Long: "Show a topic's latest messages, of either protocol, and follow new ones until interrupted. Each line " +
			"has\npartition@offset, the store time, the keys, the tag and the body. The command does not join a " +
			"consumer group.",
		Example: "  duolog tail orders\n  duolog tail orders --tag paid -n 100 --follow=false -o json\n" +
			"  duolog tail orders --filter \"region = 'eu' AND amount > 100\"",
		Args: exactly("a topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if t.records < 0 {
				return fmt.Errorf("%w: --records is %d, must not be negative", errUsage, t.records)
			}
			c, err := t.open(cmd)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }() // read-only
			t.out = cmd.OutOrStdout()
			err = t.run(cmd.Context(), c, args[0])
			if cmd.Context().Err() != nil {
				return nil // an interrupt is the normal way to stop
			}
			return err
		},
	}
	t.flags(cmd)
	cmd.Flags().StringVar(&t.tag, "tag", "*", "only messages with this tag; combine tags as 'a || b'")
	cmd.Flags().StringVar(&t.filter, "filter", "",
		"only messages whose properties, or a Kafka record's headers, match an SQL92 expression")
	cmd.MarkFlagsMutuallyExclusive("tag", "filter")
	cmd.Flags().IntVarP(&t.records, "records", "n", 10, "number of existing messages to show")
	cmd.Flags().BoolVarP(&t.follow, "follow", "f", true, "follow new messages")
	return cmd
}

func (t *tailer) run(ctx context.Context, c *client.Client, topic string) error {
	queues, err := c.Queues(ctx, topic)
	if err != nil {
		return err
	}
	o := admin.ReadOptions{Backward: true, Limit: t.records, Tag: t.tag, Filter: t.filter}
	o.MaxRecords = max(100*int64(t.records), 10_000) * int64(len(queues)) // bounds the backward scan when filtering
	last, err := admin.Read(ctx, c, topic, o)
	if err != nil {
		return err
	}
	for _, m := range last.Messages {
		if err := t.write(m); err != nil {
			return err
		}
	}
	if !t.follow {
		return nil
	}
	return t.followAll(ctx, c, queues, last.Next)
}

// followAll prints new messages from all queues.
func (t *tailer) followAll(ctx context.Context, c *client.Client, queues []client.Queue, from admin.Cursor) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var all sync.WaitGroup
	for _, q := range queues {
		all.Go(func() {
			if err := t.followOne(ctx, c, q, from[q.Partition]); err != nil {
				cancel(err)
			}
		})
	}
	all.Wait()
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func (t *tailer) followOne(ctx context.Context, c *client.Client, q client.Queue, at int64) error {
	for {
		page, err := c.Pull(ctx, q,
			client.PullOptions{Offset: at, Max: tailPage, Tag: t.tag, SQL: t.filter, Wait: tailWait})
		var rejection *client.ResponseError
		if errors.As(err, &rejection) && rejection.Code != remoting.SubscriptionParseFailed {
			// leadership may be changing
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(tailRetry):
				continue
			}
		}
		if err != nil {
			return err
		}
		for _, m := range page.Messages {
			if err := t.write(m); err != nil {
				return err
			}
		}
		at = page.Next
	}
}

// write writes a message as one line.
func (t *tailer) write(m client.Message) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.output == "json" {
		return writeJSON(t.out, admin.Show(m), "")
	}
	_, err := fmt.Fprintf(t.out, "%-8s %s%s   %s\n", m.Location(), timestamp(m.Stored), keysAndTag(&m),
		text.Printable(string(m.Body)))
	return err
}
