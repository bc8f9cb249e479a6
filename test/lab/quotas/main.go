// Package quotas measures the rates that Kafka clients reach under byte rate quotas, on duolog and on Apache Kafka at
// the same time.
package quotas

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

const (
	period      = 30 * time.Second
	tolerance   = 0.2
	partitions  = 30
	recordBytes = 10_000
	batchBytes  = 55_000
	backlog     = 60_000_000 // bytes
)

// A workload is one client that is faster than its quota. run adds the bytes of record values to done until ctx ends.
type workload struct {
	name, limit string
	rate        float64
	run         func(ctx context.Context, done *atomic.Int64, options ...kgo.Opt) error
}

var workloads = []workload{
	{"produce", "producer_byte_rate", 100_000, produce},
	{"produce", "producer_byte_rate", 1_000_000, produce},
	{"consume", "consumer_byte_rate", 100_000, consume},
	{"consume", "consumer_byte_rate", 1_000_000, consume},
	{"consume, new client every 3 s", "consumer_byte_rate", 100_000, reconnect},
}

func (w workload) clientID() string { return fmt.Sprintf("%.7s-%d-%.0f", w.name, len(w.name), w.rate) }

// Run measures, prints a table, and fails if one of duolog's rates is not within the tolerance of its quota.
func Run(ctx context.Context, args []string) (err error) {
	f := flag.NewFlagSet("quotas", flag.ExitOnError)
	binary := f.String("binary", "bin/duolog", "the node's binary")
	cache := f.String("cache", ".cache/conformance", "where Apache Kafka is installed")
	_ = f.Parse(args) // exits on error
	home, err := clients.Install(ctx, clients.Servers, *cache, os.Stdout)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "duolog-quotas-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	apache, err := peers.StartKafka(ctx, home, dir, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, apache.Stop()) }()
	ours, err := node.Start(ctx, node.Options{Binary: *binary, DataDir: filepath.Join(dir, "node")})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ours.Stop()) }()
	return compare(ctx, [2]string{ours.Kafka, apache.Address})
}

// compare runs all workloads at once on duolog and Apache Kafka, whose addresses are in that order.
func compare(ctx context.Context, addresses [2]string) (err error) {
	for _, address := range addresses {
		if err := prepare(ctx, address); err != nil {
			return fmt.Errorf("prepare %s: %w", address, err)
		}
	}
	measuring, cancel := context.WithTimeout(ctx, period)
	defer cancel()
	var all errgroup.Group
	done := make([][2]atomic.Int64, len(workloads))
	for i, w := range workloads {
		for j, address := range addresses {
			all.Go(func() error {
				return w.run(measuring, &done[i][j], kgo.SeedBrokers(address), kgo.ClientID(w.clientID()))
			})
		}
	}
	if err := errors.Join(all.Wait(), ctx.Err()); err != nil {
		return err
	}
	fmt.Printf("| Client | Quota | duolog | Apache Kafka %s |\n|---|---|---|---|\n", clients.Version("kafka"))
	for i, w := range workloads {
		ours, theirs := float64(done[i][0].Load())/period.Seconds(), float64(done[i][1].Load())/period.Seconds()
		fmt.Printf("| %s | %.0f kB/s | %.0f kB/s | %.0f kB/s |\n", w.name, w.rate/1000, ours/1000, theirs/1000)
		if math.Abs(ours/w.rate-1) > tolerance {
			err = errors.Join(err, fmt.Errorf("%s: %.0f bytes/s is not within %.0f %% of the quota of %.0f", w.name,
				ours, 100*tolerance, w.rate))
		}
	}
	return err
}

// prepare creates the topics, sets the quotas and writes the backlog.
func prepare(ctx context.Context, address string) error {
	c, err := newProducer("backlog", kgo.SeedBrokers(address))
	if err != nil {
		return err
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	_, errBacklog := admin.CreateTopic(ctx, partitions, -1, nil, "backlog")
	_, errSink := admin.CreateTopic(ctx, 1, -1, nil, "sink")
	if err := errors.Join(errBacklog, errSink); err != nil {
		return err
	}
	for _, w := range workloads {
		altered, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new(w.clientID())}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: w.limit, Value: w.rate}},
		}})
		if err != nil {
			return err
		}
		if altered[0].Err != nil {
			return altered[0].Err
		}
	}
	records, value := make([]*kgo.Record, backlog/recordBytes), randomValue()
	for i := range records {
		records[i] = &kgo.Record{Value: value}
	}
	return c.ProduceSync(ctx, records...).FirstErr()
}

func randomValue() []byte {
	value := make([]byte, recordBytes)
	_, _ = rand.Read(value) // never fails
	return value
}

func newProducer(topic string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchMaxBytes(batchBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.MaxBufferedRecords(500))...)
}

// produce counts acknowledged records.
func produce(ctx context.Context, done *atomic.Int64, options ...kgo.Opt) error {
	c, err := newProducer("sink", options...)
	if err != nil {
		return err
	}
	defer c.Close()
	for value := randomValue(); ctx.Err() == nil; {
		c.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err == nil && ctx.Err() == nil {
				done.Add(recordBytes)
			}
		})
	}
	return nil
}

// consume reads the backlog with the client's default fetch sizes.
func consume(ctx context.Context, done *atomic.Int64, options ...kgo.Opt) error {
	c, err := kgo.NewClient(append(options, kgo.ConsumeTopics("backlog"))...)
	if err != nil {
		return err
	}
	defer c.Close()
	for ctx.Err() == nil {
		done.Add(int64(c.PollFetches(ctx).NumRecords()) * recordBytes)
	}
	return nil
}

// reconnect replaces its consumer regularly, and so ignores throttle times.
func reconnect(ctx context.Context, done *atomic.Int64, options ...kgo.Opt) error {
	for ctx.Err() == nil {
		short, cancel := context.WithTimeout(ctx, 3*time.Second)
		err := consume(short, done, options...)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}
