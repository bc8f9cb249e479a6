package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/cmd/duolog/resources"
	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/protocol/wire"
)

// benchFlags holds the workload and output options of a bench subcommand.
type benchFlags struct {
	workload.Options
	protocol string
	quiet    bool
	mqtt     *benchMQTTFlags // nil unless the workload is for MQTT
	env      cli.Env
}

func newBench() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark a Kafka, RocketMQ or MQTT broker",
		Long: "Generate load on the broker at --bootstrap and measure it from the client side. The broker can be " +
			"duolog, Apache Kafka,\nApache RocketMQ or any MQTT broker. A missing topic is created and is not deleted " +
			"afterwards.",
	}
	cmd.AddCommand(benchProduce(), benchConsume(), benchLease(), benchLatency(), benchDelay(), benchTransactions(),
		benchPairs(), benchFanOut(), benchFanIn(), benchIdle())
	return cmd
}

// command wires a workload into a subcommand. Each subcommand has its own benchFlags, because the defaults differ.
func (b *benchFlags) command(
	cmd *cobra.Command, make func(context.Context, workload.Options, *workload.Progress) (workload.Result, error),
) *cobra.Command {
	f := cmd.Flags()
	f.StringVarP(&b.protocol, "protocol", "p", "kafka", "kafka or rocketmq")
	f.StringVarP(&b.Address, "bootstrap", "b", "", cli.BootstrapUsage+cli.LocalByDefault)
	f.StringVar(&b.Topic, "topic", "bench", "topic name")
	f.IntVar(&b.Topics, "topics", 1, "number of topics, named bench-0, bench-1 and so on")
	f.IntVar(&b.Queues, "partitions", 4, "partitions (queues) per created topic")
	return b.finishCommand(cmd, make)
}

// finishCommand adds the flags that all workloads have, and the function that runs the workload.
func (b *benchFlags) finishCommand(
	cmd *cobra.Command, make func(context.Context, workload.Options, *workload.Progress) (workload.Result, error),
) *cobra.Command {
	f := cmd.Flags()
	b.env.AddSecurityFlags(f)
	b.env.AddOutputFlag(f)
	f.BoolVar(&b.quiet, "quiet", false, "do not show progress")
	cmd.Args, cmd.RunE = cobra.NoArgs, b.run(make)
	return cmd
}

// addProducerFlags adds the flags of subcommands that produce.
func (b *benchFlags) addProducerFlags(cmd *cobra.Command, rate float64) {
	f := cmd.Flags()
	f.IntVar(&b.Clients, "clients", 1, "number of producers, each with its own connection")
	f.IntVar(&b.InFlight, "in-flight", 0, "maximum in-flight records per producer; 1 waits for each response "+
		"(default 20,000 for Kafka, 64 for RocketMQ; at most 20 MB)")
	f.IntVar(&b.Size, "size", 1000, "record size in bytes")
	f.IntVar(&b.Batch, "batch", 0, "maximum Kafka batch size in bytes (default 1,000,000)")
	f.IntVar(&b.Request, "request", 0,
		"maximum Kafka request size in bytes (default 100 MiB, so all in-flight records can share one request)")
	f.DurationVar(&b.Time, "time", 10*time.Second, "how long to produce")
	f.Int64Var(&b.Records, "records", 0, "maximum total number of records; 0 means no limit other than --time")
	f.Float64Var(&b.Rate, "rate", rate,
		"records per second, with latency measured from the scheduled send time; 0 means unlimited")
}

// addRawFlag adds the flag that bypasses the client library's per-record work.
func (b *benchFlags) addRawFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&b.Raw, "raw", false, "process whole Kafka batches instead of single records, to minimize "+
		"client CPU when the broker is on the same machine")
}

// addGRPCFlag adds the flag that selects RocketMQ 5's gRPC protocol.
func (b *benchFlags) addGRPCFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&b.GRPC, "grpc", "",
		"with -p rocketmq: address of the gRPC listener or RocketMQ proxy to use for messages")
}

func benchProduce() *cobra.Command {
	b := &benchFlags{}
	cmd := b.command(&cobra.Command{
		Use: "produce", Short: "Produce records at maximum or fixed rate",
		Example: "  duolog bench produce --clients 16 --size 100\n  duolog bench produce -p rocketmq --bootstrap " +
			"10.0.0.7:9876 --in-flight 1",
	}, workload.Produce)
	b.addProducerFlags(cmd, 0)
	b.addRawFlag(cmd)
	b.addGRPCFlag(cmd)
	return cmd
}

func benchConsume() *cobra.Command {
	b := &benchFlags{}
	cmd := b.command(&cobra.Command{
		Use: "consume", Short: "Consume a whole topic at maximum rate",
		Example: "  duolog bench produce && duolog bench consume",
	}, workload.Consume)
	b.addRawFlag(cmd)
	return cmd
}

func benchLease() *cobra.Command {
	b := &benchFlags{}
	cmd := b.command(&cobra.Command{
		Use: "lease", Short: "Consume a topic with per-record acknowledgement: a share group, POP or gRPC",
		Long: "Consume a topic from its start as a new group whose members acquire and acknowledge each record: a " +
			"share group for\nKafka, POP for RocketMQ, simple consumers with --grpc. A record is counted when the " +
			"broker confirms its\nacknowledgement. The group is not deleted afterwards.",
		Example: "  duolog bench produce && duolog bench lease\n  duolog bench lease -p rocketmq --grpc 127.0.0.1:8081",
	}, workload.Lease)
	cmd.Flags().IntVar(&b.Clients, "clients", 4, "number of members, each with its own connection")
	cmd.Flags().DurationVar(&b.Time, "time", 10*time.Second, "maximum time to consume")
	b.addGRPCFlag(cmd)
	return cmd
}

func benchLatency() *cobra.Command {
	b := &benchFlags{}
	cmd := b.command(&cobra.Command{
		Use: "latency", Short: "Produce at a fixed rate, consume concurrently and report end-to-end latency",
		Example: "  duolog bench latency --rate 5000 --time 30s",
	}, workload.EndToEnd)
	b.addProducerFlags(cmd, 1000)
	return cmd
}

func benchDelay() *cobra.Command {
	b := &benchFlags{}
	cmd := b.command(&cobra.Command{
		Use: "delay", Short: "Send delayed messages at a fixed rate and report how late they are delivered",
		Example: "  duolog bench delay -p rocketmq --delay 5s",
	}, workload.EndToEnd)
	b.addProducerFlags(cmd, 1000)
	cmd.Flags().DurationVar(&b.Delay, "delay", 3*time.Second, "delivery delay of each message")
	return cmd
}

func benchTransactions() *cobra.Command {
	b := &benchFlags{}
	cmd := b.command(&cobra.Command{
		Use: "transactions", Short: "Commit Kafka transactions in a loop and report commit latency",
		Long: "Commit Kafka transactions and measure their rate and the commit latency. Each producer has its own " +
			"transactional id\nand connection, writes to all partitions of the topic, and waits for each commit " +
			"before it begins the next transaction.",
		Example: "  duolog bench transactions --clients 16",
	}, workload.Transactions)
	f := cmd.Flags()
	f.IntVar(&b.Clients, "clients", 1, "number of producers, each with its own transactional id and connection")
	f.IntVar(&b.Each, "records-each", 100, "records per transaction")
	f.IntVar(&b.Size, "size", 1000, "record size in bytes")
	f.DurationVar(&b.Time, "time", 10*time.Second, "how long to start new transactions")
	f.BoolVar(&b.OldTransactions, "old-protocol", false,
		"add partitions to each transaction explicitly, as clients did before Kafka 4.0")
	return cmd
}

// run returns the cobra RunE function for a workload.
func (b *benchFlags) run(
	make func(context.Context, workload.Options, *workload.Progress) (workload.Result, error),
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		if err := b.check(); err != nil {
			return err
		}
		var err error
		if b.Security, err = b.env.Options.Security(); err != nil {
			return err
		}
		if len(b.MQTT.Addresses) == 0 {
			if b.Address, err = b.listenerAddress(cmd.Context()); err != nil {
				return err
			}
			b.MQTT.Addresses = []string{b.Address}
		}
		resources.BenchPacer.Start()
		p, done := workload.NewProgress(), func() {}
		if !b.quiet {
			done = watch(cmd.ErrOrStderr(), p)
		}
		result, err := make(cmd.Context(), b.Options, p)
		done()
		if err != nil {
			return err
		}
		return b.print(cmd.OutOrStdout(), &result)
	}
}

// listenerAddress returns the address of the bootstrap node's listener for the workload's protocol. The address of
// another broker is returned unchanged.
func (b *benchFlags) listenerAddress(ctx context.Context) (string, error) {
	d := dial.Dialer{Bootstrap: b.Address, Options: b.env.Options}
	e, err := d.Lookup(ctx)
	if err != nil {
		return "", err
	}
	wanted, other := map[workload.Protocol]wire.Protocol{workload.Kafka: wire.Kafka,
		workload.RocketMQ: wire.RocketMQ, workload.MQTT: wire.MQTT}[b.Protocol], ""
	switch {
	case e.Protocol == wanted:
	case e.Protocol == wire.Kafka && wanted == wire.RocketMQ:
		other, _ = d.RocketMQAddressOf(ctx, e.Address)
	case e.Protocol == wire.Kafka && wanted == wire.MQTT:
		listeners, brokers, _ := d.ListenersAt(ctx, e.Address)
		listeners = slices.DeleteFunc(listeners, func(l config.Listener) bool { return l.WebSocket })
		if l, ok := dial.MatchingListener(listeners, brokers, config.MQTT); ok {
			other = dial.AdvertisedAddress(l)
		} else if b.env.Options["bootstrap"] == "" {
			other = dial.DefaultAddresses.MQTT // another broker
		} else {
			return "", e.Lacks(wanted)
		}
	case e.Protocol == "" && wanted == wire.MQTT && b.env.Options["bootstrap"] == "":
		other = dial.DefaultAddresses.MQTT
	case e.Protocol != "":
		other, _ = e.Find(ctx, wanted)
		if other == "" {
			return "", e.Lacks(wanted)
		}
	case wanted == wire.Kafka: // perhaps the RocketMQ listener of an older node
		other, _ = d.KafkaAddressOf(ctx, e.Address)
	}
	return cmp.Or(other, e.Address), nil
}

// check validates the options and fills in defaults.
func (b *benchFlags) check() error {
	b.Protocol = workload.Protocol(strings.ToLower(b.protocol))
	if b.mqtt != nil {
		return b.checkMQTT()
	}
	if b.Protocol == workload.MQTT {
		return fmt.Errorf("%w: the workloads for -p mqtt are pairs, fanout, fanin and idle", admin.ErrUsage)
	}
	if b.Protocol != workload.Kafka && b.Protocol != workload.RocketMQ {
		return fmt.Errorf("%w: invalid --protocol %q; use kafka or rocketmq", admin.ErrUsage, b.protocol)
	}
	if b.GRPC != "" && b.Protocol != workload.RocketMQ {
		return fmt.Errorf("%w: --grpc requires -p rocketmq", admin.ErrUsage)
	}
	needsRecords := b.Protocol != workload.Kafka || b.Rate != 0 || b.Records != 0 || b.InFlight != 0
	if b.Raw && needsRecords {
		return fmt.Errorf("%w: --raw sends Kafka batches at maximum rate and cannot be combined with -p rocketmq, "+
			"--rate, --records or --in-flight", admin.ErrUsage)
	}
	return cli.CheckBounds([]cli.Bound{
		{Flag: "topics", Value: b.Topics, Max: 10_000}, {Flag: "partitions", Value: b.Queues, Max: 100_000},
		{Flag: "clients", Value: max(b.Clients, 1), Max: 10_000},
		{Flag: "size", Value: max(b.Size, 1), Max: 32 << 20}, {Flag: "in-flight", Value: b.InFlight + 1, Max: 1 << 20},
		{Flag: "batch", Value: cmp.Or(b.Batch, 1), Max: 1 << 30},
		{Flag: "request", Value: cmp.Or(b.Request, 1), Max: 1 << 30},
	})
}

// watch prints progress every second, in place on a terminal, until the returned function is called.
func watch(w io.Writer, p *workload.Progress) (done func()) {
	end, ended := make(chan struct{}), make(chan struct{})
	form := "%s\n"
	if output.IsTerminal(w) {
		form = "\r\x1b[K%s"
	}
	go func() {
		defer close(ended)
		ticker := time.NewTicker(time.Second)
		defer ticker.Stop()
		for second, before := 1, int64(0); ; second++ {
			select {
			case <-end:
				if form != "%s\n" {
					fmt.Fprintf(w, form, "")
				}
				return
			case <-ticker.C:
			}
			now := p.Records.Load()
			line := fmt.Sprintf("%4d s   %9d records/s   %12d total", second, now-before, now)
			if p.Times.Count() > 0 {
				line += fmt.Sprintf("   p99 %.1f ms", p.Times.Latency().P99)
			}
			if reason := p.StallReason(); reason != "" && now == before {
				line += "   stalled: " + reason
			}
			fmt.Fprintf(w, form, line)
			before = now
		}
	}()
	return func() { close(end); <-ended }
}

func (b *benchFlags) print(w io.Writer, r *workload.Result) error {
	if b.env.Format == "json" {
		return json.NewEncoder(w).Encode(r)
	}
	if r.Description == "idle" {
		_, err := fmt.Fprintf(w, "idle by %s: %d connections in %.1f s   %.0f connections/s\n", r.Protocol,
			r.Connections, r.Seconds, r.PerSecond)
		return err
	}
	_, err := fmt.Fprintf(w, "%s by %s: %d records in %.1f s   %.0f records/s   %.1f MB/s\n", r.Description, r.Protocol,
		r.Records, r.Seconds,
		r.PerSecond, float64(r.Bytes)/1e6/r.Seconds)
	if err == nil && r.Pending > 0 {
		_, err = fmt.Fprintf(w, "%d more records were still in flight at the end\n", r.Pending)
	}
	if err == nil && r.Transactions > 0 {
		_, err = fmt.Fprintf(w, "%d transactions   %.0f transactions/s; commit latency:\n", r.Transactions,
			float64(r.Transactions)/r.Seconds)
	}
	if l := r.Latency; err == nil && l != nil {
		_, err = fmt.Fprintf(w, "p50 %.2f ms   p99 %.2f ms   p99.9 %.2f ms   max %.2f ms\n", l.P50, l.P99, l.P999,
			l.Max)
	}
	return err
}
