package mirror

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestPlanTopics(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*fixture)
		want   string
	}{
		"up to date":    {func(*fixture) {}, ""},
		"new topic":     {func(f *fixture) { f.addSource("logs", 1, 2) }, "copy logs"},
		"new partition": {func(f *fixture) { f.growSource(0) }, "copy orders"},
		"changed config": {func(f *fixture) { f.source().Configs = map[string]string{image.RetentionMs: "5"} },
			"copy orders"},
		"recreated":   {func(f *fixture) { f.source().ID = image.UUID{3} }, "fail"},
		"unavailable": {func(f *fixture) { f.addSource("logs", 1, -1) }, "problem"},
		"unsupported": {func(f *fixture) { f.source().Unsupported = "static" }, "reject orders"},
		"config set here": {func(f *fixture) {
			f.topic.Configs = map[string]string{image.RetentionMs: "9"}
			f.source().Configs = map[string]string{image.RetentionMs: "5"}
		}, ""},
		"name in use": {func(f *fixture) {
			f.records = append(f.records, &image.Topic{ID: image.UUID{4}, Name: "logs"})
			f.addSource("logs", 1)
		}, "reject logs"},
		"paused mirror": {func(f *fixture) {
			f.mirror.State = image.Paused
			f.addSource("logs", 1)
		}, ""},
		"promoted topic": {func(f *fixture) {
			f.promote()
			f.growSource(0)
		}, ""},
	} {
		f := newFixture()
		c.change(f)
		if got := describePlan(t, f); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// describePlan lists what a round would do with the topics of the source.
func describePlan(t *testing.T, f *fixture) string {
	img := f.image(t)
	var notes remarks
	commands, recreated := planner().planTopics(img, &f.mirror, &f.catalog, &notes)
	var steps []string
	for _, cmd := range commands {
		for _, topic := range accepted(img, cmd, &notes) {
			steps = append(steps, "copy "+topic.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(notes.rejected)) {
		steps = append(steps, "reject "+name)
	}
	steps = append(steps, slices.Repeat([]string{"fail"}, len(recreated))...)
	steps = append(steps, slices.Repeat([]string{"problem"}, len(notes.problems))...)
	return strings.Join(steps, ", ")
}

func TestPlacementKeepsTheOrderOfBrokers(t *testing.T) {
	img := newFixture().image(t)
	for brokers, want := range map[string][]image.ShardID{
		"x x y":           {1, 1, 2},
		"w x y z":         {1, 1, 2, 2},
		"shard-b shard-b": {2, 2},
	} {
		topic := source.Topic{Name: "logs"}
		for broker := range strings.FieldsSeq(brokers) {
			topic.Partitions = append(topic.Partitions, source.Partition{Queue: source.Queue{Broker: broker}})
		}
		var got []image.ShardID
		for _, p := range place(img, &topic) {
			got = append(got, p.Shard)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", brokers, got, want)
		}
	}
}

func TestJobs(t *testing.T) {
	for _, c := range []struct {
		protocol      image.Origin
		mirror, topic image.MirrorState
		detached      bool
		want          job
	}{
		{image.ByKafka, image.Mirroring, image.Promoting, false, copying},
		{image.ByKafka, image.Mirroring, image.Paused, false, none},
		{image.ByKafka, image.Mirroring, image.Failed, false, none},
		{image.ByKafka, image.Paused, image.Switching, false, stopping},
		{image.ByKafka, image.Promoted, image.Promoted, false, none},
		{image.ByRocketMQ, image.Promoted, image.Promoted, false, trailing},
		{image.ByRocketMQ, image.Paused, image.Promoted, false, none},
		{image.ByRocketMQ, image.Promoted, image.Promoted, true, none},
	} {
		m := &image.Mirror{State: c.mirror, Source: image.MirrorSource{Protocol: c.protocol}}
		if got := jobOf(m, &image.MirrorTopic{State: c.topic, Detached: c.detached}); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestACLPatternsOfMirroredTopics(t *testing.T) {
	for pattern, want := range map[image.Pattern]bool{
		{Name: "orders", Match: image.Literal}: true, {Name: "ord", Match: image.Literal}: false,
		{Name: "ord", Match: image.Prefixed}: true, {Name: "m", Match: image.Prefixed}: false,
		{Name: "orders-eu", Match: image.Prefixed}: false,
	} {
		if got := matchesAny(pattern, []string{"logs", "orders"}); got != want {
			t.Errorf("%+v: got %v", pattern, got)
		}
	}
}

func TestReplacementKeepsUniqueRecords(t *testing.T) {
	f := newFixture()
	img := f.image(t)
	for _, c := range []struct {
		id      string
		here    queueState
		unique  string
		expired int64
	}{
		{"", queueState{Start: 2, End: 5}, "", 0},
		{"", queueState{End: 5}, "", 2},
		{"", queueState{Start: 2, End: 8}, "offsets 5 to 7 of partition 0", 0},
		{"", queueState{Start: 2, End: 5, Hidden: 1}, "1 delayed or half messages of partition 0", 0},
		{"of a recreated topic", queueState{Start: 2, End: 5}, "offsets 2 to 4 of partition 0", 0},
	} {
		there := mirrorapi.Replaced{ID: c.id, Partitions: []mirrorapi.ReplacedPartition{{Start: 2, End: 5}}}
		states := map[message.Queue]queueState{{Topic: message.TopicID(f.topic.ID)}: c.here}
		unique, expired := compareReplaced(img, &f.topic, &there, states)
		if strings.Join(unique, "") != c.unique || expired != c.expired {
			t.Errorf("%+v: got %q and %d", c, unique, expired)
		}
	}
	taken := map[string]bool{}
	for _, want := range []string{"a_b_c-diverged-1", "a_b_c-diverged-2"} {
		if got := keptName(img, "a.b%c", taken); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A RocketMQ topic may have no queues.
func TestTopicWithoutPartitionsIsRejected(t *testing.T) {
	f := newFixture()
	f.addSource("empty")
	f.addSource("logs", 1)
	if got, want := describePlan(t, f), "copy logs, reject empty"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
