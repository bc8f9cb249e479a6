package resources

import (
	"math"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/vfs"
)

// IdleProcessors returns a function that reports the average number of idle CPUs since its previous call: those of the
// machine or of the cgroup quota, whichever is lower. If the system provides no data, it reports +Inf. The function is
// not safe for concurrent use.
func IdleProcessors(fs vfs.FS, clock func() time.Time) func() float64 {
	idle := idleTime(fs)
	own := ownTime(fs)
	at := clock()
	return func() float64 {
		idleBefore := idle
		ownBefore := own
		before := at
		idle = idleTime(fs)
		own = ownTime(fs)
		at = clock()
		passed := at.Sub(before).Seconds()
		if idle == 0 || passed <= 0 {
			return math.Inf(1)
		}
		return min((idle-idleBefore)/passed, float64(runtime.GOMAXPROCS(0))-(own-ownBefore)/passed)
	}
}

// ticksPerSecond is Linux's USER_HZ on every architecture that Go supports.
const ticksPerSecond = 100

// seconds sums the given tick-count fields. Missing or invalid fields count as 0.
func seconds(fields []string, which ...int) (sum float64) {
	for _, i := range which {
		if i < len(fields) {
			ticks, _ := strconv.ParseFloat(fields[i], 64)
			sum += ticks / ticksPerSecond
		}
	}
	return sum
}

// idleTime returns the total idle time of all CPUs, from the line "cpu user nice system idle iowait …".
func idleTime(fs vfs.FS) float64 { return seconds(strings.Fields(firstLine(fs, "/proc/stat")), 4, 5) }

// ownTime returns the CPU time of this process: fields 14 and 15 of a line whose second field is the process name in
// parentheses.
func ownTime(fs vfs.FS) float64 {
	line := firstLine(fs, "/proc/self/stat")
	return seconds(strings.Fields(line[strings.LastIndexByte(line, ')')+1:]), 11, 12)
}
