package mqttcompat

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mqtt/rules"
)

// Sessions refresh when the layout is replaced, so unrelated changes must keep it.
func TestLayoutFollowsTopicsAndRules(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		deadLetters := image.DeadLetterTopic("billing")
		var o Options
		o.Mapping = rules.Mapping{{Filter: "sensors/#", Topic: "sensors"}, {Filter: "dead/#", Topic: deadLetters}}
		f, svc := newFront(t, o)
		for _, step := range []struct {
			name       string
			change     func()
			replaced   bool
			partitions int
		}{
			{"an unmapped topic", func() { svc.CreateTopic("orders", 4) }, false, 0},
			{"the topic of a rule", func() { svc.CreateTopic("sensors", 3) }, true, 3},
			{"the default topic", func() { svc.CreateTopic(rules.DefaultTopic, 1) }, true, 4},
			{"a dead-letter topic", func() { svc.CreateTopic(deadLetters, 1) }, false, 4},
			{"another option", func() { f.Configure(Options{Options: o.Options, MaxInFlight: 1}) }, false, 4},
			{"no rules", func() { f.Configure(Options{}) }, true, 1},
		} {
			before := f.layout()
			step.change()
			l := f.layout()
			partitions := l.partitions([]string{"orders", "sensors", rules.DefaultTopic, deadLetters})
			if replaced := l != before; replaced != step.replaced || len(partitions) != step.partitions {
				t.Errorf("%s: replaced is %v, with %d partitions", step.name, replaced, len(partitions))
			}
			for _, q := range partitions {
				if topic, _ := svc.Image().TopicByID(q.Topic); l.topicOf(q) != topic.Name {
					t.Errorf("%s: a partition of %s belongs to %q", step.name, topic.Name, l.topicOf(q))
				}
			}
		}
	})
}
