package kafkacompat

import (
	"cmp"
	"fmt"
	"math"
	"time"
)

// Options configures a front. A zero field selects its default; boolean fields default to false.
type Options struct {
	NoAutoCreate   bool  // auto.create.topics.enable=false
	NoDeleteTopics bool  // delete.topic.enable=false
	Partitions     int32 // num.partitions: the default partition count. Default 1

	MaxFetchBytes     int   // size limit of one Fetch response (fetch.max.bytes). Default 55 MiB
	FetchMemoryBytes  int64 // memory limit of all Fetch responses being built or written. Default 256 MiB
	RequestBytes      int64 // memory limit of one request; see kafka.Options. Default 1 GiB
	SessionPartitions int   // partition limit of all fetch sessions together. Default 500,000
	// session limit (max.incremental.fetch.session.cache.slots). Default 1000; negative: no sessions
	FetchSessions  int
	ReadLeaders    bool          // disables fetching from followers (replica.selector.class)
	MaxFetchWait   time.Duration // upper limit of a Fetch's wait time. Default 5 minutes
	RequestTimeout time.Duration // for requests without a positive timeout. Default 30 s

	Share ShareOptions // share group options
	// limit of offset metadata in UTF-16 code units (offset.metadata.max.bytes). Default 4096
	MaxOffsetMetadata int

	// Placement serves the placement requests of duolog's own tools; nil: they are ignored.
	Placement Placement
	// Upgrades serves the requests about the feature level; nil: it can only be described.
	Upgrades Upgrades

	// Logins configures the listeners that require SASL authentication, by name.
	Logins map[string]Login

	// Settings are the node's settings; nil: none can be described or altered.
	Settings Settings

	SlowAfter time.Duration // slower requests are logged (slow.request.ms); 0: disabled
}

// withDefaults replaces zero fields with their defaults.
func (o Options) withDefaults() Options {
	o.Partitions = cmp.Or(o.Partitions, 1)
	o.MaxFetchBytes = cmp.Or(o.MaxFetchBytes, 55<<20)
	o.FetchMemoryBytes = cmp.Or(o.FetchMemoryBytes, 256<<20)
	o.RequestBytes = cmp.Or(o.RequestBytes, 1<<30)
	o.SessionPartitions = cmp.Or(o.SessionPartitions, 500_000)
	o.FetchSessions = cmp.Or(o.FetchSessions, 1000)
	o.MaxFetchWait = cmp.Or(o.MaxFetchWait, 5*time.Minute)
	o.RequestTimeout = cmp.Or(o.RequestTimeout, 30*time.Second)
	o.Share = o.Share.WithDefaults()
	o.MaxOffsetMetadata = cmp.Or(o.MaxOffsetMetadata, 4096)
	return o
}

// Validate reports invalid options.
func (o Options) Validate() error {
	o = o.withDefaults()
	switch {
	case o.Partitions < 0:
		return fmt.Errorf("kafka front: num.partitions must be positive, got %d", o.Partitions)
	case o.MaxFetchBytes < 0 || o.FetchMemoryBytes < int64(o.MaxFetchBytes):
		return fmt.Errorf("kafka front: fetch.max.bytes (%d) must be positive and at most the fetch memory (%d)",
			o.MaxFetchBytes, o.FetchMemoryBytes)
	case o.MaxFetchWait < 0 || o.RequestTimeout < 0:
		return fmt.Errorf("kafka front: timeouts must be positive, got %v and %v", o.MaxFetchWait, o.RequestTimeout)
	}
	if o.MaxOffsetMetadata < 0 || o.MaxOffsetMetadata > math.MaxUint16 {
		return fmt.Errorf("kafka front: offset.metadata.max.bytes is %d, must be in 0..%d", o.MaxOffsetMetadata,
			math.MaxUint16)
	}
	return o.Share.Validate()
}
