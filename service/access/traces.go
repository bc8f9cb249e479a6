package access

import (
	"bytes"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/delivery"
)

// A trace message lists steps of clients, with the ids and keys of the traced messages (class TraceDataEncoder). A
// producer's step names the topic. A consumer's step names only the group. Clients omit the namespace from both names.

// Separators between the steps of a trace message and between the fields of a step.
var traceStep, traceField = []byte{2}, []byte{1}

// traceSubjects gives the subject of each type of step, and the index of the field that names it.
var traceSubjects = map[string]struct {
	kind  subjectKind
	field int
}{
	"Pub": {tracedTopic, 4}, "EndTransaction": {tracedTopic, 4}, "Recall": {tracedTopic, 4},
	"SubBefore": {tracedGroup, 3}, "SubAfter": {tracedGroup, 8},
}

// traceVisible reports whether the caller may read the topics of all steps of a trace message. A step whose topic
// cannot be determined requires Read on all topics.
func (c *Copies) traceVisible(body []byte) bool {
	if c.allows(subject{sourceTopic, delivery.UnknownSource}) {
		return true
	}
	for step := range bytes.SplitSeq(bytes.TrimSuffix(body, traceStep), traceStep) {
		kind, _, _ := bytes.Cut(step, traceField)
		s, known := traceSubjects[string(kind)]
		fields := bytes.SplitN(step, traceField, s.field+2)
		if !known || len(fields) <= s.field || len(c.decided) > maxTraceSubjects ||
			!c.allows(subject{s.kind, string(fields[s.field])}) {
			return false
		}
	}
	return true
}

// maxTraceSubjects limits the names that one request resolves. Any client can write traces, and each name costs a scan
// of the topics.
const maxTraceSubjects = 1024

// allowsTracedTopic requires Read on every topic that has the name in some namespace.
func (c *Copies) allowsTracedTopic(name string) bool {
	suffix, namespaced := "%"+name, false
	for t := range c.img.Topics() {
		if !t.Internal && strings.HasSuffix(t.Name, suffix) {
			namespaced = true
			if !c.allows(subject{sourceTopic, t.Name}) {
				return false
			}
		}
	}
	_, exists := c.img.Resolve(name)
	return namespaced && !exists || c.allows(subject{sourceTopic, name})
}

// allowsTracedGroup requires Read on every topic in which a group with the name, in some namespace, has offsets. A
// RocketMQ group that has offsets also has a retry topic, which reveals its namespace.
func (c *Copies) allowsTracedGroup(name string) bool {
	groups, found := []string{name}, false
	for t := range c.img.Topics() {
		if group, ok := strings.CutPrefix(t.Name, image.RetryPrefix); ok && strings.HasSuffix(group, "%"+name) {
			groups = append(groups, group)
		}
	}
	for _, group := range groups {
		store, err := c.guard.router.CoordinatorStore(group)
		if err != nil {
			return false
		}
		for _, o := range store.Offsets().OfGroup(group) {
			if t, ok := c.img.TopicByID(image.UUID(o.Queue.Topic)); ok && !image.GroupTopic(t.Name) {
				if found = true; !c.allows(subject{sourceTopic, t.Name}) {
					return false
				}
			}
		}
	}
	return found
}
