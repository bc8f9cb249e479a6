package rocketsource

import (
	"context"
	"slices"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/delivery"
)

// System topics that hold the messages that are not visible yet, and the group that checks half messages.
const (
	scheduleTopic = "SCHEDULE_TOPIC_XXXX"
	halfTopic     = "RMQ_SYS_TRANS_HALF_TOPIC"
	halfGroup     = "CID_RMQ_SYS_TRANS"
)

const (
	maxDelayLevels = 64
	// backlogPulls limits the pulls from one system queue for one catalog, and maxBacklog the messages whose topics
	// are remembered.
	backlogPulls = 64
	maxBacklog   = 1 << 18
)

// queueKey identifies a queue of the source.
type queueKey struct {
	topic string
	source.Queue
}

// backlog holds the destinations of consecutive messages in a system queue, which all topics of a broker share.
type backlog struct {
	first  int64
	topics []string
}

func (l *backlog) end() int64 { return l.first + int64(len(l.topics)) }

// keep forgets the messages outside a range of offsets.
func (l *backlog) keep(from, to int64) {
	if from < l.first || from > l.end() || to < l.end() {
		l.topics = nil
	} else {
		l.topics = l.topics[from-l.first:]
	}
	l.first = from
}

// extend reads further messages, up to an offset. Those that the broker withholds remain unknown.
func (l *backlog) extend(ctx context.Context, b *broker, q queueKey, to int64) error {
	reader, cursor := lane{broker: *b}, &source.Cursor{Topic: q.topic, Queue: q.Queue}
	for pulls := 0; pulls < backlogPulls && l.end() < to && len(l.topics) < maxBacklog; pulls++ {
		response, err := reader.pull(ctx, cursor, l.end(), int(min(to-l.end(), pullMessages)), 0)
		if rejected(err) {
			return nil
		}
		if err != nil || len(response.Body) == 0 {
			return err
		}
		for rest := response.Body; len(rest) > 0; {
			var m remoting.Message
			if m, rest, err = remoting.DecodeMessage(rest); err != nil || m.QueueOffset != l.end() {
				return err
			}
			topic := ""
			for name, value := range rocketfmt.Properties(m.Properties) {
				if name == delivery.RealTopic {
					topic = string([]byte(value)) // releases the other properties
				}
			}
			l.topics = append(l.topics, topic)
		}
		response.Memory.Release()
	}
	return nil
}

// countPending adds the broker's delayed and half messages to their topics. With attribute, it reads the system queues
// to find these topics. Messages whose topic is unknown are added to other.
func (s *Source) countPending(
	ctx context.Context, b *brokerState, attribute bool, topics map[string]*source.Topic, other *mirrorapi.Pending,
) error {
	var timers remoting.TimerMetrics
	var levels remoting.DelayOffsets
	if err := b.get(ctx, remoting.GetTimerMetrics, &timers); err != nil && !rejected(err) { // it may have no timers
		return err
	}
	for name, metric := range timers.Topics {
		if t := topics[name]; t != nil {
			t.Pending.Delayed += max(metric.Count, 0)
		}
	}
	if err := b.get(ctx, remoting.GetAllDelayOffset, &levels); err != nil && !rejected(err) {
		return err
	}
	count := func(topic string, queue int32, from int64, counter func(*mirrorapi.Pending) *int64) error {
		q := queueKey{topic, source.Queue{Broker: b.Name, Number: queue}}
		known, unknown, err := s.destinations(ctx, &b.broker, q, from, attribute)
		*counter(other) += unknown
		for _, name := range known {
			if t := topics[name]; t != nil {
				*counter(&t.Pending)++
			}
		}
		return err
	}
	for queue := range int32(min(b.Topics[scheduleTopic].ReadQueues, maxDelayLevels)) {
		err := count(scheduleTopic, queue, levels.Offsets[queue+1],
			func(p *mirrorapi.Pending) *int64 { return &p.Delayed })
		if err != nil {
			return err
		}
	}
	return count(halfTopic, 0, b.offsets.Offsets[halfTopic+"@"+halfGroup][0],
		func(p *mirrorapi.Pending) *int64 { return &p.Half })
}

// destinations returns the topics of a system queue's messages from an offset on, and how many more there are.
func (s *Source) destinations(
	ctx context.Context, b *broker, q queueKey, from int64, attribute bool,
) (topics []string, unknown int64, _ error) {
	end, err := b.offset(ctx, remoting.GetMaxOffset, q.topic, q.Number)
	switch {
	case rejected(err):
		return nil, 0, nil
	case err != nil || end <= from || !attribute:
		return nil, max(end-from, 0), err
	}
	s.cache.Lock()
	defer s.cache.Unlock()
	l := s.backlogs[q]
	l.keep(from, end)
	err = l.extend(ctx, b, q, end)
	s.backlogs[q] = l
	return slices.Clone(l.topics), max(end-l.end(), 0), err
}
