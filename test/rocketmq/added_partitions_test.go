package rocketmq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// latestConsumers start at the end of a partition for which the node gives them no offset.
var latestConsumers = map[string]func(*groupMember, context.Context){
	"classic": func(m *groupMember, ctx context.Context) { m.pollLatest(ctx) },
	"KIP-848": func(m *groupMember, ctx context.Context) { m.pollLatest(ctx, kgo.ServerSideBalancer()) },
	"share":   consumerKinds["share"],
	"gRPC":    consumerKinds["gRPC"],
}

func (m *groupMember) pollLatest(ctx context.Context, options ...kgo.Opt) {
	m.poll(ctx, append(options, kgo.ConsumerGroup(m.group), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		kgo.MetadataMaxAge(10*time.Second))...)
}

// startLatest starts a group of each kind, named by the kind and a suffix.
func (c *virtualCluster) startLatest(suffix string) (members []*groupMember) {
	for kind, consume := range latestConsumers {
		members = append(members, c.startConsumer(consume, kind+suffix, kind+suffix, "orders", len(members)))
	}
	return members
}

func stopMembers(members []*groupMember) {
	var stopping sync.WaitGroup
	for _, m := range members {
		stopping.Go(m.stop)
	}
	stopping.Wait()
}

// grow adds the partitions from..to-1 to the topic orders, writes three records to each, and deletes the first.
func (c *virtualCluster) grow(from, to int32) {
	ctx := c.t.Context()
	grown, err := c.admin.UpdatePartitions(ctx, int(to), "orders")
	must.OK(c.t, errors.Join(err, grown.Error()))
	bubble.Sleep(100 * time.Millisecond) // all nodes learn of them
	k := c.kafka(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer k.Close()
	var starts kadm.Offsets
	for partition := from; partition < to; partition++ {
		for offset := range 3 {
			r := &kgo.Record{Topic: "orders", Partition: partition, Value: fmt.Appendf(nil, "%d/%d", partition, offset)}
			must.OK(c.t, k.ProduceSync(ctx, r).FirstErr())
		}
		starts.AddOffset("orders", partition, 1, -1)
	}
	trimmed, err := kadm.NewClient(k).DeleteRecords(ctx, starts)
	must.OK(c.t, errors.Join(err, trimmed.Error()))
}

// positions returns the offsets that the Kafka and the RocketMQ protocol give a group in the topic orders, by
// partition. It fails if they differ.
func (c *virtualCluster) positions(group string) string {
	c.t.Helper()
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	r := c.remoting(ctx, 0)
	queues, err := r.Queues(ctx, "orders")
	must.OK(c.t, err)
	rocket := make([]int64, len(queues))
	for _, q := range queues {
		rocket[q.Partition], err = r.Committed(ctx, q, group)
		must.OK(c.t, err)
	}
	if kafka := c.fetchOffsets(group, len(queues)); !slices.Equal(kafka, rocket) {
		c.t.Errorf("group %s has the offsets %v for Kafka clients, and %v for RocketMQ clients", group, kafka, rocket)
	}
	return fmt.Sprint(rocket)
}

// fetchOffsets names the partitions, as a consumer does.
func (c *virtualCluster) fetchOffsets(group string, partitions int) (offsets []int64) {
	topic := kmsg.OffsetFetchRequestTopic{Topic: "orders"}
	for partition := range int32(partitions) {
		topic.Partitions = append(topic.Partitions, partition)
	}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.Topics = group, []kmsg.OffsetFetchRequestTopic{topic}
	k := c.kafka(kgo.MaxVersions(kversion.V3_0_0()))
	defer k.Close()
	resp, err := req.RequestWith(c.t.Context(), k)
	must.OK(c.t, err)
	must.OK(c.t, kerr.ErrorForCode(resp.ErrorCode))
	for _, p := range resp.Topics[0].Partitions {
		offsets = append(offsets, p.Offset)
	}
	return offsets
}

func (c *virtualCluster) expectPositions(group, want string) {
	c.t.Helper()
	if got := c.positions(group); got != want {
		c.t.Errorf("group %s has the positions %s, want %s", group, got, want)
	}
}

func (c *virtualCluster) commitFirst(group string) {
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	must.OK(c.t, c.admin.CommitAllOffsets(c.t.Context(), group, offsets))
}

// Groups that have consumed a topic, even without receiving or committing anything, read added partitions from their
// oldest records. Groups that are new to the topic keep their start policy.
func TestGroupsStartAddedPartitionsAtFirstRecord(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := openVirtual(t, 3)
		c.createTopic("orders", 1)
		running, stopped := c.startLatest("-running"), c.startLatest("-stopped")
		stopped = append(stopped, c.startMember("pull", "pull", "pull", "orders", 0),
			c.startMember("broadcast", "broadcast", "broadcast", "orders", 1))
		bubble.Sleep(10 * time.Second)
		stopMembers(stopped)
		c.grow(1, 3)
		c.expectPositions("pull", "[-1 1 1]")
		c.expectPositions("broadcast", "[-1 -1 -1]")

		consumed, fresh := append(running, c.startLatest("-stopped")...), c.startLatest("-new")
		bubble.Sleep(30 * time.Second)
		for _, m := range consumed {
			got, err := m.result()
			got = slices.DeleteFunc(got, func(value string) bool { return value[2] == '0' }) // read before its deletion
			if want := []string{"1/1", "1/2", "2/1", "2/2"}; err != nil || !slices.Equal(got, want) {
				t.Errorf("group %s received %q, want %q (%v)", m.group, got, want, err)
			}
		}
		for _, m := range fresh { // a gRPC consumer starts with the last message
			if got, err := m.result(); err != nil || slices.Contains(got, "1/1") || slices.Contains(got, "2/1") {
				t.Errorf("group %s received %q (%v)", m.group, got, err)
			}
		}
		stopMembers(append(consumed, fresh...))
	})
}

func TestDeletionsEndAddedPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, ctx := openVirtual(t, 1), t.Context()
		c.createTopic("orders", 1)
		for _, group := range []string{"kept", "deleted", "one", "all"} {
			c.commitFirst(group)
		}
		c.grow(1, 3)
		c.commitFirst("kept")
		c.commitFirst("late")
		_, err := c.admin.DeleteGroup(ctx, "deleted")
		must.OK(t, err)
		c.commitFirst("deleted")
		for group, partitions := range map[string][]int32{"one": {1}, "all": {0}} {
			var set kadm.TopicsSet
			set.Add("orders", partitions...)
			deleted, err := c.admin.DeleteOffsets(ctx, group, set)
			must.OK(t, errors.Join(err, deleted.Error()))
		}
		for group, want := range map[string]string{
			"kept": "[0 1 1]", "late": "[0 -1 -1]", "deleted": "[0 -1 -1]", "one": "[0 -1 1]", "all": "[-1 -1 -1]",
		} {
			c.expectPositions(group, want)
		}
		listed, err := c.admin.FetchOffsets(ctx, "kept")
		if len(listed["orders"]) != 3 || err != nil {
			t.Errorf("tools see the offsets %v (%v), want all three partitions", listed, err)
		}

		_, err = c.admin.DeleteTopic(ctx, "orders")
		must.OK(t, err)
		c.createTopic("orders", 3)
		c.expectPositions("kept", "[-1 -1 -1]")
	})
}

// A group without offsets is remembered while it has members, and then for the offset retention.
func TestIdleGroupExpires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := openVirtual(t, 1, func(o *config.Options) {
			o.Kafka.Groups.OffsetRetention, o.Kafka.Groups.RetentionInterval = time.Minute, 10*time.Second
		})
		c.createTopic("orders", 1)
		idle := c.startConsumer(latestConsumers["classic"], "idle", "idle", "orders", 0)
		bubble.Sleep(2 * time.Minute)
		idle.stop()
		bubble.Sleep(30 * time.Second)
		c.grow(1, 2)
		c.expectPositions("idle", "[-1 1]")
		bubble.Sleep(time.Minute)
		c.expectPositions("idle", "[-1 -1]")
	})
}

// Before an upgrade is finalized, groups with offsets or members get ordinary offsets in added partitions, and a topic
// whose order would be lost cannot grow. Afterwards, both work for groups and topics from before.
func TestAddedPartitionsDuringUpgrade(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := openVirtual(t, 3,
			func(o *config.Options) { o.Cluster.InitialFeatureLevel, o.Cluster.FinalizeDelay = 13, time.Minute })
		c.createFIFO(1)
		c.commitFirst("stopped")
		idle := c.startConsumer(latestConsumers["classic"], "idle", "idle", "orders", 0)
		bubble.Sleep(15 * time.Second) // between two metadata refreshes, so that the member never reads the partition
		c.grow(1, 2)
		idle.stop()
		c.commitFirst("late")
		for group, want := range map[string]string{"stopped": "[0 1]", "idle": "[-1 1]", "late": "[0 -1]"} {
			c.expectPositions(group, want)
		}
		if err := c.setPartitions(3); err == nil || !strings.Contains(err.Error(), "duolog upgrade finalize") {
			t.Fatalf("growing a FIFO topic with messages: %v", err)
		}
		bubble.Sleep(90 * time.Second)
		c.grow(2, 3)
		c.expectPositions("stopped", "[0 1 1]")
		c.expectPositions("late", "[0 -1 1]")
	})
}
