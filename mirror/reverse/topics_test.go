package reverse

import (
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore/message"
)

var (
	old      = &image.Mirror{Name: "old", Created: 100, Source: image.MirrorSource{Protocol: image.ByRocketMQ}}
	ordersID = image.UUID{1}
)

// promotedImage has the promoted topic "orders". Its partition 0 was mirrored from broker-x, and two were added here.
func promotedImage(t *testing.T, more ...image.Record) *image.Image {
	t.Helper()
	img, err := new(image.Image).Apply(append([]image.Record{
		&image.Shard{ID: 1, Name: "shard-a"}, &image.Shard{ID: 2, Name: "broker-z"}, old,
		&image.Topic{
			ID: ordersID, Name: "orders", Queues: []image.Placement{{Shard: 1}, {Shard: 1, LocalID: 1}, {Shard: 2}},
		},
		&image.MirrorTopic{
			Name: "orders", Mirror: "old", TopicID: ordersID, SourceName: "orders", State: image.Promoted,
			Partitions: []image.MirrorPartition{{Broker: "broker-x", Queue: 3, Stopped: true, End: 10}},
		},
	}, more...)...)
	must.OK(t, err)
	return img
}

func TestTopicsOfAWholeMirror(t *testing.T) {
	selection := &source.Selection{
		Includes: func(string) bool { return true }, Excludes: func(name string) bool { return name == "excluded" },
	}
	for _, c := range []struct {
		topic    image.Topic
		mirrored *image.MirrorTopic
		want     bool
	}{
		{image.Topic{Name: "newer", Created: 101}, nil, true},
		{image.Topic{Name: "older", Created: 99}, nil, false},
		{image.Topic{Name: "excluded", Created: 101}, nil, false},
		{image.Topic{Name: "%RETRY%g", Created: 101, Internal: true}, nil, false},
		{image.Topic{Name: "promoted"}, &image.MirrorTopic{Mirror: "old", State: image.Promoted}, true},
		{image.Topic{Name: "copying"}, &image.MirrorTopic{Mirror: "old"}, false},
		{image.Topic{Name: "removed"}, &image.MirrorTopic{Mirror: "old", State: image.Promoted, Detached: true}, false},
		{image.Topic{Name: "foreign"}, &image.MirrorTopic{Mirror: "other", State: image.Promoted}, false},
	} {
		c.topic.ID = image.UUID{2}
		records := []image.Record{&c.topic}
		if c.mirrored != nil {
			c.mirrored.Name, c.mirrored.TopicID = c.topic.Name, c.topic.ID
			records = append(records, c.mirrored)
		}
		if got := newDraft(promotedImage(t, records...), old).belongs(&c.topic, selection); got != c.want {
			t.Errorf("%s: got %v", c.topic.Name, got)
		}
	}
}

func TestDraftPlacesAddedPartitions(t *testing.T) {
	one := []image.Placement{{Shard: 1}}
	img := promotedImage(t, &image.Topic{ID: image.UUID{2}, Name: "taken", Queues: one},
		&image.Topic{ID: image.UUID{3}, Name: "with.dot", Queues: one})
	d := newDraft(img, old)
	for topic := range img.Topics() {
		d.add(topic, d.nameAtSource(topic), image.Reversing)
	}
	d.place(&source.Layout{
		Brokers: []string{"broker-x", "broker-y", "broker-z"},
		Topics:  map[string][]source.Partition{"taken": {{End: 1}}},
	})
	if len(d.Topics) != 1 || len(d.incomplete()) > 0 {
		t.Fatalf("the draft has %+v", d.Topics)
	}
	// One follows the mirrored queue of its shard, and the other goes to the broker with its shard's name.
	if got := fmt.Sprint(addedQueues(&d.Topics[0])); got != "[broker-x/4 broker-z/0]" {
		t.Errorf("the added queues are %s", got)
	}
	if len(d.refused) != 2 || !strings.Contains(d.refused[0], "illegal at the source") ||
		!strings.Contains(d.refused[1], "with other records") {
		t.Errorf("refused %q", d.refused)
	}
}

func TestFinishWaitsForPartitions(t *testing.T) {
	for _, c := range []struct {
		progress *progress
		forced   bool
		want     string
	}{
		{&progress{Drained: true}, false, ""},
		{nil, true, "is not fully copied back"},
		{&progress{Lag: 1}, true, "is not fully copied back"},
		{&progress{Undecided: true}, true, "has an open transaction"},
		{&progress{Drained: true, Err: "denied"}, true, "partition 0: denied"},
		{&progress{Drained: true, Lost: 2}, false, "2 offsets were lost before the source stored them" + forceAdvice},
		{&progress{Drained: true, Duplicates: 1}, false, "twice"},
		{&progress{Drained: true, Lost: 2}, true, ""},
	} {
		r := &round{img: promotedImage(t), mirror: old}
		r.checkPartitions(&image.ReversedTopic{Name: "orders", TopicID: ordersID, Forced: c.forced},
			map[message.Queue]*progress{{Topic: message.TopicID(ordersID)}: c.progress})
		if got := strings.Join(r.Waiting, ""); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v, forced %v: waits for %q", c.progress, c.forced, got)
		}
	}
}
