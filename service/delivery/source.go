package delivery

import (
	"cmp"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

// A copy is a retry, a dead letter or a discarded transactional message. Its source is the topic of the original.

const (
	// SourceTopic holds the own name of a copy's source. The broker sets it only if the other properties give an alias,
	// which can change, or another topic, which the original's producer can cause.
	SourceTopic = "DUOLOG_SOURCE_TOPIC"
	// ErrorsTopic is the header that names the source in a configured dead-letter topic (KIP-1191).
	ErrorsTopic = "__dlq.errors.topic"
	// UnknownSource is the source of a discarded transactional message whose topic was deleted.
	UnknownSource = image.Wildcard
)

// sourceHeaders lists the headers that name a source, in order of precedence.
var sourceHeaders = [...]string{SourceTopic, RetryTopic, DeadTopic, ErrorsTopic}

// HoldsCopies reports whether a topic's records can be copies.
func HoldsCopies(t *image.Topic) bool {
	return t.Internal && (image.GroupTopic(t.Name) || t.Name == route.DiscardTopic) ||
		t.Configs[controller.TakesDeadLetters] == "true"
}

// SourceOf returns the source of a record stored in topic t, or "" if the record is not a copy.
func SourceOf(img *image.Image, t *image.Topic, found *rocketcore.Found, r *message.Record) string {
	switch {
	case !HoldsCopies(t):
		return ""
	case found.Prepared != 0 && found.OriginalQueue != found.Queue:
		if source, ok := img.TopicByID(image.UUID(found.OriginalQueue.Topic)); ok {
			return source.Name
		}
		return UnknownSource
	}
	return NamedSource(img, t.Name, r)
}

// NamedSource returns the source that a record's headers name, or "".
func NamedSource(img *image.Image, topic string, r *message.Record) string {
	names := NamedSources(img, topic, r)
	return cmp.Or(names[:]...)
}

// NamedSources returns the value of each header that can name the source of a record in a topic, in order of
// precedence. Of repeated headers the last counts, because the broker appends its own.
func NamedSources(img *image.Image, topic string, r *message.Record) (names [len(sourceHeaders)]string) {
	for _, h := range r.Headers {
		for i, header := range sourceHeaders {
			if h.Key != header {
				continue
			}
			names[i] = string(h.Value)
			if header == RetryTopic || header == DeadTopic {
				names[i] = inNamespace(img, topic, names[i])
			}
		}
	}
	return names
}

// inNamespace adds the namespace of a topic's group to the name of a source, if there is such a topic. Consumers remove
// the namespace from a message before they process it, and may return it that way.
func inNamespace(img *image.Image, topic, source string) string {
	group, _ := image.GroupOf(topic)
	if namespace, _, ok := strings.Cut(group, "%"); ok {
		if t, ok := img.Topic(namespace + "%" + source); ok {
			return t.Name
		}
	}
	return source
}
