package tiering

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/text"
)

var (
	remoteInfo = &metrics.Family{Name: "duolog_remote_info", Labels: []string{"store", "history"},
		Help: "The location of this node's object store, and the cluster's history in it. Always 1."}
	remoteUp = &metrics.Family{Name: "duolog_remote_up",
		Help: "1 if this node can read its object store, and that is the cluster's."}
	remoteIdentity = &metrics.Family{Name: "duolog_remote_identity_info", Labels: []string{"identity"},
		Help: "The identity of the cluster's object store. Always 1."}
	remoteLost = &metrics.Family{Name: "duolog_remote_lost_offsets",
		Labels: []string{"topic", "partition", "first", "end", "object", "cause"},
		Help: "The offsets from first to end, exclusive, that enclose a partition's records whose objects are " +
			"missing or corrupt, and that have no local copy."}
	remoteDamaged = &metrics.Family{Name: "duolog_remote_damaged_offsets", Labels: remoteLost.Labels,
		Help: "Like duolog_remote_lost_offsets, for records that can be uploaded again."}
	remoteStopped = &metrics.Family{Name: "duolog_remote_uploads_stopped", Labels: []string{"topic", "reason"},
		Help: "1 for each tiered topic whose records this node does not upload because of a setting."}
	erasurePending = &metrics.Family{Name: "duolog_erasure_pending_bytes", Labels: []string{"place"},
		Help: "An estimate of the deleted records that are still stored: in this node's logs (disk) or, reported by " +
			"one node, in objects that wait for a rewrite (shared) or a sweep (unused), that a backup or a " +
			"restored cluster needs (held), or that belong to the original of a restored cluster (inherited)."}
	erasureOverdue = &metrics.Family{Name: "duolog_erasure_overdue_seconds", Labels: []string{"place"},
		Help: "The time by which deleted records have exceeded log.erase.delay.ms, on this node's disks (disk) or in " +
			"shared objects (shared)."}
	remoteLag = &metrics.Family{Name: "duolog_remote_upload_lag_seconds", Labels: []string{"shard"},
		Help: "How long the most overdue record of a shard that this node leads has been due for upload."}
	remoteFailure = &metrics.Family{Name: "duolog_remote_failure", Labels: []string{"task", "error"},
		Help: "1 for each task whose last attempt failed: probe, upload, evict, verify, rewrite, sweep, compare or " +
			"backup."}
	remoteFailing = &metrics.Family{Name: "duolog_remote_failing_tasks",
		Help: "The number of rows of duolog_remote_failure."}
	remoteObjects = &metrics.Family{Name: "duolog_remote_stored_objects",
		Help: "The cluster's objects of tiered data at the last sweep. Reported by one node."}
	remoteBytes = &metrics.Family{Name: "duolog_remote_stored_bytes",
		Help: "The size of the cluster's objects of tiered data at the last sweep. Reported by one node."}
	backupTime = &metrics.Family{Name: "duolog_remote_backup_timestamp_seconds",
		Help: "The time of the newest scheduled backup, or 0. Reported by one node."}
	backupInterval = &metrics.Family{Name: "duolog_remote_backup_interval_seconds",
		Help: "The interval of scheduled backups. Reported by one node."}
)

// maxErrorLabel limits the text of an error in a label.
const maxErrorLabel = 400

// report shows the state of tiered storage.
func (n *Node) report(show metrics.Show) {
	meta := n.metadata()
	if meta == nil || !n.serving() {
		return
	}
	if history := n.History(); n.store != nil {
		show(remoteInfo, 1, n.opts.RemoteLocation(), history)
		show(remoteIdentity, 1, n.Identity())
	} else if history != "" { // other nodes have a store, or this one had
		show(remoteInfo, 1, "", history)
	}
	var failures [][2]string
	failed := func(task string, err *error) {
		if err != nil && *err != nil {
			failures = append(failures, [2]string{task, (*err).Error()})
		}
	}
	if probed := n.probed.Load(); probed != nil {
		up := 0.
		failed("probe", probed)
		if *probed == nil {
			up = 1
		}
		show(remoteUp, up)
	}
	byTask := map[string]string{}
	for shard := range meta.Image().Shards() {
		store, ok := n.local(shard.ID)
		if !ok || !store.Log().IsLeader() {
			continue
		}
		status, prefix := store.Tiers().Status(), "shard "+strconv.Quote(shard.Name)+": "
		show(remoteLag, status.Lag.Seconds(), shard.Name)
		if status.Failure != "" {
			byTask["upload"] = prefix + status.Failure
		}
		for task, failure := range status.CheckFailures {
			byTask[task] = prefix + failure
		}
	}
	for _, task := range slices.Sorted(maps.Keys(byTask)) {
		failures = append(failures, [2]string{task, byTask[task]})
	}
	n.reportProblems(show)
	failed("sweep", n.sweepError.Load())
	if swept := n.swept.Load(); swept != nil {
		failed("compare", &swept.Split)
		show(remoteObjects, float64(swept.Objects))
		show(remoteBytes, float64(swept.Bytes))
	}
	if backup := n.backups.ScheduleStatus(); backup != nil {
		failed("backup", &backup.Err)
		show(backupTime, float64(max(backup.Last.Unix(), 0)))
		show(backupInterval, n.now().Remote.BackupInterval.Seconds())
	}
	show(remoteFailing, float64(len(failures)))
	for _, f := range failures {
		show(remoteFailure, 1, f[0], text.Short(f[1], maxErrorLabel))
	}
}

func (n *Node) reportProblems(show metrics.Show) {
	if n.History() == "" {
		return
	}
	for _, d := range n.damagedPartitions() {
		family := remoteDamaged
		if d.lost {
			family = remoteLost
		}
		show(family, float64(d.to-d.from), d.topic, fmt.Sprint(d.partition), fmt.Sprint(d.from), fmt.Sprint(d.to),
			d.object, text.Short(d.cause, maxErrorLabel))
	}
	for _, s := range n.stoppedTopics() {
		show(remoteStopped, 1, s.topic, s.reason)
	}
}

// reportErasure shows the deleted records that are still on this node's disks or in the store.
func (n *Node) reportErasure(show metrics.Show) {
	meta := n.metadata()
	if meta == nil || !n.serving() {
		return
	}
	var pending int64
	var overdue time.Duration
	for shard := range meta.Image().Shards() {
		if store, ok := n.local(shard.ID); ok {
			status := store.ErasureStatus()
			pending += status.PendingBytes
			overdue = max(overdue, status.Overdue)
		}
	}
	swept := n.swept.Load()
	show(erasurePending, float64(pending), "disk")
	if swept != nil {
		show(erasurePending, float64(swept.Pending.Rewrite), "shared")
		show(erasurePending, float64(swept.Pending.Sweep), "unused")
		show(erasurePending, float64(swept.Pending.Held), "held")
		show(erasurePending, float64(swept.Pending.History), "inherited")
	}
	show(erasureOverdue, overdue.Seconds(), "disk")
	if swept != nil {
		show(erasureOverdue, swept.Pending.Overdue.Seconds(), "shared")
	}
}
