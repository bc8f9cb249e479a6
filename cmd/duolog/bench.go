package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/workload"
)

// benching says what load to make, and how to tell of it.
type benching struct {
	workload.Options
	protocol string
	output   string
	quiet    bool
	securityFlags
}

func newBench() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Put a broker under load, by either protocol, and measure it",
		Long: "Put a broker under load and measure it from outside: a node of duolog, Apache Kafka, Apache RocketMQ, whatever answers at\n" +
			"--bootstrap. A topic that is missing is made; it stays.",
	}
	cmd.AddCommand(benchProduce(), benchConsume(), benchLease(), benchLatency(), benchDelay(), benchTransactions())
	return cmd
}

// verb makes a command of a load. Each has options of its own, whose defaults differ.
func (b *benching) verb(cmd *cobra.Command, make func(context.Context, workload.Options, *workload.Progress) (workload.Result, error)) *cobra.Command {
	f := cmd.Flags()
	f.StringVarP(&b.protocol, "protocol", "p", "kafka", "kafka or rocketmq")
	f.StringVarP(&b.Address, "bootstrap", "b", "", "Kafka address of any node, or a RocketMQ name server (default 127.0.0.1:9092, or 127.0.0.1:9876)")
	b.addSecurity(f)
	f.StringVar(&b.Topic, "topic", "bench", "the topic's name")
	f.IntVar(&b.Topics, "topics", 1, "so many topics, called bench-0 and so on")
	f.IntVar(&b.Queues, "partitions", 4, "partitions, or queues, of a topic that is made")
	f.StringVarP(&b.output, "output", "o", "text", "text or json")
	f.BoolVar(&b.quiet, "quiet", false, "show no progress")
	cmd.Args, cmd.RunE = cobra.NoArgs, b.run(make)
	return cmd
}

// writes gives a verb the flags of those that write.
func (b *benching) writes(cmd *cobra.Command, rate float64) {
	f := cmd.Flags()
	f.IntVar(&b.Clients, "clients", 1, "producers, each with a connection of its own")
	f.IntVar(&b.InFlight, "in-flight", 0, "records that a producer has under way; 1 waits for each answer (default 20,000 by Kafka's protocol, 64 by RocketMQ's, and at most 20 MB)")
	f.IntVar(&b.Size, "size", 1000, "bytes of a record")
	f.IntVar(&b.Batch, "batch", 0, "most bytes of a batch, by Kafka's protocol (default 1,000,000)")
	f.IntVar(&b.Request, "request", 0, "most bytes of a request, by Kafka's protocol (default 100 MiB: all that is under way may be one request)")
	f.DurationVar(&b.Time, "time", 10*time.Second, "how long to write")
	f.Int64Var(&b.Records, "records", 0, "most records to write, in all; 0: as many as fit into --time")
	f.Float64Var(&b.Rate, "rate", rate, "records a second; a record's time then counts from when it was due; 0: as fast as they are taken")
}

// raw lets a verb leave the client library's work out.
func (b *benching) raw(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&b.Raw, "raw", false, "handle whole batches and no single record, so that the client leaves the processors to a broker on the same machine; by Kafka's protocol")
}

// byGRPC lets a verb use RocketMQ 5's gRPC protocol.
func (b *benching) byGRPC(cmd *cobra.Command) {
	cmd.Flags().StringVar(&b.GRPC, "grpc", "", "with -p rocketmq: address of the gRPC listener, or of RocketMQ's proxy, that carries the messages")
}

func benchProduce() *cobra.Command {
	b := &benching{}
	cmd := b.verb(&cobra.Command{
		Use: "produce", Short: "Write records, as fast as the broker takes them or at a fixed rate",
		Example: "  duolog bench produce --clients 16 --size 100\n  duolog bench produce -p rocketmq --bootstrap 10.0.0.7:9876 --in-flight 1",
	}, workload.Produce)
	b.writes(cmd, 0)
	b.raw(cmd)
	b.byGRPC(cmd)
	return cmd
}

func benchConsume() *cobra.Command {
	b := &benching{}
	cmd := b.verb(&cobra.Command{
		Use: "consume", Short: "Read everything that a topic has, as fast as the broker gives it",
		Example: "  duolog bench produce && duolog bench consume",
	}, workload.Consume)
	b.raw(cmd)
	return cmd
}

func benchLease() *cobra.Command {
	b := &benching{}
	cmd := b.verb(&cobra.Command{
		Use: "lease", Short: "Read a topic as a group that acknowledges each record: a share group, POP or gRPC",
		Long: "Read a topic from its start as a new group whose members lease records and acknowledge each: a share group by Kafka's protocol,\n" +
			"POP by RocketMQ's, simple consumers with --grpc. A record counts when the broker has confirmed its acknowledgement. The group stays.",
		Example: "  duolog bench produce && duolog bench lease\n  duolog bench lease -p rocketmq --grpc 127.0.0.1:8081",
	}, workload.Lease)
	cmd.Flags().IntVar(&b.Clients, "clients", 4, "members, each with a connection of its own")
	cmd.Flags().DurationVar(&b.Time, "time", 10*time.Second, "how long to read at most")
	b.byGRPC(cmd)
	return cmd
}

func benchLatency() *cobra.Command {
	b := &benching{}
	cmd := b.verb(&cobra.Command{
		Use: "latency", Short: "Write at a fixed rate, read at the same time, and tell how long records take from end to end",
		Example: "  duolog bench latency --rate 5000 --time 30s",
	}, workload.EndToEnd)
	b.writes(cmd, 1000)
	return cmd
}

func benchDelay() *cobra.Command {
	b := &benching{}
	cmd := b.verb(&cobra.Command{
		Use: "delay", Short: "Send delayed messages at a fixed rate, and tell how late they come",
		Example: "  duolog bench delay -p rocketmq --delay 5s",
	}, workload.EndToEnd)
	b.writes(cmd, 1000)
	cmd.Flags().DurationVar(&b.Delay, "delay", 3*time.Second, "how long messages are delayed")
	return cmd
}

func benchTransactions() *cobra.Command {
	b := &benching{}
	cmd := b.verb(&cobra.Command{
		Use: "transactions", Short: "Commit Kafka transactions one after another, and tell how long a commit takes",
		Long: "Commit Kafka transactions and measure how many a second the broker takes, and how long a commit takes. Each producer has a transactional id\n" +
			"and a connection of its own, writes to all partitions of the topic, and waits for a commit before it begins the next transaction.",
		Example: "  duolog bench transactions --clients 16",
	}, workload.Transactions)
	f := cmd.Flags()
	f.IntVar(&b.Clients, "clients", 1, "producers, each with a transactional id and a connection of its own")
	f.IntVar(&b.Each, "records-each", 100, "records of a transaction")
	f.IntVar(&b.Size, "size", 1000, "bytes of a record")
	f.DurationVar(&b.Time, "time", 10*time.Second, "how long to begin transactions")
	f.BoolVar(&b.OldTransactions, "old-protocol", false, "announce partitions to each transaction, as clients did before Kafka 4.0")
	return cmd
}

// run makes a verb of a load.
func (b *benching) run(make func(context.Context, workload.Options, *workload.Progress) (workload.Result, error)) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		if err := b.check(); err != nil {
			return err
		}
		var err error
		if b.Security, err = b.security(); err != nil {
			return err
		}
		b.Address = b.speaking(cmd.Context(), b.Protocol, reachable(cmd.Context(), b.Address))
		generatorPace.keep()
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

// speaking is where the node at an address speaks a protocol, if it is one of ours and speaks another one there.
func (b *benching) speaking(ctx context.Context, protocol workload.Protocol, address string) string {
	other, d := "", dial{securityFlags: b.securityFlags}
	if protocol == workload.Kafka {
		c, err := d.kafkaAt(ctx, address)
		if err == nil {
			c.Close() // it was only tried
		} else if errors.Is(err, admin.ErrProtocol) && !errors.Is(err, admin.ErrHTTP) {
			other, _ = d.kafkaBehind(ctx, address)
		}
	} else {
		other, _ = d.rocketMQBehind(ctx, address)
	}
	return cmp.Or(other, address)
}

// check completes the options, or says which of them make no sense.
func (b *benching) check() error {
	b.Protocol = workload.Protocol(strings.ToLower(b.protocol))
	defaults := map[workload.Protocol]string{workload.Kafka: "127.0.0.1:9092", workload.RocketMQ: "127.0.0.1:9876"}
	if defaults[b.Protocol] == "" {
		return fmt.Errorf("%w: --protocol is %q, allowed is kafka or rocketmq", errUsage, b.protocol)
	}
	if b.GRPC != "" && b.Protocol != workload.RocketMQ {
		return fmt.Errorf("%w: --grpc is a protocol of RocketMQ: add -p rocketmq", errUsage)
	}
	if b.Raw && (b.Protocol != workload.Kafka || b.Rate != 0 || b.Records != 0 || b.InFlight != 0) {
		return fmt.Errorf("%w: --raw sends batches of Kafka's protocol as fast as they are taken: it goes with none of -p rocketmq, --rate, --records and --in-flight", errUsage)
	}
	if b.Address == "" {
		b.Address = defaults[b.Protocol]
	}
	for _, n := range []struct {
		flag        string
		value, most int
	}{
		{"topics", b.Topics, 10_000}, {"partitions", b.Queues, 100_000}, {"clients", max(b.Clients, 1), 10_000},
		{"size", max(b.Size, 1), 32 << 20}, {"in-flight", b.InFlight + 1, 1 << 20},
		{"batch", cmp.Or(b.Batch, 1), 1 << 30}, {"request", cmp.Or(b.Request, 1), 1 << 30},
	} {
		if n.value < 1 || n.value > n.most {
			return fmt.Errorf("%w: --%s is %d, allowed is 1 to %d", errUsage, n.flag, n.value, n.most)
		}
	}
	return nil
}

// watch tells every second how a load goes, on one line where there is a terminal, until the returned function is called.
func watch(w writer, p *workload.Progress) (done func()) {
	end, ended := make(chan struct{}), make(chan struct{})
	form := "%s\n"
	if f, ok := w.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
			form = "\r\x1b[K%s"
		}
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
			line := fmt.Sprintf("%4d s   %9d records/s   %12d in all", second, now-before, now)
			if p.Times.Count() > 0 {
				line += fmt.Sprintf("   p99 %.1f ms", p.Times.Latency().P99)
			}
			if why := p.Trouble(); why != "" && now == before {
				line += "   waits: " + why
			}
			fmt.Fprintf(w, form, line)
			before = now
		}
	}()
	return func() { close(end); <-ended }
}

func (b *benching) print(w writer, r *workload.Result) error {
	if b.output == "json" {
		return json.NewEncoder(w).Encode(r)
	}
	_, err := fmt.Fprintf(w, "%s by %s: %d records in %.1f s   %.0f records/s   %.1f MB/s\n", r.What, r.Protocol, r.Records, r.Seconds,
		r.PerSecond, float64(r.Bytes)/1e6/r.Seconds)
	if err == nil && r.Unanswered > 0 {
		_, err = fmt.Fprintf(w, "%d more had no answer when the time was over\n", r.Unanswered)
	}
	if err == nil && r.Transactions > 0 {
		_, err = fmt.Fprintf(w, "%d transactions   %.0f transactions/s; a commit takes\n", r.Transactions, float64(r.Transactions)/r.Seconds)
	}
	if l := r.Latency; err == nil && l != nil {
		_, err = fmt.Fprintf(w, "p50 %.2f ms   p99 %.2f ms   p99.9 %.2f ms   max %.2f ms\n", l.P50, l.P99, l.P999, l.Max)
	}
	return err
}
