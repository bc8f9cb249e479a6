package isolation

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// Visible groups that have failed to consume messages of the hidden topic, and their dead-letter topics.
const (
	failingGroup = visibleGroup + "-failing" // also has a pending retry
	deadLetters  = image.DeadLetterPrefix + failingGroup

	rejectingGroup    = visibleGroup + "-rejecting" // a share group
	configuredLetters = visibleTopic + "-rejected"
)

// topicsOfCopies hold copies of the hidden topic's messages. At least one restricted user may read each.
var topicsOfCopies = []string{deadLetters, configuredLetters, route.DiscardTopic}

func (t *target) storeCopies() {
	t.sendBack(failingGroup, -1)
	t.sendBack(failingGroup, 18)
	discarded, err := topics.EnsureInternal(t.t.Context(), t.nodes[0].Service().Router, route.DiscardTopic, 1)
	must.OK(t.t, err)
	t.awaitRecords(t.queueOf(discarded.Name), 0)
	t.discardHalf(t.queueOf(discarded.Name))
	t.reject()
}

// queueOf returns a topic's queue on the target's shard.
func (t *target) queueOf(name string) message.Queue {
	t.sync()
	found, _ := t.nodes[0].Image().Topic(name)
	return message.Queue{Topic: found.ID, Number: found.OnShard(t.stored.Queues[0].Shard)[0]}
}

func (t *target) awaitRecords(q message.Queue, records message.Offset) {
	bubble.Eventually(t.t, func() bool {
		b, err := t.leaderStore(t.stored.Queues[0].Shard).Bounds(q)
		return err == nil && b.End >= records
	})
}

// discardHalf stores a transactional message and moves it to a queue, as its last check would.
func (t *target) discardHalf(to message.Queue) (position int64) {
	_, position = t.sendHalf()
	halves := t.leaderStore(t.stored.Queues[0].Shard).HalfMessages()
	must.OK(t.t, halves.Decide(t.t.Context(), message.Position(position),
		rocketcore.OutcomeDiscard, to))
	return position
}

// reject makes a share group copy the topic's first record to its configured dead-letter topic.
func (t *target) reject() {
	t.require(t.http(owner, 0, `POST /topics {"name":"`+configuredLetters+`","partitions":3,"configs":{"`+
		controller.TakesDeadLetters+`":"true"}}`))
	letters, in := t.queueOf(configuredLetters), *t
	t.awaitRecords(letters, 0)
	in.group = rejectingGroup
	in.configure(controller.DeadLetterTopic, configuredLetters, controller.DeadLetterCopy, "true",
		"share.auto.offset.reset", "earliest")
	fetch, ack := in.shareRequests(3)
	fetch.MaxBytes, fetch.MaxWaitMillis, fetch.MinBytes = 1<<20, 10_000, 1
	t.requireKafka(fetch, 1)
	for node := range t.nodes { // one of them has the session
		t.kafkaConn(owner, node).request(ack)
	}
	t.awaitRecords(letters, 1)
}

// fetchCopies returns an entry that fetches from a topic with copies.
func fetchCopies(name string) entry {
	return kafka(filtered, 0, func(t *target, r *kmsg.FetchRequest) {
		q, topic := t.queueOf(name), &r.Topics[0]
		found, _ := t.nodes[0].Image().TopicByID(q.Topic)
		topic.Topic, _ = found.KafkaName()
		topic.TopicID, topic.Partitions[0].Partition, topic.Partitions[0].PartitionMaxBytes = found.ID, q.Number, 1<<20
	})
}
