package rocketcompat

import (
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// RocketMQ's tools say how a topic shall be by attributes (class TopicAttributes): -a +message.type=FIFO. Those that are a config here, too,
// set it; a node does without the others, so of them only what it does in any case is taken.

// attribute is one of RocketMQ's that is no config, or that has other words for its values.
type attribute struct {
	config string            // that it sets; "": none
	words  map[string]string // the config's value for each of its own that can be had; not changed if there is no config
	others string            // why all others can't
}

var attributes = map[string]attribute{
	image.CleanupPolicy: {image.CleanupPolicy, map[string]string{"DELETE": image.DeletePolicy, "COMPACTION": image.CompactPolicy}, "only DELETE and COMPACTION are possible"},
	image.MessageType: {image.MessageType, map[string]string{
		image.NormalMessages: image.NormalMessages, image.FIFOMessages: image.FIFOMessages, image.DelayMessages: image.DelayMessages,
		image.TransactionMessages: image.TransactionMessages, image.MixedMessages: image.MixedMessages, image.UnspecifiedMessages: image.UnspecifiedMessages,
		image.PriorityMessages: image.PriorityMessages,
	}, "NORMAL, FIFO, DELAY, TRANSACTION, PRIORITY, MIXED and UNSPECIFIED are possible; " + noLiteTopics},
	"queue.type":            {"", map[string]string{"SimpleCQ": ""}, "a topic's queues have one index, which describes batches, too; only SimpleCQ is possible"},
	"reserve.time":          {"", map[string]string{"-1": ""}, "tiered storage is not served; " + image.RetentionMs + " says how long messages are kept, and only -1 is possible"},
	"lite.topic.expiration": {"", map[string]string{"-1": ""}, "lite topics are not served; only -1 is possible"},
}

// attributeChanges translates changes of attributes ("+name": value, "-name") to changes of an existing topic's configs and to a new topic's
// configs.
func attributeChanges(changes map[string]string) (ops []controller.ConfigOp, configs []controller.Config, err error) {
	for change, value := range changes {
		if len(change) < 2 || change[0] != '+' && change[0] != '-' {
			return nil, nil, refuse(remoting.InvalidParameter, "attribute %q: a change begins with + or -", clip(change))
		}
		name, value := change[1:], strings.TrimSpace(value)
		known, special := attributes[name]
		word, possible := known.words[value]
		switch {
		case special && known.config == "" && change[0] == '-':
			continue // it is not set
		case change[0] == '-':
			ops = append(ops, controller.ConfigOp{Name: name, Op: controller.OpDelete})
			continue
		case !special, known.config != "" && value == strings.ToLower(value): // the config's own words
		case !possible:
			return nil, nil, refuse(remoting.InvalidParameter, "attribute %s=%s: %s", name, clip(value), known.others)
		case known.config == "":
			continue // it is so in any case
		default:
			value = word
		}
		ops = append(ops, controller.ConfigOp{Name: name, Op: controller.OpSet, Value: &value})
		configs = append(configs, controller.Config{Name: name, Value: &value})
	}
	return ops, configs, nil
}

// shownAttributes are what RocketMQ's tools are told of a topic: the kind of its messages, which they ask for, and whether it is compacted.
func shownAttributes(t *image.Topic) map[string]string {
	settings := t.Settings(image.DefaultSettings())
	shown := map[string]string{image.MessageType: settings.MessageType}
	if settings.Compact {
		shown[image.CleanupPolicy] = "COMPACTION"
	}
	return shown
}
