package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
)

func newBackupDelete() *cobra.Command {
	out, place := &output.Printer{}, &backupPlace{}
	cmd := &cobra.Command{
		Use:   "delete s3://BUCKET/PREFIX|STORE ID...",
		Short: "Delete backups from a bucket",
		Long: `Delete backups from a bucket, or from the directory of an object store, with the data that only they use.

The ids are in the output of duolog restore --list. To delete a backup in a plain directory, use rm -r.`,
		Example: "  duolog backup delete s3://backups/orders 20300102T030405.678Z-5f1c09a2b7d34e68",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) < 2 {
				return fmt.Errorf("%w: %s takes a bucket and the ids of backups", admin.ErrUsage, cmd.CommandPath())
			}
			defer place.close()
			ids, err := deleteBackups(cmd, place, args[0], args[1:])
			if err != nil {
				return err
			}
			return out.Printf(cmd.OutOrStdout(), map[string][]string{"deleted": ids}, "deleted %s",
				text.Escape(strings.Join(ids, ", ")))
		},
	}
	out.AddOutputFlag(cmd.Flags())
	place.addReadFlags(cmd)
	return cmd
}

func deleteBackups(cmd *cobra.Command, place *backupPlace, location string, ids []string) ([]string, error) {
	all, err := place.openExisting(cmd, location)
	if err != nil {
		return nil, err
	}
	if place.bucket == nil {
		return nil, fmt.Errorf("%s is not an object store with backups; use rm -r for a directory", location)
	}
	var chosen []backups.Backup
	for _, id := range ids {
		if id == "" {
			return nil, fmt.Errorf("%w: the id of a backup is empty", admin.ErrUsage)
		}
		b, err := place.choose(all, id)
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, b)
	}
	var deleted []string
	series := map[string]bool{}
	for _, b := range chosen {
		if err := place.bucket.Delete(cmd.Context(), b); err != nil {
			return nil, err
		}
		deleted = append(deleted, b.ID)
		series[b.Series] = true
	}
	for name := range series {
		pending, err := place.bucket.Sweep(cmd.Context(), name, time.Now())
		if err != nil {
			return nil, err
		}
		if pending {
			place.warn("some data was kept because a running or unreadable backup may use it")
		}
	}
	return deleted, nil
}
