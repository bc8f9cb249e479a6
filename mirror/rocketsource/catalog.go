package rocketsource

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/internal/properties"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/remoting"
)

// parallelRequests limits the concurrent requests for the offsets of queues.
const parallelRequests = 16

// brokerState is the metadata of one broker.
type brokerState struct {
	broker
	page
	offsets  remoting.OffsetTable
	settings map[string]string // nil if the broker does not disclose them
}

func (b *brokerState) load(ctx context.Context) (err error) {
	if b.page, err = topicTable.read(ctx, b.call); err != nil {
		return err
	}
	if err := b.get(ctx, remoting.GetAllConsumerOffset, &b.offsets); err != nil {
		return err
	}
	response, err := b.call(ctx, remoting.NewRequest(remoting.GetBrokerConfig))
	if rejected(err) {
		return nil
	}
	if err != nil {
		return err
	}
	b.settings = map[string]string{}
	for line := range strings.Lines(string(response.Body)) { // by line, because brokers do not escape backslashes
		if parsed, err := properties.Parse(line); err == nil && len(parsed) == 1 {
			b.settings[parsed[0].Key] = parsed[0].Value
		}
	}
	return nil
}

// isSystem reports whether a broker has created a topic for itself (class TopicConfigManager).
func (b *brokerState) isSystem(name string) bool {
	reserved := controller.Reserved(name) && !image.GroupTopic(name)
	namedAfterBroker := name == b.Name || name == b.Cluster || name == b.Cluster+"_REPLY_TOPIC"
	return reserved || namedAfterBroker || name == "BenchmarkTest"
}

// selectBrokers returns the selected brokers, and lists them and all clusters in a catalog.
func (s *Source) selectBrokers(ctx context.Context, c *source.Catalog) ([]broker, error) {
	brokers, err := s.allBrokers(ctx)
	for _, b := range brokers {
		c.Clusters = append(c.Clusters, b.Cluster)
	}
	slices.Sort(c.Clusters)
	c.Clusters = slices.Compact(c.Clusters)
	brokers = slices.DeleteFunc(brokers, s.ignores)
	for _, b := range brokers {
		c.Brokers = append(c.Brokers, b.Name)
	}
	return brokers, err
}

// Catalog implements source.Source. It also selects the retry and dead-letter topics of the groups that consume a
// selected topic.
func (s *Source) Catalog(ctx context.Context, selection *source.Selection) (*source.Catalog, error) {
	c := &source.Catalog{}
	brokers, err := s.selectBrokers(ctx, c)
	if err != nil {
		return nil, err
	}
	states := make([]brokerState, len(brokers))
	for i := range states {
		b := &states[i]
		b.broker = brokers[i]
		if err := b.load(ctx); err != nil {
			return nil, err
		}
	}
	selected, renamed := findGroupTopics(states, selection)
	topics, skipped := map[string]*source.Topic{}, map[string]mirrorapi.SkippedTopic{}
	for i := range states {
		b := &states[i]
		var held []string
		for _, name := range slices.Sorted(maps.Keys(b.Topics)) {
			included := selected[name] || selection.Includes(name)
			switch {
			case b.isSystem(name):
				skipped[name] = mirrorapi.SkippedTopic{Name: name, Reason: "system topic"}
				continue
			case selection.Excludes(name) || !included:
				skipped[name] = selection.Skipped(name)
				continue
			case topics[name] == nil:
				topics[name] = &source.Topic{Name: cmp.Or(renamed[name], name), SourceName: name}
			}
			c.Warnings = append(c.Warnings, b.addTo(topics[name])...)
			held = append(held, topics[name].Name)
		}
		if err := s.countPending(ctx, b, selection.Promoted, topics, &c.Unattributed); err != nil {
			return nil, err
		}
		if b.settings[reservedTime] == "" && len(held) > 0 {
			c.Gaps = append(c.Gaps, mirrorapi.Finding{
				Name: mirrorapi.FindingName("settings", b.Name), Topics: held,
				Text: fmt.Sprintf("broker %q does not disclose its settings, so its retention time and message size "+
					"are not copied; set retention.ms and max.message.bytes on its topics", b.Name),
			})
		}
	}
	c.Skipped = slices.Collect(maps.Values(skipped))
	c.Pending = new(c.Unattributed)
	for _, t := range topics {
		c.Topics = append(c.Topics, *t)
		c.Pending.Delayed += t.Pending.Delayed
		c.Pending.Half += t.Pending.Half
	}
	slices.SortFunc(c.Topics, func(a, b source.Topic) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.SourceName, b.SourceName))
	})
	for i := 1; i < len(c.Topics); i++ {
		if t, other := &c.Topics[i], &c.Topics[i-1]; t.Name == other.Name {
			t.Name, t.Unsupported = t.SourceName, fmt.Sprintf("%q holds the retries of the same group",
				other.SourceName)
		}
	}
	return c, s.addOffsets(ctx, brokers, c.Topics)
}

// findGroupTopics derives the names of retry and dead-letter topics from the brokers' committed offsets. selected holds
// those of the groups that consume a selected topic. renamed maps POP retry topics to their names here.
func findGroupTopics(
	states []brokerState, selection *source.Selection,
) (selected map[string]bool, renamed map[string]string) {
	selected = map[string]bool{}
	renamed = map[string]string{}
	for i := range states {
		for key := range states[i].offsets.Offsets {
			topic, group, _ := strings.Cut(key, "@")
			if image.GroupTopic(topic) {
				continue
			}
			retry := image.RetryPrefix + group
			for _, name := range []string{retry, image.DeadLetterPrefix + group, image.PopRetryTopic(group, topic),
				retry + "_" + topic, retry + "+" + topic} {
				selected[name] = selected[name] || selection.Selects(topic)
			}
			renamed[retry+"_"+topic] = image.PopRetryTopic(group, topic)
			renamed[retry+"+"+topic] = image.PopRetryTopic(group, topic)
		}
	}
	for i := range states {
		for key := range states[i].offsets.Offsets { // a group whose own name looks like that of a POP retry topic
			_, group, _ := strings.Cut(key, "@")
			delete(renamed, image.RetryPrefix+group)
		}
	}
	return selected, renamed
}

// addTo adds the broker's queues and settings of a topic, and returns warnings.
func (b *brokerState) addTo(t *source.Topic) (warnings []string) {
	config := b.Topics[t.SourceName]
	warn := func(format string, args ...any) {
		warnings = append(warnings,
			fmt.Sprintf("topic %q on broker %q ", t.SourceName, b.Name)+fmt.Sprintf(format, args...))
	}
	switch {
	case b.Static[t.SourceName] != nil:
		t.Unsupported = "static topics are not supported"
	case strings.EqualFold(config.Attributes["queue.type"], "BatchCQ"):
		t.Unsupported = "queue.type=BatchCQ is not supported"
	case config.Perm&rocketfmt.PermRead == 0:
		t.Unsupported = fmt.Sprintf("broker %q denies reading it (perm=%d); allow that with mqadmin updateTopicPerm",
			b.Name, config.Perm)
	case config.WriteQueues > config.ReadQueues:
		t.Unsupported = fmt.Sprintf("only %d of its %d write queues on broker %q can be read; raise readQueueNums",
			config.ReadQueues, config.WriteQueues, b.Name)
	case config.Perm&rocketfmt.PermWrite == 0:
		warn("is read-only (perm=%d), but will accept writes after the promotion", config.Perm)
	case config.WriteQueues < config.ReadQueues:
		warn("takes writes in %d of %d queues, but will in all after the promotion", config.WriteQueues,
			config.ReadQueues)
	}
	for id := range int32(min(config.ReadQueues, image.MaxQueues+1)) {
		t.Partitions = append(t.Partitions, source.Partition{
			Queue:    source.Queue{Broker: b.Name, Number: id},
			ReadOnly: config.Perm&rocketfmt.PermWrite == 0 || int(id) >= config.WriteQueues,
		})
	}
	b.addConfigs(t, &config)
	return warnings
}

// reservedTime is the broker setting with the retention time in hours.
const reservedTime = "fileReservedTime"

// addConfigs adds the settings that a topic has on the broker. Of the limits of several brokers, the highest counts.
func (b *brokerState) addConfigs(t *source.Topic, config *remoting.TopicConfig) {
	if t.Configs == nil {
		t.Configs = map[string]string{image.CleanupPolicy: image.DeletePolicy}
	}
	if kind := config.Attributes["message.type"]; kind != "" && kind != image.NormalMessages {
		t.Configs[image.MessageType] = kind // an explicit NORMAL would also change the meaning of Kafka headers
	}
	if config.Order {
		t.Configs[controller.Order] = "true"
	}
	if strings.EqualFold(config.Attributes["cleanup.policy"], "COMPACTION") {
		t.Configs[image.CleanupPolicy] = image.CompactPolicy
	}
	raise := func(name, value string, unit int64) { // a negative limit is none
		limit, err := strconv.ParseInt(value, 10, 64)
		old, unset := strconv.ParseInt(t.Configs[name], 10, 64)
		unlimited := unset == nil && old < 0
		switch {
		case err != nil, unlimited:
		case limit < 0 || limit > math.MaxInt64/unit:
			t.Configs[name] = "-1"
		default:
			t.Configs[name] = strconv.FormatInt(max(old, limit*unit), 10)
		}
	}
	if _, own := config.Attributes[image.RetentionMs]; own { // see remoting.EffectiveConfigsField
		for _, name := range []string{image.RetentionMs, image.RetentionBytes, image.MaxMessageBytes} {
			raise(name, config.Attributes[name], 1)
		}
		return
	}
	raise(image.RetentionMs, b.settings[reservedTime], time.Hour.Milliseconds())
	if hours := config.Attributes["reserve.time"]; !strings.HasPrefix(hours, "-") { // of RocketMQ's tiered storage
		raise(image.RetentionMs, hours, time.Hour.Milliseconds())
	}
	raise(image.RetentionBytes, "-1", 1)
	raise(image.MaxMessageBytes, b.settings["maxMessageSize"], 1)
}

// addOffsets sets the offsets of all queues, and the times of their first messages.
func (s *Source) addOffsets(ctx context.Context, brokers []broker, topics []source.Topic) error {
	s.cache.Lock()
	defer s.cache.Unlock()
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelRequests)
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			b := &brokers[slices.IndexFunc(brokers, func(b broker) bool { return b.Name == p.Broker })]
			known := s.firsts[queueKey{t.SourceName, p.Queue}]
			g.Go(func() error {
				err := b.describeQueue(ctx, t.SourceName, p, known)
				if rejected(err) {
					p.Start, p.End = -1, -1
					return nil
				}
				return err
			})
		}
	}
	err := g.Wait()
	s.firsts = map[queueKey]source.Partition{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			s.firsts[queueKey{t.SourceName, p.Queue}] = p
		}
	}
	return err
}

// describeQueue sets a queue's offsets and its oldest store time. known is its state in the previous catalog.
func (b *broker) describeQueue(ctx context.Context, topic string, p *source.Partition, known source.Partition) error {
	var err error
	if p.Start, err = b.offset(ctx, remoting.GetMinOffset, topic, p.Number); err != nil {
		return err
	}
	if p.End, err = b.offset(ctx, remoting.GetMaxOffset, topic, p.Number); err != nil || p.End <= p.Start {
		return err
	}
	sameFirstMessage := known.Oldest > 0 && known.Start == p.Start && known.End <= p.End
	if sameFirstMessage { // the request reads the broker's disk
		p.Oldest = known.Oldest
		return nil
	}
	response, err := b.call(ctx, remoting.NewRequest(remoting.GetEarliestMessageStoreTime).
		Field("topic", topic).IntField("queueId", int64(p.Number)))
	if rejected(err) { // the broker has just deleted the message
		return nil
	}
	if err != nil {
		return err
	}
	fields := response.Reader()
	p.Oldest = max(fields.Int64("timestamp"), 0)
	return fields.Err()
}
