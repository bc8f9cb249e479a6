package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/node"
)

const (
	findQueues = 4
	findBytes  = 1000
	findTimes  = 300
	findStripe = 64 // consecutive records per queue, like a sticky partitioner
)

// findReads names the metrics that count the reads of key lookups.
var findReads = []string{
	"duolog_core_find_filter_reads_total", "duolog_core_find_row_reads_total", "duolog_core_find_batch_reads_total",
	"duolog_core_find_scans_total",
}

// measureFind fills a log of -log-gib with keyed records and looks up single keys over the RocketMQ protocol, both
// existing and missing ones.
func measureFind(ctx context.Context, s settings) error {
	return withNode(ctx, s, func(n *node.Node) error {
		if _, err := createTopic(ctx, n, "find", findQueues); err != nil {
			return err
		}
		records, err := fillWithKeys(ctx, n, int64(s.logGiB*(1<<30)))
		if err != nil {
			return err
		}
		c, err := client.Dial(ctx, n.NameServer)
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // read-only client
		began := time.Now()
		if err := awaitIndexed(ctx, c, records); err != nil {
			return err
		}
		row("key index complete after the last record", fmt.Sprintf("%d ms", time.Since(began).Milliseconds()),
			fmt.Sprintf("%d records in %.1f GiB", records, s.logGiB))
		r := rand.New(rand.NewPCG(1, 2))
		return errors.Join(
			measureKeys(ctx, n, c, "lookup of an existing key", 1, func() string { return keyOf(r.Int64N(records)) }),
			measureKeys(ctx, n, c, "lookup of a missing key", 0, func() string {
				return keyOf(records + r.Int64N(1<<40))
			}))
	})
}

func keyOf(i int64) string { return fmt.Sprintf("order-%d", i) }

// fillWithKeys writes records with unique keys up to the given total size.
func fillWithKeys(ctx context.Context, n *node.Node, bytes int64) (int64, error) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.DefaultProduceTopic("find"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(20_000))
	if err != nil {
		return 0, err
	}
	defer producer.Close()
	var failure sync.Once
	var failed error
	var stop atomic.Bool
	value := make([]byte, findBytes)
	records := int64(0)
	for ; records*findBytes < bytes && !stop.Load(); records++ {
		one := &kgo.Record{
			Key: []byte(keyOf(records)), Value: value, Partition: int32(records / findStripe % findQueues),
		}
		producer.Produce(ctx, one, func(_ *kgo.Record, err error) {
			if err != nil {
				failure.Do(func() { failed = err })
				stop.Store(true)
			}
		})
	}
	return records, errors.Join(producer.Flush(ctx), failed)
}

// awaitIndexed waits until the last key is found. The node responds once it has indexed all written records.
func awaitIndexed(ctx context.Context, c *client.Client, records int64) error {
	for {
		found, err := c.Find(ctx, "find", client.Query{Key: keyOf(records - 1), Max: 1})
		if err == nil && len(found) == 1 {
			return nil
		}
		var rejected *client.ResponseError
		if err != nil && !errors.As(err, &rejected) {
			return err
		}
	}
}

func measureKeys(
	ctx context.Context, n *node.Node, c *client.Client, description string, want int, key func() string,
) error {
	before, err := node.Metrics(ctx, n.HTTP, findReads...)
	if err != nil {
		return err
	}
	var took []time.Duration
	for range findTimes {
		k, began := key(), time.Now()
		found, err := c.Find(ctx, "find", client.Query{Key: k, Max: 64})
		if err != nil {
			return err
		}
		took = append(took, time.Since(began))
		if len(found) != want {
			return fmt.Errorf("%d records with key %s, want %d", len(found), k, want)
		}
	}
	after, err := node.Metrics(ctx, n.HTTP, findReads...)
	if err != nil {
		return err
	}
	per := func(i int) float64 { return (after[i] - before[i]) / findTimes }
	slices.Sort(took)
	row(description+", median", fmt.Sprintf("%.2f ms", ms(took[len(took)/2])),
		fmt.Sprintf("p99 %.2f ms; target 50 ms; reads for each: %.1f blocks of filters, %.2f rows of keys, %.2f "+
			"batches, %.2f scans",
			ms(took[len(took)*99/100]), per(0), per(1), per(2), per(3)))
	return nil
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
