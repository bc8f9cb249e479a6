package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/charset"
)

// produceFlags holds the flags of duolog produce.
type produceFlags struct {
	readFlags
	key, tag, separator string
	headers             []string
	delay               time.Duration
	queue               int32
	broker              string
	partitioner         string
}

// maxLineBytes limits the size of a message read from standard input.
const maxLineBytes = 32 << 20

func newProduce() *cobra.Command {
	p := &produceFlags{}
	cmd := &cobra.Command{
		Use:   "produce TOPIC [MESSAGE…]",
		Short: "Send messages to a topic, from arguments or standard input",
		Long: `Send messages to a topic. Without MESSAGE arguments, each line of standard input is a message. Clients of both
protocols can consume them.

Messages with the same key go to the same partition (a queue in RocketMQ). To preserve per-key order, all producers of
a topic must use the same partitioner. --partitioner is murmur2 (Kafka's Java client, franz-go, kafkajs), crc32
(librdkafka and clients built on it, such as kcat and confluent-kafka, unless partitioner=murmur2_random is set) or
fnv1a (sarama).

A missing topic is created unless rocketmq.auto.create.topics.enable is false.`,
		Example: `  duolog produce orders 'paid' --key order-42 --tag paid
  seq 1000 | duolog produce numbers
  duolog produce reminders 'call Ann' --delay 2h
  printf 'a:1\nb:2\n' | duolog produce pairs --separator :`,
		Args: atLeast("a topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !admin.IsPartitioner(p.partitioner) {
				return fmt.Errorf("%w: invalid --partitioner %q; use murmur2, crc32 or fnv1a", errUsage, p.partitioner)
			}
			if p.delay < 0 {
				return fmt.Errorf("%w: --delay is %v, must not be negative", errUsage, p.delay)
			}
			properties, err := keyValues(p.headers)
			if err != nil {
				return err
			}
			c, err := p.open(cmd)
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }() // all responses have been read
			producer, err := admin.NewProducer(cmd.Context(), c, args[0], p.partitioner)
			if err != nil {
				return err
			}
			s := &sender{produceFlags: p, producer: producer, properties: properties, out: cmd.OutOrStdout()}
			if len(args) > 1 {
				for _, body := range args[1:] {
					if err := s.send(cmd.Context(), body); err != nil {
						return err
					}
				}
				return nil
			}
			return s.sendLines(cmd.Context(), cmd.InOrStdin())
		},
	}
	p.flags(cmd)
	cmd.Flags().StringVarP(&p.key, "key", "k", "", "key of the messages")
	cmd.Flags().StringVar(&p.tag, "tag", "", "message tag, used by RocketMQ consumers for filtering")
	cmd.Flags().StringVar(&p.separator, "separator", "", "separator between key and body in each message")
	cmd.Flags().StringArrayVarP(&p.headers, "header", "H", nil,
		"Kafka header or RocketMQ property as NAME=VALUE; can be repeated")
	cmd.Flags().DurationVar(&p.delay, "delay", 0, "delivery delay, such as 90s or 2h")
	cmd.Flags().Int32Var(&p.queue, "partition", -1, "target partition")
	cmd.Flags().Int32Var(&p.queue, "queue", -1, "alias of --partition, not the broker-local queue id (see --broker)")
	cmd.MarkFlagsMutuallyExclusive("partition", "queue")
	cmd.Flags().StringVar(&p.partitioner, "partitioner", "murmur2", "key partitioner: murmur2, crc32 or fnv1a")
	cmd.Flags().StringVar(&p.broker, "broker", "", brokerUsage)
	return cmd
}

// sender sends messages one at a time.
type sender struct {
	*produceFlags
	producer   *admin.Producer
	properties map[string]string
	out        writer
	sent       int
}

func (s *sender) sendLines(ctx context.Context, in io.Reader) error {
	lines := bufio.NewScanner(charset.NewReader(in))
	lines.Buffer(nil, maxLineBytes)
	for lines.Scan() {
		if err := s.send(ctx, lines.Text()); err != nil {
			return fmt.Errorf("line %d: %w", s.sent+1, err)
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d is longer than %d bytes", s.sent+1, maxLineBytes)
	}
	return lines.Err()
}

func (s *sender) send(ctx context.Context, body string) error {
	key := s.key
	if s.separator != "" {
		before, after, ok := strings.Cut(body, s.separator)
		if !ok {
			return fmt.Errorf("missing separator %q between key and body", s.separator)
		}
		key, body = before, after
	}
	at, err := s.producer.Send(ctx, &admin.Outgoing{
		Body: []byte(body), Key: key, Tag: s.tag, Headers: s.properties, Delay: s.delay, Partition: s.queue,
		Broker: s.broker,
	})
	if err != nil {
		return err
	}
	s.sent++
	if s.output == "json" {
		return writeJSON(s.out, at, "")
	}
	if s.delay > 0 {
		_, err = fmt.Fprintf(s.out, "%s: delayed by %v\n", at.Topic, s.delay)
	} else {
		_, err = fmt.Fprintf(s.out, "%s %d@%d\n", at.Topic, at.Partition, at.Offset)
	}
	return err
}
