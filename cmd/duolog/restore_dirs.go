package main

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
)

// distribute assigns each shard to a directory: the largest first, to the one that has received the least and has room.
func (r *restore) distribute(shards []restoreShard) (map[image.ShardID]string, error) {
	dirs, used, assigned := r.logDirs(), map[string]int64{}, map[image.ShardID]string{}
	for _, s := range slices.SortedStableFunc(slices.Values(shards), func(a, b restoreShard) int {
		return cmp.Compare(b.log.Bytes(), a.log.Bytes())
	}) {
		slices.SortStableFunc(dirs, func(a, b string) int { return cmp.Compare(used[a], used[b]) })
		i := slices.IndexFunc(dirs, func(dir string) bool {
			free, _, err := r.fs.Space(dir)
			return err != nil || free >= uint64(used[dir]+s.log.Bytes())
		})
		if i < 0 {
			return nil, fmt.Errorf("no directory has room for shard %s, which needs %s: %w", s.Name,
				size(s.log.Bytes()), vfs.ErrNoSpace)
		}
		used[dirs[i]] += s.log.Bytes()
		assigned[s.ID] = dirs[i]
	}
	return assigned, nil
}

func (r *restore) logDirs() []string { return append([]string{r.dataDir}, r.extraDirs...) }

// finishDirs syncs the shards. With several directories it lists them in a manifest, so that a node that is started
// without one does not create empty shards.
func (r *restore) finishDirs(cluster string, shards []restoreShard, assigned map[image.ShardID]string) (err error) {
	manifest := broker.LogDirManifest{
		Cluster: cluster, Node: image.NodeID(r.node), Replicas: map[image.ShardID]broker.StoredReplica{},
	}
	for _, dir := range r.logDirs() {
		full, err := filepath.Abs(dir)
		parent := path.Join(dir, kraft.ShardsDir)
		if err := errors.Join(err, r.fs.MkdirAll(parent), syncTree(r.fs, parent), r.fs.SyncDir(dir)); err != nil {
			return err
		}
		manifest.Dirs = append(manifest.Dirs, full)
		for _, s := range shards {
			if assigned[s.ID] == dir {
				manifest.Replicas[s.ID] = broker.StoredReplica{ID: uint64(s.Replica), Dir: full}
			}
		}
	}
	for _, dir := range r.logDirs() {
		if len(r.extraDirs) > 0 {
			err = errors.Join(err, manifest.Write(r.fs, dir))
		}
	}
	return err
}
