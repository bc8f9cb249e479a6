package broker

import (
	"strconv"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/text"
)

var (
	remoteInfo = &metrics.Family{Name: "duolog_remote_info", Labels: []string{"store", "history"},
		Help: "The location of this node's object store, and the cluster's history in it. Always 1."}
	remoteUp = &metrics.Family{Name: "duolog_remote_up",
		Help: "1 if this node can read the cluster's heartbeat from the object store."}
	remoteLag = &metrics.Family{Name: "duolog_remote_upload_lag_seconds", Labels: []string{"shard"},
		Help: "How long the most overdue record of a shard that this node leads has been due for upload."}
	remoteFailure = &metrics.Family{Name: "duolog_remote_failure", Labels: []string{"task", "error"},
		Help: "1 for each task whose last attempt failed: probe, upload, sweep or backup."}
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
func (r *remote) report(show metrics.Show) {
	meta := r.b.metadata.Load()
	if meta == nil || r.b.serving.Load() == nil {
		return
	}
	if history := r.history(); r.store != nil {
		show(remoteInfo, 1, r.b.opts.RemoteLocation(), history)
	} else if history != "" { // other nodes have a store, or this one had
		show(remoteInfo, 1, "", history)
	}
	var failures [][2]string
	failed := func(task string, err *error) {
		if err != nil && *err != nil {
			failures = append(failures, [2]string{task, (*err).Error()})
		}
	}
	if probed := r.probed.Load(); probed != nil {
		up := 0.
		if failed("probe", probed); *probed == nil {
			up = 1
		}
		show(remoteUp, up)
	}
	upload := ""
	for shard := range meta.Image().Shards() {
		if store, ok := r.b.shards.store(shard.ID); ok && store.Log().IsLeader() {
			status := store.TierStatus()
			if show(remoteLag, status.Lag.Seconds(), shard.Name); status.Failure != "" {
				upload = "shard " + strconv.Quote(shard.Name) + ": " + status.Failure
			}
		}
	}
	if upload != "" {
		failures = append(failures, [2]string{"upload", upload})
	}
	failed("sweep", r.sweepError.Load())
	if swept := r.swept.Load(); swept != nil {
		show(remoteObjects, float64(swept.Objects))
		show(remoteBytes, float64(swept.Bytes))
	}
	if backup := r.lastBackup.Load(); backup != nil {
		failed("backup", &backup.err)
		show(backupTime, float64(max(backup.last.Unix(), 0)))
		show(backupInterval, r.b.now().Remote.BackupInterval.Seconds())
	}
	show(remoteFailing, float64(len(failures)))
	for _, f := range failures {
		show(remoteFailure, 1, f[0], text.Short(f[1], maxErrorLabel))
	}
}
