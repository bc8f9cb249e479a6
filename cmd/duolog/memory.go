package main

import (
	"log/slog"
	"math"
	"path"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/vfs"
)

// limitMemory makes the collector respect what the machine or the control group grants, unless the environment says
// otherwise by GOMEMLIMIT or GOGC, and returns how much the process may take.
func limitMemory(log *slog.Logger) int64 {
	nodePace.keep()
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 {
		return limit // GOMEMLIMIT
	}
	granted := grantedMemory(vfs.Disk{})
	if granted == math.MaxInt64 {
		return granted
	}
	limit := granted / 10 * 9
	debug.SetMemoryLimit(limit)
	log.Debug("memory limit set", "granted_bytes", granted, "limit_bytes", limit)
	return limit
}

// grantedMemory is the smallest of the machine's memory and the limits of the control groups that the process is in (version 2, then
// 1), or MaxInt64 where the system tells none of them.
func grantedMemory(fs vfs.FS) int64 {
	granted := int64(math.MaxInt64)
	for _, file := range memoryLimits(beginningOf(fs, "/proc/self/cgroup")) {
		if n, err := strconv.ParseInt(strings.TrimSpace(firstLine(fs, file)), 10, 64); err == nil && n > 0 {
			granted = min(granted, n)
		}
	}
	// "MemTotal:       24684596 kB"
	if fields := strings.Fields(firstLine(fs, "/proc/meminfo")); len(fields) >= 2 {
		if kib, err := strconv.ParseInt(fields[1], 10, 64); err == nil && kib > 0 {
			granted = min(granted, kib<<10)
		}
	}
	return granted
}

// memoryLimits are the files that may hold a limit: of the process's own control group and of all above it, whose limits hold for it,
// too. In a container the own group is the root.
func memoryLimits(groups string) []string {
	limits := []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"}
	for line := range strings.Lines(groups) { // "0::/system.slice/duolog.service", or "9:memory:/user.slice" in version 1
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 {
			continue
		}
		root, file := "/sys/fs/cgroup", "memory.max"
		if parts[1] == "memory" {
			root, file = "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
		} else if parts[1] != "" {
			continue
		}
		for group := path.Clean(parts[2]); group != "/" && group != "."; group = path.Dir(group) {
			limits = append(limits, path.Join(root, group, file))
		}
	}
	return limits
}

// firstLine reads the first line of a small system file; "" if there is none.
func firstLine(fs vfs.FS, name string) string {
	line, _, _ := strings.Cut(beginningOf(fs, name), "\n")
	return line
}

// beginningOf reads the beginning of a small system file, whose size the system does not tell; "" if there is none.
func beginningOf(fs vfs.FS, name string) string {
	f, err := fs.Open(name)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }() // only read
	b := make([]byte, 4096)
	n, _ := f.ReadAt(b, 0) // a short read is the normal case
	return string(b[:n])
}
