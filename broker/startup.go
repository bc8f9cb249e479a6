package broker

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/fitness"
	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/broker/scrub"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
)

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
	if err := b.shards.Start(ctx); err != nil {
		return err
	}
	restored := backups.FirstStart{FS: b.opts.FS, DataDir: b.opts.DataDir, Log: b.log}
	if err := restored.Reconcile(ctx, meta.Image(), b.shards.Stores()); err != nil {
		return err
	}
	b.remote.Start(ctx)
	b.shards.Maintain()
	b.run(func(ctx context.Context) { b.scrubber.Run(ctx, scrub.Logs{Metadata: meta, Shards: b.shards.Stores}) })
	b.health.SetDegradedCheck(b.degradedReason)
	if b.peers != nil {
		b.shards.WatchLeaders()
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
	b.health.SetReadinessCheck(b.shards.StopBlocker, b.fitness.DataDirUnusable)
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
