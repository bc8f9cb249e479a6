package broker

import (
	"net/http"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
)

// A replica on a full disk never catches up, so the probes name the disk.
func TestProbesNameFullDisk(t *testing.T) {
	options := threeNodes(t)
	disk := &spaceFS{FS: vfs.NewMemory(), free: 50}
	options[2].FS, options[2].Storage.DiskWatermark = disk, 95
	nodes := openTogether(t, options)
	topic := ensure(t, nodes[0], "orders", 1)

	disk.set(0, nil)
	await(t, "/healthz names the disk", func() bool {
		code, text := liveness(nodes[2])
		return code == http.StatusOK && strings.Contains(text, " is full")
	})
	putBytes(t, nodes[:2], topic, 0, 1<<10)
	await(t, "/readyz fails and names the disk", func() bool {
		code, text := readiness(nodes[2])
		return code == http.StatusServiceUnavailable && strings.Contains(text, " is full")
	})

	disk.set(50, nil)
	await(t, "the node is ready", func() bool {
		code, text := readiness(nodes[2])
		return code == http.StatusOK && !strings.Contains(text, " is full")
	})
}
