package mirror

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/service/route"
)

// partitionsPerCommand limits the partitions of a MirrorTopics command, unless one topic has more.
const partitionsPerCommand = controller.MaxQueuesPerCommand

// followTopics creates and updates the copies of a catalog's topics.
func (g *manager) followTopics(ctx context.Context, m *image.Mirror, c *source.Catalog, f *remarks) {
	if m.KeepBrokerNames && m.State != image.Promoted {
		for _, shard := range g.missingShards(g.Image(), c) {
			if err := g.propose(ctx, shard); err != nil {
				f.problemf("the shard for broker %q cannot be created: %v", shard.Shard.Name, err)
				return
			}
		}
	}
	commands, recreated := g.planTopics(g.Image(), m, c, f)
	if len(recreated) > 0 {
		if err := g.propose(ctx, &controller.ReportMirror{Reports: recreated}); err != nil {
			f.problemf("a topic was recreated at the source, and the report failed: %v", err)
		}
	}
	for _, cmd := range commands {
		// A topic that is rejected would be proposed again in every round.
		cmd.Topics = accepted(g.Image(), cmd, f)
		if len(cmd.Topics) == 0 {
			continue
		}
		ctx, cancel := g.WithMetadataWait(ctx)
		_, err := controller.Propose(ctx, g.Node, cmd)
		cancel()
		if err != nil {
			f.problemf("%d topics cannot be created or updated: %v", len(cmd.Topics), err)
		}
	}
}

// accepted returns the topics of a command that the controller accepts, and records the others as rejected.
func accepted(img *image.Image, cmd *controller.MirrorTopics, f *remarks) (topics []controller.SourceTopic) {
	_, decided := controller.Decide(img, cmd, 0)
	result, ok := decided.(*controller.MirrorTopicsResult)
	if !ok {
		f.problemf("%v", decided)
		return nil
	}
	for i, outcome := range result.Topics {
		if outcome.Err != nil {
			f.reject(cmd.Topics[i].Name, outcome.Err.Error())
		} else {
			topics = append(topics, cmd.Topics[i])
		}
	}
	return topics
}

// planTopics returns the commands that bring the copies up to date, and the reports about recreated topics.
func (s *Service) planTopics(
	img *image.Image, m *image.Mirror, c *source.Catalog, f *remarks,
) (commands []*controller.MirrorTopics, recreated []controller.MirrorReport) {
	for _, warning := range c.Warnings {
		f.warnf("%s", warning)
	}
	defaults := controller.Defaults{MaxMessageBytes: s.MaxMessageBytes()}
	room := 0 // for further partitions in the last command
	for i := range c.Topics {
		t := &c.Topics[i]
		old, known := img.MirrorTopic(t.Name)
		known = known && old.Mirror == m.Name
		exists := false
		if known {
			_, exists = img.TopicByID(old.TopicID)
		}
		hasOtherID := exists && t.ID != (image.UUID{}) && t.ID != old.SourceID
		stopped := exists && (old.State == image.Failed || old.State == image.Paused)
		takesNewTopics := m.State != image.Paused && m.State != image.Promoted
		switch {
		case known && hasEnded(old):
			continue
		case hasOtherID && old.State != image.Failed:
			recreated = append(recreated, controller.MirrorReport{
				TopicID: old.TopicID, Failed: true,
				Events: []image.MirrorEvent{{Partition: -1, Text: source.ErrRecreated.Error()}},
			})
			continue
		case stopped, !exists && !takesNewTopics:
			continue
		case t.Unsupported != "":
			f.reject(t.Name, t.Unsupported)
			continue
		}
		configs := supportedConfigs(img, t, defaults, f)
		if exists {
			keepOwnConfigs(img, old, configs)
		}
		hasAllQueues := exists && len(old.Partitions) >= len(t.Partitions) && len(newQueues(old, t)) == 0
		if hasAllQueues && maps.Equal(old.Configs, configs) {
			continue
		}
		if slices.ContainsFunc(t.Partitions, func(p source.Partition) bool { return p.End < 0 }) {
			f.problemf("topic %q has partitions that are unavailable at the source", t.SourceName)
			continue
		}
		if len(commands) == 0 || room < len(t.Partitions) {
			commands = append(commands, &controller.MirrorTopics{Mirror: controller.RefOf(m), Defaults: defaults})
			room = partitionsPerCommand
		}
		cmd := commands[len(commands)-1]
		cmd.Topics = append(cmd.Topics, controller.SourceTopic{
			Name: t.Name, ID: s.NewID(), SourceName: t.SourceName, SourceID: t.ID, Epoch: t.Epoch, Configs: configs,
			Partitions: place(img, t),
		})
		room -= max(len(t.Partitions), 1)
	}
	return commands, recreated
}

// newQueues returns the partitions of the source that have no copy.
func newQueues(old *image.MirrorTopic, t *source.Topic) []source.Partition {
	have := map[source.Queue]bool{}
	for i := range old.Partitions {
		have[sourceQueueOf(&old.Partitions[i])] = true
	}
	return slices.DeleteFunc(slices.Clone(t.Partitions), func(p source.Partition) bool { return have[p.Queue] })
}

// keepOwnConfigs removes from the source's configs the data configs that only an operator has set on the copy. Earlier
// releases did not copy the source's defaults, so these are not changes of the source.
func keepOwnConfigs(img *image.Image, t *image.MirrorTopic, configs map[string]string) {
	topic, _ := img.TopicByID(t.TopicID)
	for _, name := range source.DataConfigs {
		_, followed := t.Configs[name]
		if _, own := topic.Configs[name]; own && !followed {
			delete(configs, name)
		}
	}
}

// supportedConfigs returns the configs that the copy can have, and warns about the others.
func supportedConfigs(img *image.Image, t *source.Topic, d controller.Defaults, f *remarks) map[string]string {
	configs := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
		if err := controller.CheckTopicConfig(img, t.Name, name, t.Configs[name], d); err != nil {
			f.warnf("a config is not copied: %v", err)
			if name == image.MaxMessageBytes {
				configs[name] = fmt.Sprint(d.MaxMessageBytes) // the closest value
			}
		} else {
			configs[name] = t.Configs[name]
		}
	}
	return configs
}

// place chooses the shards of a topic's partitions. The queues of a RocketMQ broker stay together, on the shard of the
// same name if there is one. Otherwise brokers map to shards in the order of their names, so that a producer that picks
// a queue by its index in the route picks the same one.
func place(img *image.Image, t *source.Topic) (placed []controller.SourcePartition) {
	shards := shardsByName(img)
	var brokers []string
	for _, p := range t.Partitions {
		brokers = append(brokers, p.Broker)
	}
	brokers = slices.Compact(brokers)
	homes := map[string]image.ShardID{"": image.NoShard}
	for i, broker := range brokers {
		h := fnv.New32a()
		h.Write([]byte(t.Name))
		if shard, ok := img.ShardByName(broker); ok {
			homes[broker] = shard.ID
		} else if spare := len(shards) - len(brokers); broker != "" && spare >= 0 {
			homes[broker] = shards[int(h.Sum32()>>1)%(spare+1)+i].ID
		} else if broker != "" && len(shards) > 0 {
			homes[broker] = shards[i*len(shards)/len(brokers)].ID
		}
	}
	if old, ok := img.MirrorTopic(t.Name); ok {
		for i := range old.Partitions {
			if at, ok := route.Locate(img, queueOf(old, &old.Partitions[i])); ok && old.Partitions[i].Broker != "" {
				homes[old.Partitions[i].Broker] = at.Shard.ID
			}
		}
	}
	for _, p := range t.Partitions {
		placed = append(placed,
			controller.SourcePartition{Broker: p.Broker, Queue: p.Number, Start: p.Start, Shard: homes[p.Broker]})
	}
	return placed
}

func shardsByName(img *image.Image) []*image.Shard {
	return slices.SortedFunc(img.Shards(), func(a, b *image.Shard) int { return strings.Compare(a.Name, b.Name) })
}

// unknownBrokers returns the RocketMQ brokers of a catalog that no shard is named after.
func unknownBrokers(img *image.Image, c *source.Catalog) []string {
	names := map[string]bool{}
	for _, t := range c.Topics {
		for _, p := range t.Partitions {
			names[p.Broker] = true
		}
	}
	maps.DeleteFunc(names, func(name string, _ bool) bool {
		_, exists := img.ShardByName(name)
		return exists || name == ""
	})
	return slices.Sorted(maps.Keys(names))
}

// missingShards returns the commands that create a shard for each unknown broker, on the nodes of the existing shards.
func (s *Service) missingShards(img *image.Image, c *source.Catalog) (commands []*controller.CreateShard) {
	shards := slices.Collect(img.Shards())
	for i, name := range unknownBrokers(img, c) {
		if len(shards) > 0 {
			commands = append(commands, &controller.CreateShard{
				Shard: controller.NewShard{UID: s.NewID(), Name: name, Replicas: shards[i%len(shards)].Nodes()},
			})
		}
	}
	return commands
}
