package demo

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/test/harness/node"
)

// Workload size and overall timeout.
const (
	saramaRecords    = 10_000
	franzRecords     = 1_000
	rocketmqMessages = 1_000
	partitions       = 4
	timeout          = 5 * time.Minute
)

// The topics: orders is written by Kafka clients, payments by a RocketMQ one.
var (
	orders   = "orders"
	payments = "payments"
)

// Run runs the demo.
func Run(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("demo", flag.ExitOnError)
	binary := f.String("binary", "bin/duolog", "path to the duolog binary")
	verbose := f.Bool("v", false, "print the node log")
	var running node.Node
	f.StringVar(&running.Kafka, "kafka", "", "Kafka address of a running node; requires -rocketmq")
	f.StringVar(&running.NameServer, "rocketmq", "", "name server address of the running node")
	suffix := f.String("suffix", "", "suffix for topic and group names, to run the demo twice against one node")
	_ = f.Parse(args) // exits on error
	orders, payments = orders+*suffix, payments+*suffix
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var err error
	if running.Kafka != "" {
		if running.NameServer, err = resolve(ctx, running.NameServer); err == nil {
			err = runClients(ctx, &running)
		}
	} else {
		err = run(ctx, *binary, *verbose)
	}
	if err == nil {
		fmt.Println("OK  every acknowledged record was read exactly once per group, with its key, tag and headers")
	}
	return err
}

func run(ctx context.Context, binary string, verbose bool) error {
	dir, err := os.MkdirTemp("", "duolog-demo-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // a leftover temporary directory is harmless
	options := node.Options{Binary: binary, DataDir: dir}
	if verbose {
		options.Log = os.Stderr
	}
	n, err := node.Start(ctx, options)
	if err != nil {
		return err
	}
	fmt.Printf("node up in %d ms   kafka %s   rocketmq %s   http %s\n", n.Ready.Milliseconds(), n.Kafka, n.NameServer,
		n.HTTP)
	if err := runClients(ctx, n); err != nil {
		n.Kill()
		return fmt.Errorf("%w\nthe node's log:\n%s", err, n.Log())
	}
	return n.Stop()
}

// resolve returns the address with a numeric IP, which rocketmq-client-go requires for name servers.
func resolve(ctx context.Context, address string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", fmt.Errorf("-rocketmq: %w", err)
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", host)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(found[0].String(), port), nil
}

// runClients runs the producers and consumers.
func runClients(ctx context.Context, n *node.Node) error {
	began := time.Now()
	if err := produceSarama(ctx, n.Kafka); err != nil {
		return fmt.Errorf("sarama → %s: %w", orders, err)
	}
	report("sarama", "→", orders, saramaRecords, "records", fmt.Sprintf("%d partitions, lz4", partitions), began)

	began = time.Now()
	if err := produceFranz(ctx, n.Kafka); err != nil {
		return fmt.Errorf("franz-go → %s: %w", orders, err)
	}
	report("franz-go", "→", orders, franzRecords, "records", "zstd", began)

	began = time.Now()
	paid, err := consumePush(ctx, n.NameServer)
	if err != nil {
		return fmt.Errorf("rocketmq ← %s: %w", orders, err)
	}
	report("rocketmq", "←", orders, saramaRecords+franzRecords, "messages",
		fmt.Sprintf("tag %q kept %s", wantedTag, text.Number(paid)), began)

	began = time.Now()
	if err := produceRocketMQ(ctx, n.NameServer); err != nil {
		return fmt.Errorf("rocketmq → %s: %w", payments, err)
	}
	report("rocketmq", "→", payments, rocketmqMessages, "messages", "topic made by the first one", began)

	began = time.Now()
	if err := consumeFranz(ctx, n.Kafka); err != nil {
		return fmt.Errorf("franz-go ← %s: %w", payments, err)
	}
	report("franz-go", "←", payments, rocketmqMessages, "records", "", began)
	return checkEnds(ctx, n.Kafka)
}

func report(client, arrow, topic string, n int, noun, remark string, began time.Time) {
	description := strings.TrimSuffix(noun+", "+remark, ", ")
	fmt.Printf("%-10s %s %-9s %6s %-38s %6d ms\n", client, arrow, topic, text.Number(n), description,
		time.Since(began).Milliseconds())
}
