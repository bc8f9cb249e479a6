package tiering

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/test/harness/node"
)

const tiered, evictSoon = "remote.storage.enable=true", "local.retention.ms=3000"

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// produceCost alternates between a local and a tiered topic on one node, first paced and then at full speed.
func (l *lab) produceCost() error {
	n, err := node.Start(l.ctx, l.options(l.minio.Endpoint))
	if err != nil {
		return err
	}
	defer n.Kill()
	k, err := connect(n)
	if err != nil {
		return err
	}
	defer k.Close()
	for _, limit := range []int64{l.rate, 0} {
		var rates, p50, p99 [2][]float64
		for round := range 6 {
			topic, kind := fmt.Sprint("produce-", limit, "-", round), round%2
			configs := [][]string{{"retention.ms=3000"}, {tiered, evictSoon}}[kind]
			if err := l.createTopic(k, topic, configs...); err != nil {
				return err
			}
			rate, latencies, err := l.produce(k, topic, l.bytes, limit)
			if err == nil {
				_, err = kadm.NewClient(k).DeleteTopic(l.ctx, topic)
			}
			if err != nil {
				return err
			}
			<-time.After(3 * time.Second) // the deletions must not slow down the next round
			rates[kind] = append(rates[kind], rate/mib)
			p50[kind] = append(p50[kind], latencies[len(latencies)/2].Seconds()*1000)
			p99[kind] = append(p99[kind], latencies[len(latencies)*99/100].Seconds()*1000)
		}
		fmt.Printf("produce, limit %d MiB/s: local %.0f MiB/s, p50 %.1f ms, p99 %.1f ms; tiered %.0f MiB/s, "+
			"p50 %.1f ms, p99 %.1f ms; throughput ratio %.2f\n", limit/mib, median(rates[0]), median(p50[0]),
			median(p99[0]), median(rates[1]), median(p50[1]), median(p99[1]), median(rates[1])/median(rates[0]))
	}
	return nil
}

// readRate compares one Kafka consumer of a remote backlog with parallel reads of the same objects. A local
// backlog shows the limit of the consumer itself.
func (l *lab) readRate() error {
	const latency, readers, piece = 30 * time.Millisecond, 16, 4 * mib
	endpoint, stop, err := l.delayed(latency)
	if err != nil {
		return err
	}
	defer func() { _ = stop() }()
	n, err := node.Start(l.ctx, l.options(endpoint))
	if err != nil {
		return err
	}
	defer n.Kill()
	k, err := connect(n, kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer k.Close()
	if err = l.createTopic(k, "backlog", tiered, evictSoon); err == nil {
		_, _, err = l.produce(k, "backlog", l.bytes, 0)
	}
	if err == nil {
		err = l.awaitEviction(k)
	}
	if err != nil {
		return err
	}
	config := l.minio.Config("lab")
	config.Endpoint = endpoint
	store, err := s3.Open(config)
	if err != nil {
		return err
	}
	defer store.Close()
	objects, err := objectstore.All(l.ctx, store, "data/")
	if err != nil {
		return err
	}
	var reads errgroup.Group
	var total atomic.Int64
	reads.SetLimit(readers)
	began := time.Now()
	for _, o := range objects {
		for at := int64(0); at < o.Bytes; at += piece {
			reads.Go(func() error {
				data, err := store.Get(l.ctx, o.Name, at, int(min(piece, o.Bytes-at)))
				total.Add(int64(len(data)))
				return err
			})
		}
	}
	if err := reads.Wait(); err != nil {
		return err
	}
	bare := float64(total.Load()) / mib / time.Since(began).Seconds()
	remote, err := l.consume(k, "backlog")
	if err == nil {
		err = l.createTopic(k, "local")
	}
	if err == nil {
		_, _, err = l.produce(k, "local", l.bytes, 0)
	}
	if err != nil {
		return err
	}
	local, err := l.consume(k, "local")
	fmt.Printf("read, %s per request: %d parallel readers %.0f MiB/s; one consumer %.0f MiB/s; ratio %.2f; "+
		"the same consumer on a local topic %.0f MiB/s\n", latency, readers, bare, remote, remote/bare, local)
	return err
}

// consume reads one unit from the start of a topic, and returns the rate in MiB per second.
func (l *lab) consume(k *kgo.Client, topic string) (float64, error) {
	began := time.Now()
	k.AddConsumeTopics(topic)
	defer k.PurgeTopicsFromConsuming(topic)
	for left := l.bytes >> 10; left > 0; {
		fetches := k.PollFetches(l.ctx)
		if err := fetches.Err(); err != nil {
			return 0, err
		}
		left -= int64(fetches.NumRecords())
	}
	return float64(l.bytes) / mib / time.Since(began).Seconds(), nil
}

// replaceTime empties the data directory of one of three nodes, with a history of one and of ten units, and measures
// the time until its replicas are in sync again. Each history has its own cluster, because a leader keeps the segments
// of a snapshot, and all later ones, for ten minutes after it was copied.
func (l *lab) replaceTime() error {
	if err := l.replaceAfter(1); err != nil {
		return err
	}
	return l.replaceAfter(10)
}

func (l *lab) replaceAfter(units int64) error {
	o := l.options(l.minio.Endpoint)
	o.DataDir += fmt.Sprint("-", units)
	nodes, err := node.StartCluster(l.ctx, o, 3)
	if err != nil {
		return err
	}
	defer func() {
		for _, n := range nodes {
			n.Kill()
		}
	}()
	k, err := connect(nodes[0])
	if err != nil {
		return err
	}
	defer k.Close()
	if err := l.createTopic(k, "history", tiered, evictSoon); err != nil {
		return err
	}
	for range units {
		if _, _, err = l.produce(k, "history", l.bytes, 0); err == nil {
			err = l.awaitEviction(k)
		}
		if err != nil {
			return err
		}
	}
	<-time.After(3 * time.Second) // retention drops the evicted segments
	return l.replace(k, nodes, units*l.bytes)
}

func (l *lab) replace(k *kgo.Client, nodes []*node.Node, history int64) error {
	inSync := func(replicas int) func() bool {
		return func() bool {
			m, err := kadm.NewClient(k).Metadata(l.ctx, "history")
			all := err == nil && len(m.Topics["history"].Partitions) == partitions
			m.Topics.EachPartition(func(p kadm.PartitionDetail) { all = all && len(p.ISR) == replicas })
			return all
		}
	}
	again := nodes[2].Again()
	nodes[2].Kill()
	if err := os.RemoveAll(again.DataDir); err != nil {
		return err
	}
	if err := l.await("the node is out of sync", inSync(2)); err != nil {
		return err
	}
	began := time.Now()
	replaced, err := node.Start(l.ctx, again)
	if err != nil {
		return err
	}
	nodes[2] = replaced
	if err := l.await("the node is in sync", func() bool {
		dirs, err := kadm.NewClient(k).DescribeBrokerLogDirs(l.ctx, 3, nil)
		held := 0
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if p.Topic == "history" {
				held++
			}
		})
		return err == nil && held == partitions && inSync(3)()
	}); err != nil {
		return err
	}
	took, size := time.Since(began), int64(0)
	err = filepath.WalkDir(again.DataDir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			if info, err := d.Info(); err == nil { // otherwise it was just deleted
				size += info.Size()
			}
		}
		return nil
	})
	fmt.Printf("replace a disk, %d MiB of history: %.1f s; the new directory has %d MiB\n", history/mib, took.Seconds(),
		size/mib)
	return err
}
