package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
)

// Flush says what an acknowledgement promises.
type Flush string

const (
	// FlushSync acknowledges after fdatasync on a majority.
	FlushSync Flush = "sync"
	// FlushAsync acknowledges after the write and syncs every Options.FlushInterval, which is the loss window when the
	// machine, not only the process, goes down. Term and vote are synced in every mode.
	FlushAsync Flush = "async"
)

// Options bound a log. The zero value of a field means its default.
type Options struct {
	// Flush is the durability of an acknowledgement. Default sync.
	Flush Flush
	// FlushInterval is the time between syncs in FlushAsync. Default 200 ms.
	FlushInterval time.Duration
	// SegmentBytes is the size of a segment file. One for a command that is larger has room for that. Default 256 MiB.
	SegmentBytes int64
	// SpareSegments is how many recycled files are kept. Default 2.
	SpareSegments int
	// TailBytes is the cache of the newest entries, for followers and for who reads what was just written; a replica from which no
	// follower reads has half of it. Twice as much is held while the log is written past the page cache. Default 8 MiB.
	TailBytes int64

	// CommandBytes is the largest command (head and body). Default 32 MiB.
	CommandBytes int
	// BundleBytes is the size up to which small commands share an entry; a larger command is an entry of its own.
	// Default 64 KiB.
	BundleBytes int
	// BundleWeight bounds the sum of Command.Weight in one entry. Default 1<<20 - 1.
	BundleWeight int
	// RoundBytes is the most that one append round takes from the proposals. Default 8 MiB.
	RoundBytes int
	// OverlapBytes of waiting proposals begin a round while the last one's sync is under way. Default 512 KiB.
	OverlapBytes int
	// ProposalBytes bounds the commands that are queued or not yet applied. The last one that is taken may exceed it. Default 128 MiB.
	ProposalBytes int64
	// ApplyBytes bounds the committed entries handed to the apply goroutine and not yet applied. Default 32 MiB.
	ApplyBytes int64

	// CheckpointBytes of applied log trigger a checkpoint, and so bound what a restart replays. Default 64 MiB.
	CheckpointBytes int64
	// HashInterval is the number of entries between two comparisons of the state hash. Default 4096; negative: never.
	HashInterval int

	// Tick is the unit of the next two. Default 50 ms.
	Tick time.Duration
	// ElectionTicks without a leader start an election (randomised up to twice that). Default 11.
	ElectionTicks int
	// HeartbeatTicks lie between two heartbeats of a leader. Default 2.
	HeartbeatTicks int
	// SlowAppend is how long one append may take before a leader with followers hands over. Default 3 s.
	SlowAppend time.Duration
	// NoMajorityAfter is how long a replica may know no leader until it takes a majority for lost: then those are answered who wait for what
	// it wrote while it led (ErrMajorityLost), and who proposes is told so (ErrNoMajority). Default 3 s; negative: never.
	NoMajorityAfter time.Duration
	// MaxClockStep is how far ahead of the majority's clocks a leader's clock may be believed. Default 5 s.
	MaxClockStep time.Duration
	// InflightMessages are the append messages on the way to one follower. Default 2.
	InflightMessages int
	// MessageBytes bounds the entries in one append message (one larger entry travels alone). Default 2 MiB.
	MessageBytes int
	// SnapshotBytesPerSecond throttles the pulling of a snapshot's files. Default 64 MiB/s; negative: no limit.
	SnapshotBytesPerSecond int64
	// NoReadAhead tells the system to read only the requested bytes of segments.
	NoReadAhead bool
	// NoDirect writes everything through the page cache. Else a log that grows fast is written past it, while no reader lags.
	NoDirect bool

	// Integrity records corrupt files; the logs of a node share it. Default: one for this log alone.
	Integrity *Integrity

	// Space monitors the disk; the logs of a node share it. Without it, a full disk stops the replica.
	Space *diskspace.Monitor
	// UseReserve exempts the log from flow control by disk space: it may use the whole reserve.
	UseReserve bool

	// Now is the wall clock. Default time.Now.
	Now func() time.Time
	// BootID tells two boots of the machine apart. Empty: the system's own, where the log lies on a real disk and the
	// system has one (Linux), and otherwise every restart counts as one after a machine crash.
	BootID string
	// Foreground does the segments' background work on the writer's goroutine, so that simulations repeat exactly.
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
		o.Integrity = &Integrity{}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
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
	check(o.Flush == FlushSync || o.Flush == FlushAsync, "flush is %q, must be sync or async", o.Flush)
	check(o.SegmentBytes >= 64<<10, "segment bytes are %d, must be at least %d", o.SegmentBytes, 64<<10)
	check(o.CommandBytes > 0, "command bytes are %d, must be positive", o.CommandBytes)
	check(o.BundleBytes > 0 && o.BundleBytes <= o.CommandBytes, "bundle bytes are %d, must lie in 1..%d", o.BundleBytes, o.CommandBytes)
	check(o.BundleWeight > 0 && o.BundleWeight < 1<<20, "bundle weight is %d, must lie in 1..%d", o.BundleWeight, 1<<20-1)
	check(o.ProposalBytes > 0, "proposal bytes are %d, must be positive", o.ProposalBytes)
	check(o.ElectionTicks > o.HeartbeatTicks && o.HeartbeatTicks > 0, "election ticks %d must exceed heartbeat ticks %d",
		o.ElectionTicks, o.HeartbeatTicks)
	return errors.Join(errs...)
}
