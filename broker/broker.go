package broker

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/fitness"
	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/broker/httpserver"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/broker/scrub"
	"github.com/duolog/duolog/broker/settings"
	"github.com/duolog/duolog/broker/shards"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/service/rpc"
)

// Broker is one running node. Its methods may be called from any goroutine.
type Broker struct {
	opts       config.Options
	log        *slog.Logger
	metrics    *metrics.Registry
	health     *health.State
	dirs       *logdirs.Set
	fitness    *fitness.Monitor
	integrity  *integrity.Tracker
	scrubber   *scrub.Scrubber
	settings   *settings.Live
	authorizer *authorizer.Authorizer // authorizes clients
	quotas     quota.Limits           // client quotas
	logins     *login.Authenticator

	listeners *listeners.Set
	http      *httpserver.Server
	web       func(*API) http.Handler
	api       *API // nil without web
	meta      *kraft.Node
	peers     *peers.Network // nil without a controller listener
	calls     *rpc.Registry
	shards    *shards.Set
	remote    *tiering.Node
	backups   *backups.Server
	fronts    *fronts
	stats     *stats.Collector

	metadata atomic.Pointer[kraft.Node] // meta, for peer requests, which can arrive before it is open
	serving  atomic.Pointer[fronts]     // fronts, for the same reason

	ctx     context.Context // cancelled when Close stops the background goroutines
	stop    context.CancelFunc
	running sync.WaitGroup // goroutines started by run

	spaceWaits     context.Context // cancelled when writes must no longer wait for disk space
	stopSpaceWaits context.CancelFunc

	failed  chan struct{} // closed when err is set
	failure sync.Once
	err     error

	closing  sync.Once
	closeErr error
}

// run starts a goroutine that Close cancels and waits for.
func (b *Broker) run(f func(ctx context.Context)) {
	b.running.Go(func() { f(b.ctx) })
}

// failWith fails the node when a log stops unexpectedly.
func (b *Broker) failWith(stopped <-chan struct{}, description string, reason func() error) {
	b.run(func(ctx context.Context) {
		select {
		case <-ctx.Done():
		case <-stopped:
			if err := reason(); err != nil && ctx.Err() == nil {
				b.fail(fmt.Errorf("%s stopped: %w", description, err))
			}
		}
	})
}

// fail records the node's first fatal error.
func (b *Broker) fail(err error) {
	b.failure.Do(func() {
		b.err = err
		b.health.Fail(err)
		b.log.Error("node failed", "err", err)
		close(b.failed)
	})
}

// Failed is closed after a fatal error, such as a failed write. Err returns the error. The caller should then call
// Close.
func (b *Broker) Failed() <-chan struct{} { return b.failed }

// Err returns the fatal error, or nil until Failed is closed.
func (b *Broker) Err() error {
	select {
	case <-b.failed:
		return b.err
	default:
		return nil
	}
}

func (b *Broker) id() image.NodeID { return image.NodeID(b.opts.NodeID) }

// NodeID returns the node's id.
func (b *Broker) NodeID() int32 { return b.opts.NodeID }

// ClusterID returns the cluster id, which is generated at the first start.
func (b *Broker) ClusterID() string { return b.meta.Image().ClusterID() }

// LogDirs returns the data directory and the node's other log directories.
func (b *Broker) LogDirs() []string { return b.opts.LogDirs() }

// Addresses returns the listeners in configuration order.
func (b *Broker) Addresses() []listeners.Address { return b.listeners.Addresses() }

// VIPAddresses returns the addresses for RocketMQ Java clients up to 4.5.0, by listener name.
func (b *Broker) VIPAddresses() map[string]listeners.Address { return b.listeners.VIPAddresses() }

// imageOrEmpty returns the latest metadata image, or an empty one until the metadata log is open.
func (b *Broker) imageOrEmpty() *image.Image {
	if meta := b.metadata.Load(); meta != nil {
		return meta.Image()
	}
	return new(image.Image)
}
