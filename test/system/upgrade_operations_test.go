//go:build upgrade

package system

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/test/harness/node"
)

// operations is one round of the operations that the steady load lacks. It runs before finalization, so a stored form
// that does not wait for its feature level fails the rollback. An operation that gets a new stored form belongs here.
type operations struct {
	t    *testing.T
	name string // of the topic, and the prefix of its groups
}

const (
	initialPartitions = 4
	grownPartitions   = 6
	recordsEach       = 5 // per partition
	committedOffset   = 3 // in the initial partitions
)

func runOperations(t *testing.T, through *node.Node, name string, finalized bool) *operations {
	t.Helper()
	o := &operations{t, name}
	ctx, cancel := context.WithTimeout(t.Context(), flowTimeout)
	defer cancel()
	run := func(args ...string) []byte {
		t.Helper()
		return duolog(t, append(args, "-b", through.Kafka)...)
	}
	// attempt runs a command that may require a higher feature level.
	attempt := func(args ...string) {
		t.Helper()
		out, err := exec.Command(node.Binary, append(args, "-b", through.Kafka)...).CombinedOutput()
		if err != nil && (finalized || !strings.Contains(string(out), "duolog upgrade finalize")) {
			t.Fatalf("duolog %s: %v: %s", strings.Join(args, " "), err, out)
		}
	}
	run("topic", "create", name, "--partitions", strconv.Itoa(initialPartitions))
	o.produce(ctx, through.Kafka, 0, initialPartitions)
	o.commit(ctx, through.Kafka)
	run("group", "alter", name+"-share", "--config", "share.auto.offset.reset=earliest")
	o.share(ctx, through.Kafka, 1, kgo.AckRelease)
	o.share(ctx, through.Kafka, 1, 0)

	run("topic", "alter", name, "--partitions", strconv.Itoa(grownPartitions), "--config", "retention.ms=1d")
	o.produce(ctx, through.Kafka, initialPartitions, grownPartitions)

	var report placement.Report
	must.OK(t, json.Unmarshal(run("node", "rebalance", "--dry-run", "-o", "json"), &report))
	// lastPartition returns the topic's last partition, and a shard other than its own.
	lastPartition := func(topic string) (partition, otherShard string) {
		t.Helper()
		var partitions []admin.PartitionPlacement
		must.OK(t, json.Unmarshal(run("partition", "list", topic, "-o", "json"), &partitions))
		last := partitions[len(partitions)-1]
		other := slices.IndexFunc(report.Shards, func(s placement.ShardReport) bool { return s.Name != last.Shard })
		return fmt.Sprint(last.Partition), report.Shards[other].Name
	}
	partition, shard := lastPartition(name)
	run("partition", "move", name, partition, "--shard", shard)
	run("group", "move", name+"-classic", "--shard", shard)

	rocket := name + "-rocketmq"
	run("mqadmin", "updateTopic", "-n", through.NameServer, "-c", "DefaultCluster", "-t", rocket, "-r", "2", "-w", "2")
	run("topic", "alter", rocket, "--partitions", "9")
	partition, shard = lastPartition(rocket)
	attempt("partition", "move", rocket, partition, "--shard", shard)
	attempt("partition", "unpin", rocket, partition)

	ordered := &operations{t, name + "-ordered"}
	run("topic", "create", ordered.name, "--partitions", "1", "--config", "message.type=MIXED")
	ordered.produce(ctx, through.Kafka, 0, 1)
	attempt("topic", "alter", ordered.name, "--partitions", "2")

	attempt("config", "set", "--all-nodes", "remote.log.storage.read.only=false")

	run("topic", "create", name+"-deleted")
	run("topic", "delete", name+"-deleted")

	o.share(ctx, through.Kafka, grownPartitions*recordsEach, kgo.AckAccept)
	o.check(through.Kafka)
	return o
}

func (o *operations) client(address string, options ...kgo.Opt) *kgo.Client {
	o.t.Helper()
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.MetadataMinAge(100*time.Millisecond))...)
	must.OK(o.t, err)
	return k
}

func (o *operations) produce(ctx context.Context, address string, from, to int32) {
	o.t.Helper()
	k := o.client(address, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer k.Close()
	var records []*kgo.Record
	for p := from; p < to; p++ {
		for offset := range recordsEach {
			records = append(records, &kgo.Record{Topic: o.name, Partition: p, Value: fmt.Append(nil, p, offset)})
		}
	}
	must.OK(o.t, k.ProduceSync(ctx, records...).FirstErr())
}

func (o *operations) commit(ctx context.Context, address string) {
	o.t.Helper()
	k := o.client(address)
	defer k.Close()
	var offsets kadm.Offsets
	for p := range int32(initialPartitions) {
		offsets.AddOffset(o.name, p, committedOffset, -1)
	}
	must.OK(o.t, kadm.NewClient(k).CommitAllOffsets(ctx, o.name+"-classic", offsets))
}

// share runs a share consumer until it has received count different records. With status 0 it closes without
// acknowledging them.
func (o *operations) share(ctx context.Context, address string, count int, status kgo.AckStatus) {
	o.t.Helper()
	k := o.client(address, kgo.ShareGroup(o.name+"-share"), kgo.ConsumeTopics(o.name),
		kgo.FetchMaxWait(100*time.Millisecond))
	defer k.Close()
	seen := map[string]bool{}
	for len(seen) < count {
		fetches := k.PollFetches(ctx)
		if ctx.Err() != nil {
			o.t.Fatalf("the share consumer of %s received %d of %d records", o.name, len(seen), count)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			seen[string(r.Value)] = true
			if status != 0 {
				r.Ack(status)
			}
		})
	}
	must.OK(o.t, k.FlushAcks(ctx))
}

// check verifies the records and the committed offsets of the round.
func (o *operations) check(address string) {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), flowTimeout)
	defer cancel()
	k := o.client(address, kgo.ConsumeTopics(o.name), kgo.FetchMaxWait(100*time.Millisecond))
	defer k.Close()
	for read := 0; read < grownPartitions*recordsEach; {
		fetches := k.PollFetches(ctx)
		if ctx.Err() != nil {
			o.t.Fatalf("topic %s has only %d records", o.name, read)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			read++
			if want := fmt.Sprint(r.Partition, r.Offset); string(r.Value) != want {
				o.t.Errorf("topic %s has the record %q in place of %q", o.name, r.Value, want)
			}
		})
	}
	offsets, err := kadm.NewClient(k).FetchOffsets(ctx, o.name+"-classic")
	must.OK(o.t, err)
	offsets.Each(func(got kadm.OffsetResponse) {
		if got.Partition < 0 || got.Partition >= grownPartitions {
			o.t.Errorf("topic %s has an offset for a partition that does not exist: %+v", o.name, got)
		}
	})
	for p := range int32(initialPartitions) {
		if got, _ := offsets.Lookup(o.name, p); got.At != committedOffset {
			o.t.Errorf("topic %s, partition %d: the committed offset is %+v", o.name, p, got)
		}
	}
}
