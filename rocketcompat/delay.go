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

// timerInternals are properties of timers that no client may set.
var timerInternals = map[string]bool{
	propertyTimerOut: true, propertyTimerEnqueue: true, propertyTimerDequeue: true, "TIMER_ROLL_TIMES": true, "TIMER_DELAY_LEVEL": true,
}

// schedule returns when a message is to be delivered, 0 if at once, and sets its properties to what its consumers will see, as upstream does
// (classes HookUtils, ScheduleMessageService, TimerMessageStore). A delay level takes precedence and replaces the timer properties. Without
// one they stay, and TIMER_OUT_MS has the result. In both cases REAL_TOPIC and REAL_QID say where the message was sent to. Relative delays
// count from now by the shard's clock, whatever the client's clock says.
func (f *Front) schedule(m *message.Message, topic string, queueID int32, shard *rocketcore.Store) (due int64, err error) {
	if v, ok := m.Property("TIMER_DEL_UNIQKEY"); ok {
		return 0, refuse(remoting.MessageIllegal, "TIMER_DEL_UNIQKEY=%s: a delayed message is recalled by its handle (RECALL_MESSAGE)", clip(v))
	}
	m.Properties = without(m.Properties, func(name string) bool { return timerInternals[name] })
	if !slices.ContainsFunc(m.Properties, func(p message.Property) bool { return message.Delays(p.Name) }) {
		return 0, nil // without a look at the shard's clock, which has one lock for all connections
	}
	levels, now := f.options().DelayLevels, shard.Now()
	due, level, err := levels.Due(m.Property, now)
	var bad *message.DelayValueError
	switch {
	case errors.As(err, &bad):
		return 0, refuse(remoting.MessageIllegal, "%v", err)
	case due == 0:
		return 0, nil
	case level == 0:
		m.Properties = append(m.Properties, message.Property{Name: propertyTimerOut, Value: strconv.FormatInt(due, 10)},
			message.Property{Name: propertyTimerEnqueue, Value: strconv.FormatInt(now, 10)})
	default:
		m.Properties = without(m.Properties, message.Delays)
		m.Properties = append(m.Properties, message.Property{Name: message.PropertyDelay, Value: strconv.Itoa(min(level, len(levels)))})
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

// showDequeued adds to a message that had a timer when it was delivered. That is not stored with the message.
func showDequeued(m *message.Message, found *rocketcore.Found) {
	if found.Due == 0 {
		return
	}
	if _, timed := m.Property(propertyTimerOut); !timed {
		return
	}
	if _, noted := m.Property(propertyTimerDequeue); !noted { // a retry of it keeps what the first delivery said
		setProperty(m, propertyTimerDequeue, strconv.FormatInt(found.Time, 10))
	}
}
