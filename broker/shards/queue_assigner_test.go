package shards

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// The cost of a new topic does not depend on the number of existing topics.
func TestNewTopicCostIsConstant(t *testing.T) {
	img := new(image.Image)
	topic := func(i int) *image.Topic {
		topic := &image.Topic{Name: fmt.Sprint("t", i), Queues: []image.Placement{{Shard: 7}}}
		binary.BigEndian.PutUint32(topic.ID[:], uint32(i)*2654435761) // pseudo-random order
		return topic
	}
	const many, some = 10_000, 100
	none := &Set{}
	none.open.Store(&map[image.ShardID]*rocketcore.Store{})
	a := newAssigner(none)
	add := func(from, to int) {
		for i := from; i < to; i++ {
			next, err := img.Apply(topic(i))
			must.OK(t, err)
			img = next
		}
	}
	add(0, many)
	a.addChanges(img)
	images := []*image.Image{}
	for i := range some {
		add(many+i, many+i+1)
		images = append(images, img)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, img := range images {
		a.addChanges(img)
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / some; each > many {
		t.Errorf("a new topic among %d takes %d bytes", many, each)
	}
}
