package migration

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/peers"
)

func (l *lab) kafka(address string, options ...kgo.Opt) *kgo.Client {
	k := must(kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(address, ",")...),
		kgo.MetadataMinAge(200*time.Millisecond))...))
	l.cleanup(k.Close)
	return k
}

func (l *lab) startKafka(settings ...string) string {
	p := must(peers.StartKafka(l.ctx, l.home, l.dir, 0, settings...))
	l.cleanup(func() { _ = p.Stop() }) // its data is discarded
	return p.Address
}

func (l *lab) createTopic(address, name string, partitions int32, configs ...string) {
	values := map[string]*string{}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		values[name] = &value
	}
	must(kadm.NewClient(l.kafka(address)).CreateTopic(l.ctx, partitions, -1, values, name))
}

// producePause limits the load to about 1,000 records per second and topic.
const producePause = 20 * time.Millisecond

// batch returns the records of a round, and their values, which are unique.
func (a *application) batch(topic, stage string, round int) (records []*kgo.Record, values []string) {
	for i := range 20 {
		values = append(values, fmt.Sprintf("%s %s %d.%d", topic, stage, round, i))
		records = append(records, &kgo.Record{
			Topic: topic, Key: fmt.Appendf(nil, "key-%d", (round*round+i*i)%997), Value: []byte(values[i]),
			Headers: []kgo.RecordHeader{{Key: "round", Value: fmt.Append(nil, round)}},
		})
	}
	return records, values
}

// producePlain writes with every codec to the application's topic, and to the compacted topic "stock".
func (a *application) producePlain(address, stage string) (stop func()) {
	var producers []*kgo.Client
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
		kgo.ZstdCompression(),
	} {
		producers = append(producers, a.kafka(address, kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(0)))
	}
	return a.repeat(func(round int) {
		records, values := a.batch(a.topic, stage, round)
		stock, _ := a.batch("stock", stage, round)
		stock[round%len(stock)].Value = nil
		check(producers[round%len(producers)].ProduceSync(a.ctx, append(records, stock...)...).FirstErr())
		a.produced(acknowledged, values...)
		a.sleep(producePause)
	})
}

// produceTransactions commits two of three transactions. It replaces a producer that fails.
func (a *application) produceTransactions(address, stage string) (stop func()) {
	var payer *kgo.Client
	connect := func() {
		payer = must(kgo.NewClient(kgo.SeedBrokers(strings.Split(address, ",")...), kgo.TransactionalID("payer"),
			kgo.ProducerLinger(0), kgo.MetadataMinAge(200*time.Millisecond)))
	}
	connect()
	stopRounds := a.repeat(func(round int) {
		records, values := a.batch(a.topic, stage, round)
		a.produced(unknown, values...)
		result := acknowledged
		if round%3 == 0 {
			result = aborted
		}
		err := protect(func() {
			check(payer.BeginTransaction())
			check(payer.ProduceSync(a.ctx, records...).FirstErr())
			check(payer.EndTransaction(a.ctx, result == acknowledged))
			a.produced(result, values...)
		})
		if err != nil {
			a.logf("a transaction has failed: %v", err)
			payer.Close()
			connect()
		}
		a.sleep(producePause)
	})
	return func() {
		stopRounds()
		payer.Close()
	}
}

// consumeKafka runs a member of the group, which has committed all that it consumed when stop returns.
func (a *application) consumeKafka(address string) (stop func()) {
	a.beginStage()
	k := a.kafka(address, kgo.ConsumerGroup(a.group), kgo.ConsumeTopics(a.topic), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200*time.Millisecond))
	positions := kadm.Offsets{}
	stopPolling := a.repeat(func(int) {
		ctx, cancel := context.WithTimeout(a.ctx, time.Second)
		defer cancel()
		records := k.PollRecords(ctx, a.pace).Records()
		for _, r := range records {
			a.consumed(delivery{fmt.Sprint(r.Partition), r.Offset}, string(r.Value))
			if at, _ := positions.Lookup(a.topic, r.Partition); r.Offset >= at.At {
				positions.AddOffset(a.topic, r.Partition, r.Offset+1, -1)
			}
		}
		_ = k.CommitRecords(a.ctx, records...) // a later commit makes up for a failure
		a.sleep(pollPause)
	})
	return func() {
		stopPolling()
		k.Close()
		admin := kadm.NewClient(a.kafka(address))
		a.eventually(func() { check(admin.CommitAllOffsets(a.ctx, a.group, positions)) })
	}
}

// records reads a topic up to its current end offsets, including transaction markers, by partition and offset.
func (l *lab) records(address, topic string, isolation kgo.IsolationLevel) (all []*kgo.Record) {
	k := l.kafka(address, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords(),
		kgo.FetchMaxWait(100*time.Millisecond))
	defer k.Close()
	starts, unread := must(kadm.NewClient(k).ListStartOffsets(l.ctx, topic)), map[int32]int64{}
	for p, end := range must(kadm.NewClient(k).ListEndOffsets(l.ctx, topic))[topic] {
		check(end.Err)
		if end.Offset > starts[topic][p].Offset {
			unread[p] = end.Offset
		}
	}
	ctx, cancel := context.WithTimeout(l.ctx, patience/6)
	defer cancel()
	for len(unread) > 0 {
		fetches := k.PollFetches(ctx)
		require(fetches.Err() == nil, "reading %s at %s up to %v: %v", topic, address, unread, fetches.Err())
		for _, r := range fetches.Records() {
			all = append(all, r)
			if r.Offset+1 >= unread[r.Partition] {
				delete(unread, r.Partition)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	return all
}

// compareKafka checks that each record of the source is at the same offset here. Both sides compact at their own pace,
// so a compacted topic may have a record on one side only, if its key has a later one.
func (l *lab) compareKafka(source, topic string) {
	compacted := topic == "stock" || strings.HasSuffix(topic, "-changelog")
	purged := strings.HasSuffix(topic, "-repartition") // the copy follows the start offset with a delay
	for _, isolation := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
		sides, latest := [2]map[string]string{{}, {}}, [2]map[string]string{{}, {}}
		for i, address := range []string{source, l.node.Kafka} {
			for _, r := range l.records(address, topic, isolation) {
				at := fmt.Sprint(r.Partition, "@", r.Offset)
				// Each side's compaction sets the attribute for the delete horizon.
				attributes := []any{r.Attrs.CompressionType(), r.Attrs.IsTransactional(), r.Attrs.IsControl()}
				sides[i][at] = fmt.Sprintf("%q %q %t %q %d %v %d/%d epoch %d", r.Key, r.Value, r.Value == nil,
					r.Headers, r.Timestamp.UnixMilli(), attributes, r.ProducerID, r.ProducerEpoch,
					r.LeaderEpoch)
				if !r.Attrs.IsControl() {
					latest[i][fmt.Sprint(r.Partition, r.Key)] = at
				}
			}
		}
		for at, want := range sides[0] {
			got, ok := sides[1][at]
			require(got == want || !ok && compacted, "%s/%s is %s, but %s at the source", topic, at, got, want)
		}
		require(purged || maps.Equal(latest[0], latest[1]), "%s has other latest records than the source", topic)
		require(purged || compacted || len(sides[0]) == len(sides[1]), "%s has %d records, but %d at the source", topic,
			len(sides[1]), len(sides[0]))
		l.logf("%s: %d records and markers are equal (isolation level %v)", topic, len(sides[0]), isolation)
	}
}

// committed returns a topic's committed records, without markers.
func (l *lab) committed(address, topic string) []*kgo.Record {
	return slices.DeleteFunc(l.records(address, topic, kgo.ReadCommitted()), func(r *kgo.Record) bool {
		return r.Attrs.IsControl()
	})
}

// compareReturned checks that each partition has the same committed records on both sides, in the same order, and
// returns their values. Of a compacted topic, it compares the latest value of each key.
func (l *lab) compareReturned(source, topic string) (values []string) {
	var lines [2][]string
	for i, address := range []string{l.node.Kafka, source} {
		latest := map[string]string{}
		values = nil
		for _, r := range l.committed(address, topic) {
			line := fmt.Sprintf("%d %q %q %t %q %d", r.Partition, r.Key, r.Value, r.Value == nil, r.Headers,
				r.Timestamp.UnixMilli())
			lines[i] = append(lines[i], line)
			latest[string(r.Key)] = line
			values = append(values, string(r.Value))
		}
		if topic == "stock" {
			lines[i] = slices.Sorted(maps.Values(latest))
		}
	}
	for i := range min(len(lines[0]), len(lines[1])) {
		require(lines[0][i] == lines[1][i], "record %d of %s is %s, but %s at the source", i, topic,
			lines[0][i], lines[1][i])
	}
	require(len(lines[0]) == len(lines[1]), "%s has %d records, but %d at the source", topic, len(lines[0]),
		len(lines[1]))
	l.logf("%s: %d records are equal after the return", topic, len(lines[0]))
	return values
}
