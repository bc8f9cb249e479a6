package kraft

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
	"github.com/duolog/duolog/kraft/upgrade"
	"github.com/duolog/duolog/raftlog"
)

// Config configures a node.
type Config struct {
	FS vfs.FS
	// Dir is the node's data directory. The caller holds its lock.
	Dir    string
	NodeID image.NodeID
	// ClusterID is the id of a new cluster; a directory of another cluster is rejected. If it is empty, the directory's
	// id applies, and a new cluster generates one.
	ClusterID string
	// NewClusterID is the id of a new cluster if ClusterID is empty.
	NewClusterID string
	// Previous is the identity that the node's other disks record, or nil. It applies if Dir has lost its own.
	Previous *PreviousIdentity
	// Voters are the 1, 3 or 5 initial voters of a new cluster, in ascending order. If it is empty, this node is the
	// only voter.
	Voters []image.NodeID
	// Discover finds the initial voters when only their addresses are known, and replaces Voters. It is called
	// repeatedly until the node belongs to a cluster. An error aborts startup.
	Discover func(context.Context) (Discovery, error)
	// Address is the host:port at which other nodes reach this one.
	Address string
	// Rack is the node's rack (broker.rack); may be "".
	Rack string
	// Role is the node's role (process.roles).
	Role image.Role
	// Network connects to the other nodes; nil if there are none.
	Network Network
	// Policy returns the current replica placement settings. Default: three replicas, no balancer.
	Policy func() Policy
	// Usage returns this node's current usage. Default: unknown.
	Usage func() Usage
	// Moved is called for each move of a shard that this node starts; may be nil.
	Moved func(placement.Reason)
	// FinalizeDelay returns the current time between the upgrade of the last node and automatic finalization; negative:
	// never. Default upgrade.DefaultDelay.
	FinalizeDelay func() time.Duration
	// Stopping reports whether a planned stop of the node has begun. Default: never.
	Stopping func() bool
	// InitialLevel is the feature level of a new cluster. Default: the highest. Tests lower it to get a cluster whose
	// upgrade is not finalized.
	InitialLevel int32
	// Version is the node's release, for the upgrade status.
	Version string
	Options Options
	Logger  *slog.Logger      // default slog.Default
	Metrics *metrics.Registry // registry for the log's metrics; may be nil
	Rand    io.Reader         // for ids; default crypto/rand

	// the highest supported feature level, controller.FeatureLevel; tests lower it to simulate older nodes
	maxLevel int32
}

// Discovery is the result of probing the addresses in controller.quorum.bootstrap.servers.
type Discovery struct {
	Nodes []image.NodeID // the nodes that responded
	// Missing explains why these nodes cannot bootstrap a cluster yet, or is "". An existing cluster can still be
	// joined.
	Missing string
}

// Options configures the metadata quorum. The zero value of a field selects its default.
type Options struct {
	// ShardsPerNode is the number of shards that each node leads (shards.per.node). Default 1. It can be raised between
	// starts.
	ShardsPerNode int
	// ShardName is the name (RocketMQ's brokerName) of the first shard of a new cluster; further shards get a numeric
	// suffix. Default "broker", with a suffix on every shard.
	ShardName string
	// Slots is the number of coordinator slots of a new cluster. Default 64.
	Slots int
	// Heartbeat is the heartbeat interval (broker.heartbeat.interval.ms). Default 500 ms.
	Heartbeat time.Duration
	// Session is how long a node stays unfenced without a heartbeat (broker.session.timeout.ms). Default 2.5 s.
	Session time.Duration
	// Log are the options of the metadata log. Its defaults differ from raftlog's: segments of 16 MiB, commands of at
	// most 8 MiB, a checkpoint every 4 MiB of log. Flush is always sync.
	Log raftlog.Options
}

// WithDefaults returns o with every zero field set to its default.
func (o Options) WithDefaults() Options {
	o.ShardsPerNode = cmp.Or(o.ShardsPerNode, 1)
	o.Slots = cmp.Or(o.Slots, 64)
	o.Heartbeat = cmp.Or(o.Heartbeat, 500*time.Millisecond)
	o.Session = cmp.Or(o.Session, 2500*time.Millisecond)
	o.Log.SegmentBytes = cmp.Or(o.Log.SegmentBytes, 16<<20)
	o.Log.CommandBytes = cmp.Or(o.Log.CommandBytes, 8<<20)
	o.Log.ProposalBytes = cmp.Or(o.Log.ProposalBytes, 32<<20)
	o.Log.TailBytes = cmp.Or(o.Log.TailBytes, 4<<20)
	o.Log.CheckpointBytes = cmp.Or(o.Log.CheckpointBytes, 4<<20)
	o.Log.Flush = raftlog.FlushSync
	o.Log.NoMajorityAfter = -1 // metadata changes wait for the quorum until their context is done
	return o
}

// Validate checks the options. Defaults must already be applied.
func (o Options) Validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	check(o.ShardsPerNode > 0 && o.ShardsPerNode <= 1024, "shards per node is %d, must be in 1..1024", o.ShardsPerNode)
	check(o.Slots > 0 && o.Slots <= image.MaxSlots, "slot count is %d, must be in 1..%d", o.Slots, image.MaxSlots)
	check(o.ShardName == "" || image.RocketMQLegal(o.ShardName),
		"shard name %q must be letters, digits, \"_\" or \"-\"", o.ShardName)
	check(o.Heartbeat > 0 && 2*o.Heartbeat <= o.Session,
		"heartbeat interval is %v, must be at most half of the session timeout %v",
		o.Heartbeat, o.Session)
	return errors.Join(errs...)
}

// maxVoters is the maximum size of the metadata quorum.
const maxVoters = 5

// validate checks the config. Defaults must already be applied.
func (c *Config) validate() error {
	if err := c.Options.Validate(); err != nil {
		return fmt.Errorf("metadata options: %w", err)
	}
	if c.NodeID < 0 {
		return fmt.Errorf("node id %d is negative (node.id)", c.NodeID)
	}
	if n := len(c.Voters); n > maxVoters || n > 0 && n%2 == 0 {
		return fmt.Errorf("controller.quorum.voters lists %d nodes, but must list 1, 3 or 5", n)
	}
	for i := 1; i < len(c.Voters); i++ {
		if c.Voters[i] <= c.Voters[i-1] {
			return fmt.Errorf("controller.quorum.voters lists node %d twice or out of order", c.Voters[i])
		}
	}
	return nil
}

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	c.maxLevel = cmp.Or(c.maxLevel, controller.FeatureLevel)
	c.InitialLevel = cmp.Or(c.InitialLevel, c.maxLevel)
	if c.FinalizeDelay == nil {
		c.FinalizeDelay = func() time.Duration { return upgrade.DefaultDelay }
	}
	if c.Stopping == nil {
		c.Stopping = func() bool { return false }
	}
	if c.Policy == nil {
		c.Policy = defaultPolicy
	}
	if c.Usage == nil {
		c.Usage = func() Usage { return Usage{Free: placement.Unlimited} }
	}
	if c.Moved == nil {
		c.Moved = func(placement.Reason) {}
	}
	c.Options = c.Options.WithDefaults()
	return c
}
