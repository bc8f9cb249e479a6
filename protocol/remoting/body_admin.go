package remoting

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
)

// MessageQueue identifies a queue (class MessageQueue). The fields are in the order in which Java serializes them.
type MessageQueue struct {
	Broker  string `json:"brokerName"`
	QueueID int32  `json:"queueId"`
	Topic   string `json:"topic"`
}

// Compare orders queues as RocketMQ does (class MessageQueue).
func (q MessageQueue) Compare(other MessageQueue) int {
	return cmp.Or(cmp.Compare(q.Topic, other.Topic), cmp.Compare(q.Broker, other.Broker),
		cmp.Compare(q.QueueID, other.QueueID))
}

// appendQueueMap appends a sorted map whose keys are queues, encoded as objects. This is not valid JSON, but fastjson
// writes maps keyed by queue this way, and it is the only form that every client parses.
func appendQueueMap[V any](dst []byte, m map[MessageQueue]V) []byte {
	dst = append(dst, '{')
	for i, q := range slices.SortedFunc(maps.Keys(m), MessageQueue.Compare) {
		dst = append(append(comma(dst, i), EncodeBody(q)...), ':')
		dst = append(dst, EncodeBody(m[q])...)
	}
	return append(dst, '}')
}

// comma appends a comma unless the element that follows is the first.
func comma(dst []byte, i int) []byte {
	if i == 0 {
		return dst
	}
	return append(dst, ',')
}

// TopicOffset is the offset range of one queue (class TopicOffset).
type TopicOffset struct {
	LastUpdate int64 `json:"lastUpdateTimestamp"`
	Max        int64 `json:"maxOffset"`
	Min        int64 `json:"minOffset"`
}

// AppendTopicStats appends the offset ranges of a topic's queues and its produce rate in messages per second (class
// TopicStatsTable, request code 202).
func AppendTopicStats(dst []byte, table map[MessageQueue]TopicOffset, perSecond float64) []byte {
	dst = appendQueueMap(append(dst, `{"offsetTable":`...), table)
	return append(appendDouble(append(dst, `,"topicPutTps":`...), perSecond), '}')
}

// appendDouble appends a number with one or two decimals, in the format of a Java double.
func appendDouble(dst []byte, v float64) []byte {
	hundredths := int64(math.Round(v * 100))
	dst = append(strconv.AppendInt(dst, hundredths/100, 10), '.', byte('0'+hundredths/10%10))
	if last := hundredths % 10; last != 0 {
		dst = append(dst, byte('0'+last))
	}
	return dst
}

// ConsumeOffset is a group's progress in one queue (class OffsetWrapper).
type ConsumeOffset struct {
	Broker   int64 `json:"brokerOffset"`
	Consumer int64 `json:"consumerOffset"`
	LastTime int64 `json:"lastTimestamp"`
	Pull     int64 `json:"pullOffset"`
}

// AppendConsumeStats appends a group's offsets and its consume rate in messages per second (class ConsumeStats, request
// code 208).
func AppendConsumeStats(dst []byte, table map[MessageQueue]ConsumeOffset, perSecond float64) []byte {
	dst = appendDouble(append(dst, `{"consumeTps":`...), perSecond)
	return append(appendQueueMap(append(dst, `,"offsetTable":`...), table), '}')
}

// TopicConfig is the configuration of a topic on a broker (class TopicConfig). Attributes must not be nil: RocketMQ
// Dashboard fails if the map is missing.
type TopicConfig struct {
	Attributes  map[string]string `json:"attributes"`
	Order       bool              `json:"order"`
	Perm        int               `json:"perm"`
	ReadQueues  int               `json:"readQueueNums"`
	Filter      string            `json:"topicFilterType"`
	Name        string            `json:"topicName"`
	SysFlag     int32             `json:"topicSysFlag"`
	WriteQueues int               `json:"writeQueueNums"`
}

// DataVersion is the version of a table, used to detect changes (class DataVersion). The counter must stay below 2^31.
type DataVersion struct {
	Counter      int64 `json:"counter"`
	StateVersion int64 `json:"stateVersion"`
	Timestamp    int64 `json:"timestamp"`
}

// EffectiveConfigsField, in a request for the TopicConfigTable, makes duolog add each topic's effective retention.ms,
// retention.bytes and max.message.bytes to its attributes. Mirrors set it, and Apache RocketMQ ignores it.
const EffectiveConfigsField = "effectiveConfigs"

// TopicConfigTable lists all topics of a broker (class TopicConfigSerializeWrapper, request code 21).
type TopicConfigTable struct {
	Version DataVersion            `json:"dataVersion"`
	Topics  map[string]TopicConfig `json:"topicConfigTable"`
}

// Connection is one client of a group (class Connection).
type Connection struct {
	Address  string `json:"clientAddr"`
	ClientID string `json:"clientId"`
	Language string `json:"language"`
	Version  int32  `json:"version"`
}

// ConsumerConnection lists the clients and subscriptions of a consumer group (class ConsumerConnection, request code
// 203).
type ConsumerConnection struct {
	Connections   []Connection                `json:"connectionSet"`
	From          ConsumeFrom                 `json:"consumeFromWhere"`
	Type          ConsumeType                 `json:"consumeType"`
	Model         MessageModel                `json:"messageModel"`
	Subscriptions map[string]SubscriptionInfo `json:"subscriptionTable"`
}

// SubscriptionInfo is a subscription in the form that admin tools read (class SubscriptionData).
type SubscriptionInfo struct {
	ClassFilterMode bool     `json:"classFilterMode"`
	Codes           []int32  `json:"codeSet"`
	ExpressionType  string   `json:"expressionType"`
	Expression      string   `json:"subString"`
	Version         int64    `json:"subVersion"`
	Tags            []string `json:"tagsSet"`
	Topic           string   `json:"topic"`
}

// ProducerConnection lists the clients of a producer group (class ProducerConnection, request code 204).
type ProducerConnection struct {
	Connections []Connection `json:"connectionSet"`
}

// KVTable is a list of settings (class KVTable).
type KVTable struct {
	Table map[string]string `json:"table"`
}

// TopicConfigList creates or updates several topics (class CreateTopicListRequestBody, request code 18).
type TopicConfigList struct {
	Topics []TopicConfig `json:"topicConfigList"`
}

// BrokerMemberGroup is one broker and its addresses (class BrokerMemberGroup, request code 901).
type BrokerMemberGroup struct {
	Members struct {
		Addresses map[int64]string `json:"brokerAddrs"`
		Name      string           `json:"brokerName"`
		Cluster   string           `json:"cluster"`
	} `json:"brokerMemberGroup"`
}

// GroupList is a list of group names (class GroupList, request code 300).
type GroupList struct {
	Groups []string `json:"groupList"`
}

// EncodeBody writes one of the plain bodies of this package as compact JSON.
func EncodeBody(body any) []byte {
	b, err := json.Marshal(body)
	if err != nil { // the types of this package always marshal
		panic("remoting: " + err.Error())
	}
	return b
}
