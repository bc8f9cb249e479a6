package system

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/test/harness/node"
)

const (
	offsetsTopic = "__consumer_offsets"
	watchedParts = 12 // partitions in which each group commits
	watchedEvery = 50 * time.Millisecond
	pieceBytes   = 16 << 10 // per partition and fetch, so that a read ends in the middle of a commit
)

// watchedGroups commit independently. There are enough to cover every shard.
var watchedGroups = []string{"g0", "g1", "g2", "g3", "g4", "g5", "g6", "g7", "g8", "g9"}

// committed is a group's commit for one partition. A number in its metadata makes it unique.
type committed struct {
	group     string
	partition int32
	number    string
}

// position is the location of a record in the offsets topic.
type position struct {
	partition int32
	offset    int64
}

// commits tracks the groups' commits and the records that monitors read for them.
type commits struct {
	t     *testing.T
	topic [16]byte // id of the topic whose offsets are committed

	mu sync.Mutex
	// acknowledged commits, in the order of each group.
	acknowledged []committed
	positions    map[committed]position
	count        atomic.Int64
}

// run commits changing offsets for a few partitions at a time until ctx is done. It never retries, so no commit is
// stored twice.
func (c *commits) run(ctx context.Context, client *kgo.Client, group string, rng *rand.Rand) {
	var coordinator *kgo.Broker
	again := time.NewTicker(watchedEvery)
	defer again.Stop()
	for n := 0; ; n++ {
		select {
		case <-again.C:
		case <-ctx.Done():
			return
		}
		if coordinator == nil {
			coordinator = coordinatorOf(ctx, client, group)
			continue
		}
		req, sent := kmsg.NewPtrOffsetCommitRequest(), []committed(nil)
		req.Group = group
		of := kmsg.NewOffsetCommitRequestTopic()
		of.Topic, of.TopicID = topic, c.topic
		for _, partition := range rng.Perm(watchedParts)[:1+rng.IntN(watchedParts)] {
			p := kmsg.NewOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.Metadata = int32(partition), int64(n), kmsg.StringPtr(fmt.Sprint(n))
			of.Partitions = append(of.Partitions, p)
			sent = append(sent, committed{group, p.Partition, *p.Metadata})
		}
		req.Topics = append(req.Topics, of)
		res, err := coordinator.Request(ctx, req)
		if err != nil || kerr.ErrorForCode(res.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode) != nil {
			coordinator = nil // the outcome is unknown
			continue
		}
		c.mu.Lock()
		c.acknowledged = append(c.acknowledged, sent...)
		c.mu.Unlock()
		c.count.Add(1)
	}
}

func coordinatorOf(ctx context.Context, client *kgo.Client, group string) *kgo.Broker {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKeys = []string{group}
	res, err := req.RequestWith(ctx, client)
	if err != nil || len(res.Coordinators) == 0 || res.Coordinators[0].ErrorCode != 0 {
		return nil
	}
	return client.Broker(int(res.Coordinators[0].NodeID))
}

// saw notes a record that a monitor has read.
func (c *commits) saw(r *kgo.Record) {
	key, value := kmsg.NewOffsetCommitKey(), kmsg.NewOffsetCommitValue()
	if err := errors.Join(key.ReadFrom(r.Key), value.ReadFrom(r.Value)); err != nil {
		c.t.Errorf("partition %d, offset %d: %v", r.Partition, r.Offset, err)
		return
	}
	one, at := committed{key.Group, key.Partition, value.Metadata}, position{r.Partition, r.Offset}
	c.mu.Lock()
	defer c.mu.Unlock()
	if before, known := c.positions[one]; known && before != at {
		c.t.Errorf("%+v was at %+v, and is at %+v", one, before, at)
	}
	c.positions[one] = at
}

// follow reads the topic until ctx is done, and fails on duplicates.
func (c *commits) follow(ctx context.Context, client *kgo.Client) {
	last := map[int32]int64{}
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if before, ok := last[r.Partition]; ok && r.Offset <= before {
				c.t.Errorf("partition %d: offset %d comes after %d", r.Partition, r.Offset, before)
			}
			last[r.Partition] = r.Offset
			c.saw(r)
		})
	}
}

// from reads the topic from the given offsets to its end in small fetches, and returns the latest commit of each key.
func (c *commits) from(ctx context.Context, nodes []*node.Node, begin map[int32]int64) map[committed]position {
	c.t.Helper()
	admin := kadm.NewClient(connect(c.t, kafkaOf(nodes)))
	var ends kadm.ListedOffsets
	eventually(ctx, c.t, "every partition has a leader", func() bool { // leaders still change after a restart
		var err error
		ends, err = admin.ListEndOffsets(ctx, offsetsTopic)
		return errors.Join(err, ends.Error()) == nil
	})
	at := map[int32]kgo.Offset{}
	ends.Each(func(o kadm.ListedOffset) {
		if begin[o.Partition] < o.Offset {
			at[o.Partition] = kgo.NewOffset().At(begin[o.Partition])
		}
	})
	newest := map[committed]position{}
	client := connect(c.t, kafkaOf(nodes), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{offsetsTopic: at}),
		kgo.FetchMaxPartitionBytes(pieceBytes))
	defer client.Close()
	for left := len(at); left > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			c.t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			c.saw(r)
			key := kmsg.NewOffsetCommitKey()
			_ = key.ReadFrom(r.Key) // already validated by saw
			newest[committed{group: key.Group, partition: key.Partition}] = position{r.Partition, r.Offset}
			if end, _ := ends.Lookup(offsetsTopic, r.Partition); r.Offset == end.Offset-1 {
				left--
			}
		})
	}
	return newest
}

// check verifies that a monitor finds every acknowledged commit, and that a monitor starting at any offset reaches the
// latest commit of each key.
func (c *commits) check(ctx context.Context, nodes []*node.Node, rng *rand.Rand) {
	c.t.Helper()
	newest := c.from(ctx, nodes, nil)
	if want := len(watchedGroups) * watchedParts; len(newest) != want {
		c.t.Errorf("the topic has %d keys, want %d", len(newest), want)
	}
	known := slices.Collect(maps.Values(c.positions))
	for range 5 {
		begin := map[int32]int64{}
		for range 20 { // one for each partition, most likely
			at := known[rng.IntN(len(known))]
			begin[at.partition] = at.offset + 1
		}
		got := c.from(ctx, nodes, begin)
		for key, at := range newest {
			if at.offset >= begin[at.partition] && got[key] != at {
				c.t.Errorf("a consumer that starts at %v finds %+v at %+v, want %+v", begin, key, got[key], at)
			}
		}
	}
}

// TestMonitorsReadGroupsOfACluster reads __consumer_offsets while its leaders are killed, stopped and restarted. Each
// commit must appear exactly once, at the same offset for every reader, time and node.
func TestMonitorsReadGroupsOfACluster(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	nodes, err := node.StartCluster(ctx, node.Options{DataDir: t.TempDir()}, 3)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { killAll(nodes) }()
	admin := kadm.NewClient(connect(t, kafkaOf(nodes)))
	created, err := admin.CreateTopic(ctx, watchedParts, 3, nil, topic)
	if err != nil {
		t.Fatal(err)
	}

	c := &commits{t: t, topic: created.ID, positions: map[committed]position{}}
	rng := rand.New(rand.NewPCG(*seed, 1))
	committing, stop := context.WithCancel(ctx)
	var committers, monitor sync.WaitGroup
	for i, group := range watchedGroups {
		client := connect(t, kafkaOf(nodes))
		committers.Go(func() { c.run(committing, client, group, rand.New(rand.NewPCG(*seed, uint64(i)))) })
	}
	goesOn := func(description string) {
		t.Helper()
		from := c.count.Load()
		eventually(ctx, t, description+": groups commit on", func() bool { return c.count.Load() > from+100 })
	}
	goesOn("at the start")
	follower := connect(t, kafkaOf(nodes), kgo.ConsumeTopics(offsetsTopic), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	following, leave := context.WithCancel(ctx)
	monitor.Go(func() { c.follow(following, follower) })

	leaders := func() (all []int32) {
		known, err := admin.Metadata(ctx, offsetsTopic)
		if err != nil {
			return nil
		}
		for _, p := range known.Topics[offsetsTopic].Partitions.Sorted() {
			all = append(all, p.Leader)
		}
		slices.Sort(all)
		return all
	}
	for i := range nodes {
		eventually(ctx, t, "each node leads a shard", func() bool { return slices.Equal(leaders(), []int32{1, 2, 3}) })
		goesOn("before")
		if i == 1 {
			if err := nodes[i].Stop(); err != nil {
				t.Error(err)
			}
		} else {
			nodes[i].Kill()
		}
		goesOn(fmt.Sprint("without node ", i+1))
		if nodes[i], err = node.Start(ctx, nodes[i].Again()); err != nil {
			t.Fatal(err)
		}
	}
	goesOn("at the end")
	stop()
	committers.Wait()
	eventually(ctx, t, "the monitor has read each commit", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return !slices.ContainsFunc(c.acknowledged, func(one committed) bool {
			_, seen := c.positions[one]
			return !seen
		})
	})
	leave()
	monitor.Wait()
	t.Logf("%d commits", len(c.positions))
	c.check(ctx, nodes, rng)

	for _, kill := range []bool{false, true} {
		if kill {
			killAll(nodes)
		} else if err := node.StopAll(nodes); err != nil {
			t.Error(err)
		}
		var again []node.Options
		for _, n := range nodes {
			again = append(again, n.Again())
		}
		if nodes, err = node.StartAll(ctx, again); err != nil {
			t.Fatal(err)
		}
		c.check(ctx, nodes, rng)
	}
}
