package rocketcompat

import (
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
)

// Options are the settings and bounds of a Front.
type Options struct {
	// ClusterName is the cluster's name for RocketMQ clients.
	ClusterName string
	// Region is put into MSG_REGION of send answers and delivered messages.
	Region string
	// TraceOn is put into TRACE_ON: whether clients with message trace should trace.
	TraceOn bool
	// TraceTopic creates the topic for clients' message traces when a client asks for its route (traceTopicEnable).
	TraceTopic bool
	// AutoCreate creates a topic with its first message (autoCreateTopicEnable).
	AutoCreate bool
	// NoAutoCreateGroups serves only those groups of consumers that were set up or that were there before (autoCreateSubscriptionGroup=false).
	NoAutoCreateGroups bool
	// NoOrderRoutes leaves ORDER_TOPIC_CONFIG out of routes (orderMessageEnable=false).
	NoOrderRoutes bool
	// ColdReads limit pulls of old messages.
	ColdReads ColdReadOptions
	// DefaultQueues is the number of queues that TBW102 shows per broker; a new topic gets this many or what the client
	// asks for, whichever is less (defaultTopicQueueNums).
	DefaultQueues int32
	// Topics are the settings of topics that have none of their own. Their MaxMessageBytes bound the body of a message or of a batch as
	// sent (maxMessageSize).
	Topics image.Settings
	// MaxExpandedBytes bounds a body that the client compressed, once it is expanded. A message must fit into one frame.
	MaxExpandedBytes int
	// MaxBatch bounds the messages of one batch.
	MaxBatch int
	// PullMessages and PullBytes bound one pull answer, whatever the client asks for (maxTransferCountOnMessageInMemory). One message is
	// always returned.
	PullMessages int
	PullBytes    int
	// QueryMessages bounds the messages that a query by key returns (maxMsgsNumBatch).
	QueryMessages int
	// MaxPopped bounds the messages of a queue that a group's consumers have popped and not acknowledged.
	MaxPopped int
	// MaxSuspend bounds how long a pull is held.
	MaxSuspend time.Duration
	// YoungQueueBytes says which queues count as young: a new group starts at offset 0 of a queue that still has it and
	// is no larger, whatever the client prefers (upstream asks whether offset 0 is still in memory).
	YoungQueueBytes int64
	// DelayLevels are the delays of levels 1, 2, … (messageDelayLevel).
	DelayLevels message.DelayLevels
	// ClientExpiry is how long a client may be silent (channelExpiredTimeout).
	ClientExpiry time.Duration
	// FailureMemory is how long the record of a failed message is kept after its group has consumed past the message. Until then a consumer that
	// reports the same failure again changes nothing.
	FailureMemory time.Duration
	// LockExpiry is how long a queue stays locked for an orderly consumer that does not ask again (rebalanceLockMaxLiveTime).
	// Clients ask every 20 s and go on for 30 s without an answer: below that, two of them may consume one queue at once.
	LockExpiry time.Duration
	// MaxLocks bounds the queue locks that are held in one shard.
	MaxLocks int
	// TransactionTimeout is how old a prepared message is when its producer is asked about it for the first time (transactionTimeOut); a message may
	// have its own (CHECK_IMMUNITY_TIME_IN_SECONDS).
	TransactionTimeout time.Duration
	// TransactionInterval is the time between two questions (transactionCheckInterval).
	TransactionInterval time.Duration
	// TransactionChecks is how many times producers are asked before the message is discarded (transactionCheckMax).
	TransactionChecks int
	// RejectTransactions refuses transactional messages (rejectTransactionMessage).
	RejectTransactions bool
	// MetadataWait bounds the wait for a topic's creation.
	MetadataWait time.Duration
}

// DefaultOptions returns the defaults: upstream's, where it has them.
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
		PullMessages:     defaultPullMessages,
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

		TransactionTimeout: 6 * time.Second, TransactionInterval: 30 * time.Second, TransactionChecks: 15,

		MetadataWait: 2500 * time.Millisecond, // clients give up after 3 s
	}
}

// defaultTopics are Kafka's, with upstream's limit of a message.
func defaultTopics() image.Settings {
	s := image.DefaultSettings()
	s.MaxMessageBytes = 4 << 20
	return s
}

// Validate reports the first option that makes no sense.
func (o Options) Validate() error {
	switch {
	case o.ClusterName == "":
		return fmt.Errorf("rocketcompat: ClusterName is empty")
	case o.DefaultQueues < 1:
		return fmt.Errorf("rocketcompat: DefaultQueues is %d, not positive", o.DefaultQueues)
	case o.Topics.MaxMessageBytes < 1 || o.MaxExpandedBytes < 1 || o.MaxBatch < 1:
		return fmt.Errorf("rocketcompat: Topics.MaxMessageBytes, MaxExpandedBytes and MaxBatch must be positive")
	case o.PullMessages < 1 || o.PullBytes < 1 || o.MaxSuspend < 0:
		return fmt.Errorf("rocketcompat: PullMessages and PullBytes must be positive, MaxSuspend not negative")
	case o.MaxPopped < 1:
		return fmt.Errorf("rocketcompat: MaxPopped must be positive")
	case o.QueryMessages < 1:
		return fmt.Errorf("rocketcompat: QueryMessages must be positive")
	case o.FailureMemory <= 0:
		return fmt.Errorf("rocketcompat: FailureMemory must be positive")
	case o.LockExpiry <= 0 || o.MaxLocks < 1:
		return fmt.Errorf("rocketcompat: LockExpiry and MaxLocks must be positive")
	case len(o.DelayLevels) == 0 || slices.Min(o.DelayLevels) < 0:
		return fmt.Errorf("rocketcompat: DelayLevels are %v, there must be one, and none negative", o.DelayLevels)
	case o.TransactionTimeout <= 0 || o.TransactionInterval <= 0 || o.TransactionChecks < 1:
		return fmt.Errorf("rocketcompat: TransactionTimeout, TransactionInterval and TransactionChecks must be positive")
	case o.ClientExpiry <= 0 || o.MetadataWait <= 0:
		return fmt.Errorf("rocketcompat: ClientExpiry and MetadataWait must be positive")
	}
	return nil
}
