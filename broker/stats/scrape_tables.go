package stats

import (
	"slices"
	"strconv"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/service/lag"
)

// column is a metric with one sample for each row of a table.
type column[T any] struct {
	family *metrics.Family
	value  func(*T) int64
}

// emitTable emits a table one metric at a time, as the Prometheus exposition format requires.
func emitTable[T any](show metrics.Show, table []T, labels func(*T) []string, columns ...column[T]) {
	for _, c := range columns {
		for i := range table {
			show(c.family, float64(c.value(&table[i])), labels(&table[i])...)
		}
	}
}

// emitTables emits the collected statistics.
func (c *scrape) emitTables() {
	node := c.rocketNode()
	rocket := func(labels ...string) []string { return append(node[:len(node):len(node)], labels...) }
	c.emitTopics(rocket)
	c.emitGroups(rocket)
	emitTable(c.show, c.omitted, func(l *omittedRow) []string { return []string{l.name} },
		column[omittedRow]{omittedRows, func(l *omittedRow) int64 { return int64(l.n) }})
}

func (c *scrape) emitTopics(rocket func(...string) []string) {
	type topic = column[topicRow]
	byTopic := func(t *topicRow) []string { return []string{t.name} }
	read := func(t *topicRow) int64 { return t.recordsRead }
	bytesRead := func(t *topicRow) int64 { return t.writtenOut }
	emitTable(c.show, c.topics, byTopic, topic{topicRead, read}, topic{topicReadBytes, bytesRead},
		topic{kafkaBytesOut, bytesRead})

	led := c.topics[:0:0]
	for i := range c.topics {
		if c.topics[i].led {
			led = append(led, c.topics[i])
		}
	}
	records := func(t *topicRow) int64 { return t.records }
	written := func(t *topicRow) int64 { return t.written }
	emitTable(c.show, led, byTopic,
		topic{partitions, func(t *topicRow) int64 { return int64(t.partitions) }},
		topic{topicRecords, records}, topic{kafkaMessagesIn, records}, topic{topicBytes, written},
		topic{kafkaBytesIn, written},
		topic{topicSize, func(t *topicRow) int64 { return t.kept }})
	compacted := slices.DeleteFunc(slices.Clone(led), func(t topicRow) bool { return !t.compacted })
	emitTable(c.show, compacted, byTopic, topic{topicDirty, func(t *topicRow) int64 { return t.dirty }})
	for i := range compacted {
		c.show(topicDirtiest, compacted[i].dirtiest, byTopic(&compacted[i])...)
	}
	emitTable(c.show, led, func(t *topicRow) []string { return rocket(t.name) },
		topic{rocketMessagesIn, records}, topic{rocketBytesIn, written})

	type queue = column[queueRow]
	emitTable(c.show, c.queues, func(q *queueRow) []string { return []string{q.topic, strconv.Itoa(q.number)} },
		queue{currentOffset, func(q *queueRow) int64 { return int64(q.end) }},
		queue{oldestOffset, func(q *queueRow) int64 { return int64(q.start) }},
		queue{partitionLeader, func(*queueRow) int64 { return int64(c.node.Options().NodeID) }},
		queue{partitionReplicas, func(q *queueRow) int64 { return int64(q.replicas) }},
		queue{partitionInSync, func(q *queueRow) int64 { return int64(q.inSync) }},
		queue{partitionUnder, func(q *queueRow) int64 {
			if q.inSync < q.replicas {
				return 1
			}
			return 0
		}},
		queue{logSize, func(q *queueRow) int64 { return q.bytes }})

	type given = column[deliveryRow]
	emitTable(c.show, c.deliveries, func(g *deliveryRow) []string { return rocket(g.topic, g.group) },
		given{rocketMessagesOut, func(g *deliveryRow) int64 { return g.records }},
		given{rocketBytesOut, func(g *deliveryRow) int64 { return g.bytes }})
}

func (c *scrape) emitGroups(rocket func(...string) []string) {
	type group = column[groupRow]
	members := func(g *groupRow) int64 { return int64(g.members) }
	emitTable(c.show, c.groups, func(g *groupRow) []string {
		return []string{g.name}
	}, group{groupMembers, members}, group{kafkaGroupMembers, members})

	type total = column[lagRow]
	records := func(l *lagRow) int64 { return l.records }
	late := func(l *lagRow) int64 { return lag.Age(l.since, c.now) }
	byPair := func(l *lagRow) []string { return []string{l.group, l.topic} }
	emitTable(c.show, c.lags, byPair, total{groupLag, records}, total{kafkaLagSum, records},
		total{groupSkipped, func(l *lagRow) int64 { return l.skipped }},
		total{kafkaCommittedSum, func(l *lagRow) int64 { return l.committed }})
	for i := range c.lags {
		c.show(groupLagTime, float64(late(&c.lags[i]))/1000, byPair(&c.lags[i])...)
	}
	emitTable(c.show, c.lags, func(l *lagRow) []string {
		return rocket(l.topic, l.group)
	}, total{rocketLag, records}, total{rocketLagTime, late})

	type committed = column[offsetRow]
	emitTable(c.show, c.committed, func(p *offsetRow) []string {
		return []string{p.group, p.topic, strconv.Itoa(p.number)}
	},
		committed{kafkaLag, func(p *offsetRow) int64 { return p.behind }},
		committed{kafkaCommitted, func(p *offsetRow) int64 { return p.offset }})
}
