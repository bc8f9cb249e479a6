package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// nodeFault is a reversible fault of a node.
type nodeFault struct {
	minDuration time.Duration // minimum duration for the fault to take effect
	inTurn      bool          // applies to each node in turn instead of a leader
	inject      func(*cluster, *member) error
	heal        func(context.Context, *cluster, *member) error
}

// nodeFaults maps the names in -faults to faults.
var nodeFaults = map[string]nodeFault{
	"kill": {
		inject: func(_ *cluster, m *member) error { m.node.Kill(); return nil },
		heal:   func(ctx context.Context, _ *cluster, m *member) error { return m.start(ctx) },
	},
	"pause": {
		inject: func(_ *cluster, m *member) error { return m.node.Pause() },
		heal:   func(_ context.Context, _ *cluster, m *member) error { return m.node.Resume() },
	},
	"cut": {
		inject: func(c *cluster, m *member) error { return c.net.set(m.id, true) },
		heal:   func(_ context.Context, c *cluster, m *member) error { return c.net.set(m.id, false) },
	},
	"restart": {
		inject: func(_ *cluster, m *member) error { return m.node.Stop() },
		heal:   func(ctx context.Context, _ *cluster, m *member) error { return m.start(ctx) },
		inTurn: true,
	},
	"disk": {inject: fill, heal: free, minDuration: 3 * time.Second},
}

// diskSize is the size of a node's file system for the disk fault. Unused space takes no memory.
const diskSize = "1g"

// filler is the file that fills a disk.
const filler = "filler"

// mount gives a node a small file system until the test ends.
func (c *cluster) mount(id int32) string {
	c.t.Helper()
	dir := c.t.TempDir()
	if err := runProgram("mount", "-t", "tmpfs", "-o", "size="+diskSize, "duolog-faults", dir); err != nil {
		c.t.Fatalf("a small file system cannot be mounted, which needs root: %v", err)
	}
	c.t.Cleanup(func() {
		if err := runProgram("umount", dir); err != nil {
			c.t.Error(err)
		}
	})
	c.disks[id] = dir
	return dir
}

// fill uses up a node's disk space.
func fill(c *cluster, m *member) error {
	file, err := os.Create(filepath.Join(c.disks[m.id], filler))
	if err != nil {
		return err
	}
	for block := make([]byte, 1<<20); err == nil; {
		_, err = file.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		return errors.Join(err, file.Close())
	}
	return file.Close()
}

// free releases the space, and restarts the node if it exited on a failed write.
func free(ctx context.Context, c *cluster, m *member) error {
	if err := os.Remove(filepath.Join(c.disks[m.id], filler)); err != nil {
		return err
	}
	select {
	case <-m.node.Exited():
		return m.start(ctx)
	case <-time.After(100 * time.Millisecond): // a failing node exits within this time
		return nil
	}
}

// runProgram runs a system command.
func runProgram(name string, args ...string) error {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return nil
}
