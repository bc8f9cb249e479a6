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
	"github.com/duolog/duolog/raftlog"
)

// Config says which node to open.
type Config struct {
	FS vfs.FS
	// Dir is the node's data directory. The caller holds its lock.
	Dir    string
	NodeID image.NodeID
	// ClusterID refuses a directory of another cluster and names a new one. "": whatever the directory says; a new
	// cluster makes its own.
	ClusterID string
	// NewClusterID names a new cluster where ClusterID does not.
	NewClusterID string
	// Voters are the nodes that found a new cluster's metadata quorum, in ascending order: 1, 3 or 5. None: this one alone.
	Voters []image.NodeID
	// Discover looks for the nodes that found a new cluster where only their addresses are known; Voters are found by it then. An error
	// ends the start. It is asked again and again until the node belongs to a cluster.
	Discover func(context.Context) (Discovery, error)
	// Address is where the other nodes reach this one, host:port.
	Address string
	// Rack is where the node stands (broker.rack); may be "".
	Rack string
	// Role is what the node takes part in (process.roles).
	Role image.Role
	// Network reaches the other nodes; nil where there are none.
	Network Network
	// Policy returns the current settings of replica placement. Default: three replicas, no balancer.
	Policy func() Policy
	// Usage returns this node's current usage. Default: unknown.
	Usage func() Usage
	// Moved is called for each move of a shard that this node starts; may be nil.
	Moved   func(placement.Reason)
	Options Options
	Logger  *slog.Logger      // default slog.Default
	Metrics *metrics.Registry // where the log counts; may be nil
	Rand    io.Reader         // for ids; default crypto/rand

	knows int32 // the highest feature level, controller.FeatureLevel; tests have older nodes
}

// Discovery is what a node finds at the addresses of controller.quorum.bootstrap.servers.
type Discovery struct {
	Nodes []image.NodeID // that have answered
	// Missing says why they can't found a cluster yet, "" if they can. One that exists can be joined all the same.
	Missing string
}

// Options bound the metadata quorum. The zero value of a field means its default.
type Options struct {
	// ShardsPerNode is how many shards each node is to lead (shards.per.node). Default 1. It may grow from start to start.
	ShardsPerNode int
	// ShardName is the name (RocketMQ's brokerName) of the first shard of a new cluster; further ones get a number
	// appended. Default "broker", with a number on each.
	ShardName string
	// Slots is the number of coordinator slots of a new cluster. Default 64.
	Slots int
	// Heartbeat is the time between two heartbeats (broker.heartbeat.interval.ms). Default 500 ms.
	Heartbeat time.Duration
	// Session is how long a node is shown to clients without a heartbeat (broker.session.timeout.ms). Default 2.5 s.
	Session time.Duration
	// Log are the options of the metadata log. Its defaults differ from raftlog's: segments of 16 MiB, commands of at most
	// 8 MiB, a checkpoint every 4 MiB of log. Flush is always sync.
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
	o.Log.NoMajorityAfter = -1 // who changes metadata waits for the quorum as long as he likes
	return o
}

// Validate says what is wrong with options that have their defaults.
func (o Options) Validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	check(o.ShardsPerNode > 0 && o.ShardsPerNode <= 1024, "shards are %d, must lie in 1..1024", o.ShardsPerNode)
	check(o.Slots > 0 && o.Slots <= image.MaxSlots, "slots are %d, must lie in 1..%d", o.Slots, image.MaxSlots)
	check(o.ShardName == "" || image.RocketMQLegal(o.ShardName), "shard name %q must be letters, digits, \"_\" or \"-\"", o.ShardName)
	check(o.Heartbeat > 0 && 2*o.Heartbeat <= o.Session, "the heartbeat interval is %v, must be at most half of the session time-out %v",
		o.Heartbeat, o.Session)
	return errors.Join(errs...)
}

// maxVoters is the largest metadata quorum.
const maxVoters = 5

// validate says what is wrong with a config that has its defaults.
func (c *Config) validate() error {
	if err := c.Options.Validate(); err != nil {
		return fmt.Errorf("metadata options: %w", err)
	}
	if c.NodeID < 0 {
		return fmt.Errorf("node id %d is negative (node.id)", c.NodeID)
	}
	if n := len(c.Voters); n > maxVoters || n > 0 && n%2 == 0 {
		return fmt.Errorf("controller.quorum.voters names %d nodes, a quorum has 1, 3 or 5", n)
	}
	for i := 1; i < len(c.Voters); i++ {
		if c.Voters[i] <= c.Voters[i-1] {
			return fmt.Errorf("controller.quorum.voters names node %d twice, or is not in order", c.Voters[i])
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
	c.knows = cmp.Or(c.knows, controller.FeatureLevel)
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
