package doctor

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/broker/shards"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/shell"
)

// topicRow matches the name and labels of the metric for a topic's disk usage.
var topicRow = regexp.MustCompile(`^duolog_disk_topic_bytes\{kind="(\w+)",topic="(.+)"\}$`)

// diskUser is the disk usage of one kind of data in a topic.
type diskUser struct {
	topic, kind string
	bytes       float64
}

// diskKinds has, for each kind of data, its description and the advice for a topic that is named by %[1]s. In a
// command, %[2]s is the topic, and %[3]s the topic with a new retention.
var diskKinds = map[string]struct{ label, advice string }{
	shards.UsageCompacted: {"compacted",
		"%[1]s is compacted, so retention.ms alone does not apply: delete keys with tombstones, " +
			"lower its min.compaction.lag.ms if set, or expire old keys with cleanup.policy=compact,delete"},
	shards.UsageRetention: {
		"limited by retention",
		"shorten the retention of %[1]s: duolog topic alter %[3]s",
	},
	shards.UsageUnlimited: {"unlimited retention",
		"give %[1]s a retention limit (duolog topic alter %[3]s) " +
			"or delete its records (duolog topic purge %[2]s)"},
	shards.UsageDelayed: {"delayed messages",
		"retention does not apply to the delayed messages of %[1]s until they are due: " +
			"list them (duolog delay list %[2]s), then recall or flush them"},
}

func (v *nodeCheck) checkDisk(values map[string]float64) {
	used, known := values["duolog_disk_used_ratio"]
	if !known {
		return
	}
	percent := int(math.Ceil(used * 100))
	free := values["duolog_disk_free_bytes"]
	reserve := values["duolog_disk_reserve_bytes"]
	limit, _ := strconv.Atoi(v.settings["log.disk.high.watermark"])
	message := fmt.Sprintf("%s is on a disk that is %d %% full, %s free", cmp.Or(v.fullestDir, v.settings["data.dir"]),
		percent, output.Mebibytes(free))
	verdict := Warning
	switch {
	case values["duolog_disk_stalled_writes"] > 0:
		verdict, message = Wrong, message+"; logs are waiting for free space"
	case percent >= limit:
		verdict, message = Wrong, message+fmt.Sprintf("; writes are rejected at %d %% or more", limit)
	case free < reserve:
		verdict, message = Wrong,
			message+fmt.Sprintf("; writes are rejected because %s are reserved", output.Mebibytes(reserve))
	case percent >= limit-shards.DiskAdvicePercent:
		message += fmt.Sprintf("; writes will be rejected at %d %% or more", limit)
	case free < reserve*3/2:
		message += fmt.Sprintf("; writes will be rejected below %s", output.Mebibytes(reserve))
	default:
		v.note(OK, "disk", "", "%s", message)
		return
	}
	users := diskUsers(values)
	if len(users) > 0 {
		var names []string
		for _, u := range users {
			names = append(names,
				fmt.Sprintf("%s (%s, %s)", u.topic, output.Mebibytes(u.bytes), diskKinds[u.kind].label))
		}
		message += "; largest topics: " + strings.Join(names, ", ")
	}
	v.note(verdict, "disk", diskAdvice(values, users), "%s", message)
}

// diskUsers returns up to three of the largest topics, omitting those below a tenth of the largest.
func diskUsers(values map[string]float64) (users []diskUser) {
	for row, bytes := range values {
		if m := topicRow.FindStringSubmatch(row); m != nil && diskKinds[m[1]].label != "" {
			users = append(users, diskUser{m[2], m[1], bytes})
		}
	}
	slices.SortFunc(users, func(a, b diskUser) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.topic, b.topic))
	})
	for i, u := range users {
		if i == 3 || u.bytes < users[0].bytes/10 {
			return users[:i]
		}
	}
	return users
}

// diskAdvice suggests how to free space, with one remedy for each kind of data.
func diskAdvice(values map[string]float64, users []diskUser) string {
	var advice []string
	data, known := values["duolog_disk_data_bytes"]
	if others := values["duolog_disk_size_bytes"] - values["duolog_disk_free_bytes"] - data; known && others > data {
		advice = append(advice, fmt.Sprintf("remove other files from the disk: they take %s, the node's topics %s",
			output.Mebibytes(others), output.Mebibytes(data)))
		if others > 10*data {
			users = nil
		}
	}
	advised := map[string]bool{}
	for _, u := range users {
		if !advised[u.kind] {
			advised[u.kind] = true
			operand := shell.Operands(u.topic)
			alter := operand + " --config retention.ms=DURATION"
			if strings.HasPrefix(u.topic, "-") { // no flag can follow "--"
				alter = "--config retention.ms=DURATION " + operand
			}
			advice = append(advice, fmt.Sprintf(diskKinds[u.kind].advice, u.topic, operand, alter))
		}
	}
	if len(advice) == 0 {
		advice = append(advice, "free space on the disk")
	}
	return strings.Join(advice, "; ") + "; or enlarge the disk"
}
