package reverse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

// draft is a reversal that is being extended by topics and partitions.
type draft struct {
	image.Reversal
	img    *image.Image
	mirror *image.Mirror
	// refused says why topics that should be copied back cannot be.
	refused []string
	// joined lists the topics that the draft has added and that were not mirrored.
	joined map[string]bool
}

func newDraft(img *image.Image, m *image.Mirror) *draft {
	d := &draft{img: img, mirror: m, joined: map[string]bool{}}
	if r, ok := img.Reversal(m.Name); ok {
		d.Reversal = *r
		d.Topics = slices.DeleteFunc(slices.Clone(r.Topics), func(t image.ReversedTopic) bool {
			_, exists := img.TopicByID(t.TopicID)
			return !exists
		})
	}
	return d
}

// differs reports whether the draft has other topics or partitions than a reversal.
func (d *draft) differs(r *image.Reversal) bool {
	return !slices.EqualFunc(d.Topics, r.Topics, func(a, b image.ReversedTopic) bool {
		return a.TopicID == b.TopicID && len(a.Added) == len(b.Added)
	})
}

// add adds a topic unless the draft has it. sourceName applies to a topic that was not mirrored.
func (d *draft) add(topic *image.Topic, sourceName string, state image.ReversalState) {
	i, found := slices.BinarySearchFunc(d.Topics, topic.Name, func(t image.ReversedTopic, name string) int {
		return strings.Compare(t.Name, name)
	})
	if found {
		return
	}
	if err := controller.CheckReversible(d.img, d.mirror, topic); err != nil {
		d.refused = append(d.refused, err.Error())
		return
	}
	if mirrored, ok := d.img.MirrorOf(topic); ok {
		sourceName = mirrored.SourceName
	} else if sourceName == "" {
		d.refused = append(d.refused, fmt.Sprintf(
			"the name of topic %q is illegal at the source; give it an alias (%s)", topic.Name, image.Alias))
		return
	} else {
		d.joined[topic.Name] = true
	}
	d.Topics = slices.Insert(d.Topics, i,
		image.ReversedTopic{Name: topic.Name, TopicID: topic.ID, SourceName: sourceName, State: state})
}

// nameAtSource returns the name of a topic in the source's protocol, or "" if it has none.
func (d *draft) nameAtSource(topic *image.Topic) string {
	name, legal := topic.KafkaName()
	if d.mirror.Source.Protocol == image.ByRocketMQ {
		name, legal = topic.RocketMQName()
	}
	if !legal {
		return ""
	}
	return name
}

// belongs reports whether a reversal of the whole mirror includes a topic now: if it is promoted, or was created here
// with a name that the mirror selects.
func (d *draft) belongs(topic *image.Topic, selection *source.Selection) bool {
	if mirrored, ok := d.img.MirrorOf(topic); ok {
		return mirrored.Mirror == d.mirror.Name && mirrored.State == image.Promoted && !mirrored.Detached
	}
	other, _ := d.img.Reversed(topic.ID)
	userTopic := !topic.Internal && !controller.Reserved(topic.Name)
	createdSince := topic.Created >= d.mirror.Created
	return other == nil && userTopic && createdSince && selection.Selects(topic.Name)
}

// groupTopics visits the retry and dead-letter topics of the groups that consume some of the draft's topics, with their
// names at a RocketMQ source. Those that are still being mirrored are left out.
func (d *draft) groupTopics(
	groups []localGroup, visit func(of *image.ReversedTopic, t *image.Topic, sourceName string),
) {
	if d.mirror.Source.Protocol != image.ByRocketMQ {
		return
	}
	for _, g := range groups {
		seen := map[message.TopicID]bool{}
		for _, p := range g.Positions {
			topic, ok := d.img.TopicByID(image.UUID(p.Queue.Topic))
			if !ok || topic.Internal || seen[p.Queue.Topic] || d.Topic(topic.Name) == nil {
				continue
			}
			seen[p.Queue.Topic] = true
			of := *d.Topic(topic.Name)
			retry, dead := image.RetryPrefix+g.Name, image.DeadLetterPrefix+g.Name
			for _, names := range [][2]string{
				{retry, retry}, {dead, dead}, {image.PopRetryTopic(g.Name, topic.Name), retry + "_" + of.SourceName},
			} {
				t, exists := d.img.Topic(names[0])
				if exists && image.RocketMQLegal(names[1]) && controller.CheckReversible(d.img, d.mirror, t) == nil {
					visit(&of, t, names[1])
				}
			}
		}
	}
}

// incomplete returns the names at the source of the topics that have partitions without a counterpart.
func (d *draft) incomplete() (names []string) {
	for i := range d.Topics {
		topic, _ := d.img.TopicByID(d.Topics[i].TopicID)
		if len(partitionsOf(d.img, d.mirror, d.Topics[i:i+1])) < len(topic.Queues) {
			names = append(names, d.Topics[i].SourceName)
		}
	}
	return names
}

// place gives every partition a counterpart. It removes the new topics whose names the source uses for other records.
func (d *draft) place(layout *source.Layout) {
	d.Topics = slices.DeleteFunc(d.Topics, func(t image.ReversedTopic) bool {
		used := slices.ContainsFunc(layout.Topics[t.SourceName], func(p source.Partition) bool { return p.End > 0 })
		if !used || !d.joined[t.Name] || image.GroupTopic(t.Name) {
			return false
		}
		d.refused = append(d.refused, fmt.Sprintf("topic %q was not mirrored, and the source has a topic of that name "+
			"with other records; delete one of them, or exclude the name from the mirror", t.Name))
		return true
	})
	for i := range d.Topics {
		t := &d.Topics[i]
		topic, _ := d.img.TopicByID(t.TopicID)
		placed := partitionsOf(d.img, d.mirror, d.Topics[i:i+1])
		next, brokers := map[string]int32{}, map[string]string{}
		for _, p := range placed {
			next[p.at.Queue.Broker] = max(next[p.at.Queue.Broker], p.at.Queue.Number+1)
			brokers[d.homeOf(p.queue)] = p.at.Queue.Broker
		}
		for number := int32(len(placed)); int(number) < len(topic.Queues); number++ {
			added := image.AddedPartition{Partition: number, Queue: number}
			if len(layout.Brokers) > 0 {
				home := d.homeOf(message.Queue{Topic: message.TopicID(t.TopicID), Number: number})
				if slices.Contains(layout.Brokers, home) {
					brokers[home] = home
				} else if brokers[home] == "" {
					brokers[home] = layout.Brokers[len(brokers)%len(layout.Brokers)]
				}
				added.Broker, added.Queue = brokers[home], next[brokers[home]]
				next[added.Broker]++
			}
			t.Added = append(slices.Clip(t.Added), added)
		}
	}
}

// homeOf returns the broker name that RocketMQ clients know for a local queue.
func (d *draft) homeOf(q message.Queue) string {
	if at, ok := route.Locate(d.img, q); ok {
		return at.Home().Name
	}
	return ""
}

// readLayout is Destination.Layout with a time limit.
func readLayout(ctx context.Context, to source.Destination, m *image.Mirror, topics []string) (*source.Layout, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	layout, err := to.Layout(ctx, topics)
	if err == nil && m.Source.Protocol == image.ByRocketMQ && len(layout.Brokers) == 0 {
		return nil, fmt.Errorf("the name server of mirror %q knows no broker", m.Name)
	}
	return layout, err
}

func addedQueues(t *image.ReversedTopic) (queues []source.Queue) {
	for _, p := range t.Added {
		queues = append(queues, source.Queue{Broker: p.Broker, Number: p.Queue})
	}
	return queues
}
