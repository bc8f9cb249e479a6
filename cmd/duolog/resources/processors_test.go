package resources

import (
	"fmt"
	"math"
	"path"
	"runtime"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

func TestIdleProcessors(t *testing.T) {
	granted := float64(runtime.GOMAXPROCS(0))
	for name, c := range map[string]struct {
		idle, waiting, user, system int // ticks in two seconds
		want                        float64
	}{
		"nothing is idle":             {0, 0, 10, 10, 0},
		"half of one":                 {60, 40, 0, 0, min(.5, granted)},
		"all that is granted is used": {100_000, 0, 150 * int(granted), 50 * int(granted), 0},
		"a part of it":                {100_000, 0, 50, 50, granted - .5},
	} {
		fs, now := vfs.NewMemory(), time.Unix(0, 0)
		report := func(idle, waiting, user, system int) {
			write(t, fs, "/proc/stat",
				fmt.Sprintf("cpu  5 6 7 %d %d 8 9 0 0 0\ncpu0 5 6 7 1 1 8 9 0 0 0\n", 700+idle, 300+waiting))
			write(t, fs, "/proc/self/stat",
				fmt.Sprintf("42 (a (b) c) S 1 1 1 0 -1 4194304 1 0 0 0 %d %d 0 0 20 0 1 0 1 1 1\n", 30+user, 40+system))
		}
		report(0, 0, 0, 0)
		idle := IdleProcessors(fs, func() time.Time { return now })
		for range 2 {
			now = now.Add(2 * time.Second)
			report(c.idle, c.waiting, c.user, c.system)
			if got := idle(); math.Abs(got-c.want) > 1e-9 {
				t.Errorf("%s: %v, want %v", name, got, c.want)
			}
			c.idle, c.waiting, c.user, c.system = 2*c.idle, 2*c.waiting, 2*c.user, 2*c.system
		}
	}
	if got := IdleProcessors(vfs.NewMemory(), time.Now)(); got < 1 {
		t.Errorf("a system without CPU statistics has %v idle processors", got)
	}
}

func write(t *testing.T, fs vfs.FS, file, text string) {
	t.Helper()
	must.OK(t, fs.MkdirAll(path.Dir(file)))
	f, err := fs.Create(file)
	must.OK(t, err)
	if _, err := f.WriteAt([]byte(text), 0); err != nil {
		t.Fatal(err)
	}
	_ = f.Close() // in-memory file
}
