package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// RunningInfo is the state that a RocketMQ consumer reports about itself (class ConsumerRunningInfo).
type RunningInfo struct {
	Properties map[string]string `json:"properties"`
	Topics     []ConsumeStatus   `json:"topics"`
	Queues     []ProcessQueue    `json:"queues"`
}

// ConsumeStatus holds a consumer's recent rates, per second, and mean latencies in a topic.
type ConsumeStatus struct {
	Topic       string  `json:"topic"`
	PullRate    float64 `json:"pullRate"`
	PullMs      float64 `json:"pullMs"`
	ConsumeRate float64 `json:"consumeRate"`
	ConsumeMs   float64 `json:"consumeMs"`
	FailureRate float64 `json:"failureRate"`
}

// ProcessQueue is a consumer's state in a queue that is assigned to it.
type ProcessQueue struct {
	Topic       string `json:"topic"`
	Broker      string `json:"broker"`
	QueueID     int32  `json:"queueId"`
	Offset      int64  `json:"offset"`   // that the consumer will commit
	Buffered    int64  `json:"buffered"` // messages pulled and not yet consumed
	Locked      bool   `json:"locked"`
	LastPull    int64  `json:"lastPull"`    // ms
	LastConsume int64  `json:"lastConsume"` // ms
}

// ConsumerRunningInfo requests the state of a RocketMQ consumer through the node.
func ConsumerRunningInfo(ctx context.Context, c *client.Client, group, clientID string) (RunningInfo, error) {
	response, err := c.Call(ctx, remoting.NewRequest(remoting.GetConsumerRunningInfo).Field("consumerGroup", group).
		Field("clientId", clientID).BoolField("jstackEnable", false))
	if err != nil {
		return RunningInfo{}, err
	}
	info, err := decodeRunningInfo(response.Body)
	if err != nil {
		err = fmt.Errorf("decoding the running info of client %q: %w", clientID, err)
	}
	return info, err
}

func decodeRunningInfo(body []byte) (RunningInfo, error) {
	var reported struct {
		Properties  map[string]json.RawMessage
		StatusTable map[string]struct{ PullRT, PullTPS, ConsumeRT, ConsumeOKTPS, ConsumeFailedTPS float64 }
		MQTable     map[string]struct {
			CommitOffset, CachedMsgCount, LastPullTimestamp, LastConsumeTimestamp remoting.Number
			Locked                                                                remoting.Bool
		}
	}
	info := RunningInfo{map[string]string{}, []ConsumeStatus{}, []ProcessQueue{}}
	if err := remoting.DecodeBody(body, &reported); err != nil {
		return info, err
	}
	for name, raw := range reported.Properties {
		var value string
		if json.Unmarshal(raw, &value) != nil {
			value = string(raw)
		}
		info.Properties[name] = value
	}
	for _, topic := range slices.Sorted(maps.Keys(reported.StatusTable)) {
		s := reported.StatusTable[topic]
		info.Topics = append(info.Topics,
			ConsumeStatus{topic, s.PullTPS, s.PullRT, s.ConsumeOKTPS, s.ConsumeRT, s.ConsumeFailedTPS})
	}
	for key, p := range reported.MQTable {
		var q remoting.MessageQueue
		if json.Unmarshal([]byte(key), &q) != nil || q.Topic == "" {
			continue // fastjson 1 may write a reference to another object
		}
		info.Queues = append(info.Queues, ProcessQueue{
			q.Topic, q.Broker, q.QueueID, int64(p.CommitOffset), int64(p.CachedMsgCount), bool(p.Locked),
			int64(p.LastPullTimestamp), int64(p.LastConsumeTimestamp),
		})
	}
	slices.SortFunc(info.Queues, func(a, b ProcessQueue) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.QueueID, b.QueueID))
	})
	return info, nil
}
