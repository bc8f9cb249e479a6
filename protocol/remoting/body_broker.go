package remoting

import (
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
)

// StatsItem is what came within a time (class BrokerStatsItem).
type StatsItem struct {
	PerMessage float64 `json:"avgpt"`
	Sum        int64   `json:"sum"`
	PerSecond  float64 `json:"tps"`
}

// BrokerStats is what came lately (class BrokerStatsData, request code 315).
type BrokerStats struct {
	Day    StatsItem `json:"statsDay"`
	Hour   StatsItem `json:"statsHour"`
	Minute StatsItem `json:"statsMinute"`
}

// ConsumeTable is how far a group is in a topic, and how fast (class ConsumeStats).
type ConsumeTable struct {
	Offsets   map[MessageQueue]ConsumeOffset
	PerSecond float64
}

// BrokerConsumeStats is how far all groups are on a broker (class ConsumeStatsList, request code 317).
type BrokerConsumeStats struct {
	Address string
	Groups  map[string][]ConsumeTable
	Lag     int64
}

// AppendBrokerConsumeStats appends it as JSON with queues for names.
func AppendBrokerConsumeStats(dst []byte, s *BrokerConsumeStats) []byte {
	dst = appendJSONString(append(dst, `{"brokerAddr":`...), s.Address)
	dst = append(dst, `,"consumeStatsList":[`...)
	for i, group := range slices.Sorted(maps.Keys(s.Groups)) {
		dst = appendJSONString(append(comma(dst, i), '{'), group)
		dst = append(dst, `:[`...)
		for j, table := range s.Groups[group] {
			dst = AppendConsumeStats(comma(dst, j), table.Offsets, table.PerSecond)
		}
		dst = append(dst, `]}`...)
	}
	dst = strconv.AppendInt(append(dst, `],"totalDiff":`...), s.Lag, 10)
	return append(dst, `,"totalInflightDiff":0}`...)
}

// QueueEntry is what a queue's index says of a message (class ConsumeQueueData).
type QueueEntry struct {
	Position int64  `json:"physicOffset"`
	Bytes    int32  `json:"physicSize"`
	TagHash  int64  `json:"tagsCode"`
	Extend   string `json:"extendDataJson"`
	BitMap   string `json:"bitMap"`
	Wanted   bool   `json:"eval"`
	Message  string `json:"msg"`
}

// QueueEntries is a part of a queue's index (class QueryConsumeQueueResponseBody, request code 321).
type QueueEntries struct {
	Subscription *SubscriptionInfo `json:"subscriptionData"`
	Filter       string            `json:"filterData"`
	Entries      []QueueEntry      `json:"queueData"`
	Max          int64             `json:"maxQueueIndex"`
	Min          int64             `json:"minQueueIndex"`
}

// DelayOffsets is how far each delay level was delivered (class DelayOffsetSerializeWrapper, request code 45).
type DelayOffsets struct {
	Version DataVersion     `json:"dataVersion"`
	Offsets map[int32]int64 `json:"offsetTable"`
}

// TimerMetric is how many messages wait for their time (class TimerMetrics.Metric).
type TimerMetric struct {
	Count int64 `json:"count"`
	Time  int64 `json:"timeStamp"`
}

// TimerMetrics is what waits in each topic (class TimerMetricsSerializeWrapper, request code 61).
type TimerMetrics struct {
	Version DataVersion            `json:"dataVersion"`
	Topics  map[string]TimerMetric `json:"timingCount"`
}

// AppendTimerCheckPoint appends up to when timers were delivered (class TimerCheckpoint, request code 60). The positions in
// upstream's timer log, and its version, are zero.
func AppendTimerCheckPoint(dst []byte, deliveredMs int64) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(deliveredMs)), make([]byte, 6*8)...)
}

// ReplicaInfo is how far a broker's followers are (class HARuntimeInfo, request code 907).
type ReplicaInfo struct {
	Master    bool       `json:"master"`
	Last      int64      `json:"masterCommitLogMaxOffset"`
	InSync    int        `json:"inSyncSlaveNums"`
	Followers []Follower `json:"haConnectionInfo"`
}

// Follower is one of them (class HAConnectionRuntimeInfo).
type Follower struct {
	Address      string `json:"addr"`
	Acknowledged int64  `json:"slaveAckOffset"`
	Behind       int64  `json:"diff"`
	InSync       bool   `json:"inSync"`
	PerSecond    int64  `json:"transferredByteInSecond"`
	From         int64  `json:"transferFromWhere"`
}

// KafkaAddress is the line of GET_BROKER_CONFIG's answer that says where the node speaks Kafka's protocol. RocketMQ has none such.
const KafkaAddress = "kafkaAddress"

// PartitionField is what SEARCH_OFFSET_BY_TIMESTAMP's answer has besides: the queue's number for Kafka's clients.
const PartitionField = "partition"

// PartitionsField asks GET_ROUTEINFO_BY_TOPIC, if it is true, for the same field in the answer: for each broker the numbers that Kafka's clients have
// for its queues, in the queues' order, as JSON.
const PartitionsField = "partitions"

// ColdReads has the limits of cold reads, and what groups have used of them (class ColdDataCgCtrService, request code 2003).
type ColdReads struct {
	Groups         map[string]ColdRead `json:"runtimeTable"`
	Thresholds     map[string]int64    `json:"configTable"`
	GroupThreshold int64               `json:"cgColdReadThreshold"`
	Threshold      int64               `json:"globalColdReadThreshold"`
	Bytes          int64               `json:"globalAcc"`
}

// ColdRead is what one group has read in the current period. Times are in ms.
type ColdRead struct {
	Bytes int64 `json:"coldAcc"`
	First int64 `json:"createTimeMills"`
	Last  int64 `json:"lastColdReadTimeMills"`
}
