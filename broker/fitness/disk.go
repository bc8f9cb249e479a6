package fitness

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/diskactivity"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
)

const (
	// sampleInterval is the interval between samples of a disk's sync time. An idle disk gets a test write for each.
	sampleInterval = time.Second
	// keptSamples is the number of samples whose median counts.
	keptSamples = 5
	// schedulingFactor is the multiple of the process's scheduling delay that is subtracted from a sample, because a
	// process that is starved of CPU also notices the end of a sync late.
	schedulingFactor = 4

	// hungAfter is how long a write or sync may take before its disk counts as hung.
	hungAfter = 3 * time.Second
	// unusableAfter is how long the data directory may hang before the node no longer claims to serve clients.
	unusableAfter = 10 * time.Second

	// A disk is slow if its syncs take at least slowSync, and slowRatio times as long as those of its peers. It stays
	// slow until it is below half of either limit.
	slowSync  = 100 * time.Millisecond
	slowRatio = 8
)

// diskFitness measures the disk of a log directory.
type diskFitness struct {
	activity *diskactivity.Tracker
	verdict  verdict

	mu      sync.Mutex
	samples [keptSamples]time.Duration // guarded by mu; the latest is last
}

func (f *diskFitness) addSample(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	copy(f.samples[:], f.samples[1:])
	f.samples[keptSamples-1] = d
}

func (f *diskFitness) syncTimes() (median, latest time.Duration) {
	f.mu.Lock()
	samples := f.samples
	f.mu.Unlock()
	latest = samples[keptSamples-1]
	slices.Sort(samples[:])
	return samples[keptSamples/2], latest
}

// Nodes compare a low estimate of their own sync time with high estimates of their peers'. When all disks slow down or
// recover together, the node that notices first or last therefore does not blame its own.

func (f *diskFitness) lowEstimate() time.Duration { return min(f.syncTimes()) }

func (f *diskFitness) highEstimate() time.Duration {
	median, latest := f.syncTimes()
	return max(median, latest, f.activity.Blocked())
}

// farSlower reports whether a disk with one sync time is slow compared to a disk with another.
func farSlower(own, other time.Duration) bool { return own >= slowSync && own >= slowRatio*other }

// SampleDisk measures a directory's sync time until ctx is done or the directory is offline.
func (m *Monitor) SampleDisk(ctx context.Context, d *logdirs.Dir) {
	interval := sampleInterval
	if m.peers == nil {
		interval = logdirs.ProbeInterval // the result is only reported
	}
	for pause := interval; !d.Offline(); {
		due := time.Now().Add(pause)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		woken := time.Now()
		took, ok := d.Activity.TakeSyncTime()
		if !ok || m.peers == nil { // at the long interval, a skipped test write would delay the detection of a hang
			_ = m.dirs.Probe(d) // package shards and the logs handle a failed disk
			took, ok = d.Activity.TakeSyncTime()
		}
		if !ok {
			took = time.Since(woken) // an old sample must not outlive a hang
		}
		m.disks[d].addSample(max(took-schedulingFactor*woken.Sub(due), 0))
		pause = max(interval-time.Since(woken), interval/10)
	}
}

// diskCheck is the state of the periodic check of one log directory.
type diskCheck struct {
	m   *Monitor
	dir *logdirs.Dir

	blockedChecks, slowChecks int           // consecutive checks with that finding
	peerSyncTime              time.Duration // as last reported
}

// CheckDisk keeps a directory's verdict up to date until ctx is done.
func (m *Monitor) CheckDisk(ctx context.Context, d *logdirs.Dir) {
	c := &diskCheck{m: m, dir: d}
	for range ticks.Every(ctx, fitnessInterval) {
		current := m.disks[d].verdict.state().Problem.Cause
		var problem stats.Problem
		var measurement string
		switch {
		case d.Offline(): // it has no replicas any more, and is reported as offline
		case c.hung(current == stats.DiskHung):
			problem = stats.Problem{Cause: stats.DiskHung, Dir: d.Absolute}
			measurement = fmt.Sprintf("a write or sync has taken %v", m.disks[d].highEstimate().Round(time.Second))
		case c.slow(ctx, current != ""):
			problem = stats.Problem{Cause: stats.DiskSlow, Dir: d.Absolute}
			measurement = fmt.Sprintf("a sync takes %v here and %v there",
				m.disks[d].lowEstimate().Round(time.Millisecond), c.peerSyncTime.Round(100*time.Microsecond))
		}
		m.recordFitness(&m.disks[d].verdict, problem, measurement)
	}
}

// hung reports whether an operation is blocked. A write that waits for free space is not the disk's fault.
func (c *diskCheck) hung(wasHung bool) bool {
	blocked := c.dir.Activity.Blocked()
	if c.dir.Disk.Monitor.Waiting() > 0 {
		blocked = 0
	}
	c.blockedChecks = countIf(c.blockedChecks, blocked >= hungAfter-(confirmChecks-1)*fitnessInterval)
	if wasHung { // a disk that completes a sync every few seconds does not recover each time
		_, latest := c.m.disks[c.dir].syncTimes()
		return max(blocked, latest) >= hungAfter-fitnessInterval
	}
	return c.blockedChecks >= confirmChecks && blocked >= hungAfter
}

// slow reports whether the disk is far slower than those of the other replicas of its logs.
func (c *diskCheck) slow(ctx context.Context, wasUnfit bool) bool {
	own := c.m.disks[c.dir].lowEstimate()
	if wasUnfit {
		own *= 2
	}
	found := false
	if own >= slowSync && c.m.peers != nil {
		if others, known := c.m.peerSyncTime(ctx, c.dir); known {
			c.peerSyncTime = others
			found = farSlower(own, others)
		} else {
			found = c.slowChecks >= confirmChecks
		}
	}
	c.slowChecks = countIf(c.slowChecks, found)
	return c.slowChecks >= confirmChecks
}

// countIf counts consecutive checks with a finding.
func countIf(count int, found bool) int {
	if !found {
		return 0
	}
	return count + 1
}

// peerSyncTime returns the median sync time of the other nodes' disks that hold the logs of a directory. Of two values
// it returns the higher, because a commit without this disk needs both.
func (m *Monitor) peerSyncTime(ctx context.Context, d *logdirs.Dir) (time.Duration, bool) {
	requests := map[image.NodeID]request{}
	if d == m.dirs.Data() {
		for _, voter := range m.peers.QuorumVoters() {
			requests[voter] = request{}
		}
	}
	for shard := range m.metadata().Image().Shards() {
		if _, kept := shard.KeptOn(m.id()); kept && m.dirs.Of(shard.ID) == d {
			for _, r := range shard.Replicas {
				requests[r.Node] = request{Log: shard.UID[:]}
			}
		}
	}
	var times []time.Duration
	for _, report := range m.fitnessOfAll(ctx, requests) {
		if !report.legacy {
			times = append(times, report.SyncTime)
		}
	}
	if len(times) == 0 {
		return 0, false
	}
	slices.Sort(times)
	return times[len(times)/2], true
}

// DataDirUnusable reports whether the data directory has been hung for so long that clients should avoid the node.
func (m *Monitor) DataDirUnusable() bool {
	f := m.disks[m.dirs.Data()]
	return f.verdict.state().Problem.Cause == stats.DiskHung && f.activity.Blocked() >= unusableAfter
}
