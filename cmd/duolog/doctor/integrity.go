package doctor

import (
	"strings"
	"time"

	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
)

// checkIntegrity reports the node's corrupt files and the state of the scrubber.
func (v *nodeCheck) checkIntegrity(values map[string]float64, metrics string) {
	const what = "stored data"
	corrupt, known := values["duolog_corrupt_files"]
	if !known {
		return
	}
	repaired := values["duolog_corruptions_repaired_total"]
	switch {
	case corrupt > 0:
		remedy :=
			"repair from another replica is automatic: start the nodes that are down, and see the node's log if it " +
				"persists (docs/troubleshooting.md#corrupt-files)"
		reasons, unreplicated := corruptionReasons(metrics)
		if unreplicated {
			remedy = "no other replica exists: stop the node and run duolog log repair --data-dir " +
				shell.Quote(v.settings["data.dir"]) + ", or restore a backup"
			if extra := v.settings["data.extra.dirs"]; extra != "" {
				remedy += "; repair " + extra + " in the same way"
			}
		}
		v.note(Wrong, what, remedy, "%s: %s", text.Count(int(corrupt), "corrupt file"),
			strings.Join(reasons, "; "))
	case repaired > 0:
		v.note(Warning, what, "check the health of the disk", "%s repaired since the start; none is left",
			text.Count(int(repaired), "corrupt file"))
	case v.settings["log.scrub.enable"] == "false":
		v.note(OK, what, "", "no corruption is known; the scrubber is disabled (log.scrub.enable)")
	case values["duolog_scrub_last_pass_timestamp_seconds"] == 0:
		v.note(OK, what, "", "no corruption is known; the scrubber has not completed a pass since the start")
	default:
		last := time.Unix(int64(values["duolog_scrub_last_pass_timestamp_seconds"]), 0)
		v.note(OK, what, "", "no corruption is known; the last scrub ended at %s",
			last.UTC().Format(time.RFC3339))
	}
}

// corruptionReasons extracts the errors from the rows of duolog_corrupt_file_info.
func corruptionReasons(metrics string) (reasons []string, unreplicated bool) {
	for line := range strings.Lines(metrics) {
		if !strings.HasPrefix(line, "duolog_corrupt_file_info{") {
			continue
		}
		if reason := labelIn(line, "error"); reason != "" {
			reasons = append(reasons, reason)
		}
		unreplicated = unreplicated || strings.Contains(line, `replicated="false"`)
	}
	return reasons, unreplicated
}
