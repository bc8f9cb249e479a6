package tiering

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// Shard is the applied state of a replica; see read.Shard.
type Shard interface {
	View(q message.Queue) (read.View, error)
	// QueueKeys lists the queues, in no order.
	QueueKeys() []message.Queue
	Remotes() []*state.Remote
	// Remote returns the current remote part of the queue with an ID, or nil. Unlike View.Remote, it also exists if
	// nothing is evicted.
	Remote(queue uint64) *state.Remote
	// Extent returns the extent of a queue, with Enabled set only if it has remote data.
	Extent(q message.Queue) (Extent, error)
	// Objects lists the objects that ranges refer to, and counts the adoptions of ranges.
	Objects() (names []string, adoptions uint64)
}

// Log proposes commands to the shard's log, and reports its status. Its errors are those of the engine.
type Log interface {
	// Now returns the log time in ms.
	Now() int64
	Leadership() (term uint64, leads bool)
	// Barrier waits until this replica has applied all entries committed before the call.
	Barrier(ctx context.Context) error
	// Run proposes a command and waits until it is applied.
	Run(ctx context.Context, c state.Command) error
	// Trim advances the start offset of a queue.
	Trim(ctx context.Context, q message.Queue, to message.Offset) error
	// DiskLevel returns the disk pressure of this replica or of a quorum, whichever is higher.
	DiskLevel() diskspace.Level
}

// Config holds the shard's components and settings.
type Config struct {
	Pool   *Pool // nil if the node has no object store
	Shard  Shard
	Reader *read.Reader
	Log    Log
	// Policy returns a queue's policy. If it is nil, nothing is uploaded.
	Policy func(message.Queue) QueuePolicy
	// Prefix, Confirm and Rewrites are those of rocketcore.TierConfig.
	Prefix   func() string
	Confirm  func(context.Context) error
	Rewrites func() bool
	// CommandBytes is the maximum size of a command.
	CommandBytes int
	Logger       *slog.Logger
}

// Manager is the tiered storage of one replica. All methods are safe for concurrent use.
type Manager struct {
	cfg     Config
	uploads uploadState
	checks  objectChecks
}

// New returns the Manager of a replica.
func New(cfg Config) *Manager {
	m := &Manager{cfg: cfg}
	m.uploads.wake = notify.NewSignal()
	m.uploads.uploading = map[string]uint64{}
	m.uploads.verified = map[string]time.Time{}
	m.checks.init()
	return m
}

// uploadState is the leader's upload state.
type uploadState struct {
	wake notify.Signal // starts a round
	// round is held during a round.
	round sync.Mutex
	// verified holds the times at which objects were read back before an eviction. round guards it.
	verified map[string]time.Time

	mu sync.Mutex
	// uploading holds the objects, with their terms, that are not recorded but still may be.
	uploading map[string]uint64
	due       int64 // log time since which an upload is due, or 0
	failure   string
	planning  time.Duration // of the last round
}

func (m *Manager) policyOf(q message.Queue) QueuePolicy {
	if m.cfg.Policy == nil {
		return QueuePolicy{}
	}
	return m.cfg.Policy(q)
}

// rangesPerCommand limits the ranges in one command, given the length of an object's name.
func (m *Manager) rangesPerCommand(nameBytes int) int {
	return max(min(m.cfg.CommandBytes/2/(tiered.RangeBytes+32+nameBytes), 4096), 1)
}

// Extent describes where a queue's records are stored. The two parts may overlap.
type Extent struct {
	// Enabled indicates that the queue's policy is On, or that it has remote data.
	Enabled bool
	// LocalStart is the first offset on local disks.
	LocalStart message.Offset
	// RemoteEnd is the offset after the last uploaded record, or 0 if the queue has no remote data.
	RemoteEnd               message.Offset
	LocalBytes, RemoteBytes int64
}

// Extent returns the local and remote extent of a queue. Errors: ErrUnknownQueue.
func (m *Manager) Extent(q message.Queue) (Extent, error) {
	e, err := m.cfg.Shard.Extent(q)
	if err == nil && m.policyOf(q).Tier.Mode == On {
		e.Enabled = true
	}
	return e, err
}

// Status is the state of a shard's uploads. It is zero on a follower.
type Status struct {
	// Lag is how long the most overdue record has been due for upload.
	Lag time.Duration
	// Failure is the error of the last round, or empty if it succeeded.
	Failure string
	// CheckFailures holds the errors of the tasks "evict", "verify" and "rewrite" whose last round failed.
	CheckFailures map[string]string
}

// Status returns the state of the shard's uploads.
func (m *Manager) Status() Status {
	m.checks.mu.Lock()
	status := Status{CheckFailures: maps.Clone(m.checks.failures)}
	m.checks.mu.Unlock()
	t := &m.uploads
	t.mu.Lock()
	defer t.mu.Unlock()
	status.Failure = t.failure
	if t.due > 0 {
		status.Lag = time.Duration(max(m.cfg.Log.Now()-t.due, 0)) * time.Millisecond
	}
	return status
}

// Objects lists, in ascending order, the objects that the shard needs or may still record. An object that existed
// before the call and is not listed will never be recorded by this shard, although the shard may adopt it; adoptions
// increases when it does. Errors: ErrNotLeader and those of Barrier.
func (m *Manager) Objects(ctx context.Context) (names []string, adoptions uint64, err error) {
	term, leads := m.cfg.Log.Leadership()
	if !leads {
		return nil, 0, state.ErrNotLeader
	}
	if err := m.cfg.Log.Barrier(ctx); err != nil { // applies the commands of earlier terms
		return nil, 0, err
	}
	t := &m.uploads
	t.mu.Lock() // before the state is read: an object leaves this set only after its command is applied
	maps.DeleteFunc(t.uploading, func(_ string, uploadTerm uint64) bool { return uploadTerm < term })
	names = slices.Collect(maps.Keys(t.uploading))
	t.mu.Unlock()
	recorded, adoptions := m.cfg.Shard.Objects()
	names = append(names, recorded...)
	if now, _ := m.cfg.Log.Leadership(); now != term {
		return nil, 0, state.ErrNotLeader
	}
	slices.Sort(names)
	return slices.Compact(names), adoptions, nil
}

// Feed starts a round of uploads when enough was appended to fill an object. It is guarded by the lock under which
// entries are applied. Its zero value does nothing.
type Feed struct {
	wake         notify.Signal // nil without tiered storage
	every, bytes int64
}

// NewFeed returns the Feed that the state machine updates.
func (m *Manager) NewFeed() Feed {
	if m.cfg.Pool == nil {
		return Feed{}
	}
	return Feed{wake: m.uploads.wake, every: m.cfg.Pool.options.ObjectBytes / 2}
}

// Stored reports that bytes of batches were appended.
func (f *Feed) Stored(bytes int) {
	f.bytes += int64(bytes)
	if f.bytes >= f.every && f.wake != nil {
		f.bytes = 0
		f.wake.Notify()
	}
}

// Hurry starts a round of uploads and evictions, if this replica is the leader.
func (m *Manager) Hurry() { m.uploads.wake.Notify() }
