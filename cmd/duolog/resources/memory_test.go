package resources

import (
	"math"
	"path"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// TestMemoryFollowsTheControlGroup checks that the lowest limit of the process's cgroup and its ancestors applies.
func TestMemoryFollowsTheControlGroup(t *testing.T) {
	const machine = "MemTotal:       8000000 kB\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no limit is known": {nil, math.MaxInt64},
		"only the machine's": {
			map[string]string{"/proc/meminfo": machine, "/sys/fs/cgroup/memory.max": "max\n"}, 8000000 << 10,
		},
		"a container": {
			map[string]string{"/proc/meminfo": machine, "/proc/self/cgroup": "0::/\n",
				"/sys/fs/cgroup/memory.max": "536870912\n"}, 512 << 20,
		},
		"a service within a slice": {map[string]string{
			"/proc/meminfo": machine, "/proc/self/cgroup": "0::/system.slice/duolog.service\n",
			"/sys/fs/cgroup/system.slice/duolog.service/memory.max": "max\n",
			"/sys/fs/cgroup/system.slice/memory.max":                "1073741824\n",
		}, 1 << 30},
		"version 1": {map[string]string{
			"/proc/meminfo": machine, "/proc/self/cgroup": "12:cpu:/a\n9:memory:/docker/abc\n",
			"/sys/fs/cgroup/memory/memory.limit_in_bytes":            "9223372036854771712\n",
			"/sys/fs/cgroup/memory/docker/abc/memory.limit_in_bytes": "268435456\n",
		}, 256 << 20},
	} {
		fs := vfs.NewMemory()
		for file, text := range c.files {
			must.OK(t, fs.MkdirAll(path.Dir(file)))
			f, err := fs.Create(file)
			must.OK(t, err)
			if _, err := f.WriteAt([]byte(text), 0); err != nil {
				t.Fatal(err)
			}
			_ = f.Close() // in-memory file
		}
		if got := grantedMemory(fs); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}
