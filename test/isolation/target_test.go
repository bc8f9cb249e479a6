package isolation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/route"
)

// Names of resources. The ACLs cover them as prefixes, so a target's own resources add a suffix.
const (
	hiddenTopic, visibleTopic             = "vault-qztopic", "orders"
	hiddenGroup, visibleGroup             = "qzgroup", "shared"
	hiddenTransaction, visibleTransaction = "qztxn", "transfer"

	misspelledTopic = "vault-qztopix" // does not exist; all users are authorized for it
)

// firstBroker has all topics of the test. The ROCKETMQ listener of every node serves it, so two nodes forward.
const firstBroker = "broker-0"

// target holds the resources that a request refers to. At most one of them is hidden.
type target struct {
	*cluster
	hide              scope
	topic, group, txn string
	client            string // id of the RocketMQ member of the group
	id                image.UUID
	stored            *image.Topic // holds the target's messages, even if topic is misspelled
	broker            string       // of the topic's only partition
	encoded           string       // names that the request contains in an encoded form
}

func (t *target) String() string {
	return fmt.Sprintf("topic %s, group %s, id %s", t.topic, t.group, t.txn)
}

// target returns the shared resources or, if own is set, new ones: a topic with one message, and a group with an offset
// in it.
func (c *cluster) target(hide scope, own bool) *target {
	suffix := ""
	if own {
		c.targets++
		suffix = fmt.Sprintf("-%03d", c.targets)
	}
	name := func(s scope, hidden, visible string) string {
		if hide == s {
			return hidden + suffix
		}
		return visible + suffix
	}
	t := &target{
		cluster: c, hide: hide, topic: name(topic, hiddenTopic, visibleTopic),
		group: name(group, hiddenGroup, visibleGroup), txn: name(transaction, hiddenTransaction, visibleTransaction),
	}
	t.client = fmt.Sprint("client-", hide&group, suffix)
	var exists bool
	t.stored, exists = c.nodes[0].Image().Topic(t.topic)
	if !exists {
		var err error
		t.stored, err = controller.EnsureTopic(c.t.Context(), c.nodes[0].Service(),
			controller.NewTopic{Name: t.topic, Queues: 1, Replicas: -1, Broker: firstBroker}, image.ByKafka)
		must.OK(c.t, err)
		c.sync()
	}
	shard, _ := c.nodes[0].Image().Shard(t.stored.Queues[0].Shard)
	t.id, t.broker = t.stored.ID, shard.Name
	if !exists {
		bubble.Eventually(c.t, func() bool {
			_, err := c.leaderStore(shard.ID).Bounds(message.Queue{Topic: t.id})
			return err == nil
		})
		t.send("")
		t.commit()
	}
	return t
}

// misspelled returns the target with a topic name that differs from the hidden topic's by one letter.
func (t *target) misspelled() *target {
	typo := *t
	typo.topic, typo.id = misspelledTopic, image.UUID{1}
	// Restricted users may take these over, which must not affect the original.
	typo.txn, typo.client = t.txn+"-typo", t.client+"-typo"
	return &typo
}

// configure sets configs of the target's group, given as names and values.
func (t *target) configure(configs ...string) {
	change := controller.ConfigChange{Name: t.group}
	for pair := range slices.Chunk(configs, 2) {
		change.Ops = append(change.Ops, controller.ConfigOp{Name: pair[0], Op: controller.OpSet, Value: &pair[1]})
	}
	must.OK(t.t, controller.AlterGroup(t.t.Context(), t.nodes[0].Service(), change))
	t.sync()
}

// populate links the shared resources in every way that a response could reveal: the visible group consumes the hidden
// topic, and the hidden group the visible topic.
func (c *cluster) populate() {
	c.target(0, false)
	for _, hide := range []scope{topic, group} {
		t := c.target(hide, false)
		t.commit()
		t.setOrderConfig()
		t.pop()
		t.send("")
		t.sendDelayed()
		t.sendHalf()
		t.joinRemoting()
		t.configure(controller.PopTopics, t.topic, controller.ColdReadThreshold, "1000000000")
	}
	hidden := c.target(topic, false)
	hidden.configure(controller.ForbiddenTopics, c.target(topic, true).topic)
	hidden.joinKafkaGroups()
	hidden.beginTransaction()
	c.target(transaction, false).beginTransaction()
	hidden.storeCopies()
	c.publishMQTT("hidden/retained", "qzbody", true)
	c.sync()
}

// hiddenState describes the target's resources and the shared ones, as far as they are hidden.
func (t *target) hiddenState() string {
	must.OK(t.t, t.nodes[0].Service().Barrier(t.t.Context()))
	img := t.nodes[0].Image()
	var lines []string
	note := func(values ...any) { lines = append(lines, fmt.Sprintln(values...)) }
	hidden := map[image.UUID]bool{}
	for _, name := range []string{hiddenTopic, t.stored.Name, t.topic} {
		found, ok := img.Topic(name)
		if !ok || !markers.MatchString(name) {
			continue
		}
		hidden[found.ID] = true
		note("subject", name, img.Schemas().Subject(name+"-value").State)
		store := t.leaderStore(found.Queues[0].Shard)
		q := message.Queue{Topic: found.ID}
		bounds, err := store.Bounds(q)
		delayed, _ := store.Timers().List(t.t.Context(), rocketcore.DelayedOptions{Queues: []message.Queue{q}})
		note(name, found.Alias, len(found.Queues), found.Configs, bounds.Start, bounds.End, err, len(delayed))
	}
	for shard := range img.Shards() {
		store := t.leaderStore(shard.ID)
		t.checkRecordsDeclared(store)
		for _, h := range store.HalfMessages().List(0, 1000) {
			if hidden[h.Key.Topic] {
				note("half message", h.Position)
			}
		}
		for _, name := range []string{hiddenGroup, visibleGroup, t.group} {
			for _, o := range store.Offsets().OfGroup(name) {
				// Offsets of leases follow acknowledgements asynchronously; the leases are listed below.
				if (hidden[o.Queue.Topic] || markers.MatchString(name)) && o.Metadata != rocketcore.LeaseMetadata {
					note("offset", name, o.Queue, o.Offset)
				}
			}
			for _, l := range store.Leases().ListProgress(name) {
				if hidden[l.Queue.Topic] || markers.MatchString(name) {
					note("leases", name, l.Queue, l.Acknowledged, l.InFlight, l.Waiting)
				}
			}
		}
		must.OK(t.t, store.Records().Each(records.RocketMQKV, func(key string, value []byte) error {
			if markers.MatchString(key) {
				note(key, string(value))
			}
			return nil
		}))
		must.OK(t.t, store.Records().Each(records.MQTTRetained+"hidden/", func(key string, value []byte) error {
			note(key, value)
			return nil
		}))
	}
	for _, name := range []string{hiddenGroup, t.group} {
		if markers.MatchString(name) {
			note(name, route.GroupConfigs(img, name))
		}
	}
	if t.hide == transaction {
		for node := range t.nodes { // only the coordinator returns a state
			_, response := t.kafkaConn(owner, node).request(
				&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{t.txn}})
			note(response.(*kmsg.DescribeTransactionsResponse).TransactionStates)
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// checkRecordsDeclared fails for a coordinator record of no kind. It runs in this suite, which sends every request.
func (t *target) checkRecordsDeclared(store *rocketcore.Store) {
	must.OK(t.t, store.Records().Each("", func(key string, _ []byte) error {
		if records.KindOf(key) == records.Undeclared {
			return fmt.Errorf("the prefix of record %q is not declared in rocketcore/records", key)
		}
		return nil
	}))
}
