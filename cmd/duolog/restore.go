package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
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
)

// restore holds the flags of duolog restore.
type restore struct {
	output.Printer
	job   backups.Restore
	place backupPlace
	id    string // of the backup; "": the newest
	list  bool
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
			if r.job.Node < 0 {
				return fmt.Errorf("%w: --node-id is %d, must not be negative", admin.ErrUsage, r.job.Node)
			}
			defer r.place.close()
			return r.run(cmd, args[0])
		},
	}
	cmd.Flags().StringVar(&r.job.DataDir, "data-dir", "data", "data directory to create; must be empty")
	cmd.Flags().StringSliceVar(&r.job.ExtraDirs, "data-extra-dirs", nil,
		"more empty `directories`, on other disks, to spread the shards over")
	cmd.Flags().Int32Var(&r.job.Node, "node-id", 1, "id of the node that will use the directory")
	cmd.Flags().StringVar(&r.job.ClusterID, "cluster-id", "",
		"new cluster id, for use if the original cluster is still running (default: unchanged)")
	cmd.Flags().StringVar(&r.id, "backup", "", "id of the backup (default: the newest)")
	cmd.Flags().BoolVar(&r.list, "list", false, "list the backups instead of restoring one")
	addTieredFlags(cmd, &r.job.Tiered, backups.CheckAuto)
	r.place.addReadFlags(cmd)
	r.AddOutputFlag(cmd.Flags())
	return cmd
}

func (r *restore) run(cmd *cobra.Command, location string) error {
	ctx := cmd.Context()
	repository, all, err := r.place.openExisting(cmd, location)
	if err != nil {
		return err
	}
	if r.list {
		return r.printList(ctx, cmd.OutOrStdout(), repository, all)
	}
	chosen, err := repository.Choose(all, r.id)
	if err != nil {
		return err
	}
	progress, stop := output.StartActivity(cmd, "reading the backup")
	defer stop()
	r.job.Repository = repository
	r.job.Progress = progress.Set
	done, err := r.job.Run(ctx, chosen)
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
func (r *restore) describe(done *backups.Restored) string {
	summary := fmt.Sprintf("%s: restored %s of cluster %s as of %s", text.Escape(done.Directory),
		text.Size(done.Bytes), text.Escape(done.Cluster), done.Time.Local().Format(time.DateTime))
	if done.Tiered != nil {
		summary += "; " + describeTiered(done.Tiered)
	}
	summary += "\nstart the node: duolog start --data-dir " + shell.Quote(done.Directory)
	if len(r.job.ExtraDirs) > 0 {
		summary += " --data-extra-dirs " + shell.Quote(strings.Join(r.job.ExtraDirs, ","))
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

func (r *restore) printList(
	ctx context.Context, w io.Writer, repository *backups.Repository, all []backups.Backup,
) error {
	rows, err := repository.Describe(ctx, all)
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
				table.Row(row.ID, at, row.Cluster, text.Size(row.Bytes), cmp.Or(string(row.Origin), "-"))
			}
		}
		return table.Flush()
	})
}
