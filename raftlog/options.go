package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/diskactivity"
	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/raftlog/integrity"
)

// Flush is the durability guarantee of an acknowledgement.
type Flush string

const (
	// FlushSync acknowledges after fdatasync on a majority.
	FlushSync Flush = "sync"
	// FlushAsync acknowledges after the write and syncs every Options.FlushInterval. That interval is the loss window
	// for a machine crash; a process crash loses nothing. Term and vote are synced in every mode.
	FlushAsync Flush = "async"
)

// Options configures a log. The zero value of a field selects its default.
type Options struct {
	// Flush is the durability of an acknowledgement. Default sync.
	Flush Flush
	// FlushInterval is the time between syncs in FlushAsync. Default 200 ms.
	FlushInterval time.Duration
	// SegmentBytes is the size of a segment file. A segment grows to fit a larger command. Default 256 MiB.
	SegmentBytes int64
	// SpareSegments is how many recycled files are kept. Default 2.
	SpareSegments int
	// TailBytes is the size of the cache of recent entries, which serves followers and tailing readers. A replica that
	// serves no followers uses half of it. Twice as much is held while the log uses direct I/O. Default 8 MiB.
	TailBytes int64

	// CommandBytes is the largest command (head and body). Default 32 MiB.
	CommandBytes int
	// BundleBytes is the size up to which small commands share an entry; a larger command gets its own entry. Default
	// 64 KiB.
	BundleBytes int
	// BundleWeight bounds the sum of Command.Weight in one entry. Default 1<<20 - 1.
	BundleWeight int
	// RoundBytes limits the proposals taken by one append round. Default 8 MiB.
	RoundBytes int
	// OverlapBytes is the amount of queued proposals that starts a round while the previous sync is still running.
	// Default 512 KiB.
	OverlapBytes int
	// ProposalBytes limits the commands that are queued or not yet applied. The last accepted command may exceed it.
	// Default 128 MiB.
	ProposalBytes int64
	// ApplyBytes bounds the committed entries handed to the apply goroutine and not yet applied. Default 32 MiB.
	ApplyBytes int64

	// CheckpointBytes of applied log trigger a checkpoint, and so bound what a restart replays. Default 64 MiB.
	CheckpointBytes int64
	// HashInterval is the number of entries between two comparisons of the state hash. Default 4096; negative: never.
	HashInterval int

	// Tick is the unit of ElectionTicks and HeartbeatTicks. Default 50 ms.
	Tick time.Duration
	// ElectionTicks is the election timeout, randomized up to twice this value. Default 11.
	ElectionTicks int
	// HeartbeatTicks is the leader's heartbeat interval. Default 2.
	HeartbeatTicks int
	// SlowAppend is how long one append may take before the replica counts as stalled; see Log.Stalled. Default 3 s.
	SlowAppend time.Duration
	// NoMajorityAfter is how long a replica may be without a leader before it considers the quorum lost. Commands that
	// it appended as leader then fail with ErrMajorityLost, and new proposals with ErrNoMajority. Default 3 s; negative
	// means never.
	NoMajorityAfter time.Duration
	// MaxClockStep is how far a leader's clock may be ahead of the majority's and still be trusted. Default 5 s.
	MaxClockStep time.Duration
	// InflightMessages limits the append messages in flight to one follower. Default 2.
	InflightMessages int
	// MessageBytes limits the entries in one append message; a larger entry is sent alone. Default 2 MiB.
	MessageBytes int
	// SnapshotBytesPerSecond throttles snapshot downloads. Default 64 MiB/s; negative means no limit.
	SnapshotBytesPerSecond int64
	// NoReadAhead disables the kernel's read-ahead on segments.
	NoReadAhead bool
	// NoDirect disables direct I/O. By default, a fast-growing log bypasses the page cache while no reader lags.
	NoDirect bool

	// Integrity records corrupt files; the logs of a node share it. Default: one for this log alone.
	Integrity *integrity.Tracker

	// Space monitors the disk; the logs of a node share it. Without it, a full disk stops the replica.
	Space *diskspace.Monitor
	// UseReserve exempts the log from flow control by disk space: it may use the whole reserve.
	UseReserve bool

	// Activity times the writes and syncs; the logs of a disk share it. Default: one for this log alone.
	Activity *diskactivity.Tracker
	// Unfit reports whether other replicas should win elections. It must not block. Default: never.
	Unfit func() bool

	// Now is the wall clock. Default time.Now.
	Now func() time.Time
	// BootID identifies the current boot of the machine. If empty, the system's boot id is used when the log is on a
	// real disk and the system has one (Linux); otherwise every restart is treated as a machine crash.
	BootID string
	// Foreground runs the segments' background work on the writer's goroutine, so that simulations are deterministic.
	Foreground bool
}

// WithDefaults returns o with every zero field set to its default.
func (o Options) WithDefaults() Options {
	o.Flush = cmp.Or(o.Flush, FlushSync)
	o.FlushInterval = cmp.Or(o.FlushInterval, 200*time.Millisecond)
	o.SegmentBytes = cmp.Or(o.SegmentBytes, 256<<20)
	o.SpareSegments = cmp.Or(o.SpareSegments, 2)
	o.TailBytes = cmp.Or(o.TailBytes, 8<<20)
	o.CommandBytes = cmp.Or(o.CommandBytes, 32<<20)
	o.BundleBytes = cmp.Or(o.BundleBytes, 64<<10)
	o.BundleWeight = cmp.Or(o.BundleWeight, 1<<20-1)
	o.RoundBytes = cmp.Or(o.RoundBytes, 8<<20)
	o.OverlapBytes = cmp.Or(o.OverlapBytes, 512<<10)
	o.ProposalBytes = cmp.Or(o.ProposalBytes, 128<<20)
	o.ApplyBytes = cmp.Or(o.ApplyBytes, 32<<20)
	o.CheckpointBytes = cmp.Or(o.CheckpointBytes, 64<<20)
	o.HashInterval = cmp.Or(o.HashInterval, 4096)
	o.Tick = cmp.Or(o.Tick, 50*time.Millisecond)
	o.ElectionTicks = cmp.Or(o.ElectionTicks, 11)
	o.HeartbeatTicks = cmp.Or(o.HeartbeatTicks, 2)
	o.SlowAppend = cmp.Or(o.SlowAppend, 3*time.Second)
	o.NoMajorityAfter = cmp.Or(o.NoMajorityAfter, 3*time.Second)
	o.MaxClockStep = cmp.Or(o.MaxClockStep, 5*time.Second)
	o.InflightMessages = cmp.Or(o.InflightMessages, 2)
	o.MessageBytes = cmp.Or(o.MessageBytes, 2<<20)
	o.SnapshotBytesPerSecond = cmp.Or(o.SnapshotBytesPerSecond, 64<<20)
	if o.Integrity == nil {
		o.Integrity = &integrity.Tracker{}
	}
	if o.Activity == nil {
		o.Activity = &diskactivity.Tracker{}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return o
}

// Validate checks options to which the defaults have been applied.
func (o Options) Validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	check(o.Flush == FlushSync || o.Flush == FlushAsync, "flush is %q, must be sync or async", o.Flush)
	check(o.SegmentBytes >= 64<<10, "segment size is %d, must be at least %d", o.SegmentBytes, 64<<10)
	check(o.CommandBytes > 0, "command size limit is %d, must be positive", o.CommandBytes)
	check(o.BundleBytes > 0 && o.BundleBytes <= o.CommandBytes, "bundle size is %d, must be in 1..%d", o.BundleBytes,
		o.CommandBytes)
	check(o.BundleWeight > 0 && o.BundleWeight < 1<<20, "bundle weight is %d, must be in 1..%d", o.BundleWeight,
		1<<20-1)
	check(o.ProposalBytes > 0, "proposal memory limit is %d, must be positive", o.ProposalBytes)
	check(o.ElectionTicks > o.HeartbeatTicks && o.HeartbeatTicks > 0,
		"election ticks %d must exceed heartbeat ticks %d",
		o.ElectionTicks, o.HeartbeatTicks)
	return errors.Join(errs...)
}
