package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/rocketcore/message"
)

// produceFlags holds the flags of duolog produce.
type produceFlags struct {
	streamFlags
	key, tag, separator string
	headers             []string
	delay               time.Duration
	queue               int32
	broker              string
	partitioner         string
	compression         string
	input, delimiter    string
	files               []string
	tombstone           bool
	skipBlank, quiet    bool

	keySchema, valueSchema string

	// set by check
	codec       message.Codec
	common      []message.Header // added to every message
	repartition bool

	encoder admin.Encoder // set by loadSchemas
}

// interruptGrace is how long an interrupted producer waits for the messages that it has already read.
const interruptGrace = 5 * time.Second

func newProduce() *cobra.Command {
	p := &produceFlags{}
	cmd := &cobra.Command{
		Use:   "produce TOPIC [MESSAGE…]",
		Short: "Send messages to a topic, from arguments, files or standard input",
		Long: `Send messages to a topic. Without MESSAGE arguments or --file, each line of standard input is a message.
Clients of all protocols can consume them.

Messages are sent in batches, and retried across leader changes without duplicates. The command prints the location of
each message, or only the total when it reads a pipe or file and prints to a terminal. After an error it reports how
many messages were stored.

Messages with the same key go to the same partition (a queue in RocketMQ). To preserve per-key order, all producers of
a topic must use the same partitioner. --partitioner is murmur2 (Kafka's Java client, franz-go, kafkajs), crc32
(librdkafka and clients built on it, such as kcat and confluent-kafka, unless partitioner=murmur2_random is set) or
fnv1a (sarama). With --input json, messages keep their partition unless --partition or --partitioner is given.

With --value-schema, each value is JSON, which is checked and encoded as Confluent's serializers do. The default
version is the latest, and the default message of a Protobuf schema is the first. "duolog schema template" prints a
value to start from. With --input json, a message's "decoded" value is encoded if it has one.

A missing topic is created with num.partitions partitions, unless rocketmq.auto.create.topics.enable is false.`,
		Example: `  duolog produce orders 'paid' --key order-42 --tag paid
  seq 1000 | duolog produce numbers -z zstd
  duolog produce reminders 'call Ann' --delay 2h
  printf 'a:1\nb:2\n' | duolog produce pairs --key-separator :
  duolog produce prices --key apple --tombstone
  duolog produce orders '{"id":42}' --value-schema orders-value
  duolog produce images --file logo.png
  duolog consume orders --exit-at-end -o json | duolog produce copy --input json`,
		Args: cli.AtLeast("a topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := p.check(cmd, args[1:]); err != nil {
				return err
			}
			return p.run(cmd, args[0], args[1:])
		},
	}
	p.flags(cmd)
	f := cmd.Flags()
	f.StringVarP(&p.key, "key", "k", "", "key of the messages")
	f.StringVar(&p.tag, "tag", "", "message tag, used by RocketMQ consumers for filtering")
	f.StringVar(&p.separator, "key-separator", "", "separator between key and value in each message")
	f.StringVar(&p.separator, "separator", "", "alias of --key-separator")
	f.StringArrayVarP(&p.headers, "header", "H", nil,
		"Kafka header or RocketMQ property as NAME=VALUE; can be repeated")
	f.DurationVar(&p.delay, "delay", 0, "delivery delay, such as 90s or 2h")
	f.Int32VarP(&p.queue, "partition", "p", -1, "target partition")
	f.Int32Var(&p.queue, "queue", -1, "alias of --partition, not the broker-local queue id (see --broker)")
	cmd.MarkFlagsMutuallyExclusive("partition", "queue")
	f.StringVar(&p.partitioner, "partitioner", "murmur2", "key partitioner: murmur2, crc32 or fnv1a")
	f.StringVar(&p.broker, "broker", "", brokerUsage)
	f.StringVarP(&p.compression, "compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
	f.BoolVarP(&p.tombstone, "tombstone", "Z", false,
		"send a null value for --key, for each empty value with --key-separator, or else for each key in the input")
	f.StringArrayVar(&p.files, "file", nil, "send a file, or - for standard input, as one message; can be repeated")
	f.StringVar(&p.input, "input", "lines", "format of standard input: lines, or json from consume, kcat -J or rpk")
	f.StringVar(&p.delimiter, "delimiter", "",
		`split standard input at these bytes, such as \n or \x00, and convert nothing (default: any line ending)`)
	f.StringVar(&p.valueSchema, "value-schema", "",
		"encode each value from JSON with a registered schema: SUBJECT[@VERSION][#MESSAGE]")
	f.StringVar(&p.keySchema, "key-schema", "", "as --value-schema, for keys")
	f.BoolVar(&p.skipBlank, "skip-blank", false, "skip empty lines instead of sending empty messages")
	f.BoolVarP(&p.quiet, "quiet", "q", false, "print only errors")
	return cmd
}

// produceConflicts lists the flags that cannot be combined. "input" stands for --input json.
var produceConflicts = map[string][]string{
	"input":      {"key", "tag", "separator", "key-separator", "delay", "tombstone", "file", "delimiter"},
	"file":       {"separator", "key-separator", "tombstone", "delimiter"},
	"tombstone":  {"delay"},
	"key-schema": {"delay"}, // a delayed message has no binary key
}

// check validates the command line.
func (p *produceFlags) check(cmd *cobra.Command, messages []string) (err error) {
	codec, known := message.CodecNamed(p.compression)
	hasOtherInput := p.input == "json" || len(p.files) > 0 || p.isOneTombstone()
	switch {
	case !admin.IsPartitioner(p.partitioner):
		return fmt.Errorf("%w: invalid --partitioner %q; use murmur2, crc32 or fnv1a", admin.ErrUsage, p.partitioner)
	case p.delay < 0:
		return fmt.Errorf("%w: --delay is %v, must not be negative", admin.ErrUsage, p.delay)
	case !known && p.compression != "none":
		return fmt.Errorf("%w: invalid --compression %q; use none, gzip, snappy, lz4 or zstd", admin.ErrUsage,
			p.compression)
	case p.input != "lines" && p.input != "json":
		return fmt.Errorf("%w: invalid --input %q; use lines or json", admin.ErrUsage, p.input)
	case len(messages) > 0 && hasOtherInput:
		return fmt.Errorf("%w: MESSAGE arguments cannot be combined with --input json, --file, or --tombstone and "+
			"--key", admin.ErrUsage)
	}
	for flag, others := range produceConflicts {
		for _, other := range others {
			bothGiven := cmd.Flags().Changed(flag) && cmd.Flags().Changed(other)
			if bothGiven && (flag != "input" || p.input == "json") {
				return fmt.Errorf("%w: --%s cannot be combined with --%s", admin.ErrUsage, flag, other)
			}
		}
	}
	if p.delimiter, err = unescapeFlag("delimiter", p.delimiter); err != nil {
		return err
	}
	if _, err := cli.KeyValues(p.headers); err != nil {
		return err
	}
	add := func(name, value string) { p.common = append(p.common, message.Header{Key: name, Value: []byte(value)}) }
	for _, header := range p.headers {
		name, value, _ := strings.Cut(header, "=")
		add(name, value)
	}
	if p.tag != "" {
		add(message.PropertyTags, p.tag)
	}
	if p.delay > 0 {
		add(message.PropertyTimerDelayMs, strconv.FormatInt(p.delay.Milliseconds(), 10))
	}
	p.codec, p.repartition = codec, cmd.Flags().Changed("partitioner")
	return nil
}

func (p *produceFlags) isOneTombstone() bool { return p.tombstone && p.key != "" && p.separator == "" }

func (p *produceFlags) run(cmd *cobra.Command, topic string, messages []string) error {
	defer catchBrokenPipe()()
	if err := p.loadSchemas(cmd); err != nil {
		return err
	}
	route, err := p.openRoute(cmd.Context(), topic, true)
	if err != nil {
		return err
	}
	defer route.Close()
	sends, abandon := context.WithCancel(context.WithoutCancel(cmd.Context()))
	defer abandon()
	defer context.AfterFunc(cmd.Context(), func() { time.AfterFunc(interruptGrace, abandon) })()

	source := p.source(cmd.InOrStdin(), cmd.ErrOrStderr(), messages)
	stdin, _ := cmd.InOrStdin().(io.Writer)
	bulk := source.stream && !output.IsTerminal(stdin)
	o := admin.WriterOptions{Partitioner: p.partitioner, Partition: p.queue, Broker: p.broker, Codec: p.codec}
	out := bufio.NewWriterSize(cmd.OutOrStdout(), 64<<10)
	listed := !p.quiet && (p.Format == "json" || !bulk || !output.IsTerminal(cmd.OutOrStdout()))
	if listed {
		o.Stored = func(locations []admin.Sent) { p.writeLocations(out, locations) }
	}
	w, err := admin.NewWriter(sends, route, o)
	if err != nil {
		return err
	}
	stopProgress := func() {}
	if bulk && !p.quiet && !(listed && output.IsTerminal(cmd.OutOrStdout())) {
		stopProgress = output.StartProgress(cmd.ErrOrStderr(), func(elapsed time.Duration) string {
			return describeWritten(w.Progress(), elapsed)
		}).Stop
	}
	began, read := time.Now(), make(chan error, 1)
	go func() { read <- source.read(p.encode, w.Add) }() // a read of standard input cannot be cancelled
	var inputErr error
	select {
	case inputErr = <-read:
	case <-w.Failed():
	case <-cmd.Context().Done():
		inputErr = errors.New("interrupted")
	}
	written, err := w.Close()
	stopProgress()
	if err != nil || inputErr != nil {
		return produceError(source.unit, written, err, inputErr)
	}
	if source.stream && !p.quiet && p.Format != "json" {
		fmt.Fprintln(cmd.ErrOrStderr(), describeWritten(written, time.Since(began)))
	}
	if err := out.Flush(); err != nil && !isBrokenPipe(err) {
		return fmt.Errorf("%w (%s stored)", err, text.Count(written.Messages, "message"))
	}
	return nil
}

// writeLocations prints a line for each stored message. out retains an error: a closed output must not stop the input
// halfway.
func (p *produceFlags) writeLocations(out *bufio.Writer, locations []admin.Sent) {
	for _, at := range locations {
		switch {
		case p.Format == "json":
			_ = output.WriteJSON(out, at, "")
		case p.delay > 0:
			fmt.Fprintf(out, "%s: delayed by %v\n", at.Topic, p.delay)
		default:
			line := strconv.AppendInt(append(append(out.AvailableBuffer(), at.Topic...), ' '), int64(at.Partition), 10)
			_, _ = out.Write(append(strconv.AppendInt(append(line, '@'), at.Offset, 10), '\n'))
		}
	}
	_ = out.Flush()
}

func describeWritten(w admin.Written, elapsed time.Duration) string {
	return fmt.Sprintf("stored %s (%s bytes) in %.1f s, %s per second", text.Count(w.Messages, "message"),
		text.Number(w.Bytes), elapsed.Seconds(), text.Number(int(float64(w.Messages)/max(elapsed.Seconds(), 1e-3))))
}

// produceError tells the user where to resume. unit names a position in the input, such as "line".
func produceError(unit string, w admin.Written, sendErr, inputErr error) error {
	stored := text.Count(w.Messages, "message") + " stored"
	if sendErr != nil {
		sendErr = fmt.Errorf("%s %d: %w", unit, w.Failed, sendErr)
	}
	if w.Later > 0 {
		stored += fmt.Sprintf(": all before %s %d, and %s after it in other partitions", unit, w.Failed,
			text.Number(w.Later))
	}
	if w.Unknown > 0 {
		stored += fmt.Sprintf("; %s more may have been stored", text.Number(w.Unknown))
	}
	return fmt.Errorf("%w (%s)", cmp.Or(sendErr, inputErr), stored)
}
