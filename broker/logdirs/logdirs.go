package logdirs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/diskactivity"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// Dir is a directory for shard replicas, normally on a disk of its own.
type Dir struct {
	Path     string
	Absolute string
	Disk     *Disk                // nil before Set.WatchDisks
	Activity diskactivity.Tracker // of the logs in the directory, and of Set.Probe

	fs       vfs.FS
	lock     io.Closer             // nil if the directory was offline at startup
	manifest *Manifest             // as found at startup; nil if there was none
	failure  atomic.Pointer[error] // why the directory is offline until the next start
}

// Offline reports whether the directory has failed.
func (d *Dir) Offline() bool { return d.failure.Load() != nil }

// Space returns the free and total bytes of the directory's disk, or -1 if they are unknown.
func (d *Dir) Space() (free, total int64) {
	f, t, err := d.fs.Space(d.Path)
	if err != nil {
		return -1, -1
	}
	return int64(min(f, math.MaxInt64)), int64(min(t, math.MaxInt64))
}

// ShardDir returns the path of a shard's replica in the directory.
func (d *Dir) ShardDir(id image.ShardID) string {
	return path.Join(d.Path, kraft.ShardsDir, strconv.Itoa(int(id)))
}

// Config is a Set's access to its node.
type Config struct {
	Options  *config.Options        // as at startup
	Current  func() *config.Options // with the dynamic settings
	Identity func() kraft.Identity  // first called by Scan
}

// Set assigns this node's replicas to its log directories.
type Set struct {
	opts     *config.Options
	now      func() *config.Options
	identity func() kraft.Identity
	log      *slog.Logger

	all []*Dir // the first is the data directory, which is never offline
	// tracked means that manifests are kept. A node that has always had one directory needs none.
	tracked bool
	// recovered means that the data directory was empty at startup, although another directory has a manifest.
	recovered bool

	mu       sync.Mutex // guards the fields below, and orders the writes of manifests
	located  map[image.ShardID]location
	manifest Manifest
}

// location is the directory of a shard's local replica.
type location struct {
	dir      *Dir
	replica  uint64 // the id of the replica that is there; 0 if there is none yet
	incoming int64  // the expected size of a replica that is being rebuilt
}

// unknownReplica is the id of a replica whose files do not tell it. Opening the replica reports the problem.
const unknownReplica = ^uint64(0)

// New returns the configured directories without accessing them.
func New(c Config) *Set {
	o := c.Options
	l := &Set{
		opts: o, now: c.Current, identity: c.Identity, log: o.Logger,
		located: map[image.ShardID]location{}, tracked: len(o.ExtraDirs) > 0,
	}
	l.manifest.Replicas = map[image.ShardID]StoredReplica{}
	for _, name := range o.LogDirs() {
		d := &Dir{Path: name, Absolute: name, fs: o.FS}
		if full, err := filepath.Abs(name); err == nil && o.FS == (vfs.Disk{}) {
			d.Absolute = full
		}
		l.all = append(l.all, d)
		l.manifest.Dirs = append(l.manifest.Dirs, d.Absolute)
	}
	return l
}

func (l *Set) id() image.NodeID { return image.NodeID(l.opts.NodeID) }

// All returns the directories, beginning with the data directory. The caller must not change the slice.
func (l *Set) All() []*Dir { return l.all }

// Data returns the data directory, which also holds the metadata log and is never offline.
func (l *Set) Data() *Dir { return l.all[0] }

// WatchDisks measures each disk, and passes the task that repeats this to run. Writes stop waiting for space when
// spaceWaits is done.
func (l *Set) WatchDisks(spaceWaits context.Context, run func(task func(context.Context))) {
	for _, d := range l.all {
		d.Disk = newDisk(spaceWaits, *l.opts, d.Path, l.now)
		run(d.Disk.watch)
	}
}

// Lock locks the directories and reads their manifests. A directory that has been used before and is now unusable
// stays offline. For a new one, that is more likely a mistake in the settings.
func (l *Set) Lock() error {
	failures := make([]error, len(l.all))
	var used []string
	for i, d := range l.all {
		d.lock, failures[i] = l.lockDirectory(d.Path)
		if failures[i] == nil {
			d.manifest, failures[i] = ReadManifest(l.opts.FS, d.Path)
		}
		if failures[i] != nil && (i == 0 || errors.Is(failures[i], vfs.ErrLocked)) {
			return failures[i]
		}
		if i > 0 && l.hasIdentity(d) {
			return fmt.Errorf("log directory %s holds a node's metadata: list it first in log.dirs, or empty it",
				d.Path)
		}
		if m := d.manifest; m != nil {
			if m.Node != l.id() {
				return fmt.Errorf("%w: %s is a log directory of node %d, but node.id is %d", kraft.ErrOtherNode, d.Path,
					m.Node, l.id())
			}
			l.merge(m)
			used = append(used, m.Dirs...)
		}
	}
	for i, d := range l.all {
		if failures[i] != nil && !slices.Contains(used, d.Absolute) {
			return failures[i]
		} else if failures[i] != nil {
			l.SetOffline(d, failures[i])
		}
	}
	l.recovered = l.Previous() != nil && !l.hasIdentity(l.all[0])
	return nil
}

func (l *Set) hasIdentity(d *Dir) bool {
	_, err := l.opts.FS.Size(path.Join(d.Path, kraft.IdentityFile))
	return err == nil
}

// merge adds the replicas of a manifest. That of a directory that was offline is outdated, and replica ids only grow.
func (l *Set) merge(m *Manifest) {
	l.tracked = true
	for id, r := range m.Replicas {
		if r.ID > l.manifest.Replicas[id].ID {
			l.manifest.Replicas[id] = r
		}
	}
}

// Previous returns the node's identity according to its manifests, or nil.
func (l *Set) Previous() *kraft.PreviousIdentity {
	for _, d := range l.all {
		if d.manifest == nil {
			continue
		}
		if id, err := image.ParseUUID(d.manifest.Directory); err == nil {
			return &kraft.PreviousIdentity{ClusterID: d.manifest.Cluster, Directory: id}
		}
	}
	return nil
}

// Unlock releases the directories that Lock has locked.
func (l *Set) Unlock() (err error) {
	for _, d := range l.all {
		if d.lock == nil {
			continue
		}
		if failed := d.lock.Close(); !d.Offline() {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// Scan finds the replicas in the directories, wherever an operator has moved them, and returns their shards.
func (l *Set) Scan(img *image.Image) ([]image.ShardID, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range l.all {
		if d.Offline() {
			continue
		}
		if m := d.manifest; m != nil && m.Cluster != img.ClusterID() {
			return nil, fmt.Errorf("%w: %s is a log directory of cluster %q, but this node belongs to %q; empty it",
				kraft.ErrOtherCluster, d.Path, m.Cluster, img.ClusterID())
		}
		if err := l.scanDir(img, d); err != nil && !l.FailsWith(d, err) {
			return nil, err
		}
	}
	for id, at := range l.located {
		if l.tracked && at.replica != unknownReplica && at.replica > l.manifest.Replicas[id].ID {
			l.manifest.Replicas[id] = StoredReplica{at.replica, at.dir.Absolute}
		}
	}
	if l.recovered { // the surviving manifests may not list every replica of the lost disk
		for shard := range img.Shards() {
			if r, kept := shard.KeptOn(l.id()); kept && l.manifest.Replicas[shard.ID].ID != r.ID {
				l.manifest.Replicas[shard.ID] = StoredReplica{r.ID, l.all[0].Absolute}
			}
		}
	}
	return slices.Collect(maps.Keys(l.located)), l.save()
}

func (l *Set) scanDir(img *image.Image, d *Dir) error {
	fs, parent := l.opts.FS, path.Join(d.Path, kraft.ShardsDir)
	// Each shard syncs only its own entry.
	if err := errors.Join(fs.MkdirAll(parent), fs.SyncDir(d.Path)); err != nil {
		return err
	}
	if d != l.all[0] && d.manifest == nil {
		if err := kraft.SyncParents(fs, d.Path); err != nil {
			return err
		}
	}
	names, err := fs.List(parent)
	for _, name := range names {
		if id, invalid := strconv.ParseInt(name, 10, 32); invalid == nil && err == nil {
			err = l.locate(img, d, image.ShardID(id))
		}
	}
	return err
}

// locate records a replica that a scan has found. Of two replicas of a shard, the one with the lower id was replaced
// while its directory was offline, and is deleted.
func (l *Set) locate(img *image.Image, d *Dir, id image.ShardID) error {
	found := location{dir: d, replica: unknownReplica}
	if l.tracked {
		shard, known := img.Shard(id)
		switch stored, err := raftlog.ReadIdentity(l.opts.FS, d.ShardDir(id)); {
		case errors.Is(err, vfs.ErrNotExist):
			found.replica = 0
		case err != nil:
		case known && stored.UID != raftlog.UID(shard.UID), !known && d != l.all[0] && d.manifest == nil:
			return fmt.Errorf("%w: %s is not a shard of this cluster; move it away", kraft.ErrOtherCluster,
				d.ShardDir(id))
		default:
			found.replica = uint64(stored.Replica)
		}
	}
	other, twice := l.located[id]
	if !twice {
		l.located[id] = found
		return nil
	}
	if other.replica > found.replica {
		other, found = found, other
	}
	if other.replica == found.replica || other.replica == 0 || found.replica == unknownReplica {
		return fmt.Errorf("shard %d is in both %s and %s; remove the incomplete or outdated copy", id,
			other.dir.ShardDir(id), found.dir.ShardDir(id))
	}
	l.located[id] = found
	l.log.Info("deleting a replica that was replaced", "dir", other.dir.ShardDir(id))
	return l.opts.FS.RemoveAll(other.dir.ShardDir(id))
}

// save writes the manifest to the online directories. The caller holds mu.
func (l *Set) save() error {
	if !l.tracked {
		return nil
	}
	id := l.identity()
	l.manifest.Cluster = id.ClusterID
	l.manifest.Node = id.NodeID
	l.manifest.Directory = image.FormatUUID(id.Directory)
	for i, d := range l.all {
		if d.Offline() {
			continue
		}
		// A full disk keeps its previous manifest, which merge tolerates.
		err := l.manifest.Write(l.opts.FS, d.Path)
		if err != nil && !(i > 0 && errors.Is(err, vfs.ErrNoSpace)) && !l.FailsWith(d, err) {
			return err
		}
	}
	return nil
}

// Fullest returns the online directory whose disk is closest to rejecting writes.
func (l *Set) Fullest() *Dir {
	fullest := l.all[0]
	for _, d := range l.all[1:] {
		a := d.Disk.Monitor.State()
		b := fullest.Disk.Monitor.State()
		if !d.Offline() && cmp.Or(cmp.Compare(a.Level, b.Level), cmp.Compare(a.UsedPercent, b.UsedPercent)) > 0 {
			fullest = d
		}
	}
	return fullest
}
