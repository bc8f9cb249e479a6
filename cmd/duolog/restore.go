package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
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
	output.Printer
	fs        vfs.Disk
	dataDir   string
	extraDirs []string
	node      int32
	clusterID string

	place  backupPlace
	tiered tieredFlags
	id     string // of the backup; "": the newest
	list   bool

	progress *output.Activity
}

// restoringFile marks a directory in which a restore is in progress. Until the identity file exists, no node starts
// from it.
const restoringFile = "restoring"

// defaultStoreDir is the directory of the default object store in a data directory.
const defaultStoreDir = "remote"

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
	// Tiered describes the tiered objects that the backup refers to. Store is set if they were copied to it.
	Tiered  *backups.TieredReport `json:"tiered,omitempty"`
	Store   string                `json:"store,omitempty"`
	Warning string                `json:"warning,omitempty"`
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

BACKUP can also be a bucket, or the directory of an object store with scheduled backups. An interrupted restore is
resumed.

The tiered objects that the backup refers to are checked first. They stay in the object store, unless that was inside
the data directory: start the node with the original's remote.log.storage settings. The restored cluster reads the
original's objects, and deletes none of them unless remote.log.sole.history says that the original is gone.`,
		Example: "  duolog restore /backups/orders --data-dir /var/lib/duolog\n  duolog start --data-dir " +
			"/var/lib/duolog\n  duolog restore s3://backups/orders --list",
		Args: cli.Exactly("a backup"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.node < 0 {
				return fmt.Errorf("%w: --node-id is %d, must not be negative", admin.ErrUsage, r.node)
			}
			defer r.place.close()
			return r.run(cmd, args[0])
		},
	}
	cmd.Flags().StringVar(&r.dataDir, "data-dir", "data", "data directory to create; must be empty")
	cmd.Flags().StringSliceVar(&r.extraDirs, "data-extra-dirs", nil,
		"more empty `directories`, on other disks, to spread the shards over")
	cmd.Flags().Int32Var(&r.node, "node-id", 1, "id of the node that will use the directory")
	cmd.Flags().StringVar(&r.clusterID, "cluster-id", "",
		"new cluster id, for use if the original cluster is still running (default: unchanged)")
	cmd.Flags().StringVar(&r.id, "backup", "", "id of the backup (default: the newest)")
	cmd.Flags().BoolVar(&r.list, "list", false, "list the backups instead of restoring one")
	r.tiered.addFlags(cmd, backups.CheckAuto)
	r.place.addReadFlags(cmd)
	r.AddOutputFlag(cmd.Flags())
	return cmd
}

func (r *restore) run(cmd *cobra.Command, location string) error {
	ctx := cmd.Context()
	all, err := r.place.openExisting(cmd, location)
	if err != nil {
		return err
	}
	if r.list {
		return r.printList(ctx, cmd.OutOrStdout(), all)
	}
	chosen, err := r.place.choose(all, r.id)
	if err != nil {
		return err
	}
	progress, stop := output.StartActivity(cmd, "reading the backup")
	defer stop()
	r.progress = progress
	done, err := r.make(ctx, chosen)
	if errors.Is(err, backups.ErrCorrupt) || errors.Is(err, objectstore.ErrNotFound) {
		return fmt.Errorf("backup %s: %w; use an older backup, and find one with duolog backup verify", chosen.ID, err)
	}
	if err != nil {
		return err
	}
	if done.Warning != "" {
		r.place.warn(done.Warning)
	}
	return r.Printf(cmd.OutOrStdout(), done, "%s", r.describe(done))
}

// describe returns the summary of a restore, with the next steps.
func (r *restore) describe(done *restoreResult) string {
	summary := fmt.Sprintf("%s: restored %s of cluster %s as of %s", text.Escape(done.Directory),
		output.Size(done.Bytes),
		text.Escape(done.Cluster), done.Time.Local().Format(time.DateTime))
	if done.Tiered != nil {
		summary += "; " + describeTiered(done.Tiered)
	}
	summary += "\nstart the node: duolog start --data-dir " + shell.Quote(done.Directory)
	if len(r.extraDirs) > 0 {
		summary += " --data-extra-dirs " + shell.Quote(strings.Join(r.extraDirs, ","))
	}
	summary += fmt.Sprintf(" --node-id %d", done.Node)
	sole := "duolog config set --all-nodes remote.log.sole.history=" + done.History
	switch {
	case done.Store != "":
		summary += " --remote-log-storage-system-enable=true\ntiered data is in the default object store, " +
			text.Escape(done.Store) + "; so that the node also deletes it when it expires: " + sole
	case done.History != "":
		summary += "\ntiered data stays in the object store: give the node the original's remote.log.storage " +
			"settings\nif the original cluster is gone for good: " + sole
	}
	return summary
}

func (r *restore) printList(ctx context.Context, w io.Writer, all []backups.Backup) error {
	rows, err := r.place.describe(ctx, all)
	if err != nil {
		return err
	}
	return r.Print(w, rows, func(w io.Writer) error {
		table := output.NewTable(w, "BACKUP", "TIME", "CLUSTER", "SIZE", "ORIGIN")
		for _, row := range rows {
			at := row.Time.Local().Format(time.DateTime)
			if row.Error != "" {
				table.Row(row.ID, at, "-", "-", "unreadable")
				r.place.warn(row.Error)
			} else {
				table.Row(row.ID, at, row.Cluster, output.Size(row.Bytes), cmp.Or(string(row.Origin), "-"))
			}
		}
		return table.Flush()
	})
}

func (r *restore) make(ctx context.Context, chosen backups.Backup) (*restoreResult, error) {
	for _, dir := range r.logDirs() {
		if err := r.checkUnused(dir); err != nil {
			return nil, err
		}
	}
	contents, err := r.place.target.Open(ctx, chosen)
	if err != nil {
		return nil, err
	}
	metadata := &kraft.Restoration{FS: r.fs, Dir: r.dataDir, Node: image.NodeID(r.node), ClusterID: r.clusterID}
	plan, err := contents.Plan(ctx, metadata)
	if err != nil {
		return nil, err
	}
	done := &restoreResult{
		Directory: r.dataDir, Cluster: metadata.Cluster(), Node: r.node, Time: contents.Time, Bytes: contents.Bytes(),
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
	copied := int64(0)
	advance := func(bytes int64) {
		copied += bytes
		r.progress.Set("%s of %s", output.Size(copied), output.Size(max(copied, done.Bytes)))
	}
	for _, s := range plan.Shards {
		if err := contents.CopyLog(ctx, s.Log, r.fs, assigned[s.ID], advance); err != nil {
			return nil, err
		}
	}
	if objects != nil {
		done.Store = path.Join(r.dataDir, defaultStoreDir)
		if err := plan.CopyTiered(ctx, objects, objectstore.Directory(r.fs, done.Store), advance); err != nil {
			return nil, err
		}
	}

	// This changes the files, so it follows all downloads: a resumed restore keeps only unchanged ones.
	for _, s := range plan.Shards {
		config := raftlog.Config{
			FS: r.fs, Dir: path.Join(assigned[s.ID], s.Log.Log), UID: s.UID, Replica: s.Replica,
			Logger: slog.New(slog.DiscardHandler),
		}
		if err := raftlog.Restore(config, s.Term); err != nil {
			return nil, fmt.Errorf("%s: %w", s.Log.Log, err)
		}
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

// checkTiered checks the backup's tiered objects. It returns their store if they belong in the new data directory.
func (r *restore) checkTiered(
	ctx context.Context, contents *backups.Contents, plan *backups.Plan, done *restoreResult,
) (objectstore.Store, error) {
	if !plan.HasTiered() {
		return nil, nil
	}
	done.Tiered = plan.Unchecked()
	inDataDir := contents.Store != nil && contents.Store.InDataDir
	if contents.Store == nil { // a backup of version 0.2.0
		inDataDir = r.isDefaultStore(cmp.Or(r.tiered.store, r.place.location))
	}
	if backups.Check(r.tiered.level) == backups.CheckNone && !inDataDir {
		return nil, nil
	}
	checker, location, err := r.tiered.locate(ctx, &r.place, contents)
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
		r.progress.Set("%s of tiered data verified", output.Size(checked))
	})
	for _, problem := range done.Tiered.Problems {
		r.place.warn(problem.String())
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
func (r *restore) isDefaultStore(location string) bool {
	dir := path.Clean(location)
	_, err := r.fs.Size(path.Join(path.Dir(dir), kraft.IdentityFile))
	return err == nil && path.Base(dir) == defaultStoreDir
}
