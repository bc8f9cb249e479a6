package remoting

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// AppendQueueOffsets appends offsets by queue (class ResetOffsetBody, request codes 220 and 222), in the only encoding
// that all clients parse.
func AppendQueueOffsets(dst []byte, table map[MessageQueue]int64) []byte {
	return append(appendQueueMap(append(dst, `{"offsetTable":`...), table), '}')
}

// AppendQueueOffsetList appends offsets as a list, for clients in C++ (class ResetOffsetBodyForC).
func AppendQueueOffsetList(dst []byte, table map[MessageQueue]int64) []byte {
	type item struct {
		MessageQueue
		Offset int64 `json:"offset"`
	}
	list := []item{}
	for _, q := range slices.SortedFunc(maps.Keys(table), MessageQueue.Compare) {
		list = append(list, item{q, table[q]})
	}
	return append(dst, EncodeBody(struct {
		Table []item `json:"offsetTable"`
	}{list})...)
}

// AppendConsumerStatus appends the offsets of each client of a group (class GetConsumerStatusBody, request code 223).
func AppendConsumerStatus(dst []byte, clients map[string]map[MessageQueue]int64) []byte {
	dst = append(dst, `{"consumerTable":{`...)
	for i, id := range slices.Sorted(maps.Keys(clients)) {
		dst = append(appendJSONString(comma(dst, i), id), ':')
		dst = appendQueueMap(dst, clients[id])
	}
	return append(dst, `},"messageQueueTable":{}}`...)
}

// DecodeQueueOffsets decodes the named JSON member of a client's body, which holds offsets by queue.
func DecodeQueueOffsets(body []byte, member string) (map[MessageQueue]int64, error) {
	var members map[string]json.RawMessage
	if err := DecodeBody(body, &members); err != nil {
		return nil, err
	}
	table := map[MessageQueue]int64{}
	if len(members[member]) == 0 {
		return table, nil
	}
	var offsets map[string]Number
	if err := json.Unmarshal(members[member], &offsets); err != nil {
		return nil, wrapBody(err)
	}
	for name, offset := range offsets {
		var q MessageQueue
		if err := json.Unmarshal([]byte(name), &q); err != nil {
			return nil, fmt.Errorf("%w: queue %q: %w", ErrBody, clip(name), err)
		}
		table[q] = int64(offset)
	}
	return table, nil
}

// TimeSpan holds the first and last timestamps of a queue and a group's position between them, in ms (class
// QueueTimeSpan).
type TimeSpan struct {
	Queue    MessageQueue `json:"messageQueue"`
	Min      int64        `json:"minTimeStamp"`
	Max      int64        `json:"maxTimeStamp"`
	Consumed int64        `json:"consumeTimeStamp"`
	Delay    int64        `json:"delayTime"`
}

// TimeSpans is the time spans of a topic's queues (class QueryConsumeTimeSpanBody, request code 303).
type TimeSpans struct {
	Spans []TimeSpan `json:"consumeTimeSpanSet"`
}

// CorrectionOffsets are offsets by queue id (class QueryCorrectionOffsetBody, request code 308).
type CorrectionOffsets struct {
	Offsets map[int32]int64 `json:"correctionOffsets"`
}

// OffsetTable is the progress of all groups, by topic@group and queue id (class ConsumerOffsetSerializeWrapper, request
// code 43).
type OffsetTable struct {
	Version DataVersion                `json:"dataVersion"`
	Offsets map[string]map[int32]int64 `json:"offsetTable"`
}

// GroupSubscription is a group's subscription to a topic (class QuerySubscriptionResponseBody, request code 345).
type GroupSubscription struct {
	Group        string            `json:"group"`
	Subscription *SubscriptionInfo `json:"subscriptionData,omitempty"`
	Topic        string            `json:"topic"`
}

// ProducerInfo is one client of a producer group (class ProducerInfo).
type ProducerInfo struct {
	ClientID   string `json:"clientId"`
	Language   string `json:"language"`
	LastUpdate int64  `json:"lastUpdateTimestamp"`
	Remote     string `json:"remoteIP"`
	Version    int32  `json:"version"`
}

// ProducerTable is the clients of all producer groups (class ProducerTableInfo, request code 328).
type ProducerTable struct {
	Groups map[string][]ProducerInfo `json:"data"`
}
