package kafkacompat

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// subscribable follows the topics of the image for consumer groups. Its snapshots stay the same as long as no topic comes, goes or grows, and no rule changes.
type subscribable struct {
	mu   sync.Mutex
	last *topicSnapshot
}

// at is the snapshot of an image.
func (s *subscribable) at(img *image.Image) *topicSnapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.last == nil:
		s.last = &topicSnapshot{img, 1, newExpressions()}
	case img.Version() > s.last.img.Version():
		s.last = s.last.after(img)
	}
	return s.last
}

// topicSnapshot are the topics of an image as Kafka's consumers name them.
type topicSnapshot struct {
	img     *image.Image
	version uint64
	*expressions
}

// expressions are those that were compared with the topics of one version.
type expressions struct {
	mu    sync.Mutex
	known map[string]*matching // guarded by mu, like what is in it
	size  int                  // how many topics they match together
}

// What is remembered of expressions; beyond that all are compared anew.
const (
	maxExpressions = 1 << 10
	maxMatching    = 1 << 20
)

// matching are the topics that a regular expression matches, in the order of their names.
type matching struct {
	regex  *regexp.Regexp
	topics []group.Topic
	asked  bool // for this snapshot
}

var _ group.Topics = (*topicSnapshot)(nil)

// after is the snapshot of a later image. What expressions match is taken over, and only topics that have changed are compared with them.
func (s *topicSnapshot) after(img *image.Image) *topicSnapshot {
	var changes [][2]*image.Topic
	for was, is := range img.TopicChanges(s.img) {
		if was == nil || is == nil || len(was.Queues) != len(is.Queues) || was.Name != is.Name || was.Alias != is.Alias {
			changes = append(changes, [2]*image.Topic{was, is})
		}
	}
	if len(changes) == 0 && img.SharesRules(s.img) {
		return &topicSnapshot{img, s.version, s.expressions}
	}
	next := &topicSnapshot{img, s.version + 1, newExpressions()}
	s.mu.Lock()
	defer s.mu.Unlock()
	for text, m := range s.known {
		if m.asked { // by somebody who may come again
			next.remember(text, m.after(changes))
		}
	}
	return next
}

func newExpressions() *expressions { return &expressions{known: map[string]*matching{}} }

func (e *expressions) remember(text string, m *matching) {
	if len(e.known) >= maxExpressions || e.size+len(m.topics) > maxMatching {
		clear(e.known)
		e.size = 0
	}
	e.known[text] = m
	e.size += len(m.topics)
}

func (m *matching) after(changes [][2]*image.Topic) *matching {
	next := &matching{regex: m.regex, topics: slices.Clone(m.topics)}
	for _, c := range changes {
		if c[0] != nil {
			next.topics = slices.DeleteFunc(next.topics, func(t group.Topic) bool { return t.ID == message.TopicID(c[0].ID) })
		}
		if c[1] != nil {
			next.add(c[1])
		}
	}
	slices.SortFunc(next.topics, func(a, b group.Topic) int { return strings.Compare(a.Name, b.Name) })
	return next
}

func (m *matching) add(t *image.Topic) {
	if name, ok := t.KafkaName(); ok && m.regex.MatchString(name) {
		m.topics = append(m.topics, subscribed(name, t))
	}
}

func subscribed(name string, t *image.Topic) group.Topic {
	return group.Topic{Name: name, ID: message.TopicID(t.ID), Partitions: int32(len(t.Queues))}
}

func (s *topicSnapshot) Version() uint64 { return s.version }

func (s *topicSnapshot) Named(name string) (group.Topic, bool) {
	t, ok := s.img.Resolve(name)
	if !ok {
		return group.Topic{}, false
	}
	known, ok := t.KafkaName()
	return subscribed(known, t), ok && known == name
}

func (s *topicSnapshot) Name(id message.TopicID) (string, bool) { return kafkaTopic(s.img, id) }

func (s *topicSnapshot) Matching(text string) ([]group.Topic, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.known[text]; m != nil {
		m.asked = true
		return m.topics, nil
	}
	_, err := regexp.Compile(text) // alone: it might close the brackets below
	regex, also := regexp.Compile("^(?:" + text + ")$")
	if err = cmp.Or(err, also); err != nil {
		return nil, fmt.Errorf("%w: %w", group.ErrInvalidRegex, err)
	}
	m := &matching{regex: regex, asked: true}
	for t := range s.img.Topics() {
		m.add(t)
	}
	slices.SortFunc(m.topics, func(a, b group.Topic) int { return strings.Compare(a.Name, b.Name) })
	s.remember(text, m)
	return m.topics, nil
}
