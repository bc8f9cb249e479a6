package migration

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/peers"
)

// Topic names that are fixed in Kafka's word count example.
const (
	streamsInput  = "streams-plaintext-input"
	streamsOutput = "streams-wordcount-output"
)

const streamsProperties = `bootstrap.servers=%s
application.id=words
state.dir=%s
processing.guarantee=exactly_once_v2
commit.interval.ms=200
session.timeout.ms=6000
heartbeat.interval.ms=1500
`

func (l *lab) kafka(address string, options ...kgo.Opt) *kgo.Client {
	k := must(kgo.NewClient(append(options, kgo.SeedBrokers(address))...))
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
	must(kadm.NewClient(l.kafka(address)).CreateTopic(l.ctx, partitions, 1, values, name))
}

// fromKafka moves plain, compacted and transactional topics, a consumer group and a Streams application.
func (l *lab) fromKafka(kills int) {
	source := l.startKafka("log.cleaner.backoff.ms=500")
	l.startNode()
	l.createTopic(source, "orders", 4, "retention.ms=86400000")
	l.createTopic(source, "payments", 2)
	l.createTopic(source, "stock", 1, "cleanup.policy=compact", "segment.ms=200", "min.cleanable.dirty.ratio=0.01")
	l.createTopic(source, streamsInput, 1)
	l.createTopic(source, streamsOutput, 1)
	words := &wordCount{lab: l, produced: map[string]int64{}}
	stopStreams := words.start(source, "streams-before")
	stopLoad := l.loadKafka(source, words)
	billing := map[string]int{}
	stopBilling := l.consumeOrders(source, billing)
	l.eventually(func() {
		stock := l.records(source, "stock", kgo.ReadUncommitted())
		require(len(stock) > 0 && stock[0].Offset > 0, "the source has not compacted anything")
	})

	g := l.readGuide("migrate-from-kafka.md", "kafka-1:9092", source)
	g.before("status")
	l.killRepeatedly(kills)
	l.createTopic(source, "added", 1)
	must(kadm.NewClient(l.kafka(source)).UpdatePartitions(l.ctx, 3, "payments"))
	check(l.kafka(source).ProduceSync(l.ctx, &kgo.Record{Topic: "added", Value: []byte("new")}).FirstErr())
	words.expectOutput(source)
	g.before("promote")
	stopBilling() // before the producers, so that the group has a backlog
	stopStreams()
	l.sleep(500 * time.Millisecond)
	stopLoad()
	g.next()

	for topic := range must(kadm.NewClient(l.kafka(source)).ListTopics(l.ctx)) {
		l.compareKafka(source, topic)
	}
	target := l.node.Kafka
	check(l.kafka(target).ProduceSync(l.ctx, &kgo.Record{Topic: "orders", Value: []byte("after")}).FirstErr())
	before, orders := len(billing), l.records(target, "orders", kgo.ReadUncommitted())
	stopBilling = l.consumeOrders(target, billing)
	l.eventually(func() {
		var consumed int64
		must(kadm.NewClient(l.kafka(target)).FetchOffsets(l.ctx, "billing")).Each(func(o kadm.OffsetResponse) {
			consumed += o.At
		})
		require(consumed == int64(len(orders)), "the group is at %d of %d records", consumed, len(orders))
	})
	stopBilling()
	for _, r := range orders {
		require(billing[string(r.Value)] == 1, "the group consumed %q %d times", r.Value, billing[string(r.Value)])
	}
	require(0 < before && before < len(orders)-1, "the group consumed %d of %d records at the source", before,
		len(orders))
	l.logf("the group consumed each of %d records once, %d of them at the source", len(orders), before)

	stopStreams = words.start(target, "streams-after") // without local state, so it restores the copied changelog
	words.produce(l.kafka(target), "to be continued")
	words.expectAll(target)
	stopStreams()
	g.before("delete")
	g.next()
}

// loadKafka writes to all topics, with every codec, and with committed and aborted transactions.
func (l *lab) loadKafka(address string, words *wordCount) (stop func()) {
	var producers []*kgo.Client
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
		kgo.ZstdCompression(),
	} {
		producers = append(producers, l.kafka(address, kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(0)))
	}
	payer := l.kafka(address, kgo.TransactionalID("payer"), kgo.ProducerLinger(0))
	return l.repeat(func(round int) {
		batch := func(topic string) (records []*kgo.Record) {
			for i := range 20 {
				records = append(records, &kgo.Record{
					Topic: topic, Key: fmt.Appendf(nil, "key-%d", (round*round+i*i)%997),
					Value:   fmt.Appendf(nil, "%s %d.%d", topic, round, i),
					Headers: []kgo.RecordHeader{{Key: "round", Value: fmt.Append(nil, round)}},
				})
			}
			return records
		}
		producer, stock := producers[round%len(producers)], batch("stock")
		stock[round%len(stock)].Value = nil
		check(producer.ProduceSync(l.ctx, append(batch("orders"), stock...)...).FirstErr())
		check(payer.BeginTransaction())
		check(payer.ProduceSync(l.ctx, batch("payments")...).FirstErr())
		check(payer.EndTransaction(l.ctx, round%3 != 0))
		words.produce(producer, fmt.Sprint("to be or not to be ", round%10))
		l.sleep(10 * time.Millisecond)
	})
}

// consumeOrders runs a member of the group "billing", which counts how often it has seen each value.
func (l *lab) consumeOrders(address string, seen map[string]int) (stop func()) {
	k := l.kafka(address, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	stopPolling := l.repeat(func(int) {
		ctx, cancel := context.WithTimeout(l.ctx, 200*time.Millisecond)
		defer cancel()
		records := k.PollRecords(ctx, 500).Records()
		for _, r := range records {
			seen[string(r.Value)]++
		}
		check(k.CommitRecords(l.ctx, records...))
	})
	return func() {
		stopPolling()
		k.Close()
	}
}

// records reads a topic up to its current end offsets, including transaction markers, by partition and offset.
func (l *lab) records(address, topic string, isolation kgo.IsolationLevel) (all []*kgo.Record) {
	k := l.kafka(address, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords(),
		kgo.FetchMaxWait(100*time.Millisecond))
	defer k.Close()
	starts, unread := must(kadm.NewClient(k).ListStartOffsets(l.ctx, topic)), map[int32]int64{}
	for p, end := range must(kadm.NewClient(k).ListEndOffsets(l.ctx, topic))[topic] {
		if check(end.Err); end.Offset > starts[topic][p].Offset {
			unread[p] = end.Offset
		}
	}
	ctx, cancel := context.WithTimeout(l.ctx, patience/6)
	defer cancel()
	for len(unread) > 0 {
		fetches := k.PollFetches(ctx)
		require(fetches.Err() == nil, "reading %s at %s up to %v: %v", topic, address, unread, fetches.Err())
		for _, r := range fetches.Records() {
			if all = append(all, r); r.Offset+1 >= unread[r.Partition] {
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

// wordCount runs the word count example of Kafka Streams with exactly-once processing.
type wordCount struct {
	*lab
	produced map[string]int64
}

func (w *wordCount) start(address, name string) (stop func()) {
	_, stop = w.java(name, "400m", "org.apache.kafka.streams.examples.wordcount.WordCountDemo",
		fmt.Sprintf(streamsProperties, address, w.dir+"/"+name))
	return stop
}

func (w *wordCount) produce(k *kgo.Client, line string) {
	check(k.ProduceSync(w.ctx, &kgo.Record{Topic: streamsInput, Value: []byte(line)}).FirstErr())
	for word := range strings.FieldsSeq(line) {
		w.produced[word]++
	}
}

// counts returns the latest count of each word, and checks that no count was skipped or repeated.
func (w *wordCount) counts(address string) map[string]int64 {
	counts := map[string]int64{}
	for _, r := range w.records(address, streamsOutput, kgo.ReadCommitted()) {
		if word := string(r.Key); !r.Attrs.IsControl() {
			counts[word]++
			got := int64(binary.BigEndian.Uint64(r.Value))
			require(got == counts[word], "offset %d counts %q %d times, want %d", r.Offset, word, got, counts[word])
		}
	}
	return counts
}

func (w *wordCount) expectOutput(address string) {
	w.eventually(func() { require(len(w.counts(address)) > 0, "the Streams application has no output") })
}

func (w *wordCount) expectAll(address string) {
	w.eventually(func() {
		counts := w.counts(address)
		require(maps.Equal(counts, w.produced), "the word counts are %v, want %v", counts, w.produced)
	})
	w.logf("the Streams application continued its counts without a gap or a repetition, to be=%d", w.produced["be"])
}
