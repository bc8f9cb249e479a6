package sim

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/duolog/duolog/internal/vfs"
)

// extraDir is the second log directory of a node, if the profile has one.
const extraDir = "disk2"

// diskLoss is a way in which a node with two disks loses one.
type diskLoss int

const (
	extraDiskFails    diskLoss = iota // while the node runs; it is back, with its old data, at the next start
	extraDiskReplaced                 // between two starts
	metadataDiskReplaced
	diskLosses
)

// loseDisk takes one of its two disks from a node. Like wipeDisk, it runs at most once.
func (w *World) loseDisk(rng *rand.Rand) {
	if w.profile.extraDisk && !w.nodeLost && !w.corruption.beyondPatch && w.allServing() {
		w.nodeLost = true
		w.victim(rng).loseDisk(diskLoss(w.seed % uint64(diskLosses)))
	}
}

func (n *node) loseDisk(loss diskLoss) {
	if l := n.running(); loss == extraDiskFails && l != nil {
		n.w.event("%v: %s fails", n, extraDir)
		l.extraFailed.Store(true)
		return
	}
	dir := extraDir
	if loss == metadataDiskReplaced {
		dir = "data"
	}
	if !n.crash(vfs.DropUnsynced) {
		return
	}
	n.w.event("%v: %s is replaced", n, dir)
	n.mu.Lock()
	err := errors.Join(n.disk.RemoveAll(dir), n.disk.SyncDir("."))
	n.mu.Unlock()
	if err != nil {
		n.w.violate("%v: emptying %s: %v", n, dir, err)
	}
	n.w.later(n.start)
}

// storedShards returns the names of the shard directories on a node's working disks.
func (n *node) storedShards() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	names, _ := n.disk.List("data/shards") // a node without the directory stores nothing
	if n.proc == nil || !n.proc.extraFailed.Load() {
		more, _ := n.disk.List(extraDir + "/shards")
		names = append(names, more...)
	}
	return names
}

// twoDisks is a file system whose files in extraDir can fail.
type twoDisks struct {
	vfs.FS
	failed *atomic.Bool
}

func (d twoDisks) check(name string) error {
	if d.failed.Load() && strings.HasPrefix(name, extraDir) {
		return &fs.PathError{Op: "access", Path: name, Err: syscall.EIO}
	}
	return nil
}

func (d twoDisks) open(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	if err := d.check(name); err != nil {
		return nil, err
	}
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	return &failingFile{f, func() error { return d.check(name) }}, nil
}

func (d twoDisks) Create(name string) (vfs.File, error) { return d.open(name, d.FS.Create) }
func (d twoDisks) Open(name string) (vfs.File, error)   { return d.open(name, d.FS.Open) }

func (d twoDisks) OpenReadWrite(name string) (vfs.File, error) {
	return d.open(name, d.FS.OpenReadWrite)
}

func (d twoDisks) RemoveAll(dir string) error {
	if err := d.check(dir); err != nil {
		return err
	}
	return d.FS.RemoveAll(dir)
}

// failingFile fails its reads and syncs. As with a page cache, writes fail only at the next sync.
type failingFile struct {
	vfs.File
	check func() error
}

func (f failingFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.check(); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, off)
}

func (f failingFile) Sync() error     { return f.sync(f.File.Sync) }
func (f failingFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f failingFile) sync(sync func() error) error {
	if err := f.check(); err != nil {
		return err
	}
	return sync()
}
