package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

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
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/service"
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
	shards    *shards
	remote    *tiering.Node
	backups   *backups.Server
	fronts    *fronts
	stats     *stats.Collector

	metadata current[kraft.Node] // meta, for peer requests, which can arrive before it is open
	serving  current[fronts]     // fronts, for the same reason

	ctx     context.Context // cancelled when Close stops the background goroutines
	stop    context.CancelFunc
	running sync.WaitGroup // goroutines of this package

	spaceWaits     context.Context // cancelled when writes must no longer wait for disk space
	stopSpaceWaits context.CancelFunc

	failed  chan struct{} // closed when err is set
	failure sync.Once
	err     error

	closing  sync.Once
	closeErr error
}

// Open starts a node. It returns when the node serves clients, or with an error that explains why it cannot. If the
// disk is too full to start, it waits for space until ctx is done.
//
// web creates the handler for the HTTP API and the console. They depend on clients of both protocols, so the binary
// injects them. If web is nil, HTTP listeners serve only probes and metrics.
func Open(ctx context.Context, o config.Options, web func(*API) http.Handler) (*Broker, error) {
	o = o.WithDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	config.LogNotes(o.Logger, o.Notes, nil)
	for pause := time.Second; ; pause = min(2*pause, 10*time.Second) {
		b, err := openOnce(ctx, o, web)
		if !errors.Is(err, vfs.ErrNoSpace) || ctx.Err() != nil {
			return b, err
		}
		o.Logger.Error("cannot start: waiting for free disk space", "retry_in", pause, "err", err)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func openOnce(ctx context.Context, o config.Options, web func(*API) http.Handler) (*Broker, error) {
	b := &Broker{opts: o, log: o.Logger, metrics: metrics.New(), health: health.New(), failed: make(chan struct{})}
	b.opts.FixMessageCapacity()
	b.web = web
	b.dirs = logdirs.New(logdirs.Config{
		Options: &b.opts, Current: b.now, Identity: func() kraft.Identity { return b.meta.Identity() },
	})
	b.integrity = newIntegrity(&b.opts, b.metrics)
	b.scrubber = scrub.New(b.now, b.log, b.metrics)
	b.logins = login.New(b.now, b.imageOrEmpty, b.log)
	b.listeners = listeners.New(listeners.Config{
		Options: &b.opts, Current: b.now, Metadata: b.metadata.Load, Metrics: b.metrics, Quotas: &b.quotas,
		CheckUser: b.logins.CheckUser, LocalShards: func() []image.ShardID { return b.shards.IDs() },
		Run: b.run, Fail: b.fail,
	})
	b.settings = newSettings(b)
	b.authorizer = newAuthorizer(b)
	b.quotas.Waits = b.metrics.Counters("duolog_quota_waits_total", "Throttled requests and connections, by quota.",
		"quota")
	b.ctx, b.stop = context.WithCancel(context.Background())
	b.spaceWaits, b.stopSpaceWaits = context.WithCancel(b.ctx)
	b.metrics.Info("duolog_build_info", "Build information.", map[string]string{"version": o.Version})
	if err := b.openUnlessFailed(ctx); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// openUnlessFailed aborts startup if a log fails, because a startup step might wait for that log forever.
func (b *Broker) openUnlessFailed(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b.run(func(context.Context) {
		select {
		case <-b.failed:
			cancel()
		case <-ctx.Done():
		}
	})
	err := b.open(ctx)
	if failed := b.Err(); err != nil && failed != nil {
		return failed
	}
	return err
}

// open runs the startup steps in order. Close undoes the completed ones.
func (b *Broker) open(ctx context.Context) error {
	if err := b.dirs.Lock(); err != nil {
		return err
	}
	if err := b.listeners.Bind(); err != nil {
		return err
	}
	var err error
	if b.web != nil {
		if b.api, err = newAPI(b); err != nil {
			return err
		}
	}
	b.serveHTTP()
	// A start that waits for disk space must end when it is cancelled.
	defer context.AfterFunc(ctx, b.stopSpaceWaits)()
	b.dirs.WatchDisks(b.spaceWaits, b.run)
	b.dirs.RegisterMetrics(b.metrics)
	b.listeners.RegisterCertificateMetric()
	b.connectPeers()
	b.fitness = fitness.New(fitness.Config{
		Options: &b.opts, Metadata: b.metadata.Load, Dirs: b.dirs, Peers: b.peers, Health: b.health,
	})
	b.backups = &backups.Server{Copies: newCopies(b), Options: &b.opts, Current: b.now}
	if b.peers != nil {
		b.peers.Open()
	}
	if b.remote, err = openTiering(b); err != nil {
		return err
	}
	b.backups.Tier = b.remote
	b.health.SetDegradedCheck(b.quorumProblem)
	if b.peers != nil {
		b.run(b.peers.WatchQuorum)
		b.run(b.peers.Announce)
	}
	b.run(b.listeners.Limits().Watch)
	b.health.SetPhase("opening the metadata log")
	meta, err := kraft.Open(ctx, b.withUpgrades(b.withPlacement(b.quorum())))
	if err != nil {
		return b.dirs.ExplainStaleDirectory(err)
	}
	b.meta = meta
	b.metadata.Store(meta)
	for _, d := range b.dirs.All() {
		b.run(func(ctx context.Context) { b.fitness.SampleDisk(ctx, d) })
		b.run(func(ctx context.Context) { b.fitness.CheckDisk(ctx, d) })
	}
	b.metrics.Rows(b.fitness.ReportMetrics)
	stats.RegisterLogStatus(b.metrics, "metadata", meta.Status)
	b.metrics.GaugeFunc("duolog_metadata_quorum_reached", "1 if this node can reach the leader of the metadata quorum.",
		func() float64 {
			if meta.QuorumReachable() {
				return 1
			}
			return 0
		})
	b.failWith(meta.Failed(), "metadata log",
		func() error { return b.dirs.ExplainStaleDirectory(meta.Status().Failed) })
	b.run(func(ctx context.Context) {
		if err := meta.Forked(ctx); err != nil {
			b.fail(err)
		}
	})
	if err := b.settings.Apply(ctx); err != nil {
		return err
	}
	if err := meta.Register(ctx, b.listeners.Advertised(b.now())); err != nil {
		return err
	}
	if err := b.awaitShards(ctx); err != nil {
		return err
	}
	b.shards = newShards(b)
	b.stats = newStats(b)
	if b.peers != nil {
		b.peers.Mesh().Handle(peers.ServiceShard, b.shards.handleForward)
	}
	for _, d := range b.dirs.All() { // catching up may need space
		b.run(func(ctx context.Context) { d.Disk.Relieve(ctx, b.shards.relieve) })
	}
	b.metrics.Rows(b.shards.reportDirs)
	b.metrics.Rows(b.shards.reportUsage)
	if err := b.shards.start(ctx, meta.Image()); err != nil {
		return err
	}
	restored := backups.FirstStart{FS: b.opts.FS, DataDir: b.opts.DataDir, Log: b.log}
	if err := restored.Reconcile(ctx, meta.Image(), *b.shards.open.Load()); err != nil {
		return err
	}
	b.remote.Start(ctx)
	b.run(b.shards.follow)
	b.run(func(ctx context.Context) { b.shards.leaders.Run(ctx, b.shards.lead) })
	b.run(b.shards.watchOutage)
	for _, d := range b.dirs.All()[1:] {
		b.run(func(ctx context.Context) { b.shards.watchDir(ctx, d) })
	}
	b.run(func(ctx context.Context) { b.scrubber.Run(ctx, scrub.Logs{Metadata: meta, Shards: b.shards.Stores}) })
	b.health.SetDegradedCheck(b.degradedReason)
	if b.peers != nil {
		b.run(b.shards.observe)
		b.run(b.shards.discardDiverged)
		b.run(b.peers.WarnIfWeaker)
		if len(b.opts.Cluster.Bootstrap) > 0 {
			b.run(b.peers.CheckClusterIDs)
		}
	}

	if b.opts.IsBroker() {
		b.health.SetPhase("opening the fronts")
		if b.fronts, err = newFronts(b); err != nil {
			return err
		}
		if err := restored.Finish(ctx, b.fronts.service.Coordinators.SettleTransactions); err != nil {
			return err
		}
	}
	b.run(b.settings.Follow)
	if err := meta.Show(ctx); err != nil {
		return err
	}
	if b.opts.IsBroker() {
		b.stats.Attach(b.fronts.service, b.fronts.kafka, b.fronts.clients)
		b.listeners.Accept(b.handlerFor)
	}
	if b.api != nil {
		b.api.open()
	}
	if b.peers != nil {
		b.run(func(ctx context.Context) { b.fitness.CheckContact(ctx, b.shards) })
		b.run(func(ctx context.Context) { meta.Log().Lead(ctx, b.fitness.YieldQuorum) })
	}
	b.health.SetReadinessCheck(b.shards.stopBlocker, b.fitness.DataDirUnusable)
	b.health.SetReady()
	return nil
}

// awaitShards waits for the first shards of a cluster that dedicated controllers bootstrapped.
func (b *Broker) awaitShards(ctx context.Context) error {
	for b.opts.IsBroker() && !b.meta.HasShards() {
		b.health.SetPhase("waiting for other brokers before creating the first shards")
		select {
		case <-b.meta.Changed(b.meta.Image().Version()):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// quorum returns this node's configuration for the metadata quorum.
func (b *Broker) quorum() kraft.Config {
	c := kraft.Config{
		FS: b.opts.FS, Dir: b.opts.DataDir, NodeID: image.NodeID(b.opts.NodeID), Rack: b.opts.Rack, Role: b.opts.Role,
		ClusterID: b.opts.Cluster.ID, NewClusterID: b.opts.Cluster.NewID, Previous: b.dirs.Previous(),
		Logger:  b.log,
		Metrics: b.metrics.Labeled("log", "metadata"),
	}
	c.Options.Log.Now, c.Options.ShardsPerNode = b.opts.Now, b.opts.Placement.ShardsPerNode
	c.Options.Log.Integrity = b.integrity
	c.Options.Log.Space, c.Options.Log.UseReserve = b.dirs.Data().Disk.Monitor, true
	dataDir := b.dirs.Data()
	c.Options.Log.Activity, c.Options.Log.Unfit = &dataDir.Activity, b.fitness.AvoidsElections(dataDir)
	if b.peers != nil {
		c.Network, c.Address = b.peers, b.listeners.PeerAddress()
	}
	for _, v := range b.opts.Cluster.Voters {
		c.Voters = append(c.Voters, image.NodeID(v.NodeID))
	}
	slices.Sort(c.Voters)
	c.Discover = peers.Discovery(&b.opts, b.peers)
	return c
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

// Close stops the node: it stops advertising itself to clients, completes in-flight requests, closes the logs and
// unlocks the data directory. It can be called after a failure and more than once.
func (b *Broker) Close() error {
	b.closing.Do(func() { b.closeErr = b.close() })
	return b.closeErr
}

func (b *Broker) close() error {
	var errs []error
	b.health.SetStopping()
	b.forwardStaleRoutes()
	ctx, cancel := context.WithTimeout(context.Background(), b.opts.DrainTimeout)
	defer cancel()
	if b.meta != nil && b.Err() == nil {
		b.fenceForShutdown(ctx)
	}
	if b.shards != nil && b.peers != nil && b.Err() == nil {
		b.shards.handOver(ctx)
	}
	// Without a quorum the steps above can use up their time. Connections still need theirs.
	ctx, cancel = context.WithTimeout(context.Background(), b.opts.DrainTimeout)
	defer cancel()
	if b.api != nil {
		b.api.close(ctx)
	}
	context.AfterFunc(ctx, b.stopSpaceWaits) // a connection may be blocked in an inline round of a log
	b.listeners.Close(ctx)
	if b.fronts != nil {
		b.fronts.close()
	}
	b.stop()
	b.running.Wait()
	b.listeners.CloseShardPorts()
	b.checkpointForSalvage()
	if b.shards != nil {
		errs = append(errs, b.shards.close())
	}
	if b.remote != nil {
		b.remote.Close()
	}
	if b.meta != nil {
		errs = append(errs, b.meta.Close())
	}
	if b.peers != nil {
		b.peers.Close()
	}
	if b.http != nil {
		errs = append(errs, b.http.Close())
	}
	return errors.Join(append(errs, b.dirs.Unlock())...)
}

// hideShare limits fencing to a fifth of the drain timeout, because the metadata quorum may already have stopped.
const hideShare = 5

// fenceForShutdown removes this node from the metadata that clients see.
func (b *Broker) fenceForShutdown(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, b.opts.DrainTimeout/hideShare)
	defer cancel()
	err := b.meta.Hide(ctx)
	if err == nil || errors.Is(err, kraft.ErrNotRegistered) {
		return
	}
	level := b.shutdownLevel()
	if ctx.Err() != nil {
		// When all nodes stop together, the timeout can expire before this node notices that the quorum is gone.
		level = slog.LevelInfo
	}
	b.log.Log(ctx, level, "failed to fence this node before shutdown", "err", err)
}

// current is a value behind a pointer that readers load without a lock.
type current[T any] struct{ atomic.Pointer[T] }

// newAuthorizer creates the authorizer shared by all client listeners.
func newAuthorizer(b *Broker) *authorizer.Authorizer {
	a := authorizer.New(authorizer.Options{Now: b.opts.Now, Logger: b.log, Metrics: b.metrics})
	p := b.opts.Security.Permissions
	super := authorizer.ParsePrincipals(p.SuperUsers)
	a.Configure(authorizer.Settings{On: p.On, SuperUsers: super, AllowWithoutRules: p.AllowWithoutRules})
	if p.On && len(super) == 0 && !p.AllowWithoutRules {
		b.log.Warn("authorization is enabled without super.users, so no client can create ACLs")
	}
	return a
}

// serveHTTP starts the HTTP server, with the API and the console if the node has them.
func (b *Broker) serveHTTP() {
	b.http = httpserver.New(httpserver.Config{
		Options: &b.opts, Current: b.now, Image: b.imageOrEmpty, Metrics: b.metrics, Health: b.health,
		Listeners: b.listeners, Logins: b.logins, Authorizer: b.authorizer,
		Service: func() *service.Service { return b.fronts.service },
	})
	var web http.Handler
	if b.api != nil {
		web = b.web(b.api)
	}
	b.http.Start(web)
}

// imageOrEmpty returns the latest metadata image, or an empty one until the metadata log is open.
func (b *Broker) imageOrEmpty() *image.Image {
	if meta := b.metadata.Load(); meta != nil {
		return meta.Image()
	}
	return new(image.Image)
}

// connectPeers creates the registry of typed calls and, if the node has a controller listener, its network.
func (b *Broker) connectPeers() {
	d := b.listeners.TakeController()
	if d == nil {
		b.calls = rpc.New(b.id(), node{b}.Image, nil)
		return
	}
	b.peers = peers.New(b.ctx, peers.Config{
		Options: &b.opts, Current: b.now, Metadata: b.metadata.Load, Locate: b.metadata.Store,
		Listener: d.Wire, Address: b.listeners.PeerAddress(), TLS: b.listeners.NodeTLS(),
		Integrity: b.integrity, Metrics: b.metrics, Explain: b.dirs.WithCommand, Stopping: b.health.Stopping,
		Fail: b.fail,
	})
	b.calls = b.peers.NewCalls(node{b}.Image)
}

// quorumProblem describes why the metadata quorum is unreachable, or returns "".
func (b *Broker) quorumProblem() string {
	if b.peers == nil {
		return ""
	}
	return b.peers.QuorumProblem()
}
