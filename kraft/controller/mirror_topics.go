package controller

import (
	"maps"
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// MirrorTopics creates the copies of a source's topics, or brings their partitions and configs up to date, each
// independently. Its result is *MirrorTopicsResult.
type MirrorTopics struct {
	Mirror   MirrorRef
	Topics   []SourceTopic
	Defaults Defaults
}

// SourceTopic is a topic of a mirror's source.
type SourceTopic struct {
	Name       string
	ID         image.UUID // for a new copy; generated randomly by the proposer
	SourceName string
	SourceID   image.UUID
	Epoch      int32 // the highest leader epoch of its partitions
	Partitions []SourcePartition
	Configs    map[string]string
}

// SourcePartition is a partition of a SourceTopic.
type SourcePartition struct {
	Broker string // RocketMQ broker name
	Queue  int32
	Start  int64
	Shard  image.ShardID // where a new partition is placed; image.NoShard spreads partitions evenly
}

// MirrorTopicsResult has one result per topic, in order.
type MirrorTopicsResult struct{ Topics []Outcome }

// epochHeadroom is how many leader changes the source may have before its epochs reach those of the copy. Consumers
// stall if a partition's epoch is below that of its records.
const epochHeadroom = 1 << 20

// Kind implements Command.
func (*MirrorTopics) Kind() Kind { return KindMirrorTopics }

func (*MirrorTopics) resultType(*MirrorTopicsResult) {}

func (c *MirrorTopics) fields(e *enc.Codec) {
	c.Mirror.fields(e)
	c.Defaults.fields(e)
	enc.List(e, &c.Topics, MaxTopicsPerCommand, func(t *SourceTopic) {
		enc.String(e, &t.Name, maxTextBytes)
		enc.UUID(e, &t.ID)
		enc.String(e, &t.SourceName, maxTextBytes)
		enc.UUID(e, &t.SourceID)
		enc.Int(e, &t.Epoch)
		enc.List(e, &t.Partitions, math.MaxInt32, func(p *SourcePartition) {
			enc.String(e, &p.Broker, maxTextBytes)
			enc.NonNegative(e, &p.Queue)
			enc.Int(e, &p.Start)
			enc.Int(e, &p.Shard)
		})
		enc.Map(e, &t.Configs, image.MaxOwnConfigs, func(name, value *string) {
			enc.String(e, name, image.MaxNameBytes)
			enc.String(e, value, image.MaxConfigBytes)
		})
	})
}

func (c *MirrorTopics) decide(d *draft) any {
	m, err := findMirror(d.img, c.Mirror.Name, c.Mirror.ID)
	if err != nil {
		return err
	}
	result := &MirrorTopicsResult{Topics: make([]Outcome, len(c.Topics))}
	for i := range c.Topics {
		s := &c.Topics[i]
		topic, state, err := s.begin(d, m)
		if err == nil {
			err = s.addPartitions(d.img, topic, state)
		}
		result.Topics[i] = (Outcome{s.Name, err})
		if err == nil {
			s.followConfigs(d.img, topic, state, c.Defaults)
			d.put(topic, state)
		}
	}
	return result
}

// begin returns modifiable records of a topic that is being copied, or those of a new one without partitions.
func (s *SourceTopic) begin(d *draft, m *image.Mirror) (*image.Topic, *image.MirrorTopic, error) {
	old, known := d.img.MirrorTopic(s.Name)
	if known && old.Mirror != m.Name {
		return nil, nil, reject(ErrTopicExists, "topic %q belongs to mirror %q", s.Name, old.Mirror)
	}
	if known && (old.State == image.Switching || old.State == image.Promoted) {
		return nil, nil, reject(ErrMirrorState, "topic %q is promoted", s.Name)
	}
	if known {
		if topic, ok := d.img.TopicByID(old.TopicID); ok && old.SourceID == s.SourceID {
			return new(*topic), new(*old), nil
		}
	}
	if m.State == image.Promoted {
		return nil, nil, reject(ErrMirrorState, "mirror %q is promoted and takes no new topics", m.Name)
	}
	internal := image.GroupTopic(s.Name)
	if err := checkNewName(d.img, s.Name, m.Source.Protocol, internal); err != nil {
		return nil, nil, err
	}
	if _, taken := d.img.TopicByID(s.ID); taken || s.ID == (image.UUID{}) || len(s.SourceName) > image.MaxNameBytes {
		return nil, nil, reject(ErrInvalidRequest, "topic %q has an invalid id or source name", s.Name)
	}
	alias, err := aliasFor(d.img, s.Name, "", internal)
	topic := &image.Topic{
		ID: s.ID, Name: s.Name, Alias: alias, Created: d.now, Origin: m.Source.Protocol, Internal: internal,
		RocketMQ: m.Source.Protocol == image.ByRocketMQ && !internal && MovesPartitions(d.img),
	}
	state := &image.MirrorTopic{
		Name: s.Name, Mirror: m.Name, TopicID: s.ID, SourceName: s.SourceName, SourceID: s.SourceID, State: m.State,
		Changed: d.now,
	}
	return topic, state, err
}

// addPartitions adds the source's partitions that the copy lacks.
func (s *SourceTopic) addPartitions(img *image.Image, topic *image.Topic, state *image.MirrorTopic) error {
	placer := placeMore(img, topic)
	if len(topic.Queues) == 0 {
		placer = placeNew(img, topic.ID)
	}
	switch {
	case placer == nil:
		return reject(ErrNoShards, "topic %q: the cluster has no shards for its partitions", s.Name)
	case len(s.Partitions) == 0:
		return reject(ErrInvalidQueues, "topic %q has no readable partitions at the source", s.Name)
	case s.Epoch > maxEpochFloor:
		return reject(ErrInvalidRequest, "topic %q has leader epoch %d, the limit is %d", s.Name, s.Epoch,
			maxEpochFloor)
	}
	have := map[SourcePartition]bool{}
	for _, p := range state.Partitions {
		have[SourcePartition{Broker: p.Broker, Queue: p.Queue}] = true
	}
	topic.Queues, state.Partitions = slices.Clip(topic.Queues), slices.Clip(state.Partitions)
	for _, p := range s.Partitions {
		if have[SourcePartition{Broker: p.Broker, Queue: p.Queue}] {
			continue
		}
		number := len(topic.Queues)
		if number == image.MaxQueues || len(p.Broker) > image.MaxNameBytes {
			return reject(ErrInvalidQueues, "topic %q has more than %d partitions, or a broker name that is too long",
				s.Name, image.MaxQueues)
		}
		if _, ok := img.Shard(p.Shard); ok {
			topic.Queues = append(topic.Queues, placer.addQueue(p.Shard))
		} else {
			topic.Queues = placer.next(topic.Queues, 1)
		}
		if placed := &topic.Queues[number]; topic.Origin == image.ByKafka {
			placed.EpochBase = max(placed.EpochBase, s.Epoch+epochHeadroom)
		}
		state.Partitions = append(state.Partitions, image.MirrorPartition{
			Partition: int32(number), Broker: p.Broker, Queue: p.Queue, Start: p.Start, SourceEnd: -1,
		})
	}
	return nil
}

// followConfigs applies the changes of the source's configs since the last command, so that a config that an operator
// has set here stays until the source changes it. It skips the configs that CheckTopicConfig rejects, and
// compaction of a tiered copy.
func (s *SourceTopic) followConfigs(img *image.Image, topic *image.Topic, state *image.MirrorTopic, d Defaults) {
	configs := map[string]string{}
	maps.Copy(configs, topic.Configs)
	for name := range state.Configs {
		if _, kept := s.Configs[name]; !kept {
			delete(configs, name)
		}
	}
	for name, value := range s.Configs {
		if old, set := state.Configs[name]; set && old == value || name == image.Alias {
			continue
		}
		if compacts, _ := image.ParseCleanupPolicy(value); name == image.CleanupPolicy && compacts &&
			configs[image.RemoteStorage] == "true" {
			continue
		}
		if CheckTopicConfig(img, s.Name, name, value, d) == nil {
			configs[name] = topicConfigs.normalize(name, value)
		}
	}
	state.Configs = s.Configs
	switch {
	case len(configs) == 0:
		topic.Configs = nil
	case len(configs) <= image.MaxOwnConfigs:
		topic.Configs = configs
	}
}

// CheckTopicConfig returns the reason why a topic cannot have a config, or nil.
func CheckTopicConfig(img *image.Image, topic, name, value string, d Defaults) error {
	check := configCheck{img: img, topic: topic, defaults: d}
	return check.value(topicConfigs, name, topicConfigs.normalize(name, value))
}

// checkGrowable rejects new partitions in a mirror, whose numbers belong to the source. The retry and dead-letter
// topics of RocketMQ are exempt: they need a queue on every broker as soon as their group connects.
func checkGrowable(img *image.Image, t *image.Topic) error {
	if m, ok := img.MirrorOf(t); ok && m.ReadOnly() && !image.GroupTopic(t.Name) {
		return reject(ErrInvalidQueues,
			"topic %q is a copy of mirror %q: add the partitions at the source, or promote it",
			t.Name, m.Mirror)
	}
	return nil
}
