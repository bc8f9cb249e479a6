package produce

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// preparation holds the producer's parameters of a transactional message. The message is stored as a prepared (half)
// message and delivered when the producer commits it.
type preparation struct {
	group    string
	immunity time.Duration // delay before the first transaction check
}

// takePrepared detects a transactional message by its TRAN_MSG property and removes the properties that take effect at
// send time. It rejects transactional messages in a batch or with a timer, which Apache RocketMQ would lose or deliver
// at the wrong time. It drops a delay level, as the Java client does. Messages to a retry topic are never
// transactional.
func (p *Service) takePrepared(s *Send) error {
	if !slices.ContainsFunc(s.Items, func(i Item) bool { return strings.Contains(i.Properties, delivery.Prepared) }) {
		return nil
	}
	prepared := false
	for i := range s.Items {
		half, own, err := p.readPreparation(s, s.Items[i].Properties)
		if err != nil {
			return err
		}
		prepared = prepared || half != nil
		s.Items[i].Properties, s.prepared = own, half
	}
	switch {
	case image.GroupTopic(s.Topic.Name):
		s.prepared = nil
	case prepared && (s.Batch || len(s.Items) > 1):
		return fault.New(fault.InvalidMessage, "a batch cannot contain transactional messages")
	case prepared && p.env.Options().RejectTransactions:
		return fault.New(fault.Forbidden, "this broker rejects transactional messages (rocketmq.transaction.reject)")
	}
	return nil
}

// readPreparation reads the properties of one message and returns those that are to be stored. The preparation is nil
// if the message is not transactional.
func (p *Service) readPreparation(s *Send, encoded string) (*preparation, string, error) {
	prepared := false
	committed := false
	delayed := ""
	half := &preparation{group: s.ProducerGroup, immunity: p.env.Options().TransactionTimeout}
	var kept []byte
	for name, value := range rocketfmt.Properties(encoded) {
		switch name {
		case delivery.Prepared:
			prepared = strings.EqualFold(value, "true")
			continue
		case delivery.ProducerGroup:
			half.group = value
		case delivery.Immunity:
			if n, err := strconv.ParseInt(value, 10, 32); err == nil && n >= 0 {
				half.immunity = time.Duration(n) * time.Second
			}
		case message.PropertyTimerDelayMs, message.PropertyTimerDelaySec, message.PropertyTimerDeliverMs:
			if p.env.Options().DelayLevels.Pending(name, value, p.env.Now().UnixMilli()) {
				delayed = name + "=" + fault.Clip(value)
			}
		case delivery.TransactionID:
			committed = true
		}
		kept = rocketfmt.AppendProperty(kept, name, value)
	}
	// A transactional producer sets its own group. Another group's transaction id marks a consumer's copy of a
	// committed message, which no producer would ever commit.
	if !prepared || committed && half.group != s.ProducerGroup {
		return nil, string(kept), nil
	}
	if delayed != "" {
		return nil, "", fault.New(fault.InvalidMessage,
			"a transactional message cannot be delayed (%s): it is delivered when it is committed", delayed)
	}
	// The group of a gRPC producer is its topic, whose name may be valid only in Kafka.
	if err := route.CheckGroup(half.group); err != nil && half.group != s.Topic.Name {
		return nil, "", err
	}
	return half, withoutProperty(kept, message.PropertyDelay), nil
}

func withoutProperty(encoded []byte, without string) string {
	var kept []byte
	for name, value := range rocketfmt.Properties(string(encoded)) {
		if name != without {
			kept = rocketfmt.AppendProperty(kept, name, value)
		}
	}
	return string(kept)
}

// IsDecided reports whether err means that the half message does not exist or is already decided.
func IsDecided(err error) bool {
	return errors.Is(err, rocketcore.ErrNotPrepared) || errors.Is(err, rocketcore.ErrDecided)
}
