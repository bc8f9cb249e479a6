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
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service"
)

// Node is the node state that the service layer does not provide. All methods are safe for concurrent use.
type Node interface {
	// LogDirs returns the node's log directories.
	LogDirs() []LogDir
	// Quorum returns this node's view of the metadata quorum.
	Quorum() Quorum
	// Unfit reports whether the node has a problem, such as a slow disk, that makes it unfit to lead.
	Unfit() bool
}

// Front serves Kafka clients. Several listeners may use it concurrently.
type Front struct {
	svc    *service.Service
	node   Node
	opts   atomic.Pointer[Options]
	log    *slog.Logger
	table  *kafka.Table
	server *kafka.Server
	ctx    context.Context // for work that outlives its connection; canceled by Close
	stop   context.CancelFunc

	clientErrors clientErrorLog
	fetchMemory  *fetchMemory
	fetches      *sync.Pool // of *fetch
	ahead        *readAheadCache
	sessions     *fetchsession.Cache
	shares       *sharesession.Sessions
	groupLogs    *groupLogs

	filteredGroups atomic.Pointer[filteredGroups]

	followerReads followerReads
	written, read atomic.Int64    // record counts
	filtered      metrics.Counter // records removed by group filters
}

// New returns a front that translates for svc.
func New(svc *service.Service, node Node, o Options) (*Front, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o = o.withDefaults()
	f := &Front{
		svc: svc, node: node, log: svc.Log, fetchMemory: newFetchMemory(o.FetchMemoryBytes),
		followerReads: newFollowerReads(svc.Metrics),
	}
	f.filtered = svc.Metrics.Counter("duolog_kafka_declined_records_total",
		"Records withheld from Kafka consumer groups by their filters (consumer.filter).")
	f.opts.Store(&o)
	f.fetches = &sync.Pool{New: func() any {
		return &fetch{notify: make(chan struct{}, 1), loaded: make(chan struct{}, 1)}
	}}
	f.ahead = newReadAheadCache(o.FetchMemoryBytes/8, svc.Metrics)
	f.sessions = fetchsession.New(fetchsession.Options{
		Slots: o.FetchSessions, Partitions: o.SessionPartitions, Metrics: svc.Metrics,
	})
	f.shares = sharesession.New(o.Share.Sessions, o.SessionPartitions*shareSessionFactor, svc.Metrics)
	f.clientErrors.log, f.clientErrors.now = svc.Log, svc.Now
	apis, err := f.guarded(f.bounded(f.apis()))
	if err != nil {
		return nil, fmt.Errorf("kafka front: %w", err)
	}
	table, err := kafka.NewTable(f.throttled(apis))
	if err != nil {
		return nil, fmt.Errorf("kafka front: %w", err)
	}
	server, err := kafka.NewServer(table, kafka.Options{SASL: f.loginsOf, SlowAfter: func() time.Duration {
		return f.options().SlowAfter
	}, RequestBytes: o.RequestBytes, Logger: svc.Log, Metrics: svc.Metrics})
	if err != nil {
		return nil, fmt.Errorf("kafka front: %w", err)
	}
	f.table, f.server = table, server
	f.groupLogs = newGroupLogs(svc)
	f.ctx, f.stop = context.WithCancel(context.Background())
	return f, nil
}

// shareSessionFactor is how many partitions of share sessions take the memory of one partition of a fetch session.
const shareSessionFactor = 8

// options returns the current options. A request that needs several of them calls it once.
func (f *Front) options() *Options { return f.opts.Load() }

// Configure changes the options of a running front. Memory budgets keep their initial values.
func (f *Front) Configure(o Options) error {
	if err := o.Validate(); err != nil {
		return err
	}
	o = o.withDefaults()
	f.opts.Store(&o)
	f.sessions.SetSlots(o.FetchSessions)
	f.shares.SetLimit(o.Share.Sessions)
	return nil
}

// Close stops the front's background work. Close the listeners first, and the service afterwards.
func (f *Front) Close() {
	f.stop()
	f.ahead.close()
}

// Serve is the wire.Handler of Kafka listeners.
func (f *Front) Serve(c *wire.Conn) error { return f.server.Serve(c) }

// Table returns the table of supported APIs.
func (f *Front) Table() *kafka.Table { return f.table }

// Records returns the number of records that clients have produced and fetched since startup.
func (f *Front) Records() (written, read int64) { return f.written.Load(), f.read.Load() }
