package kafkacompat

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/leader"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
)

// Options of a front. The zero value of a field means its default; the switches are named so that off is the default.
type Options struct {
	NoAutoCreate   bool           // auto.create.topics.enable=false
	NoDeleteTopics bool           // delete.topic.enable=false
	Partitions     int32          // num.partitions: of topics created without a number. Default 1
	Topics         image.Settings // what holds for topics that don't say otherwise. Default image.DefaultSettings

	MaxFetchBytes    int           // of one Fetch answer (fetch.max.bytes). Default 55 MiB
	FetchMemoryBytes int64         // of all Fetch answers that are being made or written. Default 256 MiB
	FetchSessions    int           // fetch sessions (max.incremental.fetch.session.cache.slots). Default 1000; negative: none
	ReadLeaders      bool          // send no consumer to a replica in its rack (replica.selector.class)
	MaxFetchWait     time.Duration // the longest a Fetch may ask to wait. Default 5 minutes
	RequestTimeout   time.Duration // where a request names no time-out, or none that is above zero. Default 30 s

	Groups            group.Options // of group coordinators
	Share             ShareOptions  // of share groups
	MaxOffsetMetadata int           // UTF-16 units of an offset's metadata (offset.metadata.max.bytes). Default 4096

	Transactions txn.Options // of transaction coordinators
	// Leaders brings requests about a shard to the node that leads it; nil: this one is alone. Configure does not change it.
	Leaders *leader.Services
	// Placement serves the placement requests of duolog's own tools; nil: they are ignored.
	Placement Placement

	// DelayLevels are what the header DELAY of a record refers to. Default message.DefaultDelayLevels.
	DelayLevels message.DelayLevels

	// Nodes are those whose RocketMQ clients take part in the groups that a shard coordinates; nil: there are none.
	Nodes func(image.ShardID) group.Nodes

	// Logins are the listeners whose clients have to log in, by name.
	Logins map[string]Login

	// Lending keeps what share groups are lent in step with their committed offsets; nil: share groups are not served.
	Lending Lending

	// Settings are the node's; nil: there are none that anybody could see or change.
	Settings Settings

	// Authorizer says what clients may do; nil: everything. It can't be changed while the front serves.
	Authorizer *authorizer.Authorizer
	// Quotas counts what clients take; nil: nobody does. It can't be changed, either.
	Quotas *quota.Limits

	// ParseFilter reads the filter of a group (consumer.filter); nil: groups have none.
	ParseFilter func(expression string) (Filter, error)

	SlowAfter time.Duration // requests that take longer are told of in the log (slow.request.ms); 0: none

	Logger  *slog.Logger
	Metrics *metrics.Registry // may be nil
	Now     func() time.Time  // default time.Now
}

// withDefaults fills zero fields.
func (o Options) withDefaults() Options {
	fill(&o.Partitions, 1)
	fill(&o.Topics, image.DefaultSettings())
	fill(&o.MaxFetchBytes, 55<<20)
	fill(&o.FetchMemoryBytes, 256<<20)
	fill(&o.FetchSessions, 1000)
	fill(&o.MaxFetchWait, 5*time.Minute)
	fill(&o.RequestTimeout, 30*time.Second)
	if len(o.DelayLevels) == 0 {
		o.DelayLevels = message.DefaultDelayLevels()
	}
	o.Groups, o.Transactions = o.Groups.WithDefaults(), o.Transactions.WithDefaults()
	o.Share = o.Share.WithDefaults()
	fill(&o.MaxOffsetMetadata, 4096)
	fill(&o.Logger, slog.Default())
	if o.Now == nil {
		o.Now = time.Now
	}
	return o
}

func fill[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Validate names the first option that makes no sense.
func (o Options) Validate() error {
	o = o.withDefaults()
	switch {
	case o.Partitions < 0:
		return fmt.Errorf("kafka front: num.partitions must be above zero, it is %d", o.Partitions)
	case o.MaxFetchBytes < 0 || o.FetchMemoryBytes < int64(o.MaxFetchBytes):
		return fmt.Errorf("kafka front: fetch.max.bytes is %d, memory for fetches %d: one fetch must fit",
			o.MaxFetchBytes, o.FetchMemoryBytes)
	case o.MaxFetchWait < 0 || o.RequestTimeout < 0:
		return fmt.Errorf("kafka front: time-outs must be above zero, they are %v and %v", o.MaxFetchWait, o.RequestTimeout)
	}
	if o.MaxOffsetMetadata < 0 || o.MaxOffsetMetadata > math.MaxUint16 {
		return fmt.Errorf("kafka front: offset.metadata.max.bytes is %d, must lie in 0..%d", o.MaxOffsetMetadata, math.MaxUint16)
	}
	return errors.Join(o.Groups.Validate(), o.Share.Validate(), o.Transactions.Validate())
}
