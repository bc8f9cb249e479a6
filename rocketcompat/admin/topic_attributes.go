package admin

import (
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
)

// RocketMQ's tools configure a topic through attributes (class TopicAttributes), as in -a +message.type=FIFO. An
// attribute with a matching duolog config sets that config. For the others, only the value that describes duolog's
// fixed behavior is accepted.

// attribute is a RocketMQ attribute that has no duolog config, or whose values have different names.
type attribute struct {
	config string // the config that it sets; "" if none
	// maps each supported value to the config's value; the mapped value is unused without a config
	values      map[string]string
	unsupported string // error message for unsupported values
}

var attributes = map[string]attribute{
	image.CleanupPolicy: {
		image.CleanupPolicy, map[string]string{"DELETE": image.DeletePolicy, "COMPACTION": image.CompactPolicy},
		"only DELETE and COMPACTION are supported",
	},
	image.MessageType: {image.MessageType, map[string]string{
		image.NormalMessages: image.NormalMessages, image.FIFOMessages: image.FIFOMessages,
		image.DelayMessages:       image.DelayMessages,
		image.TransactionMessages: image.TransactionMessages, image.MixedMessages: image.MixedMessages,
		image.UnspecifiedMessages: image.UnspecifiedMessages,
		image.PriorityMessages:    image.PriorityMessages,
	}, "NORMAL, FIFO, DELAY, TRANSACTION, PRIORITY, MIXED and UNSPECIFIED are supported; " + produce.NoLiteTopics},
	"queue.type": {
		"", map[string]string{"SimpleCQ": ""},
		"queues have a single index format, which also covers batches; only SimpleCQ is supported",
	},
	"reserve.time": {
		"", map[string]string{"-1": ""},
		image.RetentionMs + " controls retention, also with tiered storage; only -1 is accepted",
	},
	"lite.topic.expiration": {"", map[string]string{"-1": ""}, "lite topics are not supported; only -1 is accepted"},
}

// ParseAttributes parses a comma-separated list of attribute changes.
func ParseAttributes(list string) map[string]string {
	changes := map[string]string{}
	for _, change := range splitNames(list, ",") {
		name, value, _ := strings.Cut(change, "=")
		changes[name] = value
	}
	return changes
}

// ConfigChange returns the change of a topic's configs that attribute changes make. It is empty if they are invalid.
func ConfigChange(topic string, changes map[string]string) *controller.ConfigChange {
	ops, _, _ := attributeChanges(changes) // the handler reports the error
	// A new topic ignores deletions, so the values that are set must count last.
	slices.SortFunc(ops, func(a, b controller.ConfigOp) int { return int(b.Op) - int(a.Op) })
	return &controller.ConfigChange{Name: topic, Ops: ops}
}

// attributeChanges translates changes of attributes ("+name": value, "-name") to changes of an existing topic's configs
// and to a new topic's configs.
func attributeChanges(changes map[string]string) (ops []controller.ConfigOp, configs []controller.Config, err error) {
	for change, value := range changes {
		if len(change) < 2 || change[0] != '+' && change[0] != '-' {
			return nil, nil, fault.New(fault.Invalid, "attribute %q: a change must begin with + or -",
				fault.Clip(change))
		}
		name, value := change[1:], strings.TrimSpace(value)
		known, special := attributes[name]
		word, possible := known.values[value]
		switch {
		case special && known.config == "" && change[0] == '-':
			continue // it is never set
		case change[0] == '-':
			ops = append(ops, controller.ConfigOp{Name: name, Op: controller.OpDelete})
			continue
		case !special, known.config != "" && value == strings.ToLower(value): // already a value of the duolog config
		case !possible:
			return nil, nil, fault.New(fault.Invalid, "attribute %s=%s: %s", name, fault.Clip(value),
				known.unsupported)
		case known.config == "":
			continue // this is the fixed behavior
		default:
			value = word
		}
		ops = append(ops, controller.ConfigOp{Name: name, Op: controller.OpSet, Value: &value})
		configs = append(configs, controller.Config{Name: name, Value: &value})
	}
	return ops, configs, nil
}

// shownAttributes returns the topic attributes reported to RocketMQ's tools: the message type, which they require, and
// whether the topic is compacted.
func shownAttributes(t *image.Topic) map[string]string {
	settings := t.Settings(image.DefaultSettings())
	shown := map[string]string{image.MessageType: settings.MessageType}
	if settings.Compact {
		shown[image.CleanupPolicy] = "COMPACTION"
	}
	return shown
}

// addLimits adds the attributes of remoting.EffectiveConfigsField.
func addLimits(attributes map[string]string, s image.Settings) {
	if s.KeepAll {
		s.RetentionMs, s.RetentionBytes = -1, -1
	}
	attributes[image.RetentionMs] = itoa(s.RetentionMs)
	attributes[image.RetentionBytes] = itoa(s.RetentionBytes)
	attributes[image.MaxMessageBytes] = itoa(int64(s.MaxMessageBytes))
}
