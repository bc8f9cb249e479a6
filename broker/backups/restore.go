package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// Restore creates the data directory of a single-node cluster from a backup.
type Restore struct {
	Repository *Repository
	Tiered     TieredSource
	DataDir    string
	ExtraDirs  []string // more log directories to spread the shards over
	Node       int32
	ClusterID  string                           // replaces the backup's id if it is set
	Progress   func(format string, args ...any) // describes the current step

	fs vfs.Disk
}

// restoringFile marks a directory in which a restore is in progress. Until the identity file exists, no node starts
// from it.
const restoringFile = "restoring"

// defaultStoreDir is the directory of the default object store in a data directory.
const defaultStoreDir = "remote"

// Restored describes a restored data directory.
type Restored struct {
	Directory string    `json:"directory"`
	Cluster   string    `json:"cluster"`
	Node      int32     `json:"node"`
	Time      time.Time `json:"time"` // of the backup
	Bytes     int64     `json:"bytes"`
	Shards    int       `json:"shards"`
	// History is the restored cluster's own history, if it has tiered storage.
	History string `json:"history,omitempty"`
	// Tiered describes the tiered objects that the backup refers to. Store is set if they were copied to it.
	Tiered  *TieredReport `json:"tiered,omitempty"`
	Store   string        `json:"store,omitempty"`
	Warning string        `json:"warning,omitempty"`
}

// Run restores a backup of the repository. It resumes a run that was interrupted.
func (r *Restore) Run(ctx context.Context, chosen Backup) (*Restored, error) {
	for _, dir := range r.logDirs() {
		if err := r.checkUnused(dir); err != nil {
			return nil, err
		}
	}
	contents, err := r.Repository.target.Open(ctx, chosen)
	if err != nil {
		return nil, err
	}
	metadata := &kraft.Restoration{FS: r.fs, Dir: r.DataDir, Node: image.NodeID(r.Node), ClusterID: r.ClusterID}
	plan, err := contents.Plan(ctx, metadata)
	if err != nil {
		return nil, err
	}
	done := &Restored{
		Directory: r.DataDir, Cluster: metadata.Cluster(), Node: r.Node, Time: contents.Time, Bytes: contents.Bytes(),
		Shards: contents.Shards(),
	}
	if histories := metadata.Image().Histories(); len(histories) > 0 {
		done.History = histories[0]
	}
	objects, err := r.checkTiered(ctx, contents, plan, done)
	if err != nil {
		return nil, fmt.Errorf("%v; if the objects are elsewhere, use --store; to restore the other records "+
			"regardless, use --check-tiered none", err)
	}

	for _, dir := range r.logDirs() {
		lock, err := r.claim(dir)
		if err != nil {
			return nil, err
		}
		defer func() { _ = lock.Close() }()
	}
	assigned, err := r.distribute(plan.Shards)
	if err != nil {
		return nil, err
	}
	if err := r.removeLeftovers(plan.Shards, assigned); err != nil {
		return nil, err
	}
	if err := r.download(ctx, contents, plan, assigned, objects, done); err != nil {
		return nil, err
	}
	// This changes the files, so it follows all downloads: a resumed restore keeps only unchanged ones.
	if err := r.adoptShards(plan.Shards, assigned); err != nil {
		return nil, err
	}
	if err := r.finishDirs(done.Cluster, plan.Shards, assigned); err != nil {
		return nil, err
	}
	if err := metadata.Write(); err != nil {
		return nil, err
	}
	for _, dir := range r.logDirs() {
		err = errors.Join(err, r.fs.Remove(path.Join(dir, restoringFile)), r.fs.SyncDir(dir))
	}
	return done, err
}

// download copies the shards to their directories, and the tiered objects from their store unless that is nil.
func (r *Restore) download(
	ctx context.Context, contents *Contents, plan *Plan, assigned map[image.ShardID]string, objects objectstore.Store,
	done *Restored,
) error {
	copied := int64(0)
	advance := func(bytes int64) {
		copied += bytes
		r.Progress("%s of %s", text.Size(copied), text.Size(max(copied, done.Bytes)))
	}
	for _, s := range plan.Shards {
		if err := contents.CopyLog(ctx, s.Log, r.fs, assigned[s.ID], advance); err != nil {
			return err
		}
	}
	if objects != nil {
		done.Store = path.Join(r.DataDir, defaultStoreDir)
		if err := plan.CopyTiered(ctx, objects, objectstore.Directory(r.fs, done.Store), advance); err != nil {
			return err
		}
	}
	return nil
}

// adoptShards makes this node's replica the only member of each shard's log.
func (r *Restore) adoptShards(shards []Shard, assigned map[image.ShardID]string) error {
	for _, s := range shards {
		config := raftlog.Config{
			FS: r.fs, Dir: path.Join(assigned[s.ID], s.Log.Log), UID: s.UID, Replica: s.Replica,
			Logger: slog.New(slog.DiscardHandler),
		}
		if err := raftlog.Restore(config, s.Term); err != nil {
			return fmt.Errorf("%s: %w", s.Log.Log, err)
		}
	}
	return nil
}

// checkTiered checks the backup's tiered objects. It returns their store if they belong in the new data directory.
func (r *Restore) checkTiered(
	ctx context.Context, contents *Contents, plan *Plan, done *Restored,
) (objectstore.Store, error) {
	if !plan.HasTiered() {
		return nil, nil
	}
	done.Tiered = plan.Unchecked()
	inDataDir := contents.Store != nil && contents.Store.InDataDir
	if contents.Store == nil { // a backup of version 0.2.0
		inDataDir = r.isDefaultStore(cmp.Or(r.Tiered.Store, r.Repository.location))
	}
	if r.Tiered.Check == CheckNone && !inDataDir {
		return nil, nil
	}
	checker, location, err := r.Tiered.locate(ctx, r.Repository, contents)
	if errors.Is(err, errUnknownStore) {
		done.Warning = "the tiered objects were not checked, and their records may be lost: " + err.Error()
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	checked := int64(0)
	done.Tiered, err = checker.Run(ctx, plan, func(bytes int64) {
		checked += bytes
		r.Progress("%s of tiered data verified", text.Size(checked))
	})
	for _, problem := range done.Tiered.Problems {
		r.Repository.access.Warn(problem.String())
	}
	if err := cmp.Or(err, done.Tiered.Err()); err != nil {
		return nil, fmt.Errorf("%s: %w", location, err)
	}
	if inDataDir {
		return checker.Store, nil
	}
	done.Warning = holdWarning(contents, done.Tiered)
	return nil, nil
}

// isDefaultStore reports whether a location is the default object store of a data directory.
func (r *Restore) isDefaultStore(location string) bool {
	dir := path.Clean(location)
	_, err := r.fs.Size(path.Join(path.Dir(dir), kraft.IdentityFile))
	return err == nil && path.Base(dir) == defaultStoreDir
}
