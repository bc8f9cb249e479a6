package main

import (
	"strconv"
	"strings"
	"time"
)

// uploadLagLimit is the upload lag that doctor and the alert DuologUploadLag report.
const uploadLagLimit = 30 * time.Minute

const remoteRunbook = "docs/tiered-storage.md#troubleshooting"

// checkRemote reports the node's access to the object store, its uploads, and the scheduled backups.
func (v *nodeCheck) checkRemote(values map[string]float64, metrics string) {
	const what = "object store"
	store, tiered := "", false
	lag, failures := 0., 0
	for name, value := range values {
		if strings.HasPrefix(name, "duolog_remote_upload_lag_seconds{") {
			lag = max(lag, value)
		}
	}
	for line := range strings.Lines(metrics) {
		switch {
		case strings.HasPrefix(line, "duolog_remote_info{"):
			store, tiered = labelIn(line, "store"), true
		case strings.HasPrefix(line, "duolog_remote_failure{"):
			failures++
			v.note(verdictWrong, what, "check the bucket, the credentials and their permissions ("+remoteRunbook+")",
				"%s failed: %s", labelIn(line, "task"), labelIn(line, "error"))
		}
	}
	const enable = "set remote.log.storage.system.enable=true and remote.log.storage.url on this node"
	scheduled := v.settings["remote.backup.interval.ms"]
	switch _, probed := values["duolog_remote_up"]; {
	case store == "" && tiered:
		v.note(verdictWarning, what, enable,
			"the cluster has used tiered storage, but this node cannot read or upload remote data")
	case store == "" && scheduled != "" && scheduled != "0" && v.settings["process.roles"] != "controller":
		v.note(verdictWrong, what, enable, "remote.backup.interval.ms is set, but backups need an object store")
	case store == "" || failures > 0:
	case lag > uploadLagLimit.Seconds():
		v.note(verdictWarning, what,
			"raise remote.log.upload.concurrency if the lag does not shrink ("+remoteRunbook+")",
			"uploads to %s are %s behind", store, time.Duration(lag)*time.Second)
	case !probed:
		v.note(verdictWarning, what, "see duolog upgrade status, or run duolog doctor again in a minute",
			"%s has not been checked yet", store)
	default:
		v.note(verdictOK, what, "", "%s is readable, and no upload or deletion is failing", store)
	}
	if interval, ok := values["duolog_remote_backup_interval_seconds"]; ok {
		last := time.Unix(int64(values["duolog_remote_backup_timestamp_seconds"]), 0)
		switch {
		case last.Unix() == 0:
			v.note(verdictWarning, "backups", "see this node's log", "no scheduled backup has completed")
		case time.Since(last).Seconds() > 2*interval+600:
			v.note(verdictWarning, "backups", "see this node's log", "the newest scheduled backup is from %s",
				last.UTC().Format(time.RFC3339))
		default:
			v.note(verdictOK, "backups", "", "the newest scheduled backup is from %s", last.UTC().Format(time.RFC3339))
		}
	}
}

// labelIn returns the value of a label in a line of metrics.
func labelIn(line, name string) string {
	_, rest, _ := strings.Cut(line, name+`="`)
	quoted, _ := strconv.QuotedPrefix(`"` + rest)
	value, _ := strconv.Unquote(quoted)
	return value
}
