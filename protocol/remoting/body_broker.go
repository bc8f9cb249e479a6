package remoting

import (
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
)

// StatsItem is the traffic of one time window (class BrokerStatsItem).
type StatsItem struct {
	PerMessage float64 `json:"avgpt"`
	Sum        int64   `json:"sum"`
	PerSecond  float64 `json:"tps"`
}

// BrokerStats is the traffic of the last minute, hour and day (class BrokerStatsData, request code 315).
type BrokerStats struct {
	Day    StatsItem `json:"statsDay"`
	Hour   StatsItem `json:"statsHour"`
	Minute StatsItem `json:"statsMinute"`
}

// ConsumeTable holds a group's offsets and consume rate for a topic (class ConsumeStats).
type ConsumeTable struct {
	Offsets   map[MessageQueue]ConsumeOffset
	PerSecond float64
}

// BrokerConsumeStats holds the offsets of all groups on a broker (class ConsumeStatsList, request code 317).
type BrokerConsumeStats struct {
	Address string
	Groups  map[string][]ConsumeTable
	Lag     int64
}

// AppendBrokerConsumeStats appends s as JSON with queue objects as map keys.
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

// QueueEntry is the queue index entry of a message (class ConsumeQueueData).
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

// DelayOffsets holds the delivery progress of each delay level (class DelayOffsetSerializeWrapper, request code 45).
type DelayOffsets struct {
	Version DataVersion     `json:"dataVersion"`
	Offsets map[int32]int64 `json:"offsetTable"`
}

// TimerMetric is a count of pending scheduled messages (class TimerMetrics.Metric).
type TimerMetric struct {
	Count int64 `json:"count"`
	Time  int64 `json:"timeStamp"`
}

// TimerMetrics counts the scheduled messages of each topic (class TimerMetricsSerializeWrapper, request code 61).
type TimerMetrics struct {
	Version DataVersion            `json:"dataVersion"`
	Topics  map[string]TimerMetric `json:"timingCount"`
}

// AppendTimerCheckPoint appends the time up to which timers have been delivered (class TimerCheckpoint, request code
// 60). The positions in Apache RocketMQ's timer log, and the version, are zero.
func AppendTimerCheckPoint(dst []byte, deliveredMs int64) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(deliveredMs)), make([]byte, 6*8)...)
}

// ReplicaInfo is the replication progress of a broker's followers (class HARuntimeInfo, request code 907).
type ReplicaInfo struct {
	Master    bool       `json:"master"`
	Last      int64      `json:"masterCommitLogMaxOffset"`
	InSync    int        `json:"inSyncSlaveNums"`
	Followers []Follower `json:"haConnectionInfo"`
}

// Follower is the replication progress of one follower (class HAConnectionRuntimeInfo).
type Follower struct {
	Address      string `json:"addr"`
	Acknowledged int64  `json:"slaveAckOffset"`
	Behind       int64  `json:"diff"`
	InSync       bool   `json:"inSync"`
	PerSecond    int64  `json:"transferredByteInSecond"`
	From         int64  `json:"transferFromWhere"`
}

// KafkaAddress is the key in the GET_BROKER_CONFIG response that holds the node's Kafka address. It is a duolog
// extension.
const KafkaAddress = "kafkaAddress"

// PartitionField is an extra field of the SEARCH_OFFSET_BY_TIMESTAMP response: the queue's Kafka partition number.
// In a request that names a queue, it makes the request fail if the queue id denotes another partition.
const PartitionField = "partition"

// OffsetIDField is an extra field of the VIEW_MESSAGE_BY_ID request: the whole offset message id, so that any node can
// serve it. The response then names the broker in the field bname.
const OffsetIDField = "offsetMsgId"

// PartitionsField, if true in a GET_ROUTEINFO_BY_TOPIC request, adds a field of the same name to the response: the
// Kafka partition numbers of each broker's queues, in queue order, as JSON.
const PartitionsField = "partitions"

// NodesField accompanies PartitionsField in a response. It lists addresses of the cluster's nodes, separated by commas,
// at which a tool can look up the route after its bootstrap node has failed.
const NodesField = "nodes"

// AutoCreateField, if true in a GET_ROUTEINFO_BY_TOPIC request, auto-creates a missing topic with num.partitions
// partitions. It is a duolog extension.
const AutoCreateField = "autoCreate"

// ColdReads holds the cold read limits and each group's usage (class ColdDataCgCtrService, request code 2003).
type ColdReads struct {
	Groups         map[string]ColdRead `json:"runtimeTable"`
	Thresholds     map[string]int64    `json:"configTable"`
	GroupThreshold int64               `json:"cgColdReadThreshold"`
	Threshold      int64               `json:"globalColdReadThreshold"`
	Bytes          int64               `json:"globalAcc"`
}

// ColdRead is one group's cold read usage in the current period. Times are in ms.
type ColdRead struct {
	Bytes int64 `json:"coldAcc"`
	First int64 `json:"createTimeMills"`
	Last  int64 `json:"lastColdReadTimeMills"`
}
