//go:build !race

package system

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/node"
)

// spread is the topic's partition count, divided evenly among the three nodes.
const spread = 6

// groupSize is the number of members in each group.
const groupSize = 3

// owners tracks which group member reads each partition of a topic.
type owners struct {
	mu      sync.Mutex
	read    [spread]int // records read, including redeliveries
	last    [spread]*consumerProcess
	changes int // number of ownership changes
}

// judge handles a record whose body names its partition.
func (o *owners) judge(d delivery) string {
	var partition int
	if _, err := fmt.Sscan(d.body, &partition); err != nil {
		return failed
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.read[partition]++
	if o.last[partition] != d.member {
		o.last[partition] = d.member
		o.changes++
	}
	return consumed
}

func (o *owners) state() (read [spread]int, changes int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.read, o.changes
}

// ownership is a snapshot of the partition owners and the number of ownership changes.
type ownership struct {
	by      [spread]*consumerProcess
	changes int
}

// balanced reports whether each member was the last reader of an equal share of the partitions.
func (o *owners) balanced() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	shares := map[*consumerProcess]int{}
	for _, member := range o.last {
		shares[member]++
	}
	for member, share := range shares {
		if member == nil || share != spread/groupSize {
			return false
		}
	}
	return true
}

// settle waits until all members consume, the group has advanced in every partition, and ownership has been stable for
// a while. Stability alone would also hold while a member's process is still starting.
func (o *owners) settle(t *testing.T, description string) ownership {
	t.Helper()
	before, last := o.state()
	since := time.Now()
	eventually(t.Context(), t, description, func() bool {
		read, now := o.state()
		if now != last {
			last, since = now, time.Now()
		}
		for partition := range read {
			if read[partition] < before[partition]+10 {
				return false
			}
		}
		return o.balanced() && time.Since(since) > time.Duration(*changes)*time.Second
	})
	o.mu.Lock()
	defer o.mu.Unlock()
	return ownership{o.last, o.changes}
}

// TestMembersKeepTheirQueues checks that no queue is reassigned in a concurrent or an orderly group with stable
// membership, during a rolling restart (an upgrade with -older) and while coordinators are killed or paused and
// recover. With -changes 20 the test also covers the clients' periodic 20-second tasks.
func TestMembersKeepTheirQueues(t *testing.T) {
	t.Parallel()
	nodes, err := node.StartCluster(t.Context(), node.Options{
		Binary: cmp.Or(*older, node.Binary), Older: *older != "", DataDir: t.TempDir(),
		Args: []string{"--log-segment-bytes=16777216", "--rocketmq-lock-expiry-ms=12000"},
	}, 3)
	must.OK(t, err)
	defer func() { killAll(nodes) }()
	client := connect(t, kafkaOf(nodes), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(t.Context(), spread, 3, nil, topic); err != nil {
		t.Fatal(err)
	}
	writing, stop := context.WithCancel(t.Context())
	var written sync.WaitGroup
	defer written.Wait()
	defer stop()
	written.Go(func() { writeEverywhere(writing, client) })

	var nameServers []string
	for _, n := range nodes {
		nameServers = append(nameServers, n.NameServer)
	}
	groups, hands := map[string]*owners{"sharing": {}, "ordered": {}}, map[string]ownership{}
	for name, o := range groups {
		for i := range groupSize {
			join(t, role{
				NameServer: strings.Join(nameServers, ","), Group: name, Topic: topic, Name: fmt.Sprint(name, "-", i),
				Orderly: name == "ordered", Retries: -1,
			}, o.judge)
		}
	}
	mixed := *older != "" // the older build also assigns queues, and has shorter peer timeouts
	look := func(description string) {
		for name, o := range groups {
			now := o.settle(t, name+": "+description)
			before, known := hands[name]
			if known && now.by != before.by && !mixed {
				t.Errorf("%s: %s: partitions have other owners without a membership change", name, description)
			}
			// A busy node that just started may not see all members in time. In a concurrent group, members then
			// overlap briefly; in an orderly group, the locks prevent that.
			if known && now.changes != before.changes && name == "ordered" && !mixed {
				t.Errorf("%s: %s: partitions changed owner %d times without a membership change", name, description,
					now.changes-before.changes)
			}
			hands[name] = now
			t.Logf("%s: %s: partitions have changed hands %d times", name, description, now.changes)
		}
	}
	again := func(i int) {
		o := nodes[i].Again()
		o.Binary = node.Binary
		if nodes[i], err = node.Start(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	coordinator := func(name string) int {
		found := admin.FindGroupCoordinators(t.Context(), name)
		must.OK(t, found.Error())
		return int(found[name].NodeID) - 1
	}

	look("at the start")
	for i, n := range nodes {
		must.OK(t, n.Stop())
		again(i)
		look(fmt.Sprintf("node %d was restarted", i+1))
	}
	mixed = false
	lost := coordinator("sharing")
	nodes[lost].Kill()
	look("a coordinator was killed")
	again(lost)
	look("it is back")
	hung := nodes[coordinator("ordered")]
	must.OK(t, hung.Pause())
	look("a coordinator hangs")
	must.OK(t, hung.Resume())
	look("it goes on")
}

// writeEverywhere writes to all partitions until ctx is done. Writes are retried during outages.
func writeEverywhere(ctx context.Context, client *kgo.Client) {
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for {
		for partition := range int32(spread) {
			r := kgo.StringRecord(fmt.Sprint(partition))
			r.Partition = partition
			client.Produce(ctx, r, nil) // failed writes are ignored
		}
		select {
		case <-pace.C:
		case <-ctx.Done():
			return
		}
	}
}
