package produce

import (
	"errors"
	"slices"
	"strconv"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
)

// timerInternals are timer properties that clients cannot set.
var timerInternals = map[string]bool{
	delivery.TimerOut: true, delivery.TimerEnqueue: true, delivery.TimerDequeue: true, "TIMER_ROLL_TIMES": true,
	"TIMER_DELAY_LEVEL": true,
}

// schedule returns a message's delivery time, or 0 for immediate delivery, and rewrites its properties as Apache
// RocketMQ does (classes HookUtils, ScheduleMessageService, TimerMessageStore). A delay level takes precedence and
// replaces the timer properties. Otherwise they are kept, and TIMER_OUT_MS holds the delivery time. In both cases
// REAL_TOPIC and REAL_QID hold the destination. Relative delays are measured by the shard's clock, not the client's.
func (p *Service) schedule(
	m *message.Message, topic string, queueID int32, shard *rocketcore.Store,
) (due int64, err error) {
	if v, ok := m.Property("TIMER_DEL_UNIQKEY"); ok {
		return 0, fault.New(fault.InvalidMessage,
			"TIMER_DEL_UNIQKEY=%s is not supported: recall a delayed message by its handle (RECALL_MESSAGE)",
			fault.Clip(v))
	}
	m.Properties = delivery.Without(m.Properties, func(name string) bool { return timerInternals[name] })
	if !slices.ContainsFunc(m.Properties, func(p message.Property) bool { return message.Delays(p.Name) }) {
		return 0, nil // avoids reading the shard's clock, whose lock all connections share
	}
	levels := p.env.Options().DelayLevels
	now := shard.Now()
	due, level, err := levels.Due(m.Property, now)
	var bad *message.DelayValueError
	switch {
	case errors.As(err, &bad):
		return 0, fault.New(fault.InvalidMessage, "%v", err)
	case due == 0:
		return 0, nil
	case level == 0:
		m.Properties = append(m.Properties,
			message.Property{Name: delivery.TimerOut, Value: strconv.FormatInt(due, 10)},
			message.Property{Name: delivery.TimerEnqueue, Value: strconv.FormatInt(now, 10)})
	default:
		m.Properties = delivery.Without(m.Properties, message.Delays)
		m.Properties = append(m.Properties,
			message.Property{Name: message.PropertyDelay, Value: strconv.Itoa(min(level, len(levels)))})
	}
	m.Properties = append(m.Properties, message.Property{Name: delivery.RealTopic, Value: topic},
		message.Property{Name: delivery.RealQueue, Value: strconv.Itoa(int(queueID))})
	return due, nil
}
