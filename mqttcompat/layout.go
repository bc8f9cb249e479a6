package mqttcompat

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/topics"
)

// layout is the mapping with the partitions of its topics. It is immutable, and is replaced only if either changes,
// so sessions compare layouts by pointer.
type layout struct {
	mapping rules.Mapping
	topics  map[string]topicLayout // those that exist
}

type topicLayout struct {
	id         message.TopicID
	partitions int32
}

func (l *layout) equal(other *layout) bool {
	return slices.Equal(l.mapping, other.mapping) && maps.Equal(l.topics, other.topics)
}

// partitions returns the partitions of topics.
func (l *layout) partitions(topics []string) (all []cluster.Queue) {
	for _, name := range topics {
		t := l.topics[name]
		for number := range t.partitions {
			all = append(all, cluster.Queue{Topic: t.id, Number: number})
		}
	}
	return all
}

// topicOf returns the name of a partition's topic, or "" if the mapping does not use it.
func (l *layout) topicOf(q cluster.Queue) string {
	for name, t := range l.topics {
		if t.id == q.Topic {
			return name
		}
	}
	return ""
}

// layouts caches the current layout.
type layouts struct {
	configured notify.Broadcast

	mu      sync.Mutex // guards the fields below
	img     *image.Image
	options *Options
	current *layout
}

func (f *Front) layout() *layout {
	c := &f.layouts
	c.mu.Lock()
	defer c.mu.Unlock()
	img := f.svc.Image()
	o := f.options()
	if img == c.img && o == c.options {
		return c.current
	}
	l := &layout{mapping: o.Mapping, topics: map[string]topicLayout{}}
	for _, r := range append([]rules.Route{{Topic: rules.DefaultTopic}}, o.Mapping...) {
		if t, ok := img.Topic(r.Topic); ok && mappable(t) {
			l.topics[t.Name] = topicLayout{message.TopicID(t.ID), int32(len(t.Queues))}
		}
	}
	if c.current == nil || !l.equal(c.current) {
		c.current = l
	}
	c.img, c.options = img, o
	return c.current
}

// mappable excludes the topics whose records need more authorization than that of the topic.
func mappable(t *image.Topic) bool { return !t.Internal && !delivery.HoldsCopies(t) }

// storesMessages reports whether the rules map topic names to a topic.
func (f *Front) storesMessages(t *image.Topic) bool {
	_, mapped := f.layout().topics[t.Name]
	return mapped
}

// maxRefreshing limits the sessions that follow a change of the layout at once.
const maxRefreshing = 1024

// watchLayout makes all sessions follow new topics, partitions and rules.
func (f *Front) watchLayout(ctx context.Context) {
	slots := make(chan struct{}, maxRefreshing)
	for followed := (*layout)(nil); ; {
		configured := f.layouts.configured.Next()
		changed := f.svc.Changed(f.svc.Image().Version())
		if l := f.layout(); l != followed {
			followed = l
			for _, s := range f.allSessions() {
				slots <- struct{}{}
				refresh := func(context.Context) {
					s.run(s.refresh)
					<-slots
				}
				if !f.cluster.Go(refresh) {
					return
				}
			}
		}
		select {
		case <-configured:
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// topicFor returns the topic for a publish, and creates it if necessary. Only an operator's rules name topics, so the
// client needs no permission to create one.
func (f *Front) topicFor(ctx context.Context, name string) (*image.Topic, error) {
	t, ok := f.svc.Image().Topic(name)
	if !ok {
		o := f.options()
		if o.NoAutoCreate {
			return nil, fault.New(fault.UnknownTopic,
				"topic %q does not exist, and auto-create is off (auto.create.topics.enable)", name)
		}
		partitions := o.Partitions
		if name == rules.DefaultTopic {
			partitions = 1 // applications may expect order across topic names
		}
		ctx, cancel := context.WithTimeout(ctx, cluster.OpTimeout)
		defer cancel()
		var err error
		if t, err = topics.AutoCreateMapped(ctx, f.svc.Node, name, partitions); err != nil {
			return nil, err
		}
	}
	if t.Name != name || !mappable(t) {
		return nil, fault.New(fault.Invalid,
			"%q is an alias, an internal topic or a dead-letter topic, and cannot store MQTT messages", name)
	}
	return t, nil
}

// partitionOf returns the partition that Kafka's Java producer selects for a key.
func partitionOf(key []byte, partitions int) int32 {
	if partitions == 1 {
		return 0
	}
	const m = 0x5bd1e995 // MurmurHash2
	h := 0x9747b28c ^ uint32(len(key))
	for ; len(key) >= 4; key = key[4:] {
		k := binary.LittleEndian.Uint32(key) * m
		h = h*m ^ (k^k>>24)*m
	}
	for i, b := range key {
		h ^= uint32(b) << (8 * i)
	}
	if len(key) > 0 {
		h *= m
	}
	h = (h ^ h>>13) * m
	return int32((h ^ h>>15) & 0x7fffffff % uint32(partitions))
}
