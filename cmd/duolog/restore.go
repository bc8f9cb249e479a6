package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// restore creates a data directory from a backup.
type restore struct {
	dial
	fs        vfs.Disk
	from      string
	dataDir   string
	extraDirs []string
	node      int32
	clusterID string

	bucket bucketFlags
	store  objectstore.Store // nil if from is a backup directory
	id     string            // of the backup in the store; "": the newest
	list   bool

	progress      *activity
	copied, total int64
}

// restoringFile marks a directory in which a restore is in progress. Until the identity file exists, no node starts
// from it.
const restoringFile = "restoring"

// stagedMetadata is the directory that holds the metadata log of a backup from an object store during the restore.
const stagedMetadata = "restoring.metadata"

// restoreResult is the output of duolog restore.
type restoreResult struct {
	Directory string    `json:"directory"`
	Cluster   string    `json:"cluster"`
	Node      int32     `json:"node"`
	Time      time.Time `json:"time"` // of the backup
	Bytes     int64     `json:"bytes"`
	Shards    int       `json:"shards"`
	// History is the restored cluster's own history, if it has tiered storage.
	History string `json:"history,omitempty"`
}

func newRestore() *cobra.Command {
	r := &restore{}
	cmd := &cobra.Command{
		Use:   "restore BACKUP|s3://BUCKET/PREFIX",
		Short: "Create a node's data directory from a backup",
		Long: `Create a node's data directory from a backup.

BACKUP is a backup made by duolog backup, or the parent directory, in which case the newest backup is used. Every byte
is verified. The node that starts on the data directory forms a single-node cluster with all topics, records, groups
and settings, regardless of the size of the original cluster. More nodes can then join with empty directories and
receive replicas.

BACKUP can also be a bucket, or the directory of an object store with scheduled backups. Tiered data is not downloaded:
start the node with the original's remote.log.storage settings. The restored cluster reads the original's objects, and
deletes none of them unless remote.log.sole.history says that the original is gone.`,
		Example: "  duolog restore /backups/orders --data-dir /var/lib/duolog\n  duolog start --data-dir " +
			"/var/lib/duolog\n  duolog restore s3://backups/orders --list",
		Args: exactly("a backup"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.node < 0 {
				return fmt.Errorf("%w: --node-id is %d, must not be negative", errUsage, r.node)
			}
			r.from = args[0]
			closeStore, err := r.openStore(cmd.Context())
			if err != nil {
				return err
			}
			defer closeStore()
			if r.list {
				return r.listStored(cmd.Context(), cmd.OutOrStdout())
			}
			progress, stop := startActivity(cmd, "reading the backup")
			defer stop()
			r.progress = progress
			done, err := r.make(cmd.Context())
			if err != nil {
				return err
			}
			tiered := ""
			if done.History != "" {
				tiered = "\ntiered data stays in the object store: give the node the original's remote.log.storage " +
					"settings\nif the original cluster is gone for good: duolog config set --all-nodes " +
					"remote.log.sole.history=" + done.History
			}
			extra := ""
			if len(r.extraDirs) > 0 {
				extra = " --data-extra-dirs " + shell.Quote(strings.Join(r.extraDirs, ","))
			}
			return r.printf(cmd.OutOrStdout(), done,
				"%s: restored %s of cluster %s as of %s\nstart the node: duolog start --data-dir %[8]s%[6]s "+
					"--node-id %[5]d%[7]s",
				text.Escape(done.Directory), size(done.Bytes), text.Escape(done.Cluster), done.Time.Local().
					Format(time.DateTime), done.Node, extra, tiered, shell.Quote(done.Directory))
		},
	}
	cmd.Flags().StringVar(&r.dataDir, "data-dir", "data", "data directory to create; must be empty")
	cmd.Flags().StringSliceVar(&r.extraDirs, "data-extra-dirs", nil,
		"more empty `directories`, on other disks, to spread the shards over")
	cmd.Flags().Int32Var(&r.node, "node-id", 1, "id of the node that will use the directory")
	cmd.Flags().StringVar(&r.clusterID, "cluster-id", "",
		"new cluster id, for use if the original cluster is still running (default: unchanged)")
	cmd.Flags().StringVar(&r.id, "backup", "", "id of the backup in a bucket (default: the newest)")
	cmd.Flags().BoolVar(&r.list, "list", false, "list the backups in a bucket instead of restoring one")
	r.bucket.add(cmd)
	cmd.Flags().StringVarP(&r.output, "output", "o", "text", "text or json")
	return cmd
}

func (r *restore) make(ctx context.Context) (*restoreResult, error) {
	manifest, err := r.choose(ctx)
	if err != nil {
		return nil, err
	}
	for _, dir := range r.logDirs() {
		if err := r.claim(dir); err != nil {
			return nil, err
		}
		lock, err := r.fs.Lock(path.Join(dir, "lock"), "a restore (duolog restore)")
		if err != nil {
			return nil, fmt.Errorf("data directory: %w", err)
		}
		defer func() { _ = lock.Close() }()
	}
	done := &restoreResult{Directory: r.dataDir, Node: r.node, Time: manifest.Time, Shards: len(manifest.Logs) - 1}
	done.Bytes = manifest.Bytes()
	r.total = done.Bytes
	if free, _, err := r.fs.Space(r.dataDir); err == nil && free < uint64(done.Bytes) && len(r.extraDirs) == 0 {
		return nil, fmt.Errorf("%s has %s free, but the backup needs %s: %w", r.dataDir, size(int64(free)),
			size(done.Bytes), vfs.ErrNoSpace)
	}
	from, staged := r.from, path.Join(r.dataDir, stagedMetadata)
	for i := range manifest.Logs {
		if l := &manifest.Logs[i]; r.store != nil && l.Log == kraft.MetadataDir {
			if from, err = staged, r.copyLog(ctx, l, staged); err != nil {
				return nil, err
			}
		}
	}
	metadata, shards, err := planRestore(r.fs, from, &manifest, restoreTarget{r.dataDir, r.node, r.clusterID})
	if err != nil {
		return nil, err
	}
	assigned, err := r.distribute(shards)
	if err != nil {
		return nil, err
	}
	for _, s := range shards {
		name := s.log.Log
		if err := r.copyLog(ctx, s.log, assigned[s.ID]); err != nil {
			return nil, err
		}
		config := raftlog.Config{
			FS: r.fs, Dir: path.Join(assigned[s.ID], name), UID: s.UID, Replica: s.Replica,
			Logger: slog.New(slog.DiscardHandler),
		}
		if err := raftlog.Restore(config, s.Term); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if done.Cluster = metadata.Cluster(); len(metadata.Histories()) > 0 {
		done.History = metadata.Histories()[0]
	}
	if err := r.fs.RemoveAll(staged); err != nil {
		return nil, err
	}
	if err := r.finishDirs(done.Cluster, shards, assigned); err != nil {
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

// restoreTarget is the node that a backup is restored to.
type restoreTarget struct {
	dataDir   string
	node      int32
	clusterID string
}

// restoreShard is a shard of a backup's metadata, with its files.
type restoreShard struct {
	kraft.RestoredShard
	log *backupLog
}

// planRestore reads a backup's metadata and finds the log of every shard. It writes nothing, so duolog backup uses it
// as a final check.
func planRestore(
	fs vfs.FS, from string, manifest *backupManifest, to restoreTarget,
) (*kraft.Restoration, []restoreShard, error) {
	metadata := &kraft.Restoration{
		FS: fs, From: path.Join(from, kraft.MetadataDir), Dir: to.dataDir, Node: image.NodeID(to.node),
		ClusterID: to.clusterID, Rand: rand.Reader,
	}
	needed, err := metadata.Read()
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", metadata.From, err)
	}
	var shards []restoreShard
	for _, s := range needed {
		name := path.Join(kraft.ShardsDir, fmt.Sprint(s.ID))
		i := slices.IndexFunc(manifest.Logs, func(l backupLog) bool { return l.Log == name })
		if i < 0 {
			return nil, nil, fmt.Errorf("%s: shard %s is missing from the backup", from, s.Name)
		}
		shards = append(shards, restoreShard{s, &manifest.Logs[i]})
	}
	return metadata, shards, nil
}

// choose finds the backup: the newest one if r.from contains several.
func (r *restore) choose(ctx context.Context) (backupManifest, error) {
	if r.store != nil {
		return r.chooseStored(ctx)
	}
	if _, err := r.fs.Size(path.Join(r.from, kraft.BackupFile)); errors.Is(err, vfs.ErrNotExist) {
		names, err := r.fs.List(r.from)
		if err != nil {
			return backupManifest{}, err
		}
		newest := ""
		for _, name := range names {
			if _, err := time.Parse(backupLayout, name); err == nil {
				newest = name
			}
		}
		if newest == "" {
			return backupManifest{}, fmt.Errorf("%s contains no complete backup", r.from)
		}
		r.from = path.Join(r.from, newest)
	} else if strings.HasSuffix(path.Clean(r.from), partialSuffix) {
		return backupManifest{}, fmt.Errorf("%s is incomplete; repeat the backup or use an older one", r.from)
	}
	return readBackupManifest(r.fs, r.from)
}

// claim marks a directory as being restored. The directory must be empty or left by an interrupted restore.
func (r *restore) claim(dir string) error {
	if err := r.fs.MkdirAll(dir); err != nil {
		return err
	}
	names, err := r.fs.List(dir)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == "lost+found" })
	interrupted := slices.Contains(names, restoringFile) && !slices.Contains(names, kraft.IdentityFile)
	if len(names) > 0 && !interrupted {
		return fmt.Errorf("%s is not empty; use another --data-dir or move its contents away", dir)
	}
	if err := vfs.WriteFile(r.fs, path.Join(dir, restoringFile), []byte("from "+r.from+"\n")); err != nil {
		return err
	}
	return errors.Join(r.fs.RemoveAll(path.Join(dir, kraft.ShardsDir)),
		r.fs.RemoveAll(path.Join(dir, broker.LogDirManifestFile)),
		r.fs.RemoveAll(path.Join(dir, stagedMetadata)), r.fs.RemoveAll(path.Join(dir, kraft.MetadataDir)))
}

// copyLog copies a log's files below dir and verifies them against the manifest.
func (r *restore) copyLog(ctx context.Context, l *backupLog, dir string) error {
	for _, f := range l.Files {
		if !backups.CleanName(l.Log) || !backups.CleanName(f.Name) {
			return fmt.Errorf("invalid file name %q in the backup", path.Join(l.Log, f.Name))
		}
		from, to := path.Join(r.from, l.Log, f.Name), path.Join(dir, l.Log, f.Name)
		if err := r.fs.MkdirAll(path.Dir(to)); err != nil {
			return err
		}
		file, err := r.fs.Create(to)
		if err != nil {
			return err
		}
		at, sum := int64(0), uint32(0)
		put := func(p []byte) error {
			_, err := file.WriteAt(p, at)
			at, sum = at+int64(len(p)), crc32c.Update(sum, p)
			r.copied += int64(len(p))
			r.progress.set("%s of %s, %s", size(r.copied), size(r.total), l.Log)
			return err
		}
		if r.store != nil {
			from, err = path.Join(l.Log, f.Name), backups.Download(ctx, r.store, &f, put)
		} else {
			err = readParts(r.fs, from, put)
		}
		if err == nil && (at != f.Bytes || sum != f.CRC) {
			err = fmt.Errorf(
				"%s is corrupt: %d bytes with checksum %08x, expected %d bytes with checksum %08x; use an older backup",
				from, at, sum, f.Bytes, f.CRC)
		}
		if err == nil {
			err = file.Sync()
		}
		if err = errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return nil
}
