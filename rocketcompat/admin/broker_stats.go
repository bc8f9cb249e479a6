package admin

import (
	"cmp"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/traffic"
)

// BrokerStats serves VIEW_BROKER_STATS_DATA: the traffic of the last minute, hour and day (class BrokerStatsManager).
// It is derived from queue end offsets and committed offsets, so it includes Kafka clients, and a message that a group
// reads twice counts once.
func BrokerStats(r *handler.Request) *remoting.Command {
	fields := r.Reader()
	name := fields.String("statsName")
	key := fields.String("statsKey")
	f, img := r.Node, r.Node.Image()
	s, err := f.Router.Shard(img, r.Caller.Endpoint, "")
	if err := cmp.Or(fields.Err(), err); err != nil {
		return r.Fail(err)
	}
	k, bytes := traffic.Flow{Shard: s.ID}, false
	topic := key
	switch name {
	case "BROKER_PUT_NUMS":
		topic = ""
	case "BROKER_GET_NUMS":
		topic, k.Group = "", traffic.EveryGroup
	case "TOPIC_PUT_NUMS":
	case "TOPIC_PUT_SIZE":
		bytes = true
	case "GROUP_GET_NUMS":
		topic, k.Group, _ = strings.Cut(key, "@")
	case "GROUP_GET_SIZE":
		topic, k.Group, _ = strings.Cut(key, "@")
		k.Event, bytes = traffic.GroupGot, true
	case "SNDBCK_PUT_NUMS":
		topic, k.Group, _ = strings.Cut(key, "@")
		k.Event = traffic.GroupSentBack
	default:
		return r.Fail(fault.New(fault.Internal, "unsupported stats name %q; supported: TOPIC_PUT_NUMS, "+
			"TOPIC_PUT_SIZE, GROUP_GET_NUMS, GROUP_GET_SIZE, SNDBCK_PUT_NUMS, BROKER_PUT_NUMS and BROKER_GET_NUMS",
			fault.Clip(name)))
	}
	var needed []access.Requirement
	if topic != "" {
		needed = append(needed, access.OnTopic(image.DescribeOp, r.Resolve(topic)))
	}
	if k.Group != "" && name != "BROKER_GET_NUMS" {
		needed = append(needed, access.OnGroup(image.DescribeOp, k.Group))
	}
	if err := f.Guard.Authorize(&r.Caller, needed...); err != nil {
		return r.Fail(err)
	}
	if topic != "" {
		t, err := r.Topic(img, topic)
		if err != nil {
			return r.Fail(fault.New(fault.Internal, "no %s stats for %q: the topic does not exist", name,
				fault.Clip(key)))
		}
		k.Topic = t.ID
	}
	spans, ok := f.Traffic.Spans(k)
	if !ok {
		return r.Fail(fault.New(fault.Internal, "no %s stats for %q: no traffic in the last day", name,
			fault.Clip(key)))
	}
	item := func(over traffic.Rate) remoting.StatsItem {
		sum := over.Messages
		if bytes {
			sum = over.Bytes
		}
		out := remoting.StatsItem{Sum: sum}
		if over.Over > 0 {
			out.PerSecond = float64(sum) / over.Over.Seconds()
		}
		if over.Messages > 0 {
			out.PerMessage = float64(sum) / float64(over.Messages)
		}
		return out
	}
	stats := remoting.BrokerStats{Minute: item(spans[0]), Hour: item(spans[1]), Day: item(spans[2])}
	return r.WithBody(remoting.EncodeBody(stats), nil)
}
