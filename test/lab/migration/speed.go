package migration

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/node"
)

// mirrorMakerProperties tune MirrorMaker 2 for throughput: its default batches are 16 KiB.
const mirrorMakerProperties = `clusters=old,new
old.bootstrap.servers=%s
new.bootstrap.servers=%s
old->new.enabled=true
topics=%s
tasks.max=4
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
replication.factor=1
offset-syncs.topic.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
config.storage.replication.factor=1
offset.storage.partitions=1
status.storage.partitions=1
emit.heartbeats.enabled=false
emit.checkpoints.enabled=false
sync.topic.acls.enabled=false
sync.topic.configs.enabled=false
new.producer.batch.size=262144
new.producer.linger.ms=10
new.producer.buffer.memory=134217728
new.producer.max.request.size=4194304
old.consumer.max.poll.records=5000
plugin.discovery=service_load
`

const (
	recordBytes = 1000
	// requiredSpeedup is the lowest acceptable ratio of the two copy rates.
	requiredSpeedup = 1.5
)

// Speed is the command `bench mirror`. It copies one topic from Apache Kafka into an empty node, with MirrorMaker 2 and
// with a mirror. Each is timed from its first copied record, so that the start of a JVM does not count.
func Speed(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("mirror", flag.ContinueOnError)
	binary := flags.String("binary", "bin/duolog", "the binary to test")
	megabytes := flags.Int("mb", 2000, "size of the topic")
	partitions := flags.String("partitions", "8,1000", "partition counts of the topic, one run for each")
	if err := flags.Parse(args); err != nil {
		return err
	}
	return run(ctx, *binary, fmt.Sprintf("copy %d MB", *megabytes), func(l *lab) {
		source, records := l.startKafka(), int64(*megabytes)*1e6/recordBytes
		lowest := 0.0
		for count := range strings.SplitSeq(*partitions, ",") {
			topic := "copied-" + count
			l.fill(source, topic, must(strconv.Atoi(count)), records)

			l.startNode()
			pid, stop := l.java("mirrormaker", "1g", "org.apache.kafka.connect.mirror.MirrorMaker",
				fmt.Sprintf(mirrorMakerProperties, source, l.node.Kafka, topic))
			theirs := l.measure("MirrorMaker 2", topic, records, pid, l.node.PID())
			stop()
			l.discardNode()

			l.startNode()
			l.duolog("mirror", "create", "old", "--from-kafka", source, "--topic", topic)
			ours := l.measure("mirror", topic, records, l.node.PID())
			l.discardNode()
			must(kadm.NewClient(l.kafka(source)).DeleteTopic(l.ctx, topic))
			l.logf("%s partitions: %.1f times as fast", count, ours/theirs)
			if lowest == 0 || ours/theirs < lowest {
				lowest = ours / theirs
			}
		}
		require(lowest >= requiredSpeedup, "the mirror is less than %v times as fast", requiredSpeedup)
	})
}

func (l *lab) discardNode() {
	l.node.Kill()
	check(os.RemoveAll(l.node.Again().DataDir))
}

// fill writes incompressible records, in runs of 100 per partition.
func (l *lab) fill(address, topic string, partitions int, records int64) {
	l.createTopic(address, topic, int32(partitions))
	k := l.kafka(address, kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	value, first := make([]byte, recordBytes), kgo.AbortingFirstErrPromise(k)
	must(rand.Read(value))
	for i := range records {
		k.Produce(l.ctx, &kgo.Record{Topic: topic, Partition: int32(i / 100 % int64(partitions)), Value: value},
			first.Promise())
	}
	check(first.Err())
}

// measure waits until the node has all records, and returns the rate in MB/s. It also prints the CPU time and the peak
// memory of the processes.
func (l *lab) measure(name, topic string, records int64, pids ...int) float64 {
	admin := kadm.NewClient(l.kafka(l.node.Kafka, kgo.MetadataMinAge(10*time.Millisecond)))
	var began time.Time
	var first, copied int64
	for advanced := time.Now(); copied < records; l.sleep(50 * time.Millisecond) {
		ends, _ := admin.ListEndOffsets(l.ctx, topic) // the topic may not exist yet
		var total int64
		ends.Each(func(o kadm.ListedOffset) { total += max(o.Offset, 0) })
		if total > copied {
			copied, advanced = total, time.Now()
		}
		if first == 0 {
			first, began = copied, time.Now()
		}
		require(time.Since(advanced) < patience, "%s stays at %d of %d records", name, copied, records)
	}
	require(first < records/2, "the topic is too small to be measured")
	rate := float64(records-first) * recordBytes / 1e6 / time.Since(began).Seconds()
	var usage []string
	for _, pid := range pids {
		_, peak, err := node.MemoryOf(pid)
		check(err)
		usage = append(usage, fmt.Sprintf("%.1f s of CPU and %d MiB", must(node.CPUOf(pid)).Seconds(), peak>>20))
	}
	l.logf("%s: %s copies %.0f MB/s; %s (the node)", topic, name, rate, strings.Join(usage, ", plus "))
	return rate
}
