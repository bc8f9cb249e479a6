package mirror

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
)

// fixture holds the metadata of the mirror "old" with the topic "orders", and the catalog of its source. Both sides
// have one partition with five records. Tests change the fields before they call image or compare.
type fixture struct {
	mirror   image.Mirror
	topic    image.Topic
	mirrored image.MirrorTopic
	records  []image.Record // further ones
	catalog  source.Catalog
	progress progress
}

func newFixture() *fixture {
	id, sourceID := image.UUID{1}, image.UUID{2}
	return &fixture{
		mirror: image.Mirror{Name: "old", ID: image.UUID{9}, Source: image.MirrorSource{Protocol: image.ByKafka}},
		topic:  image.Topic{ID: id, Name: "orders", Queues: []image.Placement{{Shard: 1}}},
		mirrored: image.MirrorTopic{
			Name: "orders", Mirror: "old", TopicID: id, SourceName: "orders", SourceID: sourceID,
			Partitions: []image.MirrorPartition{{SourceEnd: -1}},
		},
		catalog: source.Catalog{Topics: []source.Topic{
			{Name: "orders", SourceName: "orders", ID: sourceID, Partitions: []source.Partition{{End: 5}}},
		}},
		progress: progress{Copied: 5, Verified: true},
	}
}

// source returns the source's topic "orders".
func (f *fixture) source() *source.Topic { return &f.catalog.Topics[0] }

// addSource adds a topic to the source, with a partition for each end offset.
func (f *fixture) addSource(name string, ends ...int64) {
	t := source.Topic{Name: name, SourceName: name}
	for i, end := range ends {
		t.Partitions = append(t.Partitions, source.Partition{Queue: source.Queue{Number: int32(i)}, End: end})
	}
	f.catalog.Topics = append(f.catalog.Topics, t)
}

// growSource adds a partition to the source's topic "orders".
func (f *fixture) growSource(end int64) {
	f.source().Partitions = append(f.source().Partitions, source.Partition{Queue: source.Queue{Number: 1}, End: end})
}

// promote completes the promotion of the topic at offset 5.
func (f *fixture) promote() {
	f.mirrored.State = image.Promoted
	f.mirrored.Partitions[0].Stopped = true
	f.mirrored.Partitions[0].End = 5
}

func (f *fixture) image(t *testing.T) *image.Image {
	t.Helper()
	shard := func(id image.ShardID, name string) *image.Shard {
		return &image.Shard{ID: id, Name: name, Replicas: []image.Replica{{Node: 1, ID: 1}}}
	}
	img, err := new(image.Image).Apply(append([]image.Record{
		&image.Cluster{ID: "here", FeatureLevel: controller.FeatureLevel, Slots: 1}, &image.Node{ID: 1},
		shard(1, "shard-a"), shard(2, "shard-b"), &f.mirror, &f.topic, &f.mirrored,
	}, f.records...)...)
	must.OK(t, err)
	return img
}

// compare returns the comparison of a round in which the source has been idle.
func (f *fixture) compare(t *testing.T) *comparison {
	t.Helper()
	c := &comparison{img: f.image(t), mirror: &f.mirror, catalog: &f.catalog}
	c.progress = map[message.Queue]*progress{queueOf(&f.mirrored, &f.mirrored.Partitions[0]): &f.progress}
	c.pairTopics()
	for _, topic := range c.topics {
		topic.idle, topic.lastEnds = true, topic.ends()
	}
	return c
}

// planner returns a service that can plan changes, but not apply them.
func planner() *Service {
	next := byte(100)
	return &Service{Config: Config{
		MaxMessageBytes: func() int32 { return 1 << 20 },
		NewID: func() image.UUID {
			next++
			return image.UUID{next}
		},
	}}
}

// effects lists findings with their effect on a promotion.
func effects(findings []mirrorapi.Finding) string {
	var all []string
	for _, f := range findings {
		effect := "refuses"
		if f.Temporary {
			effect = "waits"
		}
		all = append(all, f.Name+" "+effect)
	}
	return strings.Join(all, ", ")
}

// matches reports whether got contains want, and is empty only if want is.
func matches(got, want string) bool {
	return strings.Contains(got, want) && (got == "") == (want == "")
}
