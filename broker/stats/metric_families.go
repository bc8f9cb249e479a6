package stats

import "github.com/duolog/duolog/internal/metrics"

func gauge(name, help string, labels ...string) *metrics.Family {
	return &metrics.Family{Name: name, Help: help, Labels: labels}
}

func counter(name, help string, labels ...string) *metrics.Family {
	return &metrics.Family{Name: name, Help: help, Labels: labels, Counts: true}
}

// duolog's own metrics.
var (
	topicRecords = counter("duolog_topic_records_total", "Total records written to a topic.", "topic")
	topicBytes   = counter("duolog_topic_bytes_total", "Total bytes written to a topic, as stored.", "topic")
	topicSize    = gauge("duolog_topic_size_bytes", "Current size of a topic's records in bytes.", "topic")
	topicDirty   = gauge("duolog_topic_dirty_bytes", "Bytes of a compacted topic that are not compacted yet.",
		"topic")
	topicDirtiest = gauge("duolog_topic_dirty_ratio",
		"Uncompacted fraction of the bytes in a topic's dirtiest partition.", "topic")
	topicRead = counter("duolog_topic_read_records_total",
		"Records of a topic delivered to consumers since the node started.", "topic")
	topicReadBytes = counter("duolog_topic_read_bytes_total",
		"Bytes of a topic delivered to consumers since the node started.", "topic")
	groupMembers = gauge("duolog_group_members", "Members of a consumer group, of both protocols.", "group")
	groupLag     = gauge("duolog_group_lag_records", "Records of a topic that a group has not consumed yet.", "group",
		"topic")
	groupLagTime = gauge("duolog_group_lag_seconds",
		"Age of the oldest record that a group has not consumed; 0 without lag.", "group", "topic")
	groupSkipped = gauge("duolog_group_skipped_records",
		"Records after a group's committed offsets that were deleted before the group consumed them.", "group", "topic")
	omittedRows = gauge("duolog_metrics_left_out",
		"Topics, queues and groups omitted from the metrics because of metrics.max.topics.", "what")
)

// Metrics of kafka_exporter, for dashboards built on it.
var (
	brokers       = gauge("kafka_brokers", "Number of brokers in the cluster.")
	partitions    = gauge("kafka_topic_partitions", "Partitions of a topic.", "topic")
	currentOffset = gauge("kafka_topic_partition_current_offset", "Log end offset of a partition.", "topic",
		"partition")
	oldestOffset = gauge("kafka_topic_partition_oldest_offset", "Log start offset of a partition.", "topic",
		"partition")
	partitionLeader   = gauge("kafka_topic_partition_leader", "Node id of a partition's leader.", "topic", "partition")
	partitionReplicas = gauge("kafka_topic_partition_replicas", "Replicas of a partition.", "topic", "partition")
	partitionInSync   = gauge("kafka_topic_partition_in_sync_replica", "In-sync replicas of a partition.", "topic",
		"partition")
	partitionUnder = gauge("kafka_topic_partition_under_replicated_partition",
		"1 if a partition is under-replicated.", "topic", "partition")
	kafkaGroupMembers = gauge("kafka_consumergroup_members", "Members of a consumer group.", "consumergroup")
	kafkaCommitted    = gauge("kafka_consumergroup_current_offset", "A group's committed offset.", "consumergroup",
		"topic", "partition")
	kafkaCommittedSum = gauge("kafka_consumergroup_current_offset_sum",
		"The sum of a group's committed offsets in a topic.", "consumergroup", "topic")
	kafkaLag = gauge("kafka_consumergroup_lag", "Consumer lag of a group in a partition, in records.",
		"consumergroup", "topic", "partition")
	kafkaLagSum = gauge("kafka_consumergroup_lag_sum", "Consumer lag of a group in a topic, in records.",
		"consumergroup", "topic")
)

// Kafka's JMX metrics, named as by the JMX exporter configuration that Strimzi and others use.
var (
	kafkaMessagesIn = counter("kafka_server_brokertopicmetrics_messagesin_total", "Records written to a topic.",
		"topic")
	kafkaBytesIn  = counter("kafka_server_brokertopicmetrics_bytesin_total", "Bytes written to a topic.", "topic")
	kafkaBytesOut = counter("kafka_server_brokertopicmetrics_bytesout_total",
		"Bytes of a topic delivered to consumers.", "topic")
	logSize         = gauge("kafka_log_log_size", "Size of a partition's records in bytes.", "topic", "partition")
	dirtiestPercent = gauge("kafka_log_logcleanermanager_max_dirty_percent",
		"Uncompacted percentage of the dirtiest compacted partition.")
	cleanerIdleTime = gauge("kafka_log_logcleanermanager_time_since_last_run_ms",
		"Time since the node last checked for partitions to compact.")
	uncleanable = gauge("kafka_log_logcleanermanager_uncleanable_partitions_count",
		"Partitions whose last compaction failed.")
	heldPartitions  = gauge("kafka_server_replicamanager_partitioncount", "Partitions with a replica on this node.")
	ledPartitions   = gauge("kafka_server_replicamanager_leadercount", "Partitions that this node leads.")
	underReplicated = gauge("kafka_server_replicamanager_underreplicatedpartitions",
		"Under-replicated partitions that this node leads.")
	underMinInSync = gauge("kafka_server_replicamanager_underminisrpartitioncount",
		"Partitions with a replica on this node that reject writes because too few replicas are reachable.")
	controllers = gauge("kafka_controller_kafkacontroller_activecontrollercount",
		"1 if this node leads the metadata quorum.")
	offlinePartitions = gauge("kafka_controller_kafkacontroller_offlinepartitionscount",
		"Partitions that reject writes because too few replicas are reachable.")
	globalTopics     = gauge("kafka_controller_kafkacontroller_globaltopiccount", "Topics of the cluster.")
	globalPartitions = gauge("kafka_controller_kafkacontroller_globalpartitioncount", "Partitions of the cluster.")
)

// RocketMQ 5's metrics, named as by its Prometheus exporter, with unit suffixes.
var (
	rocketMessagesIn  = counter("rocketmq_messages_in_total", "Messages written to a topic.", rocketLabels("topic")...)
	rocketBytesIn     = counter("rocketmq_throughput_in_total", "Bytes written to a topic.", rocketLabels("topic")...)
	rocketMessagesOut = counter("rocketmq_messages_out_total", "Messages of a topic delivered to a group.",
		rocketLabels("topic", "consumer_group")...)
	rocketBytesOut = counter("rocketmq_throughput_out_total", "Bytes of a topic delivered to a group.",
		rocketLabels("topic", "consumer_group")...)
	rocketLag = gauge("rocketmq_consumer_lag_messages",
		"Messages of a topic that a group has not consumed yet.", rocketLabels("topic", "consumer_group")...)
	rocketLagTime = gauge("rocketmq_consumer_lag_latency_milliseconds",
		"Age of the oldest message that a group has not consumed.", rocketLabels("topic", "consumer_group")...)
)

// rocketLabels returns the labels of a RocketMQ metric: the node's labels, followed by own.
func rocketLabels(own ...string) []string {
	return append([]string{"cluster", "node_type", "node_id"}, own...)
}
