package rocketcore

import (
	"context"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/internal/tiering"
	"github.com/duolog/duolog/rocketcore/message"
)

// Types of tiered storage; see package internal/tiering.
type (
	// Tier holds the resources of tiered storage that the shards of a node share.
	Tier = tiering.Pool
	// TierOptions configures tiered storage on a node.
	TierOptions = tiering.PoolOptions
	// TierPolicy determines when a queue's records are uploaded, and how long they then stay on local disks.
	TierPolicy = tiering.Policy
	// Tiers is the tiered storage of a replica.
	Tiers = tiering.Manager
	// TierExtent describes where a queue's records are stored.
	TierExtent = tiering.Extent
	// TierDamage describes retained records whose object is missing or corrupt.
	TierDamage = tiering.Damage
	// TieredRange is a range of a queue's offsets in one object.
	TieredRange = tiered.Range
	// ObjectUse describes the part of an object that a shard needs.
	ObjectUse = tiering.ObjectUse
)

// Values of TierPolicy.Mode.
const (
	TierReadOnly = tiering.ReadOnly
	TierOff      = tiering.Off
	TierOn       = tiering.On
)

// NewTier returns a Tier to pass to a node's shards as Config.Tier. It must be closed after them.
func NewTier(o TierOptions) *Tier { return tiering.NewPool(o) }

// TierConfig connects a shard to tiered storage.
type TierConfig struct {
	Tier *Tier // nil if the node has no object store
	// Prefix returns the prefix of the names of new objects, or "" while the shard must not upload.
	Prefix func() string
	// Confirm waits until Config.Retention reflects every change that was committed before the call. It precedes the
	// deletion of remote data by TierOff, and may be nil.
	Confirm func(context.Context) error
	// Rewrites reports whether all replicas support the replacement of ranges. nil means true.
	Rewrites func() bool
	// Describe names a queue in the errors of reads. It may be nil.
	Describe func(message.Queue) string
}

// Tiers returns the tiered storage of the replica.
func (s *Store) Tiers() *Tiers { return s.tiers }

func (s *Store) newTiers() *Tiers {
	tier := s.cfg.Tier
	cfg := tiering.Config{
		Pool: tier.Tier, Shard: s.machine, Reader: s.reads, Log: tierLog{log: s.commitLog, queues: s.queues},
		Prefix: tier.Prefix, Confirm: tier.Confirm, Rewrites: tier.Rewrites, CommandBytes: s.options.Log.CommandBytes,
		Logger: s.logger,
	}
	if policyOf := s.cfg.Retention; policyOf != nil {
		cfg.Policy = func(q message.Queue) tiering.QueuePolicy {
			p := policyOf(q)
			return tiering.QueuePolicy{Tier: p.Tier, MaxAge: p.MaxAge, MaxBytes: p.MaxBytes,
				Compacted: p.Compact != nil}
		}
	}
	return tiering.New(cfg)
}

// tierLog implements tiering.Log.
type tierLog struct {
	log    *commitLog
	queues *Queues
}

func (t tierLog) Now() int64                        { return t.log.now() }
func (t tierLog) Leadership() (uint64, bool)        { return t.log.leadership() }
func (t tierLog) Barrier(ctx context.Context) error { return t.log.barrier(ctx) }

func (t tierLog) Run(ctx context.Context, c state.Command) error {
	_, err := t.log.run(ctx, c)
	return err
}

func (t tierLog) Trim(ctx context.Context, q message.Queue, to message.Offset) error {
	_, err := t.queues.Trim(ctx, q, to)
	return err
}

func (t tierLog) DiskLevel() diskspace.Level {
	return max(t.log.options.Log.Space.State().Level, t.log.raft.QuorumSpace())
}
