package env

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
)

// Options are the settings and limits of the service layer.
type Options struct {
	// MoveBytesPerSecond limits the rate at which partitions are copied into each shard.
	MoveBytesPerSecond int64
	// ClusterName is the cluster's name for RocketMQ clients.
	ClusterName string
	// NoClusterAlias keeps ApacheDefaultCluster from being a second name of DefaultClusterName.
	NoClusterAlias bool
	// Region is the value of MSG_REGION in send responses and delivered messages.
	Region string
	// TraceOn is the value of TRACE_ON, which tells clients with message tracing enabled whether to trace.
	TraceOn bool
	// TraceTopic creates the topic for client message traces when a client requests its route (traceTopicEnable).
	TraceTopic bool
	// AutoCreate creates a topic with its first message (autoCreateTopicEnable).
	AutoCreate bool
	// NoAutoCreateGroups serves only consumer groups that were created explicitly or already exist
	// (autoCreateSubscriptionGroup=false).
	NoAutoCreateGroups bool
	// NoOrderRoutes leaves ORDER_TOPIC_CONFIG out of routes (orderMessageEnable=false).
	NoOrderRoutes bool
	// ColdReads limit pulls of old messages.
	ColdReads ColdReadOptions
	// DefaultQueues is the number of queues per broker in the route of TBW102. A new topic gets this many or the number
	// that the client requests, whichever is less (defaultTopicQueueNums).
	DefaultQueues int32
	// DefaultPartitions is the partition count of a topic that duolog's tools create by writing to it (num.partitions).
	DefaultPartitions int32
	// Topics holds the default topic settings. MaxMessageBytes limits the body of a message or batch as sent
	// (maxMessageSize).
	Topics image.Settings
	// MaxExpandedBytes limits the decompressed size of a body that the client compressed. A message must fit into one
	// frame.
	MaxExpandedBytes int
	// MaxBatch bounds the messages of one batch.
	MaxBatch int
	// PullMessages and PullBytes limit a pull response, regardless of the client's limits
	// (maxTransferCountOnMessageInMemory). At least one message is always returned.
	PullMessages int
	PullBytes    int
	// QueryMessages bounds the messages that a query by key returns (maxMsgsNumBatch).
	QueryMessages int
	// MaxPopped limits a group's popped but unacknowledged messages per queue.
	MaxPopped int
	// MaxSuspend bounds how long a pull is held.
	MaxSuspend time.Duration
	// YoungQueueBytes is the maximum size of a young queue. A new group starts at offset 0 of a young queue that still
	// has that offset, regardless of the client's setting. Apache RocketMQ checks instead whether offset 0 is still in
	// memory.
	YoungQueueBytes int64
	// DelayLevels are the delays of levels 1, 2, … (messageDelayLevel).
	DelayLevels message.DelayLevels
	// ClientExpiry is the heartbeat timeout (channelExpiredTimeout).
	ClientExpiry time.Duration
	// FailureMemory is how long the record of a failed message is retained after its group has consumed past it. During
	// that time, duplicate reports of the failure are ignored.
	FailureMemory time.Duration
	// LockExpiry is how long an orderly consumer's queue lock lasts without renewal (rebalanceLockMaxLiveTime). Clients
	// renew every 20 s and keep consuming for 30 s without a response, so with a lower value two clients can consume
	// one queue at once.
	LockExpiry time.Duration
	// MaxLocks bounds the queue locks that are held in one shard.
	MaxLocks int
	// TransactionTimeout is the age of a half message at its first transaction check (transactionTimeOut). A message
	// can override it (CHECK_IMMUNITY_TIME_IN_SECONDS).
	TransactionTimeout time.Duration
	// TransactionInterval is the time between transaction checks (transactionCheckInterval).
	TransactionInterval time.Duration
	// TransactionChecks is the number of checks after which the message is discarded (transactionCheckMax).
	TransactionChecks int
	// RejectTransactions rejects transactional messages (rejectTransactionMessage).
	RejectTransactions bool
	// MetadataWait is the timeout for metadata changes, such as creating a topic.
	MetadataWait time.Duration
	// Groups and KafkaTransactions configure the coordinators. A zero field selects its default.
	Groups            group.Options
	KafkaTransactions txn.Options

	single, batched string // see DeliveryProperties
}

// DeliveryProperties returns the encoded properties that Apache RocketMQ's broker adds when it stores a message. They
// are the same for all messages, so duolog adds them on delivery instead of storing them. Apache RocketMQ adds nothing
// to the messages of a batch (class MessageExtEncoder), so clients trace them.
func (o *Options) DeliveryProperties(batched bool) string {
	if batched {
		return o.batched
	}
	return o.single
}

// DeliveryBytes returns the maximum length of DeliveryProperties.
func (o *Options) DeliveryBytes() int { return len(o.single) }

// DefaultOptions returns the defaults, which are Apache RocketMQ's where it has an equivalent.
func DefaultOptions() Options {
	return Options{
		ClusterName:      DefaultClusterName,
		Region:           "DefaultRegion",
		TraceOn:          true,
		TraceTopic:       true,
		AutoCreate:       true,
		DefaultQueues:    8,
		Topics:           defaultTopics(),
		MaxExpandedBytes: 15 << 20,
		MaxBatch:         16 << 10,
		PullMessages:     DefaultPullMessages,
		PullBytes:        1 << 20,
		MaxPopped:        100_000,
		QueryMessages:    64,
		MaxSuspend:       60 * time.Second,
		YoungQueueBytes:  1 << 30,
		DelayLevels:      message.DefaultDelayLevels(),
		ClientExpiry:     120 * time.Second,
		FailureMemory:    2 * time.Minute,
		LockExpiry:       60 * time.Second,
		ColdReads:        ColdReadOptions{HotBytes: 1 << 30, GroupThreshold: 3 << 20, Threshold: 100 << 20},
		MaxLocks:         1_000_000,

		MoveBytesPerSecond: 64 << 20,

		TransactionTimeout: 6 * time.Second, TransactionInterval: 30 * time.Second, TransactionChecks: 15,

		MetadataWait: 2500 * time.Millisecond, // clients time out after 3 s
	}
}

// defaultTopics returns Kafka's topic defaults with Apache RocketMQ's message size limit.
func defaultTopics() image.Settings {
	s := image.DefaultSettings()
	s.MaxMessageBytes = 4 << 20
	return s
}

// Validate returns an error for the first invalid option.
func (o Options) Validate() error {
	switch {
	case o.ClusterName == "":
		return fmt.Errorf("service: ClusterName is empty")
	case o.DefaultQueues < 1:
		return fmt.Errorf("service: DefaultQueues is %d, not positive", o.DefaultQueues)
	case o.Topics.MaxMessageBytes < 1 || o.MaxExpandedBytes < 1 || o.MaxBatch < 1:
		return fmt.Errorf("service: Topics.MaxMessageBytes, MaxExpandedBytes and MaxBatch must be positive")
	case o.PullMessages < 1 || o.PullBytes < 1 || o.MaxSuspend < 0:
		return fmt.Errorf("service: PullMessages and PullBytes must be positive, MaxSuspend not negative")
	case o.MaxPopped < 1 || o.MoveBytesPerSecond < 1:
		return fmt.Errorf("service: MaxPopped and MoveBytesPerSecond must be positive")
	case o.QueryMessages < 1:
		return fmt.Errorf("service: QueryMessages must be positive")
	case o.FailureMemory <= 0:
		return fmt.Errorf("service: FailureMemory must be positive")
	case o.LockExpiry <= 0 || o.MaxLocks < 1:
		return fmt.Errorf("service: LockExpiry and MaxLocks must be positive")
	case len(o.DelayLevels) == 0 || slices.Min(o.DelayLevels) < 0:
		return fmt.Errorf("service: DelayLevels is %v; it must not be empty or contain negative delays",
			o.DelayLevels)
	case o.TransactionTimeout <= 0 || o.TransactionInterval <= 0 || o.TransactionChecks < 1:
		return fmt.Errorf(
			"service: TransactionTimeout, TransactionInterval and TransactionChecks must be positive")
	case o.ClientExpiry <= 0 || o.MetadataWait <= 0:
		return fmt.Errorf("service: ClientExpiry and MetadataWait must be positive")
	}
	return errors.Join(o.Groups.WithDefaults().Validate(), o.KafkaTransactions.WithDefaults().Validate())
}

// ColdReadOptions limit how fast consumers pull cold data from a broker.
type ColdReadOptions struct {
	Enable bool // coldDataFlowControlEnable
	// HotBytes is the size of the tail of a shard's log that is considered hot.
	HotBytes int64
	// GroupThreshold and Threshold limit the bytes per period for each group (cgColdReadThreshold) and for all groups
	// (globalColdReadThreshold).
	GroupThreshold, Threshold int64
}

// DefaultPullMessages is the clients' default batch size and Apache RocketMQ's default limit.
const DefaultPullMessages = 32

// DefaultClusterName is the cluster name if none is configured.
const DefaultClusterName = "duolog"

// ApacheDefaultCluster is Apache RocketMQ's default cluster name, which scripts and tutorials use.
const ApacheDefaultCluster = "DefaultCluster"

// ClusterNames returns the names that tools can use for the cluster, the configured name first.
func (o *Options) ClusterNames() []string {
	if o.ClusterName == DefaultClusterName && !o.NoClusterAlias {
		return []string{o.ClusterName, ApacheDefaultCluster}
	}
	return []string{o.ClusterName}
}

// SweepInterval is the period at which expired state is removed.
func (o *Options) SweepInterval() time.Duration { return o.ClientExpiry / 10 }
