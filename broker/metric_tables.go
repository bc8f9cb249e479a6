package broker

import (
	"slices"
	"strconv"

	"github.com/duolog/duolog/internal/metrics"
)

// column is a metric with one sample for each row of a table.
type column[T any] struct {
	family *metrics.Family
	value  func(*T) int64
}

// emitTable emits a table one metric at a time, as the Prometheus exposition format requires.
func showTable[T any](show metrics.Show, table []T, labels func(*T) []string, columns ...column[T]) {
	for _, c := range columns {
		for i := range table {
			show(c.family, float64(c.value(&table[i])), labels(&table[i])...)
		}
	}
}

// emitTables emits the collected statistics.
func (c *census) showTables() {
	node := c.b.rocketNode()
	rocket := func(labels ...string) []string { return append(node[:len(node):len(node)], labels...) }
	c.showTopics(rocket)
	c.showGroups(rocket)
	showTable(c.show, c.left, func(l *leftFacts) []string { return []string{l.what} },
		column[leftFacts]{leftOut, func(l *leftFacts) int64 { return int64(l.n) }})
}

func (c *census) showTopics(rocket func(...string) []string) {
	type topic = column[topicFacts]
	byTopic := func(t *topicFacts) []string { return []string{t.name} }
	read := func(t *topicFacts) int64 { return t.recordsRead }
	bytesRead := func(t *topicFacts) int64 { return t.writtenOut }
	showTable(c.show, c.topics, byTopic, topic{topicRead, read}, topic{topicReadBytes, bytesRead}, topic{kafkaBytesOut, bytesRead})

	led := c.topics[:0:0]
	for i := range c.topics {
		if c.topics[i].led {
			led = append(led, c.topics[i])
		}
	}
	records := func(t *topicFacts) int64 { return t.records }
	written := func(t *topicFacts) int64 { return t.written }
	showTable(c.show, led, byTopic,
		topic{partitions, func(t *topicFacts) int64 { return int64(t.partitions) }},
		topic{topicRecords, records}, topic{kafkaMessagesIn, records}, topic{topicBytes, written}, topic{kafkaBytesIn, written},
		topic{topicSize, func(t *topicFacts) int64 { return t.kept }})
	compacted := slices.DeleteFunc(slices.Clone(led), func(t topicFacts) bool { return !t.compacted })
	showTable(c.show, compacted, byTopic, topic{topicDirty, func(t *topicFacts) int64 { return t.dirty }})
	for i := range compacted {
		c.show(topicDirtiest, compacted[i].dirtiest, byTopic(&compacted[i])...)
	}
	showTable(c.show, led, func(t *topicFacts) []string { return rocket(t.name) },
		topic{rocketMessagesIn, records}, topic{rocketBytesIn, written})

	type queue = column[queueFacts]
	showTable(c.show, c.queues, func(q *queueFacts) []string { return []string{q.topic, strconv.Itoa(q.number)} },
		queue{currentOffset, func(q *queueFacts) int64 { return int64(q.end) }},
		queue{oldestOffset, func(q *queueFacts) int64 { return int64(q.start) }},
		queue{partitionLeader, func(*queueFacts) int64 { return int64(c.b.opts.NodeID) }},
		queue{partitionReplicas, func(q *queueFacts) int64 { return int64(q.replicas) }},
		queue{partitionInSync, func(q *queueFacts) int64 { return int64(q.inSync) }},
		queue{partitionUnder, func(q *queueFacts) int64 {
			if q.inSync < q.replicas {
				return 1
			}
			return 0
		}},
		queue{logSize, func(q *queueFacts) int64 { return q.bytes }})

	type given = column[givenFacts]
	showTable(c.show, c.given, func(g *givenFacts) []string { return rocket(g.topic, g.group) },
		given{rocketMessagesOut, func(g *givenFacts) int64 { return g.records }},
		given{rocketBytesOut, func(g *givenFacts) int64 { return g.bytes }})
}

func (c *census) showGroups(rocket func(...string) []string) {
	type group = column[groupFacts]
	members := func(g *groupFacts) int64 { return int64(g.members) }
	showTable(c.show, c.groups, func(g *groupFacts) []string { return []string{g.name} }, group{groupMembers, members}, group{kafkaGroupMembers, members})

	type lag = column[lagFacts]
	records := func(l *lagFacts) int64 { return l.records }
	late := func(l *lagFacts) int64 {
		if l.since == 0 {
			return 0
		}
		return max(c.now-l.since, 0)
	}
	byPair := func(l *lagFacts) []string { return []string{l.group, l.topic} }
	showTable(c.show, c.lags, byPair, lag{groupLag, records}, lag{kafkaLagSum, records},
		lag{kafkaCommittedSum, func(l *lagFacts) int64 { return l.committed }})
	for i := range c.lags {
		c.show(groupLate, float64(late(&c.lags[i]))/1000, byPair(&c.lags[i])...)
	}
	showTable(c.show, c.lags, func(l *lagFacts) []string { return rocket(l.topic, l.group) }, lag{rocketLag, records}, lag{rocketLate, late})

	type committed = column[committedFacts]
	showTable(c.show, c.committed, func(p *committedFacts) []string { return []string{p.group, p.topic, strconv.Itoa(p.number)} },
		committed{kafkaLag, func(p *committedFacts) int64 { return p.behind }},
		committed{kafkaCommitted, func(p *committedFacts) int64 { return p.offset }})
}
