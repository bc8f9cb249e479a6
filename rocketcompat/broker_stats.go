package rocketcompat

import (
	"strings"

	"github.com/duolog/duolog/protocol/remoting"
)

// brokerStats serves VIEW_BROKER_STATS_DATA: the traffic of the last minute, hour and day (class BrokerStatsManager).
// It is derived from queue end offsets and committed offsets, so it includes Kafka clients, and a message that a group
// reads twice counts once.
func brokerStats(r *request) *remoting.Command {
	fields := r.Reader()
	name, key := fields.String("statsName"), fields.String("statsKey")
	if err := fields.Err(); err != nil {
		return r.failure(err)
	}
	f, img := r.front, r.front.cluster.Image()
	s, err := f.shard(img, r.endpoint(), "")
	if err != nil {
		return r.failure(err)
	}
	k, bytes := flow{shard: s.ID}, false
	topic := key
	switch name {
	case "BROKER_PUT_NUMS":
		topic = ""
	case "BROKER_GET_NUMS":
		topic, k.group = "", everyGroup
	case "TOPIC_PUT_NUMS":
	case "TOPIC_PUT_SIZE":
		bytes = true
	case "GROUP_GET_NUMS":
		topic, k.group, _ = strings.Cut(key, "@")
	case "GROUP_GET_SIZE":
		topic, k.group, _ = strings.Cut(key, "@")
		k.event, bytes = groupGot, true
	case "SNDBCK_PUT_NUMS":
		topic, k.group, _ = strings.Cut(key, "@")
		k.event = groupSentBack
	default:
		return r.failure(reject(remoting.SystemError, "unsupported stats name %q; supported: TOPIC_PUT_NUMS, "+
			"TOPIC_PUT_SIZE, GROUP_GET_NUMS, GROUP_GET_SIZE, SNDBCK_PUT_NUMS, BROKER_PUT_NUMS and BROKER_GET_NUMS",
			clip(name)))
	}
	if topic != "" {
		t, err := f.topic(img, topic)
		if err != nil {
			return r.failure(reject(remoting.SystemError, "no %s stats for %q: the topic does not exist", name,
				clip(key)))
		}
		k.topic = t.ID
	}
	spans, ok := f.traffic.spans(k)
	if !ok {
		return r.failure(reject(remoting.SystemError, "no %s stats for %q: no traffic in the last day", name,
			clip(key)))
	}
	item := func(over rate) remoting.StatsItem {
		sum := over.messages
		if bytes {
			sum = over.bytes
		}
		out := remoting.StatsItem{Sum: sum}
		if over.over > 0 {
			out.PerSecond = float64(sum) / over.over.Seconds()
		}
		if over.messages > 0 {
			out.PerMessage = float64(sum) / float64(over.messages)
		}
		return out
	}
	stats := remoting.BrokerStats{Minute: item(spans[0]), Hour: item(spans[1]), Day: item(spans[2])}
	return r.body(remoting.EncodeBody(stats), nil)
}
