package doctor

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
)

// uploadLagLimit is the upload lag that doctor and the alert DuologUploadLag report.
const uploadLagLimit = 30 * time.Minute

const remoteRunbook = "docs/tiered-storage.md#troubleshooting"

// checkRemote reports the node's access to the object store, its uploads, and the scheduled backups.
func (v *nodeCheck) checkRemote(values map[string]float64, metrics string) {
	const what = "object store"
	store := ""
	identity := ""
	tiered := false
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
		case strings.HasPrefix(line, "duolog_remote_identity_info{"):
			identity = labelIn(line, "identity")
		}
	}
	for line := range strings.Lines(metrics) {
		if v.noteRemoteProblem(line, identity) {
			failures++
		}
	}
	const enable = "set remote.log.storage.system.enable=true and remote.log.storage.url on this node"
	scheduled := v.settings["remote.backup.interval.ms"]
	switch _, probed := values["duolog_remote_up"]; {
	case store == "" && tiered:
		v.note(Warning, what, enable,
			"the cluster has used tiered storage, but this node cannot read or upload remote data")
	case store == "" && scheduled != "" && scheduled != "0" && v.settings["process.roles"] != "controller":
		v.note(Wrong, what, enable, "remote.backup.interval.ms is set, but backups need an object store")
	case store == "" || failures > 0:
	case lag > uploadLagLimit.Seconds():
		v.note(Warning, what,
			"raise remote.log.upload.concurrency if the lag does not shrink ("+remoteRunbook+")",
			"uploads to %s are %s behind", store, time.Duration(lag)*time.Second)
	case !probed:
		v.note(Warning, what, "see duolog upgrade status, or run duolog doctor again in a minute",
			"%s has not been checked yet", store)
	default:
		v.note(OK, what, "", "%s is readable, and no upload, check or deletion is failing", store)
	}
	if identity != "" {
		v.note(OK, "store identity", "", "the identity of the cluster's store is %s", identity)
	}
	if interval, ok := values["duolog_remote_backup_interval_seconds"]; ok {
		last := time.Unix(int64(values["duolog_remote_backup_timestamp_seconds"]), 0)
		switch {
		case last.Unix() == 0:
			v.note(Warning, "backups", "see this node's log", "no scheduled backup has completed")
		case time.Since(last).Seconds() > 2*interval+600:
			v.note(Warning, "backups", "see this node's log", "the newest scheduled backup is from %s",
				last.UTC().Format(time.RFC3339))
		default:
			v.note(OK, "backups", "", "the newest scheduled backup is from %s", last.UTC().Format(time.RFC3339))
		}
	}
}

// noteRemoteProblem reports whether a line of metrics describes a problem of tiered storage, and notes it.
func (v *nodeCheck) noteRemoteProblem(line, identity string) bool {
	const what = "object store"
	family, _, _ := strings.Cut(line, "{")
	topic := labelIn(line, "topic")
	partition := labelIn(line, "partition")
	end := labelIn(line, "end")
	last, _ := strconv.ParseInt(end, 10, 64)
	records := fmt.Sprintf("topic %q, partition %s, offsets %s to %d", topic, partition, labelIn(line, "first"), last-1)
	switch family {
	case "duolog_remote_failure":
		task := labelIn(line, "task")
		failure := labelIn(line, "error")
		failure = strings.TrimPrefix(failure, task+" failed: ")
		v.note(Wrong, what, remoteAdvice(task, failure, identity), "%s failed: %s", task, failure)
	case "duolog_remote_lost_offsets":
		v.note(Wrong, what, fmt.Sprintf("restore %s and any other missing object, for example from the "+
			"bucket's versions; or delete these and all earlier records with: duolog topic trim --offset %s -p %s %s",
			labelIn(line, "object"), end, partition, shell.Operands(topic)),
			"%s have unreadable records without a local copy: %s", records, labelIn(line, "cause"))
	case "duolog_remote_damaged_offsets":
		v.note(Warning, what,
			"the node uploads them again; if it does not, see its log and duolog upgrade status",
			"%s have a damaged object: %s", records, labelIn(line, "cause"))
	case "duolog_remote_uploads_stopped":
		reason, advice, _ := strings.Cut(labelIn(line, "reason"), "; ")
		v.note(Warning, what, advice, "tiered topic %q is not uploaded: %s", topic, reason)
	default:
		return false
	}
	return true
}

// remoteAdvice returns the remedy for a failed task of tiered storage.
func remoteAdvice(task, failure, identity string) string {
	isCause := func(err error) bool { return strings.Contains(failure, err.Error()) }
	switch {
	case isCause(tiering.ErrForeignStore):
		return "correct remote.log.storage.url or the mount on this node; only if the cluster's store is " +
			"replaced or lost, run: duolog config set --all-nodes " + config.ReplaceStore + "=" + identity
	case isCause(tiering.ErrReadOnly):
		return "when the store may be written to again, run: duolog config set --all-nodes " +
			config.ReadOnlyStore + "=false"
	case isCause(backups.ErrTieredDamage):
		return "restore the objects, or delete their records (docs/tiered-storage.md#missing-and-corrupt-objects)"
	case task == "compare" || isCause(tiering.ErrUnbound):
		return "compare remote.log.storage.url and the mounts of the nodes (" + remoteRunbook + ")"
	}
	return "check the bucket, the credentials and their permissions (" + remoteRunbook + ")"
}

// checkErasure reports the deleted records that are still stored.
func (v *nodeCheck) checkErasure(values map[string]float64) {
	pending := func(place string) int64 {
		return int64(values[`duolog_erasure_pending_bytes{place="`+place+`"}`])
	}
	disk := pending("disk")
	shared := pending("shared") + pending("unused")
	held := pending("held") + pending("inherited")
	overdue := max(values[`duolog_erasure_overdue_seconds{place="disk"}`],
		values[`duolog_erasure_overdue_seconds{place="shared"}`])
	if disk+shared+held == 0 && overdue == 0 {
		return
	}
	summary := fmt.Sprintf("about %s of deleted records wait on this node's disks", text.Size(disk))
	if shared+held > 0 {
		summary += fmt.Sprintf(", %s in the object store, and %s more for backups or other clusters",
			text.Size(shared), text.Size(held))
	}
	if overdue > 0 {
		v.note(Warning, "erasure", "see docs/erasure.md, this node's log and duolog upgrade status",
			"%s; some are %s overdue", summary, time.Duration(overdue)*time.Second)
		return
	}
	v.note(OK, "erasure", "", "%s", summary)
}

// labelIn returns the value of a label in a line of metrics.
func labelIn(line, name string) string {
	_, rest, found := strings.Cut(line, "{"+name+`="`)
	if !found {
		_, rest, _ = strings.Cut(line, ","+name+`="`)
	}
	quoted, _ := strconv.QuotedPrefix(`"` + rest)
	value, _ := strconv.Unquote(quoted)
	return value
}
