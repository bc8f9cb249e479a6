package rocketcompat

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/passwords"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/leader"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/protocol/remoting"
)

// Config is what a Front is made of.
type Config struct {
	Cluster Cluster
	Options Options
	// Shard returns the shard that a listener's port is for. nil, or image.NoShard: for none in particular; a request that
	// names no broker then means the first shard that this node leads.
	Shard func(listener string) image.ShardID
	// Settings are the node's; nil: nobody can change them.
	Settings Settings
	Logger   *slog.Logger      // nil: slog.Default()
	Metrics  *metrics.Registry // nil: nothing is shown
	Now      func() time.Time  // nil: time.Now
	// Disk returns the space on the data directory's disk; nil: none is shown.
	Disk func() DiskSpace
	// GiveUpPort closes a port that this node has for old clients alone; false if the port is not one of those. nil: there are none.
	GiveUpPort func(ctx context.Context, port int) bool
	// Leaders brings requests about a shard to the node that leads it; nil: this one is alone.
	Leaders *leader.Services
	// Locks keeps the queue locks of orderly groups; nil: no queue can be locked.
	Locks LockKeeper
	// Backups are what the command line asks for by the remoting protocol; nil: there are none.
	Backups Backups
	// Elections moves the leadership of shards; nil: this node is alone.
	Elections Elections
	// Export writes a file for operators about a shard; nil: there is no place for such files.
	Export func(shard image.ShardID, name string, content []byte) error
	// Authorizer says what clients may do; nil: everything.
	Authorizer *authorizer.Authorizer
	// Quotas counts what clients take; nil: nobody does.
	Quotas *quota.Limits
	// MustSign says whether clients of a listener have to sign their requests, unless their connection says who they are; nil: they don't.
	MustSign func(listener string) bool
	// Passwords decrypts what signatures are checked by; nil: there are no passwords.
	Passwords *passwords.Keys
}

// Backups are copies of the cluster's logs.
type Backups interface {
	// OfferBackup makes copies of all logs and says as JSON what they consist of.
	OfferBackup(ctx context.Context) ([]byte, error)
	// ReadBackup reads a part of a file of such a copy, or ends the copy where no file is named.
	ReadBackup(ctx context.Context, log, id, file string, off int64, bytes int) ([]byte, error)
}

type noBackups struct{}

func (noBackups) OfferBackup(context.Context) ([]byte, error) {
	return nil, errors.New("this node gives no backups")
}

func (noBackups) ReadBackup(context.Context, string, string, string, int64, int) ([]byte, error) {
	return nil, errors.New("this node gives no backups")
}

// DiskSpace is what a disk has, in bytes.
type DiskSpace struct{ Free, Total int64 }

// Used is how full it is, from 0 to 1.
func (d DiskSpace) Used() float64 {
	if d.Total == 0 {
		return 0
	}
	return 1 - float64(d.Free)/float64(d.Total)
}

// Settings are the settings of running nodes.
type Settings interface {
	// AlterSettings changes what is set on this node, or with image.NoNode on all, over what they were started with. Names may be
	// RocketMQ's. The change holds here when it returns. dry only says whether it would be refused.
	AlterSettings(ctx context.Context, on image.NodeID, change controller.ConfigChange, dry bool) error
	// BrokerSettings are those of this node as they hold now, by all names that may be given to AlterSettings but Kafka's.
	BrokerSettings() map[string]string
}

// Front serves RocketMQ's clients and tools. It is a remoting.Handler, and what other protocols of RocketMQ need are methods. Its methods are safe for concurrent use.
type Front struct {
	cluster  Cluster
	settings Settings // may be nil
	shardOf  func(listener string) image.ShardID
	opts     atomic.Pointer[Options]
	log      *slog.Logger
	now      func() time.Time
	ids      *remoting.UniqueIDs
	asking   singleflight.Group // see askSubscriptions
	clients  *clients
	lists    *clientLists
	notices  *notices
	locks    *locks
	counters *counters
	resets   resets
	pops     pops
	expected *expectedPulls
	traffic  *traffic
	started  time.Time
	disk     func() DiskSpace
	giveUp   func(ctx context.Context, port int) bool
	backups  Backups

	elections Elections
	export    func(shard image.ShardID, name string, content []byte) error // may be nil

	authorizer    *authorizer.Authorizer // nil: clients may do everything
	passwords     *passwords.Keys
	quotas        *quota.Limits
	mustSign      func(listener string) bool
	badSignatures loglimit.Limit

	pulls   sync.Map // image.ShardID → *pulls
	offsets *leader.Service[offsetsMessage, offsetsMessage]
	notes   routeNotes

	cachedRoutes cachedRoutes

	sessions    sync.Map // Connection → *session
	numbered    sync.Map // int64 → *session
	lastSession atomic.Int64
	peers       *peers // nil on a node that is alone
	oldPeers    atomic.Bool

	delivery atomic.Pointer[deliveryProperties]
	host     atomic.Pointer[knownHost]

	ctx     context.Context // of the front's goroutines; Close ends it
	stop    context.CancelFunc
	stopped sync.WaitGroup
}

// New returns a front and starts its goroutines.
func New(cfg Config) (*Front, error) {
	if cfg.Cluster == nil {
		return nil, fmt.Errorf("rocketcompat: Cluster is missing")
	}
	if err := cfg.Options.Validate(); err != nil {
		return nil, err
	}
	if cfg.Shard == nil {
		cfg.Shard = func(string) image.ShardID { return image.NoShard }
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Disk == nil {
		cfg.Disk = func() DiskSpace { return DiskSpace{} }
	}
	if cfg.Backups == nil {
		cfg.Backups = noBackups{}
	}
	if cfg.MustSign == nil {
		cfg.MustSign = func(string) bool { return false }
	}
	if cfg.Leaders == nil {
		cfg.Leaders = leader.New(cfg.Cluster.NodeID(), cfg.Cluster.Image, nil)
	}
	if cfg.Elections == nil {
		cfg.Elections = noElections(cfg.Cluster.NodeID())
	}
	if cfg.Locks == nil {
		cfg.Locks = noLocks{}
	}
	if cfg.GiveUpPort == nil {
		cfg.GiveUpPort = func(context.Context, int) bool { return false }
	}
	counted := newCounters(cfg.Metrics)
	f := &Front{
		cluster: cfg.Cluster, settings: cfg.Settings, shardOf: cfg.Shard, log: cfg.Logger, now: cfg.Now, elections: cfg.Elections, export: cfg.Export,
		ids:     remoting.NewUniqueIDs(netip.Addr{}, int(cfg.Cluster.NodeID()), rand.Uint32(), cfg.Now),
		clients: newClients(cfg.Logger, cfg.Now, counted), counters: counted,
		traffic: newTraffic(), started: cfg.Now(), disk: cfg.Disk, giveUp: cfg.GiveUpPort, backups: cfg.Backups, authorizer: cfg.Authorizer, passwords: cfg.Passwords, quotas: cfg.Quotas, mustSign: cfg.MustSign,
	}
	f.offsets = leader.Provide(cfg.Leaders, "offsets", f.answerOffsets)
	f.notes.service = leader.Provide(cfg.Leaders, "route notes", f.answerRouteNotes)
	f.ctx, f.stop = context.WithCancel(context.Background())
	f.take(&cfg.Options)
	f.lists = newClientLists(cfg.Cluster.NodeID(), func(group string) image.ShardID { return f.cluster.Image().Slot(group) })
	f.clients.update = f.lists.update
	f.notices = newNotices(f.notify, f.clients.all)
	f.locks = newLocks(lockNode{f, cfg.Locks}, f.options, cfg.Now, f.clients.lives, func(group string) { f.notices.tell(f.clients.all(group)) })
	f.expected = newExpectedPulls()
	f.expected.startReaders(f.ctx, &f.stopped)
	f.stopped.Add(4)
	go f.followRouteNotes()
	go f.watchTraffic()
	go f.forgetSilentClients()
	go f.askProducers()
	return f, nil
}

// options returns the options that hold now.
func (f *Front) options() *Options { return f.opts.Load() }

// Options are the front's settings.
func (f *Front) Options() Options { return *f.options() }

// take sets the options.
func (f *Front) take(o *Options) {
	traces := remoting.AppendProperty(nil, "TRACE_ON", strconv.FormatBool(o.TraceOn))
	all := remoting.AppendProperty(remoting.AppendProperty(nil, "CLUSTER", o.ClusterName), "MSG_REGION", o.Region)
	d := &deliveryProperties{alone: string(append(all, traces...))}
	if !o.TraceOn {
		d.together = string(traces)
	}
	f.delivery.Store(d)
	f.opts.Store(o)
}

// Configure changes the options of a front that serves. What answers say of its region, whether clients are to trace, and the bounds of
// one message or batch stay as they were at its start.
func (f *Front) Configure(o Options) error {
	if err := o.Validate(); err != nil {
		return err
	}
	was := f.options()
	o.Region, o.TraceOn = was.Region, was.TraceOn
	o.MaxExpandedBytes, o.MaxBatch = was.MaxExpandedBytes, was.MaxBatch
	f.take(&o)
	return nil
}

// Endpoint describes how a request came in: the listener's name, and the address on which the client reached this node.
func (f *Front) Endpoint(listener string, local netip.AddrPort) Endpoint {
	return Endpoint{Listener: listener, Local: local, Shard: f.shardOf(listener)}
}

// Close stops the front's goroutines. Requests that are under way end by themselves.
func (f *Front) Close() {
	f.peers.close()
	f.stop()
	f.notices.close()
	f.stopped.Wait()
}

// sweep removes what has expired.
func (f *Front) sweep() {
	locks, cancel := context.WithTimeout(f.ctx, f.options().MetadataWait)
	f.locks.sweep(locks)
	cancel()
	ctx, cancel := context.WithTimeout(context.Background(), f.options().MetadataWait)
	defer cancel()
	f.resets.expire(f.now())
	f.expected.expire(f.now())
	f.forgetFailures(ctx)
	f.sweepLent(ctx)
}

// forgetSilentClients looks ten times per expiry for clients that stopped sending heartbeats without closing their
// connection.
func (f *Front) forgetSilentClients() {
	defer f.stopped.Done()
	ticker := time.NewTicker(f.options().ClientExpiry / 10)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			f.tell(f.clients.expire(f.options().ClientExpiry, f.HasOldPeers()))
			f.sweep()
		case <-f.ctx.Done():
			return
		}
	}
}
