package broker

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// logDir is a directory for shard replicas, normally on a disk of its own.
type logDir struct {
	path     string
	absolute string
	lock     io.Closer       // nil if the directory was offline at startup
	manifest *LogDirManifest // as found at startup; nil if there was none
	disk     *diskWatch
	fitness  diskFitness
	failure  atomic.Pointer[error] // why the directory is offline until the next start
}

func (d *logDir) offline() bool { return d.failure.Load() != nil }

func (d *logDir) shardDir(id image.ShardID) string {
	return path.Join(d.path, kraft.ShardsDir, strconv.Itoa(int(id)))
}

// logDirs assigns this node's replicas to its log directories; see docs/decisions/log-directories.md.
type logDirs struct {
	b   *Broker
	all []*logDir // the first is the data directory, which is never offline
	// tracked means that manifests are kept. A node that has always had one directory needs none.
	tracked bool
	// recovered means that the data directory was empty at startup, although another directory has a manifest.
	recovered bool

	mu       sync.Mutex // guards the fields below, and orders the writes of manifests
	located  map[image.ShardID]location
	manifest LogDirManifest
}

// location is the directory of a shard's local replica.
type location struct {
	dir      *logDir
	replica  uint64 // the id of the replica that is there; 0 if there is none yet
	incoming int64  // the expected size of a replica that is being rebuilt
}

// unknownReplica is the id of a replica whose files do not tell it. Opening the replica reports the problem.
const unknownReplica = ^uint64(0)

func newLogDirs(b *Broker) *logDirs {
	dirs := &logDirs{b: b, located: map[image.ShardID]location{}, tracked: len(b.opts.ExtraDirs) > 0}
	dirs.manifest.Replicas = map[image.ShardID]StoredReplica{}
	for _, name := range b.opts.LogDirs() {
		d := &logDir{path: name, absolute: name}
		if full, err := filepath.Abs(name); err == nil && b.opts.FS == (vfs.Disk{}) {
			d.absolute = full
		}
		dirs.all = append(dirs.all, d)
		dirs.manifest.Dirs = append(dirs.manifest.Dirs, d.absolute)
	}
	return dirs
}

// lock locks the directories and reads their manifests. A directory that has been used before and is now unusable
// stays offline. For a new one, that is more likely a mistake in the settings.
func (l *logDirs) lock() error {
	failures := make([]error, len(l.all))
	var used []string
	for i, d := range l.all {
		d.lock, failures[i] = l.b.lockDirectory(d.path)
		if failures[i] == nil {
			d.manifest, failures[i] = ReadLogDirManifest(l.b.opts.FS, d.path)
		}
		if failures[i] != nil && (i == 0 || errors.Is(failures[i], vfs.ErrLocked)) {
			return failures[i]
		}
		if i > 0 && l.hasIdentity(d) {
			return fmt.Errorf("log directory %s holds a node's metadata: list it first in log.dirs, or empty it",
				d.path)
		}
		if m := d.manifest; m != nil {
			if m.Node != l.b.id() {
				return fmt.Errorf("%w: %s is a log directory of node %d, but node.id is %d", kraft.ErrOtherNode, d.path,
					m.Node, l.b.id())
			}
			l.merge(m)
			used = append(used, m.Dirs...)
		}
	}
	for i, d := range l.all {
		if failures[i] != nil && !slices.Contains(used, d.absolute) {
			return failures[i]
		} else if failures[i] != nil {
			l.setOffline(d, failures[i])
		}
	}
	l.recovered = l.previous() != nil && !l.hasIdentity(l.all[0])
	return nil
}

func (l *logDirs) hasIdentity(d *logDir) bool {
	_, err := l.b.opts.FS.Size(path.Join(d.path, kraft.IdentityFile))
	return err == nil
}

// merge adds the replicas of a manifest. That of a directory that was offline is outdated, and replica ids only grow.
func (l *logDirs) merge(m *LogDirManifest) {
	l.tracked = true
	for id, r := range m.Replicas {
		if r.ID > l.manifest.Replicas[id].ID {
			l.manifest.Replicas[id] = r
		}
	}
}

// previous returns the node's identity according to its manifests, or nil.
func (l *logDirs) previous() *kraft.PreviousIdentity {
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

func (l *logDirs) unlock() (err error) {
	for _, d := range l.all {
		if d.lock == nil {
			continue
		}
		if failed := d.lock.Close(); !d.offline() {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// scan finds the replicas in the directories, wherever an operator has moved them, and returns their shards.
func (l *logDirs) scan(img *image.Image) ([]image.ShardID, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range l.all {
		if d.offline() {
			continue
		}
		if m := d.manifest; m != nil && m.Cluster != img.ClusterID() {
			return nil, fmt.Errorf("%w: %s is a log directory of cluster %q, but this node belongs to %q; empty it",
				kraft.ErrOtherCluster, d.path, m.Cluster, img.ClusterID())
		}
		if err := l.scanDir(img, d); err != nil && !l.failsWith(d, err) {
			return nil, err
		}
	}
	for id, at := range l.located {
		if l.tracked && at.replica != unknownReplica && at.replica > l.manifest.Replicas[id].ID {
			l.manifest.Replicas[id] = StoredReplica{at.replica, at.dir.absolute}
		}
	}
	if l.recovered { // the surviving manifests may not list every replica of the lost disk
		for shard := range img.Shards() {
			if r, kept := shard.KeptOn(l.b.id()); kept && l.manifest.Replicas[shard.ID].ID != r.ID {
				l.manifest.Replicas[shard.ID] = StoredReplica{r.ID, l.all[0].absolute}
			}
		}
	}
	return slices.Collect(maps.Keys(l.located)), l.save()
}

func (l *logDirs) scanDir(img *image.Image, d *logDir) error {
	fs, parent := l.b.opts.FS, path.Join(d.path, kraft.ShardsDir)
	// Each shard syncs only its own entry.
	if err := errors.Join(fs.MkdirAll(parent), fs.SyncDir(d.path)); err != nil {
		return err
	}
	if d != l.all[0] && d.manifest == nil {
		if err := kraft.SyncParents(fs, d.path); err != nil {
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
func (l *logDirs) locate(img *image.Image, d *logDir, id image.ShardID) error {
	found := location{dir: d, replica: unknownReplica}
	if l.tracked {
		shard, known := img.Shard(id)
		switch stored, err := raftlog.ReadIdentity(l.b.opts.FS, d.shardDir(id)); {
		case errors.Is(err, vfs.ErrNotExist):
			found.replica = 0
		case err != nil:
		case known && stored.UID != raftlog.UID(shard.UID), !known && d != l.all[0] && d.manifest == nil:
			return fmt.Errorf("%w: %s is not a shard of this cluster; move it away", kraft.ErrOtherCluster,
				d.shardDir(id))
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
			other.dir.shardDir(id), found.dir.shardDir(id))
	}
	l.located[id] = found
	l.b.log.Info("deleting a replica that was replaced", "dir", other.dir.shardDir(id))
	return l.b.opts.FS.RemoveAll(other.dir.shardDir(id))
}

// save writes the manifest to the online directories. The caller holds mu.
func (l *logDirs) save() error {
	if !l.tracked {
		return nil
	}
	id := l.b.meta.Identity()
	l.manifest.Cluster = id.ClusterID
	l.manifest.Node = id.NodeID
	l.manifest.Directory = image.FormatUUID(id.Directory)
	for i, d := range l.all {
		if d.offline() {
			continue
		}
		// A full disk keeps its previous manifest, which merge tolerates.
		err := l.manifest.Write(l.b.opts.FS, d.path)
		if err != nil && !(i > 0 && errors.Is(err, vfs.ErrNoSpace)) && !l.failsWith(d, err) {
			return err
		}
	}
	return nil
}

// of returns the directory of a shard's local replica, or the data directory if there is none.
func (l *logDirs) of(id image.ShardID) *logDir {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.located[id].dir, l.all[0])
}

// place returns the directory in which to open a shard's replica, and chooses one for a new replica.
func (l *logDirs) place(id image.ShardID) *logDir {
	l.mu.Lock()
	defer l.mu.Unlock()
	if d := l.located[id].dir; d == nil || d.offline() {
		l.located[id] = location{dir: l.preferred()[0]}
	}
	return l.located[id].dir
}

// preferred orders the online directories for a new replica: those that are not nearly full come first, then those
// with fewer replicas, then those with more free space. The caller holds mu.
func (l *logDirs) preferred() []*logDir {
	replicas, states := l.replicaCounts(), map[*logDir]*diskspace.State{}
	online := slices.DeleteFunc(slices.Clone(l.all), (*logDir).offline)
	for _, d := range online {
		states[d] = d.disk.monitor.State()
	}
	slices.SortStableFunc(online, func(a, b *logDir) int {
		return cmp.Or(cmp.Compare(states[a].Level, states[b].Level), cmp.Compare(replicas[a], replicas[b]),
			cmp.Compare(states[b].Writable, states[a].Writable))
	})
	return online
}

// next returns the directory that a new replica would get.
func (l *logDirs) next() *logDir {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.preferred()[0]
}

// replicaCounts counts the replicas in each directory. The caller holds mu.
func (l *logDirs) replicaCounts() map[*logDir]int {
	counts := map[*logDir]int{}
	for _, at := range l.located {
		counts[at.dir]++
	}
	return counts
}

// opened records a replica whose files are durable. It must precede the replica's first vote or acknowledgement.
func (l *logDirs) opened(id image.ShardID, replica uint64, d *logDir) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.located[id] = location{d, replica, l.located[id].incoming}
	was, stored := l.manifest.Replicas[id], StoredReplica{replica, d.absolute}
	if was == stored {
		return nil
	}
	l.manifest.Replicas[id] = stored
	err := l.save()
	if err != nil {
		l.manifest.Replicas[id] = was // the next attempt saves again
	}
	return err
}

// remove deletes a shard's local replica. Its entry in the manifest is harmless, because its id is never used again.
func (l *logDirs) remove(id image.ShardID) error {
	if d := l.of(id); !d.offline() {
		if err := l.b.opts.FS.RemoveAll(d.shardDir(id)); err != nil && !l.failsWith(d, err) {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.located, id)
	return nil
}

// fullest returns the online disk that is closest to rejecting writes.
func (l *logDirs) fullest() *diskWatch {
	fullest := l.all[0].disk
	for _, d := range l.all[1:] {
		a := d.disk.monitor.State()
		b := fullest.monitor.State()
		if !d.offline() && cmp.Or(cmp.Compare(a.Level, b.Level), cmp.Compare(a.UsedPercent, b.UsedPercent)) > 0 {
			fullest = d.disk
		}
	}
	return fullest
}
