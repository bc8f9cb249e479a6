package coordinator

import (
	"fmt"
	"runtime"
	"testing"
	"weak"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// TestSubscribable: regular expressions match the current topics, and the snapshot version changes only when topics
// change.
func TestSubscribable(t *testing.T) {
	img, err := new(image.Image).Apply(&image.Cluster{ID: "c", Slots: 1},
		&image.Topic{ID: image.UUID{1}, Name: "orders", Queues: make([]image.Placement, 2)})
	if err != nil {
		t.Fatal(err)
	}
	version, s := uint64(0), &subscribable{}
	change := func(records ...image.Record) *topicSnapshot {
		next, err := img.Apply(records...)
		if err != nil {
			t.Fatal(err)
		}
		version++
		img = next.At(version)
		return s.at(img)
	}
	names := func(topics []group.Topic, err error) (all string) {
		for _, topic := range topics {
			all += fmt.Sprint(topic.Name, topic.Partitions, " ")
		}
		return all + fmt.Sprint(err)
	}
	first := change()
	if got := names(first.Matching("ord.*|in")); got != "orders2 <nil>" {
		t.Error(got)
	}
	if same := change(&image.Group{Name: "g", Configs: map[string]string{"a": "b"}}); same.Version() !=
		first.Version() {
		t.Error("a group's config is another version of the topics")
	}
	second := change(&image.Topic{ID: image.UUID{2}, Name: "order", Queues: make([]image.Placement, 1)},
		&image.Topic{ID: image.UUID{3}, Name: "invoices"},
		&image.Topic{ID: image.UUID{1}, Name: "orders", Queues: make([]image.Placement, 5)})
	if got := names(second.Matching("ord.*|in")); second.Version() == first.Version() || got != "order1 orders5 <nil>" {
		t.Error(second.Version(), got)
	}
	if got := names(change(image.RemoveTopic("orders")).Matching("ord.*|in")); got != "order1 <nil>" {
		t.Error(got)
	}
	if _, err := first.Matching("a)|(b"); err == nil {
		t.Error("an expression may close our brackets")
	}
	if name, ok := second.Name(message.TopicID{2}); !ok || name != "order" {
		t.Error(name)
	}
}

func TestRegexCacheReleasesOldImages(t *testing.T) {
	img, err := new(image.Image).Apply(&image.Cluster{ID: "c", Slots: 1})
	must.OK(t, err)
	var first weak.Pointer[image.Image]
	s := &subscribable{}
	for i := range keptImages + 1 {
		img, err = img.Apply(&image.Topic{ID: image.UUID{byte(i + 1)}, Name: fmt.Sprint("t", i)})
		must.OK(t, err)
		img = img.At(uint64(i + 1))
		if i == 0 {
			first = weak.Make(img)
		}
		_, err = s.at(img).Matching(fmt.Sprint("t.*|", i))
		must.OK(t, err)
	}
	runtime.GC()
	if first.Value() != nil {
		t.Error("the first image is still reachable")
	}
	if topics, err := s.at(img).Matching("t.*|0"); err != nil || len(topics) != keptImages+1 {
		t.Errorf("the oldest expression matches %v: %v", topics, err)
	}
}
