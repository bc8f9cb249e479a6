// Package resources fits the process to the memory and CPUs of its machine or cgroup.
package resources

import (
	"log/slog"
	"math"
	"path"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/vfs"
)

// LimitMemory sets the Go memory limit from the machine's or the cgroup's memory and starts GC pacing, unless
// GOMEMLIMIT or GOGC overrides them. It returns the limit.
func LimitMemory(log *slog.Logger) int64 {
	nodePacer.Start()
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

// grantedMemory returns the minimum of the machine's memory and the process's cgroup limits (v2 and v1), or MaxInt64 if
// none is known.
func grantedMemory(fs vfs.FS) int64 {
	granted := int64(math.MaxInt64)
	for _, file := range memoryLimits(readPrefix(fs, "/proc/self/cgroup")) {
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

// memoryLimits returns the files that may hold a memory limit: those of the process's cgroup and of all its ancestors.
// In a container, the process's cgroup is the root.
func memoryLimits(groups string) []string {
	limits := []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"}
	for line := range strings.Lines(groups) {
		// "0::/system.slice/duolog.service", or "9:memory:/user.slice" in version 1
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

// firstLine returns the first line of a small system file, or "" if it cannot be read.
func firstLine(fs vfs.FS, name string) string {
	line, _, _ := strings.Cut(readPrefix(fs, name), "\n")
	return line
}

// readPrefix returns the first 4 KiB of a system file, whose size is not reported, or "" if it cannot be read.
func readPrefix(fs vfs.FS, name string) string {
	f, err := fs.Open(name)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }() // read-only
	b := make([]byte, 4096)
	n, _ := f.ReadAt(b, 0) // a short read is the normal case
	return string(b[:n])
}
