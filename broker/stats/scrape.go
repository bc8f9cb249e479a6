package stats

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/lag"
)

// Topic and group metrics are read from the shards at scrape time. Nothing is counted twice, counters survive a
// restart, and deleted topics and groups disappear. Options.MetricsTopics limits the number of series.
//
// Each value is exported under duolog's name and under the names that existing dashboards use; see metric_families.go.

// queuesPerTopic is the number of per-queue series allowed for each exported topic.
const queuesPerTopic = 4

// scrape holds the data of one scrape. It is first collected into tables of bounded size, and then emitted one metric
// at a time.
type scrape struct {
	*Collector
	img  *image.Image
	show metrics.Show
	now  int64
	sync map[image.ShardID]int // number of in-sync replicas of each shard that this node leads

	topics        []topicRow
	queues        []queueRow
	deliveries    []deliveryRow
	groups        []groupRow
	lags          []lagRow
	committed     []offsetRow
	remote        []remoteProgress // group offsets in queues whose lag only other nodes know
	remoteOmitted int              // entries that did not fit in remote
	omitted       []omittedRow
}

// Rows of the tables.
type (
	topicRow struct {
		name                    string
		partitions              int
		led                     bool // this node leads some of the partitions
		records, written, kept  int64
		recordsRead, writtenOut int64
		compacted               bool
		dirty                   int64
		dirtiest                float64
	}
	queueRow struct {
		topic      string
		number     int
		start, end message.Offset
		bytes      int64
		replicas   int
		inSync     int
	}
	deliveryRow struct {
		topic, group   string
		records, bytes int64
	}
	groupRow struct {
		name    string
		members int
	}
	lagRow struct {
		group, topic       string
		committed, records int64
		skipped            int64
		since              int64 // store time of the oldest unconsumed record, in ms; 0: no lag
	}
	offsetRow struct {
		group, topic   string
		number         int
		offset, behind int64
	}
	omittedRow struct {
		name string
		n    int
	}
)

func (s *Collector) collectTopicMetrics(show metrics.Show) {
	c := scrape{Collector: s, img: s.node.Metadata.Image(), show: show, now: time.Now().UnixMilli()}
	c.cluster()
	limit := max(s.node.Options().Monitoring.MetricsTopics, 0)
	c.countTopics(limit)
	c.countGroups(limit)
	c.emitTables()
}

// rocketNode returns the label values that identify a node in RocketMQ's metrics.
func (s *Collector) rocketNode() []string {
	return []string{s.node.Options().Cluster.Name, "broker", strconv.Itoa(int(s.node.Options().NodeID))}
}

// cluster emits the metrics without labels.
func (c *scrape) cluster() {
	c.sync = map[image.ShardID]int{}
	led := 0
	held := 0
	under := 0
	for s := range c.img.Shards() {
		queues := c.img.QueuesOn(s.ID)
		store, here := c.node.Stores()[s.ID]
		if here {
			held += queues
		}
		if here && store.Log().IsLeader() {
			led += queues
			c.sync[s.ID] = len(c.img.InSync(s))
			if c.sync[s.ID] < len(s.Replicas) {
				under += queues
			}
		}
	}
	leader := 0
	if c.node.Metadata.Status().IsLeader {
		leader = 1
	}
	c.show(brokers, float64(c.img.NodeCount()))
	c.show(controllers, float64(leader))
	c.show(globalTopics, float64(c.img.TopicCount()))
	c.show(globalPartitions, float64(c.img.QueueCount()))
	offline, offlineHere := c.node.Outage()
	c.show(offlinePartitions, float64(offline))
	c.show(underMinInSync, float64(offlineHere))
	c.compaction()
	c.show(ledPartitions, float64(led))
	c.show(heldPartitions, float64(held))
	c.show(underReplicated, float64(under))
}

// compaction emits this node's compaction backlog, for leaders and followers.
func (c *scrape) compaction() {
	all := rocketcore.Backlogs{LastCheck: time.Now()}
	for _, store := range c.node.Stores() {
		one := store.Compactor().Backlogs()
		all.Ratio, all.Failed = max(all.Ratio, one.Ratio), all.Failed+one.Failed
		if one.LastCheck.Before(all.LastCheck) {
			all.LastCheck = one.LastCheck
		}
	}
	c.show(dirtiestPercent, math.Floor(100*all.Ratio))
	c.show(uncleanable, float64(all.Failed))
	c.show(cleanerIdleTime, float64(time.Since(all.LastCheck).Milliseconds()))
}

// led returns the store of a shard if this node leads it. Only leaders report a shard, so that cluster-wide sums are
// correct.
func (c *scrape) led(id image.ShardID) (*rocketcore.Store, bool) {
	store, open := c.node.Stores()[id]
	_, leads := c.sync[id]
	return store, open && leads
}

// countTopics collects the first topics in name order.
func (c *scrape) countTopics(limit int) {
	shown := map[message.TopicID]string{}
	leftQueues := 0
	for t := range c.img.Topics() {
		if len(shown) == limit {
			break
		}
		shown[message.TopicID(t.ID)] = t.Name
		leftQueues += c.countTopic(t, queuesPerTopic*limit)
	}
	c.omitted = append(c.omitted, omittedRow{"topics", c.img.TopicCount() - len(shown)},
		omittedRow{"queues", leftQueues})
	c.countDeliveries(shown, limit)
}

// countTopic collects one topic, and returns the number of its queues that exceeded the limit.
func (c *scrape) countTopic(t *image.Topic, limit int) (left int) {
	sum := topicRow{name: t.Name, partitions: len(t.Queues)}
	for number := range t.Queues {
		shardID := t.Queues[number].Shard
		store, ok := c.led(shardID)
		if !ok {
			continue
		}
		sum.led = true
		b, err := store.Bounds(queue(t, number))
		if err != nil {
			continue // deleted in the meantime
		}
		sum.records += int64(b.End)
		sum.written += b.Written
		sum.kept += b.Bytes
		if dirty, ok := store.Compactor().Backlog(queue(t, number)); ok {
			sum.compacted = true
			sum.dirty += dirty.Bytes
			sum.dirtiest = max(sum.dirtiest, dirty.Ratio)
		}
		if len(c.queues) == limit {
			left++
			continue
		}
		shard, _ := c.img.Shard(shardID) // exists, because this node leads it
		c.queues = append(c.queues,
			queueRow{t.Name, number, b.Start, b.End, b.Bytes, len(shard.Replicas), c.sync[shardID]})
	}
	c.topics = append(c.topics, sum)
	return left
}

// countDeliveries collects the delivery counters of the exported topics. Several shards can report the same group.
func (c *scrape) countDeliveries(shown map[message.TopicID]string, limit int) {
	type pair struct{ topic, group string }
	pairs, topics := map[pair]rocketcore.Delivery{}, map[string]rocketcore.Delivery{}
	for _, store := range c.node.Stores() {
		for d := range store.Stats().Deliveries() {
			topic, ok := shown[d.Topic]
			if !ok {
				continue
			}
			sum := topics[topic]
			topics[topic] = rocketcore.Delivery{Records: sum.Records + d.Records, Bytes: sum.Bytes + d.Bytes}
			sum = pairs[pair{topic, d.Group}]
			pairs[pair{topic, d.Group}] = rocketcore.Delivery{
				Records: sum.Records + d.Records, Bytes: sum.Bytes + d.Bytes,
			}
		}
	}
	for i := range c.topics {
		sum := topics[c.topics[i].name]
		c.topics[i].recordsRead, c.topics[i].writtenOut = sum.Records, sum.Bytes
	}
	for p, d := range pairs {
		c.deliveries = append(c.deliveries, deliveryRow{p.topic, p.group, d.Records, d.Bytes})
	}
	slices.SortFunc(c.deliveries, func(a, b deliveryRow) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.group, b.group))
	})
	c.deliveries = c.deliveries[:min(len(c.deliveries), limit)]
}

// countGroups collects the first groups in name order.
func (c *scrape) countGroups(limit int) {
	sizes := map[string]int{}
	for _, e := range c.service.Groups.List(c.ctx) {
		sizes[e.Group] = e.Size
	}
	names := slices.Sorted(maps.Keys(sizes))
	for _, name := range names {
		if len(c.groups) == limit || len(c.lags) == limit {
			break
		}
		c.groups = append(c.groups, groupRow{name, sizes[name]})
		c.countGroup(name, limit)
	}
	c.countRemote(queuesPerTopic * limit)
	c.omitted = append(c.omitted, omittedRow{"groups", len(names) - len(c.groups)})
	if c.remoteOmitted > 0 {
		c.omitted = append(c.omitted, omittedRow{"unread", c.remoteOmitted})
	}
}

// countGroup collects a group's lag in each topic that it consumes.
func (c *scrape) countGroup(group string, limit int) {
	if _, ok := c.led(c.img.Slot(group)); !ok {
		return
	}
	at := map[*image.Topic]int{} // index in c.lags
	for _, p := range c.service.Lag.Coordinated(c.img, group) {
		t := p.Topic
		i, known := at[t]
		if !known {
			if len(c.lags) == limit {
				continue
			}
			i = len(c.lags)
			at[t], c.lags = i, append(c.lags, lagRow{group: group, topic: t.Name})
		}
		if _, here := c.node.Stores()[p.Shard]; here {
			c.addLag(p.Queue.Number, c.service.Lag.Local(c.ctx, p), &c.lags[i], queuesPerTopic*limit)
			continue
		}
		if len(c.remote) == maxRemoteQueues {
			c.remoteOmitted++
			continue
		}
		c.remote = append(c.remote, remoteProgress{p, i})
	}
}

// addLag adds a queue's lag, unless it is nil, to a group's total.
func (c *scrape) addLag(number int32, u *lag.Lag, sum *lagRow, limit int) {
	if u == nil {
		return
	}
	sum.committed += max(int64(u.Offset), 0)
	sum.records += u.Behind
	sum.skipped += u.Skipped
	if u.Since != 0 && (sum.since == 0 || u.Since < sum.since) {
		sum.since = u.Since
	}
	if len(c.committed) < limit {
		c.committed = append(c.committed, offsetRow{sum.group, sum.topic, int(number), int64(u.Offset), u.Behind})
	}
}
