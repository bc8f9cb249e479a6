package doctor

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
)

// logDirRows returns the metrics duolog_log_dir_*, by directory and by the rest of the name.
func logDirRows(metrics string) map[string]map[string]float64 {
	dirs := map[string]map[string]float64{}
	for line := range strings.Lines(metrics) {
		row, ok := strings.CutPrefix(line, "duolog_log_dir_")
		if !ok {
			continue
		}
		name, label, _ := strings.Cut(row, "{dir=")
		quoted, _ := strconv.QuotedPrefix(label)
		dir, err := strconv.Unquote(quoted)
		if err != nil {
			continue
		}
		if dirs[dir] == nil {
			dirs[dir] = map[string]float64{}
		}
		dirs[dir][name], _ = strconv.ParseFloat(strings.TrimSpace(strings.TrimPrefix(label[len(quoted):], "}")), 64)
	}
	return dirs
}

// checkLogDirs reports failed and unused log directories, and lost replicas. It also finds the fullest directory, which
// the metrics duolog_disk_* describe.
func (v *nodeCheck) checkLogDirs(values map[string]float64, metrics string) {
	if lost := int(values["duolog_replicas_lost"]); lost > 0 {
		v.note(Wrong, "lost replicas", "the node's log says why they are not recreated (docs/disks.md)",
			"%s in no online log directory", text.Count(lost, "shard replica"))
	}
	dirs := logDirRows(metrics)
	busiest := 0.0
	highest := -1.0
	if len(dirs) < 2 {
		return
	}
	for _, d := range dirs {
		busiest = max(busiest, d["replicas"])
	}
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		d := dirs[dir]
		if used := 1 - d["free_bytes"]/d["size_bytes"]; used > highest {
			highest, v.fullestDir = used, dir
		}
		switch {
		case d["offline"] > 0:
			v.note(Wrong, "log directory", "replace its disk and restart the node (docs/disks.md)",
				"%s is offline", dir)
		case d["replicas"] == 0 && busiest > 1:
			v.note(Warning, "log directory", "stop the node and move a shard's directory to it (docs/disks.md)",
				"%s has no replica", dir)
		case d["replicas"] == 0:
			v.note(Warning, "log directory", "raise shards.per.node (docs/disks.md)", "%s has no replica", dir)
		default:
			v.note(OK, "log directory", "", "%s has %s, %s free", dir, text.Count(int(d["replicas"]), "replica"),
				output.Mebibytes(d["free_bytes"]))
		}
	}
}
