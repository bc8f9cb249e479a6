package backups

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"

	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
)

// checkUnused checks that a directory is missing, empty, or left by an interrupted restore.
func (r *Restore) checkUnused(dir string) error {
	names, err := r.fs.List(dir)
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == "lost+found" })
	interrupted := slices.Contains(names, restoringFile) && !slices.Contains(names, kraft.IdentityFile)
	if len(names) > 0 && !interrupted {
		return fmt.Errorf("%s is not empty; use another --data-dir or move its contents away", dir)
	}
	return nil
}

// claim marks an unused directory as being restored, and locks it.
func (r *Restore) claim(dir string) (io.Closer, error) {
	if err := errors.Join(r.checkUnused(dir), r.fs.MkdirAll(dir)); err != nil {
		return nil, err
	}
	if err := vfs.WriteFile(r.fs, path.Join(dir, restoringFile),
		[]byte("from "+r.Repository.location+"\n")); err != nil {
		return nil, err
	}
	lock, err := r.fs.Lock(path.Join(dir, "lock"), "a restore (duolog restore)")
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	return lock, nil
}

// removeLeftovers deletes the files of an interrupted restore that this one does not need.
func (r *Restore) removeLeftovers(shards []Shard, assigned map[image.ShardID]string) (err error) {
	needed := map[string]bool{}
	for _, s := range shards {
		for _, f := range s.Log.Files {
			needed[path.Join(assigned[s.ID], s.Log.Log, f.Name)] = true
		}
	}
	for _, dir := range r.logDirs() {
		_, removeErr := removeOthers(r.fs, path.Join(dir, kraft.ShardsDir), needed)
		err = errors.Join(err, removeErr, r.fs.RemoveAll(path.Join(dir, logdirs.ManifestFile)),
			r.fs.RemoveAll(path.Join(dir, kraft.MetadataDir)))
	}
	return err
}

// bytesBelow returns the size of the files in a directory and its subdirectories.
func (r *Restore) bytesBelow(name string) int64 {
	bytes, _ := r.fs.Size(name) // 0 for a directory
	names, _ := r.fs.List(name)
	for _, child := range names {
		bytes += r.bytesBelow(path.Join(name, child))
	}
	return bytes
}

// distribute assigns each shard to a directory: the largest first, to the one that has received the least and has room.
func (r *Restore) distribute(shards []Shard) (map[image.ShardID]string, error) {
	dirs := r.logDirs()
	used := map[string]int64{}
	assigned := map[image.ShardID]string{}
	resumed := map[string]int64{} // an interrupted restore has used this space, which counts as free
	for _, dir := range dirs {
		resumed[dir] = r.bytesBelow(path.Join(dir, kraft.ShardsDir))
	}
	for _, s := range slices.SortedStableFunc(slices.Values(shards), func(a, b Shard) int {
		return cmp.Compare(b.Log.Bytes(), a.Log.Bytes())
	}) {
		slices.SortStableFunc(dirs, func(a, b string) int { return cmp.Compare(used[a], used[b]) })
		i := slices.IndexFunc(dirs, func(dir string) bool {
			free, _, err := r.fs.Space(dir)
			return err != nil || free+uint64(resumed[dir]) >= uint64(used[dir]+s.Log.Bytes())
		})
		if i < 0 {
			return nil, fmt.Errorf("no directory has room for shard %s, which needs %s: %w", s.Name,
				text.Size(s.Log.Bytes()), vfs.ErrNoSpace)
		}
		used[dirs[i]] += s.Log.Bytes()
		assigned[s.ID] = dirs[i]
	}
	return assigned, nil
}

func (r *Restore) logDirs() []string { return append([]string{r.DataDir}, r.ExtraDirs...) }

// finishDirs syncs the shards. With several directories it lists them in a manifest, so that a node that is started
// without one does not create empty shards.
func (r *Restore) finishDirs(cluster string, shards []Shard, assigned map[image.ShardID]string) (err error) {
	manifest := logdirs.Manifest{
		Cluster: cluster, Node: image.NodeID(r.Node), Replicas: map[image.ShardID]logdirs.StoredReplica{},
	}
	for _, dir := range r.logDirs() {
		full, err := filepath.Abs(dir)
		parent := path.Join(dir, kraft.ShardsDir)
		err = errors.Join(err, r.fs.MkdirAll(parent), SyncTree(r.fs, parent), r.fs.SyncDir(dir))
		if err != nil {
			return err
		}
		manifest.Dirs = append(manifest.Dirs, full)
		for _, s := range shards {
			if assigned[s.ID] == dir {
				manifest.Replicas[s.ID] = logdirs.StoredReplica{ID: uint64(s.Replica), Dir: full}
			}
		}
	}
	for _, dir := range r.logDirs() {
		if len(r.ExtraDirs) > 0 {
			err = errors.Join(err, manifest.Write(r.fs, dir))
		}
	}
	return err
}
