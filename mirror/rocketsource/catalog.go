package rocketsource

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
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

// System topics that hold the messages that are not visible yet, and the group that checks half messages.
const (
	scheduleTopic = "SCHEDULE_TOPIC_XXXX"
	halfTopic     = "RMQ_SYS_TRANS_HALF_TOPIC"
	halfGroup     = "CID_RMQ_SYS_TRANS"
)

// parallelRequests limits the concurrent requests for the offsets of queues.
const parallelRequests = 16

// brokerState is the metadata of one broker.
type brokerState struct {
	broker
	remoting.TopicConfigTable
	Static   map[string]json.RawMessage `json:"topicQueueMappingDetailMap"`
	offsets  remoting.OffsetTable
	settings map[string]string // nil if the broker does not disclose them
}

func (b *brokerState) load(ctx context.Context) error {
	if err := b.get(ctx, remoting.GetAllTopicConfig, b); err != nil {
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
	t := b.Topics[name]
	return controller.Reserved(name) && !image.GroupTopic(name) || name == b.Name || name == "BenchmarkTest" ||
		strings.HasSuffix(name, "_REPLY_TOPIC") || name == b.settings["brokerClusterName"] ||
		b.settings == nil && t.Perm&rocketfmt.PermInherit != 0
}

// Catalog implements source.Source. It also selects the retry and dead-letter topics of the groups that consume a
// selected topic.
func (s *Source) Catalog(ctx context.Context, selection *source.Selection) (*source.Catalog, error) {
	brokers, err := s.brokers(ctx)
	if err != nil {
		return nil, err
	}
	states, groupTopics := make([]brokerState, len(brokers)), map[string]string{}
	for i := range states {
		b := &states[i]
		b.broker = brokers[i]
		if err := b.load(ctx); err != nil {
			return nil, err
		}
	}
	selected := map[string]bool{}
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
			groupTopics[retry+"_"+topic] = image.PopRetryTopic(group, topic)
			groupTopics[retry+"+"+topic] = image.PopRetryTopic(group, topic)
		}
	}
	for i := range states {
		for key := range states[i].offsets.Offsets { // a group whose own name looks like that of a POP retry topic
			_, group, _ := strings.Cut(key, "@")
			delete(groupTopics, image.RetryPrefix+group)
		}
	}
	c, topics := &source.Catalog{Pending: &mirrorapi.Pending{}}, map[string]*source.Topic{}
	for i := range states {
		b := &states[i]
		for _, name := range slices.Sorted(maps.Keys(b.Topics)) {
			if b.isSystem(name) || selection.Excludes(name) || !selected[name] && !selection.Includes(name) {
				continue
			}
			if topics[name] == nil {
				topics[name] = &source.Topic{Name: cmp.Or(groupTopics[name], name), SourceName: name}
			}
			c.Warnings = append(c.Warnings, b.addTo(topics[name])...)
		}
		if err := b.countPending(ctx, topics, c.Pending); err != nil {
			return nil, err
		}
		if b.settings == nil {
			c.Warnings = append(c.Warnings, fmt.Sprintf("broker %q does not disclose its settings, so its retention "+
				"time is not copied: set retention.ms on the topics before you promote them", b.Name))
		}
	}
	for _, t := range topics {
		c.Topics = append(c.Topics, *t)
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
	return c, addOffsets(ctx, brokers, c.Topics)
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
		t.Partitions = append(t.Partitions, source.Partition{Queue: source.Queue{Broker: b.Name, Number: id}})
	}
	if t.Configs == nil {
		t.Configs = map[string]string{}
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
	if hours, err := strconv.ParseInt(b.settings["fileReservedTime"], 10, 32); err == nil && hours > 0 {
		longest, _ := strconv.ParseInt(t.Configs[image.RetentionMs], 10, 64)
		t.Configs[image.RetentionMs] = fmt.Sprint(max(longest, hours*time.Hour.Milliseconds()))
	}
	return warnings
}

// addOffsets sets the offsets of all queues.
func addOffsets(ctx context.Context, brokers []broker, topics []source.Topic) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelRequests)
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			b := &brokers[slices.IndexFunc(brokers, func(b broker) bool { return b.Name == p.Broker })]
			g.Go(func() (err error) {
				if p.Start, err = b.offset(ctx, remoting.GetMinOffset, t.SourceName, p.Number); err == nil {
					p.End, err = b.offset(ctx, remoting.GetMaxOffset, t.SourceName, p.Number)
				}
				if rejected(err) {
					p.Start, p.End, err = -1, -1, nil
				}
				return err
			})
		}
	}
	return g.Wait()
}

// countPending adds the broker's delayed and half messages. A broker without timers rejects the request for them.
func (b *brokerState) countPending(ctx context.Context, topics map[string]*source.Topic, p *mirrorapi.Pending) error {
	var timers remoting.TimerMetrics
	var levels remoting.DelayOffsets
	if err := b.get(ctx, remoting.GetTimerMetrics, &timers); err != nil && !rejected(err) {
		return err
	}
	for name, metric := range timers.Topics {
		if topics[name] != nil {
			p.Delayed += max(metric.Count, 0)
		}
	}
	if err := b.get(ctx, remoting.GetAllDelayOffset, &levels); err != nil && !rejected(err) {
		return err
	}
	count := func(topic string, queue int32, done int64, into *int64) error {
		end, err := b.offset(ctx, remoting.GetMaxOffset, topic, queue)
		if *into += max(end-done, 0); rejected(err) {
			return nil
		}
		return err
	}
	const maxLevels = 64
	for queue := range int32(min(b.Topics[scheduleTopic].ReadQueues, maxLevels)) {
		if err := count(scheduleTopic, queue, levels.Offsets[queue+1], &p.Delayed); err != nil {
			return err
		}
	}
	return count(halfTopic, 0, b.offsets.Offsets[halfTopic+"@"+halfGroup][0], &p.Half)
}
