package bench

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// chores name what a node does, by parts of the names of its functions. A sample counts for the innermost function that has a chore.
var chores = []struct{ name, functions string }{
	{"memory", "runtime.mallocgc runtime.gcBgMarkWorker runtime.bgsweep runtime.bgscavenge runtime._GC"},
	{"switching goroutines", "runtime.mcall runtime.schedule runtime.ready runtime.wakep runtime.mstart runtime.exitsyscall runtime._System"},
	{"checksums", "hash/crc32. internal/crc32c."},
	{"AES-GCM", "/gcm."},
	{"syncing", "vfs.(*diskFile).Sync"},
	{"writing files", "vfs.(*diskFile).Write segment.(*direct).append"},
	{"reading files", "vfs.(*diskFile).ReadAt .loadHugePages segment.(*direct).read"},
	{"reading sockets", "nowait.(*socket).Read net.(*netFD).Read wire.(*Conn).ReadFrame"},
	{"writing sockets", "nowait.(*socket).write net.(*netFD).Write net.(*netFD).writeBuffers"},
	{"checking records", ".checkRecords"},
	{"headers of requests", "remoting.Decode remoting.AppendFrame remoting.appendJSONHeader pkg/kmsg."},
	{"converting messages", ".buildBatch .EachMessage"},
	{"finding batches", "rocketcore.(*Store).Read"},
	{"the index of keys", "internal/keyindex."},
	{"checkpoints", "raftlog.(*saver)"},
	{"applying entries", "raftlog.(*applier)"},
	{"rounds of the log", "raftlog.(*host) raftlog.(*writer) rocketcore.(*Store).Append protocol/peer."},
}

// leastShare is the smallest share of a chore that is named, in percent.
const leastShare = 5

// shares sums up the output of go tool pprof -traces: samples between dashed lines, each its time and its functions from the innermost on.
func shares(traces string) string {
	spent, total := map[string]time.Duration{}, time.Duration(0)
	for sample := range strings.SplitSeq(traces, "-----------+") {
		words := strings.Fields(strings.TrimLeft(sample, "-"))
		if len(words) == 0 {
			continue
		}
		if took, err := time.ParseDuration(words[0]); err == nil {
			spent[choreOf(words[1:])] += took
			total += took
		}
	}
	delete(spent, "")
	var named []string
	rest := 100
	for _, name := range slices.SortedFunc(maps.Keys(spent), func(a, b string) int { return cmp.Or(cmp.Compare(spent[b], spent[a]), cmp.Compare(a, b)) }) {
		if share := int((100*spent[name] + total/2) / total); share >= leastShare {
			named, rest = append(named, fmt.Sprintf("%s %d %%", name, share)), rest-share
		}
	}
	return strings.Join(append(named, fmt.Sprintf("the rest %d %%", rest)), ", ")
}

func choreOf(stack []string) string {
	for _, function := range stack {
		for _, c := range chores {
			for part := range strings.FieldsSeq(c.functions) {
				if strings.Contains(function, part) {
					return c.name
				}
			}
		}
	}
	return ""
}
