package controller

import (
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

// reserved maps the names that clients cannot create to the affected protocols. Both protocols have internal topics
// that their tools and clients treat specially. A name that only the other protocol reserves is available, unless the
// node itself uses it.
var reserved = map[string]reservation{
	image.OffsetsTopic:   forAll, // exposes groups to Kafka clients
	"__cluster_metadata": forAll, // the name of the metadata quorum's log
	// its route lists the brokers on which RocketMQ clients can auto-create topics
	"TBW102":                     forAll,
	"TRANS_CHECK_MAX_TIME_TOPIC": forAll, // receives transactional messages that are never resolved
	"RMQ_SYS_TRACE_TOPIC":        forAll, // created for clients that trace messages
	"__transaction_state":        forKafka,
	"__share_group_state":        forKafka,
	"SCHEDULE_TOPIC_XXXX":        forRocketMQ,
	"SELF_TEST_TOPIC":            forRocketMQ,
	"OFFSET_MOVED_EVENT":         forRocketMQ,
	"CHECKPOINT_TOPIC":           forRocketMQ,
}

// reservation is the set of protocols whose clients cannot create a topic.
type reservation uint8

const (
	forKafka reservation = 1 << iota
	forRocketMQ
	forAll = forKafka | forRocketMQ
)

// reservationOf returns a name's reservation. RocketMQ's names come from class TopicValidator, except BenchmarkTest, to
// which its own benchmark writes.
func reservationOf(name string) reservation {
	switch {
	case image.GroupTopic(name):
		return forAll
	case strings.HasPrefix(name, "RMQ_SYS_"), strings.HasPrefix(name, "rmq_sys_"):
		return reserved[name] | forRocketMQ
	}
	return reserved[name]
}

// Reserved reports whether a name belongs to an internal topic of either protocol.
func Reserved(name string) bool { return reservationOf(name) != 0 }

// reservedFrom reports whether clients of a protocol are barred from creating a topic with this name.
func reservedFrom(name string, origin image.Origin) bool {
	switch origin {
	case image.ByKafka:
		return reservationOf(name)&forKafka != 0
	case image.ByRocketMQ:
		return reservationOf(name)&forRocketMQ != 0
	}
	return Reserved(name)
}

// CheckTopicName checks that a name is legal and not reserved for clients of a protocol, regardless of existing topics.
// A front can call it before proposing.
func CheckTopicName(name string, origin image.Origin, internal bool) error {
	if err := checkSpelling(name, origin, internal); err != nil {
		return err
	}
	if !internal && reservedFrom(name, origin) {
		return errReserved(name)
	}
	return nil
}

func errReserved(name string) error {
	return reject(ErrReservedTopicName, "topic name %q is reserved for internal use", name)
}

func checkSpelling(name string, origin image.Origin, internal bool) error {
	kafka := image.KafkaLegal(name)
	rocket := image.RocketMQLegal(name)
	switch {
	case internal || origin == image.ByBroker:
		if kafka || rocket {
			return nil
		}
		return reject(ErrInvalidTopicName, "topic name %s: %s, or %s", quoted(name), kafkaRule, rocketRule)
	case origin == image.ByRocketMQ && !rocket:
		return reject(ErrInvalidTopicName, "topic name %s: %s", quoted(name), rocketRule)
	case origin == image.ByKafka && !kafka:
		return reject(ErrInvalidTopicName, "topic name %s: %s", quoted(name), kafkaRule)
	}
	return nil
}

const (
	kafkaRule  = `Kafka names have 1 to 249 letters, digits, ".", "_" or "-", and are neither "." nor ".."`
	rocketRule = `RocketMQ names have 1 to 127 letters, digits, "_", "-", "%" or "|"`
)

// quoted quotes and truncates a client-supplied name, to keep error messages short.
func quoted(name string) string { return strconv.Quote(text.Short(name, text.MaxName)) }

// checkNewName extends CheckTopicName with checks for conflicts with existing topics.
func checkNewName(img *image.Image, name string, origin image.Origin, internal bool) error {
	if _, ok := img.Topic(name); ok { // including internal topics
		return reject(ErrTopicExists, "topic %q already exists", name)
	}
	if err := CheckTopicName(name, origin, internal); err != nil {
		return err
	}
	if !internal && Reserved(name) && img.FeatureLevel() < configsLevel { // older nodes reject it
		return reject(ErrReservedTopicName, "topic name %q is reserved; using it %s", name, NeedsHigherLevel)
	}
	if other, ok := img.AliasOwner(name); ok {
		return reject(ErrTopicNameCollision, "topic %q: the name is already the alias of topic %q (%s)", name,
			other.Name, image.Alias)
	}
	if other, ok := img.Collision(name); ok {
		return reject(ErrTopicNameCollision,
			`topic %q collides with topic %q: they differ only in "." and "_", which metric names do not distinguish`,
			name, other.Name)
	}
	return nil
}

// aliasFor returns a topic's alias: the requested one, or else the default, which may be "". A conflict is rejected,
// except for internal topics, which get an unused alias.
func aliasFor(img *image.Image, name, wanted string, internal bool) (string, error) {
	alias := wanted
	if alias == "" {
		alias = image.DefaultAlias(name)
		if own, ok := image.EscapedDeadLetterAlias(name); ok && img.FeatureLevel() >= groupTopicsLevel {
			alias = own
		}
	}
	clash := aliasClash(img, name, alias)
	switch {
	case clash == nil:
		return alias, nil
	case internal:
		return freeAlias(img, name, alias), nil
	default:
		return "", clash
	}
}

func aliasClash(img *image.Image, name, alias string) error {
	if alias == "" {
		return nil
	}
	if other, ok := img.Resolve(alias); ok && other.Name != name {
		return reject(ErrTopicNameCollision,
			"topic %q would have the alias %q, which topic %q already uses; set another (%s)",
			name, alias, other.Name, image.Alias)
	}
	return nil
}

// freeAlias appends a hash of the name, incremented if that is also taken. It returns "" if the name is too long for a
// legal result.
func freeAlias(img *image.Image, name, alias string) string {
	h := fnv.New32a()
	h.Write([]byte(name))
	for n := range uint32(8) {
		candidate := fmt.Sprintf("%s-%08x", alias, h.Sum32()+n)
		if image.KafkaLegal(candidate) && aliasClash(img, name, candidate) == nil {
			return candidate
		}
	}
	return ""
}

// DeadLetterTopicOf returns the topic to which all nodes write a group's dead letters.
func DeadLetterTopicOf(img *image.Image, group string) string {
	if img.FeatureLevel() < groupTopicsLevel {
		return image.LegacyDeadLetterTopic(group)
	}
	return image.DeadLetterTopic(group)
}

// PopRetryTopicOf returns the topic from which all nodes deliver the messages of t that are resent to a POP group.
// called is the group's name for t.
func PopRetryTopicOf(img *image.Image, group string, t *image.Topic, called string) string {
	if img.FeatureLevel() < groupTopicsLevel {
		return image.LegacyPopRetryTopic(group, called)
	}
	return image.PopRetryTopic(group, t.Name)
}
