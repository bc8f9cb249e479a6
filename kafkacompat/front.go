package kafkacompat

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kafkacompat/fetchsession"
	"github.com/duolog/duolog/kafkacompat/sharesession"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/leader"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore"
)

// Node is the node around the front. All methods are safe for concurrent use.
type Node interface {
	// ID is this node's id.
	ID() image.NodeID
	// Image is the cluster's metadata as known here. It costs a pointer read.
	Image() *image.Image
	// Barrier returns when Image has all that was committed before the call.
	Barrier(ctx context.Context) error
	// Changed returns a channel that is closed once Image is newer than the version after.
	Changed(after uint64) <-chan struct{}
	// Store is this node's replica of a shard; false if it has none, or none that is open yet.
	Store(image.ShardID) (*rocketcore.Store, bool)
	// Proposer puts commands into the metadata log. Topics without an id get one, and the node says how large their messages may be. Propose
	// returns when this node's image has the change and new queues take appends, or when ctx ends.
	controller.Proposer
	// DataDir is where this node keeps everything, and the free and all bytes of that disk, -1 where it can't be told.
	DataDir() (path string, free, total int64)
	// Quorum is the metadata quorum as known here.
	Quorum() Quorum
	// AllocateProducerIDs takes a block of producer ids that nobody else gets: first, first+1, …
	AllocateProducerIDs(ctx context.Context) (first int64, count int, err error)
}

// Front serves Kafka clients. It is safe for use by many listeners.
type Front struct {
	node   Node
	opts   atomic.Pointer[Options]
	log    *slog.Logger
	table  *kafka.Table
	server *kafka.Server

	complaints   complaints
	ownDelays    ownDelays
	producerIDs  producerIDs
	fetchMemory  *fetchMemory
	fetches      *sync.Pool // of *fetch
	ahead        *readsAhead
	sessions     *fetchsession.Cache
	groups       *coordinators
	shares       *sharesession.Sessions
	subscribable subscribable
	large        *largeAnswers
	verify       verifier // nil: transactions are not served
	shards       *leader.Service[transactionMessage, transactionAnswer]

	authorizer *authorizer.Authorizer // nil: clients may do everything
	quotas     *quota.Limits

	followerReads followerReads
	written, read atomic.Int64    // records
	declined      metrics.Counter // records that the filters of groups took out
}

// New makes a front on a node.
func New(node Node, o Options) (*Front, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o = o.withDefaults()
	f := &Front{node: node, log: o.Logger, fetchMemory: newFetchMemory(o.FetchMemoryBytes), followerReads: newFollowerReads(o.Metrics), authorizer: o.Authorizer, quotas: o.Quotas}
	f.declined = o.Metrics.Counter("duolog_kafka_declined_records_total", "Records that groups of Kafka's consumers did not get because of their filters (consumer.filter).")
	f.opts.Store(&o)
	if o.Leaders == nil {
		o.Leaders = leader.New(node.ID(), node.Image, nil)
	}
	f.shards = leader.Provide(o.Leaders, "transactions", f.answerTransaction)
	f.fetches = &sync.Pool{New: func() any { return &fetch{notify: make(chan struct{}, 1)} }}
	f.ahead = newReadsAhead(o.FetchMemoryBytes/8, o.Metrics)
	f.large = newLargeAnswers(o.FetchMemoryBytes / 2)
	f.sessions = fetchsession.New(fetchsession.Options{Slots: o.FetchSessions, Metrics: o.Metrics})
	f.shares = sharesession.New(o.Share.Sessions, o.Metrics)
	f.complaints.log, f.complaints.now = o.Logger, o.Now
	f.producerIDs.allocate = node.AllocateProducerIDs
	apis, err := f.guarded(f.apis())
	if err != nil {
		return nil, fmt.Errorf("kafka front: %w", err)
	}
	table, err := kafka.NewTable(f.limited(apis))
	if err != nil {
		return nil, fmt.Errorf("kafka front: %w", err)
	}
	server, err := kafka.NewServer(table, kafka.Options{Logins: f.loginsOf, SlowAfter: func() time.Duration { return f.options().SlowAfter }, Logger: o.Logger, Metrics: o.Metrics})
	if err != nil {
		return nil, fmt.Errorf("kafka front: %w", err)
	}
	f.table, f.server = table, server
	f.verify = f.verifyTransaction
	f.groups = newCoordinators(f)
	f.groups.start()
	return f, nil
}

// options are what the front goes by now. A request that needs several takes them once.
func (f *Front) options() *Options { return f.opts.Load() }

// Configure changes the options of a front that serves. What was made of them at its start stays as it is: memory, time-outs,
// logger and metrics.
func (f *Front) Configure(o Options) error {
	if err := o.Validate(); err != nil {
		return err
	}
	o = o.withDefaults()
	f.opts.Store(&o)
	f.sessions.SetSlots(o.FetchSessions)
	f.shares.SetMost(o.Share.Sessions)
	f.groups.configure(&o)
	return nil
}

// Close ends what the front does by itself, which is to coordinate groups and transactions and to read ahead, when its listeners are closed.
func (f *Front) Close() {
	f.groups.close()
	f.ahead.close()
}

// Serve is the wire.Handler of Kafka listeners.
func (f *Front) Serve(c *wire.Conn) error { return f.server.Serve(c) }

// Table is what is served.
func (f *Front) Table() *kafka.Table { return f.table }

// Records counts what clients have written and read since the start.
func (f *Front) Records() (written, read int64) { return f.written.Load(), f.read.Load() }
