package segment

import (
	"strings"

	"github.com/duolog/duolog/internal/vfs"
)

// bootIDFile holds the Linux boot id, which changes at every boot.
const bootIDFile = "/proc/sys/kernel/random/boot_id"

// HostBootID returns the boot id if the log is on a real disk and the system has one. Otherwise it returns "", and
// every restart is conservatively treated as a machine crash.
func HostBootID(fs vfs.FS) string {
	if _, real := fs.(vfs.Disk); !real {
		return ""
	}
	f, err := fs.Open(bootIDFile)
	if err != nil {
		return ""
	}
	defer f.Close()
	b := make([]byte, 64)
	n, _ := f.ReadAt(b, 0) // io.EOF is expected: the file is shorter
	return strings.TrimSpace(string(b[:n]))
}
