package config

import (
	"time"

	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/txn"
	"github.com/duolog/duolog/service/env"
)

// ClusterOptions identify the cluster, and configure its bootstrap and upgrades.
type ClusterOptions struct {
	// id of a new cluster; a directory of another cluster is rejected. Default: the directory's id
	ID string
	// NewID is the id of a new cluster, like ID, but never rejects a directory.
	NewID string
	Name  string // the name that RocketMQ clients see. Default "duolog"
	// Voters are the 1, 3 or 5 nodes that bootstrap a new cluster's metadata quorum, including this one. Default: only
	// this node.
	Voters []Voter
	// Bootstrap lists the CONTROLLER addresses (host:port) of the nodes that bootstrap a new cluster, including this
	// one, or of some members of an existing cluster. It replaces Voters when the node ids are unknown.
	Bootstrap []string
	// FinalizeDelay is the time between the upgrade of the last node and automatic finalization. Default 24 hours;
	// negative: never.
	FinalizeDelay time.Duration
	// InitialFeatureLevel is used only by tests, to start a new cluster as if its upgrade were not finalized.
	InitialFeatureLevel int32
}

// PlacementOptions configure the placement of shards and their leaders.
type PlacementOptions struct {
	ShardsPerNode       int           // shards that each node leads; must be the same on all nodes. Default 1
	ReplicationFactor   int           // replicas of a shard, given enough nodes: 3 (the default) or 5
	NoBalancer          bool          // do not move shards to improve the balance
	NoPartitionBalancer bool          // move only whole shards, and retire none
	BalancerInterval    time.Duration // how long the cluster must be stable before each such move. Default 5 s
	// MoveBytesPerSecond limits the rate at which a new local replica is copied from other nodes. Default 64 MiB/s.
	MoveBytesPerSecond int64
	KeepLeaders        bool // do not transfer shards back to their preferred leaders
}

// ConnectionOptions limit the connections of each listener.
type ConnectionOptions struct {
	Max int // per listener. Default 16384
	// MaxPerIP limits the connections from one address, and MaxOf overrides it for some addresses, as
	// "10.0.0.1:5,[::1]:9". Default: no limit.
	MaxPerIP int
	MaxOf    string
}

// SecurityOptions configure encryption, authentication and authorization.
type SecurityOptions struct {
	TLS TLS // for peer and client connections
	// PermissiveNodeTLS lets a controller listener with TLS also connect to nodes without TLS.
	PermissiveNodeTLS bool
	RocketMQTLS       RocketMQTLS
	Logins            SASLOptions
	Signatures        Signatures        // authentication of RocketMQ clients
	Permissions       AuthorizerOptions // client authorization
}

// HTTPOptions configure the HTTP listeners.
type HTTPOptions struct {
	Disabled  bool   // MergeSettings adds no HTTP listener and removes the default one
	APIAccess string // local, login, open or off. Default local
	APIHosts  string // additional host names of the API, comma-separated
	Profiles  bool   // serve /debug/pprof/ on HTTP listeners
}

// TopicOptions are the defaults of topics.
type TopicOptions struct {
	Partitions int32 // default partition count of a new topic. Default 1
	// maximum queues per broker of a topic that a RocketMQ producer auto-creates. Default Partitions, or 8 if that
	// is not set
	Queues          int32
	MaxMessageBytes int // largest batch or message. Default 4 MiB
	// Compression is the compression.type of stored batches, and CompressionLevels the level of each codec. Default:
	// keep the producer's compression.
	Compression       string
	CompressionLevels image.CompressionLevels
	RetentionTime     time.Duration // default 7 days; negative: forever
	RetentionBytes    int64         // per queue. Default and negative: no limit
	KeepAll           bool          // disable retention, regardless of the limits above
	Compact           bool          // keep the newest record of each key
	Compaction        image.Compaction
	// maximum time span of records that are deleted together. Default 7 days
	SegmentMs     int64
	LogAppendTime bool // use the append time instead of the producer's timestamp
	// maximum age of a record's timestamp relative to the node's clock. Default: no limit
	TimestampBeforeMs int64
	// maximum lead of a record's timestamp over the node's clock. Default 1 hour
	TimestampAfterMs int64
}

// StorageOptions configure the logs and their disks.
type StorageOptions struct {
	AsyncFlush        bool                      // acknowledge before fsync, with a loss window of 200 ms
	SegmentBytes      int64                     // default 256 MiB
	NoReadAhead       bool                      // disable the kernel's read-ahead on segments
	NoDirectWrites    bool                      // write the whole commitlog through the page cache
	HashInterval      int                       // entries between state hash comparisons of replicas. Default 4096
	RetentionInterval time.Duration             // interval between retention checks. Default 5 minutes
	EraseDelay        time.Duration             // for deleted records. Default 7 days; negative: no erasure
	Cleaner           rocketcore.CleanerOptions // resource limits of compaction
	Scrub             ScrubOptions              // background verification of stored files

	DiskWatermark int   // disk usage in percent at which writes are rejected. Default 95
	DiskCleaning  int   // disk usage in percent at which retention runs immediately. Default DiskWatermark - 5
	DiskReserve   int64 // free bytes that ordinary writes may not use. Default: diskspace.DefaultReserve
}

// KafkaOptions apply to Kafka clients.
type KafkaOptions struct {
	Idle           time.Duration // idle timeout of Kafka connections. Default 10 minutes; negative: none
	RequestBytes   int           // maximum size of a Kafka request. Default 100 MiB
	NoAutoCreate   bool
	NoDeleteTopics bool                     // reject topic deletion by Kafka clients
	ReadLeaders    bool                     // Kafka consumers always read from leaders, regardless of rack
	Groups         group.Options            // Kafka group coordinators
	Share          kafkacompat.ShareOptions // Kafka share groups
	Transactions   txn.Options              // Kafka transaction coordinators
	ProducerExpiry time.Duration            // idle time after which a producer's state expires. Default 24 h
	FetchSessions  int                      // maximum Kafka fetch sessions. Default 1000; negative: none
	FetchBytes     int                      // record bytes per Fetch. Default 55 MiB, capped by MemoryBytes
	// maximum length of a committed offset's metadata, in UTF-16 units as in Java. Default 4096
	MaxOffsetMetadata int
}

// RocketMQOptions apply to RocketMQ clients.
type RocketMQOptions struct {
	Host string        // advertised host of RocketMQ listeners without an AdvertisedHost. Default: as for Kafka
	Idle time.Duration // idle timeout of RocketMQ connections. Default 2 minutes
	// ShutdownForwarding is how long a stopping node forwards the requests of RocketMQ clients. Default 33 s; negative:
	// not at all.
	ShutdownForwarding time.Duration
	NoClusterAlias     bool // DefaultCluster is not a name of the cluster
	NoAutoCreate       bool
	NoAutoGroups       bool          // serve only RocketMQ consumer groups that were created explicitly
	NoTraces           bool          // disable message tracing in RocketMQ clients
	NoTraceTopic       bool          // do not create RocketMQ's trace topic
	NoOrderRoutes      bool          // routes omit ORDER_TOPIC_CONFIG
	LockExpiry         time.Duration // expiry of the queue locks of orderly RocketMQ consumers. Default 60 s
	PullMessages       int           // maximum messages in a response to a RocketMQ consumer. Default 32
	// maximum popped but unacknowledged messages per group and queue. Default 100,000
	PopPending int
	MaxDelay   time.Duration // maximum delay of a delayed message. Default 40 days
	// RocketMQ delay levels, starting at level 1, as "1s 5m 2h". Default: Apache RocketMQ's 18
	DelayLevels  string
	Transactions Transactions        // RocketMQ's transactional messages
	ColdReads    env.ColdReadOptions // rate limits for RocketMQ pulls of old messages
}

// MonitoringOptions configure the log and the metrics.
type MonitoringOptions struct {
	// LogLevel and LogFormat are for the code that creates the Logger. Default info and text.
	LogLevel, LogFormat string
	// Relog, if set, is called with both values whenever a setting changes at runtime.
	Relog         func(level, format string)
	SlowRequest   time.Duration // slower requests are logged. Default 1 s; negative: none
	MetricsTopics int           // maximum topics, and group-topic pairs, in /metrics. Default 1000; negative: none
}

// FaultOptions inject faults. Only tests set them.
type FaultOptions struct {
	Store         rocketcore.InjectedFaults // used only by test/sim
	Fitness       FitnessFaults             // used only by test/sim
	AfterMoveStep func(step string)         // called to interrupt a move of slots or of a partition
}

// Transactions configures half messages: RocketMQ transactional messages that are not yet committed or rolled back.
type Transactions struct {
	Timeout  time.Duration // age at which the producer gets the first status check. Default 6 s
	Interval time.Duration // interval between status checks. Default 30 s
	Checks   int           // status checks before the message is discarded. Default 15
	Pending  int           // maximum half messages per shard. Default 100,000
	Reject   bool          // reject transactional messages
}

// ScrubOptions configure the background verification of stored files.
type ScrubOptions struct {
	Disabled       bool
	Interval       time.Duration // from the start of one pass to the start of the next. Default 24 hours
	BytesPerSecond int64         // for all logs of the node together. Default 8 MiB/s
	// InjectedNoRepair is used only by test/sim; see integrity.Tracker.
	InjectedNoRepair bool
}

// FitnessFaults disable the safeguards against half-failed nodes, to show that the simulation detects the consequences.
type FitnessFaults struct {
	AlwaysFit   bool // a node ignores the problems that make it unfit to lead
	NoProbation bool // a node accepts leadership as soon as a problem is over
}
