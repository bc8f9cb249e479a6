package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
)

// checks run in every round that has reached the source, in this order.
var checks = []func(*manager, context.Context, *comparison){
	(*manager).checkBrokers,
	(*manager).checkTopics,
	(*manager).checkOffsets,
	(*manager).checkPending,
	(*manager).checkConfigs,
	(*manager).checkRouting,
	(*manager).checkGroups,
	(*manager).checkGroupConfigs,
	(*manager).checkAccess,
	(*manager).checkRegistry,
	(*manager).checkForeign,
}

// sourceFinding is the name of the only finding of a round that has not reached the source.
const sourceFinding = "source"

// comparison holds both sides of a mirror as of one round, and collects their differences.
type comparison struct {
	img      *image.Image
	mirror   *image.Mirror
	catalog  *source.Catalog
	progress map[message.Queue]*progress
	// switching is set if the round switches the promoting topics, unless a check adds a finding about them.
	switching bool
	requested bool // a verification waits for the round

	topics   []*comparedTopic // by name
	groups   []*groupCopy
	defaults map[image.NodeID]map[string]string // see nodeDefaults

	remarks
	findings []mirrorapi.Finding
	delays   []mirrorapi.Finding // further reasons for a promotion to wait
	skipped  []mirrorapi.SkippedTopic
}

// comparedTopic is a topic with its counterpart at the source. Its slices are in the order of its Partitions.
type comparedTopic struct {
	*image.MirrorTopic
	here *image.Topic
	// source is nil if the source does not list the topic, or has recreated it.
	source    *source.Topic
	recreated bool
	from      []*source.Partition // nil if the source does not list it
	progress  []*progress         // nil if unknown
	lastEnds  []int64             // the source's last known end offsets, or -1
	idle      bool                // see activity.next
}

// pairTopics finds the counterparts of the mirror's topics.
func (c *comparison) pairTopics() {
	listed := map[string]*source.Topic{}
	for i := range c.catalog.Topics {
		listed[c.catalog.Topics[i].SourceName] = &c.catalog.Topics[i]
	}
	for mirrored := range c.img.MirrorTopics(c.mirror.Name) {
		if !c.follows(mirrored) {
			continue
		}
		t := &comparedTopic{MirrorTopic: mirrored, source: listed[mirrored.SourceName]}
		t.here, _ = c.img.TopicByID(t.TopicID)
		if t.source != nil && t.source.ID != t.SourceID && t.SourceID != (image.UUID{}) {
			t.source, t.recreated = nil, true
		}
		queues := map[source.Queue]*source.Partition{}
		for i := 0; t.source != nil && i < len(t.source.Partitions); i++ {
			queues[t.source.Partitions[i].Queue] = &t.source.Partitions[i]
		}
		for i := range t.Partitions {
			t.from = append(t.from, queues[sourceQueueOf(&t.Partitions[i])])
			t.progress = append(t.progress, c.progress[queueOf(mirrored, &t.Partitions[i])])
		}
		c.topics = append(c.topics, t)
	}
}

// isRegistered reports whether the source lists a RocketMQ broker. Kafka's partitions have the broker "".
func (c *comparison) isRegistered(broker string) bool {
	return broker == "" || slices.Contains(c.catalog.Brokers, broker)
}

// isDeleted reports whether the source has deleted the counterpart of a topic's i-th partition.
func (c *comparison) isDeleted(t *comparedTopic, i int) bool {
	return t.from[i] == nil && c.isRegistered(t.Partitions[i].Broker) &&
		!slices.Contains(c.catalog.Hidden, t.SourceName)
}

// hasEnded reports whether a topic no longer copies records with their offsets.
func hasEnded(t *image.MirrorTopic) bool {
	return t.State == image.Switching || t.State == image.Promoted
}

func sourceQueueOf(p *image.MirrorPartition) source.Queue {
	return source.Queue{Broker: p.Broker, Number: p.Queue}
}

// finding returns a finding about the topic, whose text continues the topic's name.
func (t *comparedTopic) finding(kind, format string, args ...any) mirrorapi.Finding {
	return mirrorapi.Finding{
		Name: mirrorapi.FindingName(kind, t.Name), Topics: []string{t.Name},
		Text: fmt.Sprintf("topic %q ", t.Name) + fmt.Sprintf(format, args...),
	}
}

// command returns a command line of duolog topic, which needs the topic's Kafka name.
func (t *comparedTopic) command(action string, flags ...string) string {
	name, _ := t.here.KafkaName()
	return commandLine("topic "+action, cmp.Or(name, t.Name), flags...)
}

// add records a finding. Its Evidence may be any text. Without a Command, it gets the one that accepts it.
func (c *comparison) add(f mirrorapi.Finding) {
	if f.Command == "" {
		f.Command = c.command("accept", f.Name)
	}
	if f.Evidence != "" {
		f.Evidence = fmt.Sprintf("%016x", hashOf("%s", f.Evidence))
	}
	f.Text = text.Message(f.Text)
	c.findings = append(c.findings, f)
}

// follows reports whether a topic is compared with its source.
func (c *comparison) follows(t *image.MirrorTopic) bool {
	_, exists := c.img.TopicByID(t.TopicID)
	return exists && !t.Detached && !hasReturned(c.img, t)
}

// command returns a command line of duolog mirror for this mirror.
func (c *comparison) command(action string, args ...string) string {
	return commandLine("mirror "+action, c.mirror.Name, args...)
}

// commandLine returns a command that a shell runs as it is. args are further operands, and flags as --name=value.
func commandLine(command, subject string, args ...string) string {
	operands, flags := []string{subject}, []string(nil)
	for _, arg := range args {
		if strings.HasPrefix(arg, "--") {
			flags = append(flags, arg)
		} else {
			operands = append(operands, arg)
		}
	}
	parts := []string{"duolog", command, shell.Join(operands...), shell.Join(flags...)}
	if strings.HasPrefix(subject, "-") {
		parts = []string{"duolog", command, shell.Join(flags...), shell.Operands(operands...)}
	}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), " ")
}
