package segment

import (
	"runtime"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
)

// TestBootIDOfThisMachine checks that on a real disk under Linux the log can distinguish a process crash from a machine
// crash.
func TestBootIDOfThisMachine(t *testing.T) {
	if got := HostBootID(vfs.NewMemory()); got != "" {
		t.Fatalf("boot id %q for a log in memory", got)
	}
	got := HostBootID(vfs.Disk{})
	if runtime.GOOS == "linux" && len(got) != 36 {
		t.Fatalf("boot id %q", got)
	}
	if again := HostBootID(vfs.Disk{}); again != got {
		t.Fatalf("boot id %q, then %q", got, again)
	}
}
