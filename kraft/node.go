package kraft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/raftlog"
)

// Node is this process's part of the metadata quorum. All methods may be called from any goroutine.
type Node struct {
	cfg     Config
	machine *machine
	log     *raftlog.Log

	began            time.Time
	opened           atomic.Bool // the log is open
	initial          atomic.Pointer[bootstrapState]
	process          [8]byte       // random prefix of this process's proposal marks
	proposals        atomic.Uint64 // counter for proposal marks
	lastHeartbeatAck atomic.Int64  // uptime at the last heartbeat response from a remote quorum leader
	withdrawn        atomic.Bool   // see Withdraw

	watchMu sync.Mutex
	watch   sessions // guarded by watching; the other nodes' heartbeats, while this one leads the quorum

	upgrade upgradeState

	registerLock chan struct{} // semaphore that serializes registration changes

	mu       sync.Mutex
	identity Identity // guarded by mu; changed only while holding registerLock
	presence presence // guarded by mu; changed only while holding registerLock

	stop       context.CancelFunc
	ctx        context.Context
	heartbeats sync.WaitGroup
	closed     sync.Once
}

// Open opens the data directory's metadata log and waits until all committed entries are applied. A new directory
// bootstraps a new cluster. It returns ErrOtherCluster, ErrOtherNode, ErrCopiedDirectory or another error of this
// package or of raftlog.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	identity, err := openDirectory(&cfg)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, machine: newMachine(), registerLock: make(chan struct{}, 1), identity: identity}
	n.watch.timeout, n.began = cfg.Options.Session, time.Now()
	n.watch.lead(0)
	n.upgrade.requests = make(chan chan error)
	n.initial.Store(&bootstrapState{voters: cfg.Voters})
	if _, err := io.ReadFull(cfg.Rand, n.process[:]); err != nil {
		return nil, err
	}
	n.ctx, n.stop = context.WithCancel(context.Background())
	if err := n.openLog(ctx, nil); err != nil {
		n.stop()
		return nil, err
	}
	if err := n.beginRepaired(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	n.lastHeartbeatAck.Store(int64(n.uptime()))
	return n, nil
}

// openLog opens the metadata log. A node without a cluster first joins or bootstraps one. See openRepaired for
// corrupt.
func (n *Node) openLog(ctx context.Context, corrupt error) error {
	if n.cfg.Network != nil {
		n.cfg.Network.Identify(n.identity)
		n.cfg.Network.Serve(n.introduce, n.notReady)
	}
	if n.identity.ClusterID == "" {
		if err := n.join(ctx); err != nil {
			return err
		}
	}
	id := n.Identity()
	config := raftlog.Config{
		FS: n.cfg.FS, Dir: path.Join(n.cfg.Dir, MetadataDir), UID: metadataUID(id.ClusterID),
		Replica: id.MetadataReplica, Bootstrap: id.bootstrap(),
		Machine: n.machine, Options: n.cfg.Options.Log, Logger: n.cfg.Logger.With("log", "metadata"),
		Metrics: n.cfg.Metrics,
	}
	if n.cfg.Network != nil {
		config.Transport = n.cfg.Network.Transport(config.UID, n.nodeOf)
	}
	log, err := openRepaired(ctx, config, corrupt)
	if errors.Is(err, raftlog.ErrReplaced) { // the directory has been assigned a new replica id
		if err = n.cfg.FS.RemoveAll(config.Dir); err == nil {
			log, err = raftlog.Open(config)
		}
	}
	if err != nil {
		return fmt.Errorf("metadata log: %w", err)
	}
	n.log = log // a failed reopening leaves the closed log in place for Close
	n.opened.Store(true)
	if n.cfg.Network != nil {
		n.cfg.Network.Locate(n)
		n.cfg.Network.Attach(config.UID, n.log)
		n.cfg.Network.Serve(n.introduce, n.handleRequest)
	}
	return nil
}

// notReady rejects requests until the log is open.
func (n *Node) notReady(context.Context, []byte) ([]byte, error) {
	return nil, errors.New("the node has not opened its metadata log yet")
}

// begin bootstraps the cluster if necessary, and checks that the directory matches the image.
func (n *Node) begin(ctx context.Context) error {
	if err := n.unlessForked(ctx, n.awaitQuorum); err != nil {
		return err
	}
	if n.Image().ClusterID() == "" && !n.identity.registered() {
		if err := n.bootstrap(ctx); err != nil {
			return fmt.Errorf("bootstrapping the cluster: %w", err)
		}
	}
	if err := checkLevel("its metadata", n.Image().FeatureLevel(), n.cfg.maxLevel); err != nil {
		return err
	}
	return checkDirectory(n.cfg.Dir, n.identity, n.Image())
}

// awaitQuorum waits until Image includes every change committed before the call, even across periods without a leader.
func (n *Node) awaitQuorum(ctx context.Context) error {
	for {
		err := n.Barrier(ctx)
		if !errors.Is(err, raftlog.ErrNotLeader) {
			return err
		}
		if err := n.log.AwaitLeader(ctx); err != nil {
			return fmt.Errorf("the metadata quorum has no leader: %w", err)
		}
	}
}

// bootstrap proposes the cluster's first command. Several founders may propose it, and the first to commit wins. After
// a crash before the commit, the next start proposes it again.
func (n *Node) bootstrap(ctx context.Context) error {
	cmd := &controller.Bootstrap{
		ClusterID: n.identity.ClusterID, FeatureLevel: n.cfg.InitialLevel, Slots: int32(n.cfg.Options.Slots),
	}
	if n.Identity().Bare {
		_, err := n.Propose(ctx, cmd) // the reconciler creates the shards later
		return err
	}
	// The founders' racks are not known yet. Where that matters, with five founders, the balancer corrects it.
	var c placement.Cluster
	for _, m := range n.founders() {
		c.Nodes = append(c.Nodes, placement.Node{ID: m.Node, Free: placement.Unlimited})
	}
	for i, m := range slices.Collect(placement.Plan(n.withPolicy(c))) {
		uid, err := newID(n.cfg.Rand)
		if err != nil {
			return err
		}
		shard := controller.NewShard{UID: uid, Replicas: m.To}
		if name := n.cfg.Options.ShardName; name != "" {
			shard.Name = name
			if i > 0 {
				shard.Name = fmt.Sprintf("%s-%d", name, i)
			}
		}
		cmd.Shards = append(cmd.Shards, shard)
	}
	_, err := n.Propose(ctx, cmd)
	return err
}

// ID is the node's id.
func (n *Node) ID() image.NodeID { return n.cfg.NodeID }

// Identity returns the data directory's identity.
func (n *Node) Identity() Identity {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.identity
}

// Image returns the latest image that this node has applied. An image is immutable; call again for a newer one.
func (n *Node) Image() *image.Image { return n.machine.published.Load() }

// Changed returns a channel that is closed once Image is newer than the version after.
func (n *Node) Changed(after uint64) <-chan struct{} { return n.machine.changed(after) }

// Barrier waits until Image includes every change committed before the call.
func (n *Node) Barrier(ctx context.Context) error {
	if err := n.log.ReadIndex(ctx); err != nil {
		return fmt.Errorf("metadata log: %w", err)
	}
	return nil
}

// Status returns the status of the metadata log.
func (n *Node) Status() raftlog.Status { return n.log.Status() }

// Applied returns the last entry of the metadata log that Image includes.
func (n *Node) Applied() raftlog.Index { return n.log.Applied() }

// Checkpoint saves the image now; otherwise it is saved as the log grows.
func (n *Node) Checkpoint() error { return n.log.Checkpoint() }

// Failed is closed when the metadata log has stopped, through Close or a failure. Status reports the failure.
func (n *Node) Failed() <-chan struct{} { return n.log.Stopped() }

// NewID generates a random id for a topic, shard or directory.
func (n *Node) NewID() image.UUID {
	id, err := newID(n.cfg.Rand)
	if err != nil {
		panic(err) // crypto/rand does not fail
	}
	return id
}

// Log returns the metadata log, for leadership transfers.
func (n *Node) Log() *raftlog.Log { return n.log }

// Close stops the heartbeats and closes the metadata log. Pending proposals fail with one of raftlog's errors.
func (n *Node) Close() error {
	var err error
	n.closed.Do(func() {
		n.stop()
		n.registerLock <- struct{}{} // waits for a running registration and blocks new ones
		n.heartbeats.Wait()
		err = n.log.Close()
	})
	return err
}
