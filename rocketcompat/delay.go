package rocketcompat

import (
	"errors"
	"slices"
	"strconv"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Properties of a delayed message that the server sets (class MessageConst).
const (
	propertyRealTopic    = "REAL_TOPIC"
	propertyRealQueue    = "REAL_QID"
	propertyTimerOut     = "TIMER_OUT_MS"
	propertyTimerEnqueue = "TIMER_ENQUEUE_MS"
	propertyTimerDequeue = "TIMER_DEQUEUE_MS"
)

// timerInternals are timer properties that clients cannot set.
var timerInternals = map[string]bool{
	propertyTimerOut: true, propertyTimerEnqueue: true, propertyTimerDequeue: true, "TIMER_ROLL_TIMES": true,
	"TIMER_DELAY_LEVEL": true,
}

// schedule returns a message's delivery time, or 0 for immediate delivery, and rewrites its properties as Apache
// RocketMQ does (classes HookUtils, ScheduleMessageService, TimerMessageStore). A delay level takes precedence and
// replaces the timer properties. Otherwise they are kept, and TIMER_OUT_MS holds the delivery time. In both cases
// REAL_TOPIC and REAL_QID hold the destination. Relative delays are measured by the shard's clock, not the client's.
func (f *Front) schedule(
	m *message.Message, topic string, queueID int32, shard *rocketcore.Store,
) (due int64, err error) {
	if v, ok := m.Property("TIMER_DEL_UNIQKEY"); ok {
		return 0, reject(remoting.MessageIllegal,
			"TIMER_DEL_UNIQKEY=%s is not supported: recall a delayed message by its handle (RECALL_MESSAGE)", clip(v))
	}
	m.Properties = without(m.Properties, func(name string) bool { return timerInternals[name] })
	if !slices.ContainsFunc(m.Properties, func(p message.Property) bool { return message.Delays(p.Name) }) {
		return 0, nil // avoids reading the shard's clock, whose lock all connections share
	}
	levels, now := f.options().DelayLevels, shard.Now()
	due, level, err := levels.Due(m.Property, now)
	var bad *message.DelayValueError
	switch {
	case errors.As(err, &bad):
		return 0, reject(remoting.MessageIllegal, "%v", err)
	case due == 0:
		return 0, nil
	case level == 0:
		m.Properties = append(m.Properties, message.Property{Name: propertyTimerOut, Value: strconv.FormatInt(due, 10)},
			message.Property{Name: propertyTimerEnqueue, Value: strconv.FormatInt(now, 10)})
	default:
		m.Properties = without(m.Properties, message.Delays)
		m.Properties = append(m.Properties,
			message.Property{Name: message.PropertyDelay, Value: strconv.Itoa(min(level, len(levels)))})
	}
	m.Properties = append(m.Properties, message.Property{Name: propertyRealTopic, Value: topic},
		message.Property{Name: propertyRealQueue, Value: strconv.Itoa(int(queueID))})
	return due, nil
}

func without(properties []message.Property, drop func(name string) bool) []message.Property {
	kept := properties[:0]
	for _, p := range properties {
		if !drop(p.Name) {
			kept = append(kept, p)
		}
	}
	return kept
}

// showDequeued adds the delivery time to a timer message. That time is not stored with the message.
func showDequeued(m *message.Message, found *rocketcore.Found) {
	if found.Due == 0 {
		return
	}
	if _, timed := m.Property(propertyTimerOut); !timed {
		return
	}
	if _, noted := m.Property(propertyTimerDequeue); !noted { // a retry keeps the value from the first delivery
		setProperty(m, propertyTimerDequeue, strconv.FormatInt(found.Time, 10))
	}
}
