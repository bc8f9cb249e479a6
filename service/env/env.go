// Package env holds the dependencies and options that all services share.
package env

import (
	"cmp"
	"context"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/leader"
	"github.com/duolog/duolog/service/rpc"
)

// Node is the node that hosts the services. Package broker implements it. All methods are safe for concurrent use.
type Node interface {
	// ID returns this node's id.
	ID() image.NodeID
	// Image returns this node's view of the cluster metadata. It costs one pointer load.
	Image() *image.Image
	// Barrier returns when Image includes all changes committed before the call.
	Barrier(ctx context.Context) error
	// Changed returns a channel that is closed once Image is newer than the version after.
	Changed(after uint64) <-chan struct{}
	// Store returns this node's replica of a shard, or false if there is none or it is not open yet.
	Store(image.ShardID) (*rocketcore.Store, bool)
	// Proposer appends commands to the metadata log. It assigns ids to new topics and supplies the node's message size
	// limit. Propose returns when this node's image has the change and new queues accept appends, or when ctx is done.
	controller.Proposer
	// AllocateProducerIDs reserves a cluster-wide unique block of count producer ids, starting at first.
	AllocateProducerIDs(ctx context.Context) (first int64, count int, err error)
}

// Config holds the dependencies of all services. Only Node is required.
type Config struct {
	Node
	Calls   *rpc.Registry     // nil: there are no other nodes
	Leaders *leader.Runtime   // nil: the replicas are opened before the services start
	Log     *slog.Logger      // nil: slog.Default()
	Metrics *metrics.Registry // nil: metrics are not exported
	Now     func() time.Time  // nil: time.Now
}

// Env gives a service its dependencies, the current options and a place for background work.
type Env struct {
	Config
	options atomic.Pointer[Options]

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
}

// New returns an environment with the given options.
func New(c Config, o Options) (*Env, error) {
	if c.Calls == nil {
		c.Calls = rpc.New(c.ID(), c.Image, nil)
	}
	if c.Leaders == nil {
		c.Leaders = leader.New(c.Node)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Log = cmp.Or(c.Log, slog.Default())
	e := &Env{Config: c}
	e.ctx, e.stop = context.WithCancel(context.Background())
	e.install(&o)
	return e, o.Validate()
}

// Options returns the current options, which must not be modified.
func (e *Env) Options() *Options { return e.options.Load() }

// Configure changes the options. The region, the trace flag, and the size limits of a message and a batch keep
// their startup values.
func (e *Env) Configure(o Options) error {
	if err := o.Validate(); err != nil {
		return err
	}
	was := e.Options()
	o.Region, o.TraceOn = was.Region, was.TraceOn
	o.MaxExpandedBytes, o.MaxBatch = was.MaxExpandedBytes, was.MaxBatch
	e.install(&o)
	return nil
}

func (e *Env) install(o *Options) {
	traces := rocketfmt.AppendProperty(nil, "TRACE_ON", strconv.FormatBool(o.TraceOn))
	all := rocketfmt.AppendProperty(rocketfmt.AppendProperty(nil, "CLUSTER", o.ClusterName), "MSG_REGION", o.Region)
	o.single, o.batched = string(append(all, traces...)), ""
	if !o.TraceOn {
		o.batched = string(traces)
	}
	o.Groups = o.Groups.WithDefaults()
	o.KafkaTransactions = o.KafkaTransactions.WithDefaults()
	e.options.Store(o)
}

// WithMetadataWait bounds a metadata change by Options.MetadataWait.
func (e *Env) WithMetadataWait(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, e.Options().MetadataWait)
}

// Go runs f on a goroutine that Close cancels and waits for.
func (e *Env) Go(f func(ctx context.Context)) { e.running.Go(func() { f(e.ctx) }) }

// Every calls f periodically until Close.
func (e *Env) Every(interval time.Duration, f func(ctx context.Context)) {
	e.Go(func(ctx context.Context) {
		for range ticks.Every(ctx, interval) {
			f(ctx)
		}
	})
}

// OnSlotMoves calls f after coordinator slots have started or ended a phase of a move, until Close.
func (e *Env) OnSlotMoves(f func(ctx context.Context)) {
	img := e.Image()
	e.Go(func(ctx context.Context) {
		for seen := img.SlotEpochs(); ; seen = img.SlotEpochs() {
			select {
			case <-ctx.Done():
				return
			case <-e.Changed(img.Version()):
			}
			img = e.Image()
			if img.SlotEpochs() != seen {
				f(ctx)
			}
		}
	})
}

// Close stops all background work.
func (e *Env) Close() {
	e.stop()
	e.running.Wait()
}
