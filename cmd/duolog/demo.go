package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog"
	"github.com/duolog/duolog/protocol/remoting/client"
)

const (
	demoOrders    = 10_000
	demoReminders = 1_000
	demoPayments  = 100
	demoDelay     = 2 * time.Second
	demoTimeout   = 3 * time.Minute
)

func newDemo() *cobra.Command {
	return &cobra.Command{
		Use:   "demo",
		Short: "Run a short demonstration on a temporary node",
		Long: `Run a demonstration of a few seconds on a temporary node, which listens on free ports and stores its
data in a temporary directory.

The Kafka client franz-go produces orders and delayed reminders. A RocketMQ client consumes them, filters by tag and
looks up a key. Messages are also sent in the opposite direction. Exit status 0 means that every record was received
exactly once.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), demoTimeout)
			defer cancel()
			dir, err := os.MkdirTemp("", "duolog-demo-")
			if err != nil {
				return err
			}
			defer func() { _ = os.RemoveAll(dir) }() // a leftover temporary directory is harmless
			began := time.Now()
			node, err := duolog.Open(ctx, duolog.Options{Dir: filepath.Join(dir, "data")})
			if err != nil {
				return err
			}
			d := &demo{node: node, out: cmd.OutOrStdout()}
			fmt.Fprintf(d.out, "node up in %d ms   kafka %s   rocketmq %s   http %s\n",
				time.Since(began).Milliseconds(), node.Kafka(), node.NameServer(), node.HTTP())
			if err := d.run(ctx); err != nil {
				_ = node.Close() // err takes precedence
				return err
			}
			if err := node.Close(); err != nil {
				return err
			}
			_, err = fmt.Fprintln(d.out, "OK  every acknowledged record was read exactly once")
			return err
		},
	}
}

// demo holds the node and the clients of duolog demo.
type demo struct {
	node     *duolog.Broker
	out      io.Writer
	kafka    *kgo.Client
	rocketmq *client.Client
}

func (d *demo) run(ctx context.Context) (err error) {
	d.kafka, err = kgo.NewClient(kgo.SeedBrokers(d.node.Kafka()), kgo.AllowAutoTopicCreation(),
		kgo.ConsumeTopics("payments"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer d.kafka.Close()
	if d.rocketmq, err = client.Dial(ctx, d.node.NameServer()); err != nil {
		return err
	}
	defer func() { _ = d.rocketmq.Close() }() // all responses have been read
	for _, step := range []struct {
		client, arrow, topic, what string
		do                         func(context.Context) (remark string, err error)
	}{
		{"franz-go", "→", "orders", number(demoOrders) + " records", d.writeOrders},
		{"franz-go", "→", "reminders", number(demoReminders) + " records", d.writeReminders},
		{"rocketmq", "←", "orders", number(demoOrders) + " messages", d.readOrders},
		{"rocketmq", "?", "orders", "key order-42", d.findOrder},
		{"rocketmq", "→", "payments", number(demoPayments) + " messages", d.writePayments},
		{"franz-go", "←", "payments", number(demoPayments) + " records", d.readPayments},
		{"rocketmq", "←", "reminders", number(demoReminders) + " delayed messages", d.readReminders},
	} {
		began := time.Now()
		remark, err := step.do(ctx)
		if err != nil {
			return fmt.Errorf("%s %s %s: %w", step.client, step.arrow, step.topic, err)
		}
		fmt.Fprintf(d.out, "%-9s %s %-10s %-66s %5d ms\n", step.client, step.arrow, step.topic, step.what+", "+remark,
			time.Since(began).Milliseconds())
	}
	return nil
}

// number formats 12345 as 12,345.
func number(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}

// tagOf gives every fourth record the tag "paid".
func tagOf(i int) string { return []string{"created", "paid", "shipped", "returned"}[i%4] }

func (d *demo) writeOrders(ctx context.Context) (string, error) {
	records := make([]*kgo.Record, demoOrders)
	for i := range records {
		records[i] = &kgo.Record{Topic: "orders", Key: fmt.Append(nil, "order-", i),
			Value:   strconv.AppendInt(nil, int64(i), 10),
			Headers: []kgo.RecordHeader{{Key: "TAGS", Value: []byte(tagOf(i))}}}
	}
	return "each with a TAGS header", d.kafka.ProduceSync(ctx, records...).FirstErr()
}

func (d *demo) writeReminders(ctx context.Context) (string, error) {
	records := make([]*kgo.Record, demoReminders)
	delay := strconv.AppendInt(nil, demoDelay.Milliseconds(), 10)
	for i := range records {
		records[i] = &kgo.Record{
			Topic: "reminders", Value: strconv.AppendInt(nil, int64(i), 10),
			Headers: []kgo.RecordHeader{{Key: "TIMER_DELAY_MS", Value: delay}},
		}
	}
	return fmt.Sprintf("header TIMER_DELAY_MS=%s", delay), d.kafka.ProduceSync(ctx, records...).FirstErr()
}

func (d *demo) readOrders(ctx context.Context) (string, error) {
	if _, err := d.read(ctx, "orders", "*", demoOrders); err != nil {
		return "", err
	}
	paid, err := d.read(ctx, "orders", "paid", demoOrders/4)
	return fmt.Sprintf("tag \"paid\" matched %s", number(len(paid))), err
}

func (d *demo) readReminders(ctx context.Context) (string, error) {
	found, err := d.read(ctx, "reminders", "*", demoReminders)
	late := time.Duration(0)
	for _, age := range found {
		late = max(late, age-demoDelay)
	}
	return fmt.Sprintf("at most %d ms late", late.Milliseconds()), err
}

func (d *demo) findOrder(ctx context.Context) (string, error) {
	found, err := d.rocketmq.Find(ctx, "orders", client.Query{Key: "order-42", Max: 10})
	if err != nil {
		return "", err
	}
	if len(found) != 1 || string(found[0].Body) != "42" {
		return "", fmt.Errorf("found %d messages with key order-42", len(found))
	}
	return fmt.Sprintf("found at %s, born %s", found[0].Location(), found[0].Born.Format("15:04:05.000")), nil
}

func (d *demo) writePayments(ctx context.Context) (string, error) {
	queues, err := d.rocketmq.QueuesFor(ctx, "payments")
	if err != nil {
		return "", err
	}
	for i := range demoPayments {
		if _, err := d.rocketmq.Send(ctx, queues[i%len(queues)],
			&client.Outgoing{Body: strconv.AppendInt(nil, int64(i), 10)}); err != nil {
			return "", err
		}
	}
	return "synchronous sends, topic auto-created", nil
}

func (d *demo) readPayments(ctx context.Context) (string, error) {
	seen := make(receivedSet, demoPayments)
	for len(seen) < demoPayments {
		fetches := d.kafka.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return "", err
		}
		for _, r := range fetches.Records() {
			if err := seen.note(r.Value, time.Since(r.Timestamp)); err != nil {
				return "", err
			}
		}
	}
	return "identical bytes", nil
}

// receivedSet maps the number of each received record to its age.
type receivedSet map[int]time.Duration

func (c receivedSet) note(body []byte, age time.Duration) error {
	n, err := strconv.Atoi(string(body))
	if err != nil {
		return err
	}
	if _, twice := c[n]; twice {
		return fmt.Errorf("record %d received twice", n)
	}
	c[n] = age
	return nil
}

// read pulls a topic's queues concurrently, like a RocketMQ consumer, until it has received wanted messages.
func (d *demo) read(ctx context.Context, topic, tag string, wanted int) (receivedSet, error) {
	queues, err := d.rocketmq.Queues(ctx, topic)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	seen, mu := make(receivedSet, wanted), sync.Mutex{}
	take := func(messages []client.Message) (err error) {
		mu.Lock()
		defer mu.Unlock()
		for _, m := range messages {
			if err = seen.note(m.Body, m.Stored.Sub(m.Born)); err != nil {
				return err
			}
		}
		if len(seen) >= wanted {
			return context.Canceled
		}
		return nil
	}
	var all sync.WaitGroup
	for _, q := range queues {
		all.Go(func() {
			for at := int64(0); ctx.Err() == nil; {
				page, err := d.rocketmq.Pull(ctx, q,
					client.PullOptions{Offset: at, Max: 32, Tag: tag, Wait: 15 * time.Second})
				if err == nil {
					err = take(page.Messages)
				}
				if err != nil {
					cancel(err)
					return
				}
				at = page.Next
			}
		})
	}
	all.Wait()
	if err := context.Cause(ctx); len(seen) != wanted {
		return nil, fmt.Errorf("received %d of %d messages: %w", len(seen), wanted, err)
	}
	return seen, nil
}
