package bench

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// activities classify a node's work by substrings of function names. A sample is attributed to the innermost matching
// function.
var activities = []struct{ name, functions string }{
	{"memory", "runtime.mallocgc runtime.gcBgMarkWorker runtime.bgsweep runtime.bgscavenge runtime._GC"},
	{
		"goroutine scheduling", "runtime.mcall runtime.schedule runtime.ready runtime.wakep runtime.mstart " +
			"runtime.exitsyscall runtime._System",
	},
	{"checksums", "hash/crc32. internal/crc32c."},
	{"AES-GCM", "/gcm."},
	{"syncing", "vfs.(*diskFile).Sync"},
	{"writing files", "vfs.(*diskFile).Write segment.(*directWriter).append"},
	{"reading files", "vfs.(*diskFile).ReadAt .loadHugePages segment.(*directWriter).read"},
	{"reading sockets", "nowait.(*socket).Read net.(*netFD).Read wire.(*Conn).ReadFrame"},
	{"writing sockets", "nowait.(*socket).write net.(*netFD).Write net.(*netFD).writeBuffers"},
	{"validating records", ".checkRecords"},
	{"request headers", "remoting.Decode remoting.AppendFrame remoting.appendJSONHeader pkg/kmsg."},
	{"converting messages", ".buildBatch .EachMessage"},
	{"finding batches", "rocketcore.(*Store).Read"},
	{"key index", "internal/keyindex."},
	{"checkpoints", "raftlog.(*saver)"},
	{"applying entries", "raftlog.(*applier)"},
	{"raft loop", "raftlog.(*host) raftlog.(*writer) rocketcore.(*Store).Append protocol/peer."},
}

// minShare is the smallest share, in percent, for which an activity is listed.
const minShare = 5

// shares summarizes the output of go tool pprof -traces. Dashed lines separate the samples, and each sample has a
// duration and a stack, innermost function first.
func shares(traces string) string {
	elapsed, total := map[string]time.Duration{}, time.Duration(0)
	for sample := range strings.SplitSeq(traces, "-----------+") {
		words := strings.Fields(strings.TrimLeft(sample, "-"))
		if len(words) == 0 {
			continue
		}
		if took, err := time.ParseDuration(words[0]); err == nil {
			elapsed[activityOf(words[1:])] += took
			total += took
		}
	}
	delete(elapsed, "")
	var named []string
	rest := 100
	for _, name := range slices.SortedFunc(maps.Keys(elapsed), func(a, b string) int {
		return cmp.Or(cmp.Compare(elapsed[b], elapsed[a]), cmp.Compare(a, b))
	}) {
		if share := int((100*elapsed[name] + total/2) / total); share >= minShare {
			named, rest = append(named, fmt.Sprintf("%s %d %%", name, share)), rest-share
		}
	}
	return strings.Join(append(named, fmt.Sprintf("other %d %%", rest)), ", ")
}

func activityOf(stack []string) string {
	for _, function := range stack {
		for _, c := range activities {
			for part := range strings.FieldsSeq(c.functions) {
				if strings.Contains(function, part) {
					return c.name
				}
			}
		}
	}
	return ""
}
