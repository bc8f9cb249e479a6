package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/raftlog"
)

// lockFile is the file in the data directory that a running node holds.
const lockFile = "lock"

// Broker is one running node. Its methods may be called from any goroutine.
type Broker struct {
	opts       Options
	log        *slog.Logger
	metrics    *metrics.Registry
	health     *health
	disk       *diskWatch
	integrity  *raftlog.Integrity
	scrubber   *scrubber
	settings   *settings
	authorizer *authorizer.Authorizer // of clients
	quotas     quota.Limits           // the same
	tokens     sync.Map               // Tokens → *tokens.Checker

	failedLogins loglimit.Limit // by HTTP
	hashing      sync.Mutex     // held while such a password is checked, so that guessing takes one processor at most

	lock      io.Closer
	listeners []*boundListener
	http      *httpServer
	api       *API // nil without Options.Web
	meta      *kraft.Node
	tls       *peer.TLS // of connections between nodes; nil: they are not secured
	peers     *peers    // nil where no other node can reach this one
	shards    *shards
	fronts    *fronts

	metadata current[kraft.Node] // meta, for other nodes' requests, which come before it is there
	serving  current[fronts]     // fronts, likewise

	mu             sync.Mutex // guards the rest of this part
	shardListeners []*boundListener
	givenUp        map[int]bool // ports that are not to be taken for old clients again
	unknown        bool         // the metadata has not heard of all ports yet
	accepting      bool

	shardPorts current[map[string]image.ShardID] // by the name of a RocketMQ listener

	ctx     context.Context // ends when Close begins to stop what runs
	stop    context.CancelFunc
	running sync.WaitGroup // goroutines of this package

	failed  chan struct{} // closed when err is set
	failure sync.Once
	err     error

	closing  sync.Once
	closeErr error
}

// Open starts a node. It returns when clients are served, or with one sentence that says why they are not. If the disk
// is too full to start on, it waits for space until ctx ends.
func Open(ctx context.Context, o Options) (*Broker, error) {
	o = o.withDefaults()
	if err := o.validate(); err != nil {
		return nil, err
	}
	sayNotes(o.Logger, o.Notes, nil)
	for pause := time.Second; ; pause = min(2*pause, 10*time.Second) {
		b, err := openOnce(ctx, o)
		if !errors.Is(err, vfs.ErrNoSpace) || ctx.Err() != nil {
			return b, err
		}
		o.Logger.Error("the node cannot start until there is free disk space", "retry_in", pause, "err", err)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func openOnce(ctx context.Context, o Options) (*Broker, error) {
	b := &Broker{opts: o, log: o.Logger, metrics: metrics.New(), health: newHealth(), failed: make(chan struct{})}
	b.opts.room = b.opts.messageRoom()
	b.integrity, b.scrubber = newIntegrity(&b.opts, b.metrics), newScrubber(b)
	b.settings = newSettings(b)
	b.authorizer = newAuthorizer(b)
	b.quotas.Waits = b.metrics.Counters("duolog_quota_waits_total", "Requests and connections whose clients had to wait, by the quota.", "quota")
	b.ctx, b.stop = context.WithCancel(context.Background())
	b.metrics.Info("duolog_build_info", "What runs.", map[string]string{"version": o.Version})
	if err := b.openUnlessFailed(ctx); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// openUnlessFailed ends the start when a log fails meanwhile: its steps may wait for what that log will never tell.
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

// open does the steps of a start in order. Close undoes those that were done.
func (b *Broker) open(ctx context.Context) error {
	if err := b.lockDirectory(); err != nil {
		return err
	}
	var err error
	if b.tls, err = b.opts.secureNodes(); err != nil {
		return err
	}
	if err := b.bindListeners(); err != nil {
		return err
	}
	b.keepSelfSigned()
	b.warnIfOpen()
	if b.opts.Web != nil {
		if b.api, err = newAPI(b); err != nil {
			return err
		}
	}
	b.serveHTTP()
	b.noteHTTP()
	// A start that waits for disk space must end when it is cancelled.
	waits, stopWaits := context.WithCancel(b.ctx)
	defer context.AfterFunc(ctx, stopWaits)()
	b.disk = newDiskWatch(waits, b.opts, b.now, b.metrics)
	b.run(b.disk.watch)

	if _, any := b.certificateEnds(); any {
		b.metrics.GaugeFunc("duolog_certificate_end_timestamp_seconds", "When the first of the certificates ends that this node shows other nodes and clients.",
			func() float64 {
				ends, _ := b.certificateEnds()
				return float64(ends.Unix())
			})
	}
	if b.peers = newPeers(b); b.peers != nil {
		b.peers.open(b.listener(Controller))
	}
	b.health.without(b.lacksQuorum)
	if b.peers != nil {
		b.run(b.watchQuorum)
	}
	b.health.say("opening the metadata log")
	meta, err := kraft.Open(ctx, b.withPlacement(b.quorum()))
	if err != nil {
		return b.oldDirectory(err)
	}
	b.meta = meta
	b.metadata.Store(meta)
	showStatus(b.metrics, "metadata", meta.Status)
	b.metrics.GaugeFunc("duolog_metadata_quorum_reached", "1 if the metadata quorum has a leader that this node reaches.", func() float64 {
		if meta.InTouch() {
			return 1
		}
		return 0
	})
	b.failWith(meta.Failed(), "metadata log", func() error { return b.oldDirectory(meta.Status().Failed) })
	b.run(func(ctx context.Context) {
		if err := meta.Forked(ctx); err != nil {
			b.fail(err)
		}
	})
	if err := b.settings.settle(ctx); err != nil {
		return err
	}
	if err := meta.Register(ctx, b.addresses(b.now())); err != nil {
		return err
	}
	if err := b.awaitShards(ctx); err != nil {
		return err
	}
	b.shards = newShards(b)
	if b.peers != nil {
		b.peers.mesh.Handle(serviceShard, b.shards.answerForward)
	}
	b.run(func(ctx context.Context) { b.disk.relieve(ctx, b.shards.relieve) }) // catching up may need space
	b.metrics.Rows(b.shards.showUsage)
	if err := b.shards.start(ctx, meta.Image()); err != nil {
		return err
	}
	if err := b.reconcileRestored(ctx); err != nil {
		return err
	}
	b.run(b.shards.follow)
	close(b.shards.ready)
	b.run(b.shards.watchOutage)
	b.run(b.scrubber.run)
	b.health.without(b.lacks)
	if b.peers != nil {
		b.run(b.shards.observe)
		b.run(b.shards.leaveForks)
		if len(b.opts.Bootstrap) > 0 {
			b.run(b.peers.compare)
		}
	}

	if b.serves() {
		b.health.say("opening the fronts")
		if b.fronts, err = newFronts(b); err != nil {
			return err
		}
		if err := b.settleRestored(ctx); err != nil {
			return err
		}
	}
	b.run(b.settings.follow)
	if err := meta.Show(ctx); err != nil {
		return err
	}
	if b.serves() {
		showTopics(b)
		showToBoards(b)
		b.openListeners()
	}
	if b.api != nil {
		b.api.open()
	}
	b.health.until(b.shards.unsafe)
	b.health.ready()
	return nil
}

// serves says that the node has clients, and replicas of shards.
func (b *Broker) serves() bool { return b.opts.Role != image.ControllerRole }

// awaitShards waits for the first shards of a cluster that was founded by controllers.
func (b *Broker) awaitShards(ctx context.Context) error {
	for b.serves() && !b.meta.HasShards() {
		b.health.say("waiting for other brokers, to share the cluster's first shards with them")
		select {
		case <-b.meta.Changed(b.meta.Image().Version()):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// quorum says how this node takes part in the metadata quorum.
func (b *Broker) quorum() kraft.Config {
	c := kraft.Config{
		FS: b.opts.FS, Dir: b.opts.DataDir, NodeID: image.NodeID(b.opts.NodeID), Rack: b.opts.Rack, Role: b.opts.Role,
		ClusterID: b.opts.ClusterID, NewClusterID: b.opts.NewClusterID,
		Logger:  b.log,
		Metrics: b.metrics.Labeled("log", "metadata"),
	}
	c.Options.Log.Now, c.Options.ShardsPerNode = b.opts.Now, b.opts.ShardsPerNode
	c.Options.Log.Integrity = b.integrity
	c.Options.Log.Space, c.Options.Log.UseReserve = b.disk.monitor, true
	if b.peers != nil {
		d := b.listener(Controller)
		host, port := b.opts.told(d.Listener, d.port())
		c.Network, c.Address = b.peers, net.JoinHostPort(host, strconv.Itoa(port))
	}
	for _, v := range b.opts.Voters {
		c.Voters = append(c.Voters, image.NodeID(v.NodeID))
	}
	slices.Sort(c.Voters)
	c.Discover = b.discovery()
	return c
}

// lockDirectory makes the data directory if it is missing, and takes its lock.
func (b *Broker) lockDirectory() error {
	dir := b.opts.DataDir
	if err := b.opts.FS.MkdirAll(dir); err != nil {
		return fmt.Errorf("data directory %s can't be made by user %d: %w%s", dir, os.Getuid(), err, giveRights(dir, err))
	}
	note := fmt.Sprintf("pid %d since %s", os.Getpid(), time.Now().Format("2006-01-02 15:04:05"))
	lock, err := b.opts.FS.Lock(path.Join(dir, lockFile), note)
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("data directory %s is in use: %w", dir, err)
	}
	if err != nil {
		return fmt.Errorf("data directory %s can't be written by user %d: %w%s", dir, os.Getuid(), err, giveRights(dir, err))
	}
	b.lock = lock
	return nil
}

// giveRights says what to do about a data directory that the node's user may not write, as volumes are that a container engine has made.
func giveRights(dir string, err error) string {
	if !errors.Is(err, fs.ErrPermission) {
		return ""
	}
	return fmt.Sprintf("; make it and give it to that user (chown %d %s; of a volume or folder that is mounted there, do so on the machine that has it), "+
		"or name another one (data.dir)", os.Getuid(), dir)
}

// run starts a goroutine that ends when Close begins.
func (b *Broker) run(f func(ctx context.Context)) {
	b.running.Go(func() { f(b.ctx) })
}

// failWith lets the node fail when a log has stopped by itself.
func (b *Broker) failWith(stopped <-chan struct{}, what string, why func() error) {
	b.run(func(ctx context.Context) {
		select {
		case <-ctx.Done():
		case <-stopped:
			if err := why(); err != nil && ctx.Err() == nil {
				b.fail(fmt.Errorf("%s has stopped: %w", what, err))
			}
		}
	})
}

// fail records the first reason why the node cannot go on.
func (b *Broker) fail(err error) {
	b.failure.Do(func() {
		b.err = err
		b.health.fail(err)
		b.log.Error("the node has failed", "err", err)
		close(b.failed)
	})
}

// Failed is closed when the node cannot go on, for instance after a failed write. Err tells why. Close it then.
func (b *Broker) Failed() <-chan struct{} { return b.failed }

// Err is why Failed was closed; nil before.
func (b *Broker) Err() error {
	select {
	case <-b.failed:
		return b.err
	default:
		return nil
	}
}

func (b *Broker) id() image.NodeID { return image.NodeID(b.opts.NodeID) }

// NodeID is the node's number in its cluster.
func (b *Broker) NodeID() int32 { return b.opts.NodeID }

// ClusterID is the cluster's id, made at the first start.
func (b *Broker) ClusterID() string { return b.meta.Image().ClusterID() }

// DataDir is where everything is kept.
func (b *Broker) DataDir() string { return b.opts.DataDir }

// Close stops the node: clients are no longer led here, what they have asked is answered, the logs are closed, the
// directory is given up. It can be called after a failure and more than once.
func (b *Broker) Close() error {
	b.closing.Do(func() { b.closeErr = b.close() })
	return b.closeErr
}

func (b *Broker) close() error {
	var errs []error
	b.health.say("stopping")
	ctx, cancel := context.WithTimeout(context.Background(), b.opts.DrainTimeout)
	defer cancel()
	if b.meta != nil && b.Err() == nil {
		hide, cancel := context.WithTimeout(ctx, b.opts.DrainTimeout/hideShare)
		defer cancel()
		if err := b.meta.Hide(hide); err != nil && !errors.Is(err, kraft.ErrNotRegistered) {
			b.log.Log(ctx, b.shutdownLevel(), "failed to fence this node before shutdown", "err", err)
		}
	}
	if b.shards != nil && b.peers != nil && b.Err() == nil {
		b.shards.handOver(ctx)
	}
	if b.api != nil {
		b.api.close(ctx)
	}
	b.closeListeners(ctx)
	if b.fronts != nil {
		errs = append(errs, b.fronts.close())
	}
	b.stop()
	b.running.Wait()
	b.checkpointForSalvage()
	if b.shards != nil {
		errs = append(errs, b.shards.close())
	}
	if b.meta != nil {
		errs = append(errs, b.meta.Close())
	}
	if b.peers != nil {
		b.peers.close()
	}
	if b.http != nil {
		b.forgetHTTP()
		errs = append(errs, b.http.close())
	}
	if b.lock != nil {
		errs = append(errs, b.lock.Close())
	}
	return errors.Join(errs...)
}

// hideShare is the part of a stop's time that is for the metadata quorum, which may have stopped before: a fifth.
const hideShare = 5

// current is a value behind a pointer that readers load without a lock.
type current[T any] struct{ atomic.Pointer[T] }
