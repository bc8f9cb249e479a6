package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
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
			repository, all, err := place.openExisting(cmd, args[0])
			switch {
			case err != nil:
				return err
			case !repository.IsStore():
				return fmt.Errorf("%s is not an object store with backups; use rm -r for a directory", args[0])
			case slices.Contains(args[1:], ""):
				return fmt.Errorf("%w: the id of a backup is empty", admin.ErrUsage)
			}
			ids, err := repository.Delete(cmd.Context(), all, args[1:])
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
