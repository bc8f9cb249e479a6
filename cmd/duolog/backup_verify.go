package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
)

// backupVerifier holds the flags of duolog backup verify.
type backupVerifier struct {
	output.Printer
	place  backupPlace
	tiered backups.TieredSource
	id     string
}

func newBackupVerify() *cobra.Command {
	v := &backupVerifier{}
	cmd := &cobra.Command{
		Use:   "verify BACKUP|s3://BUCKET/PREFIX",
		Short: "Check that backups can be restored",
		Long: `Check that backups can be restored, without restoring them or contacting the cluster.

BACKUP is a backup, the parent directory of backups, or the directory of an object store. Every file of every backup is
read and verified, and so are the tiered objects that it refers to. Exit status 0 means that all are restorable.`,
		Example: `  duolog backup verify /backups/orders
  duolog backup verify s3://backups/orders --backup latest --check-tiered sizes -o json`,
		Args: cli.Exactly("a backup"),
		RunE: func(cmd *cobra.Command, args []string) error {
			defer v.place.close()
			return v.run(cmd, args[0])
		},
	}
	cmd.Flags().StringVar(&v.id, "backup", "", `id of one backup, or "latest" (default: all)`)
	v.AddOutputFlag(cmd.Flags())
	addTieredFlags(cmd, &v.tiered, backups.CheckContents)
	v.place.addReadFlags(cmd)
	return cmd
}

func (v *backupVerifier) run(cmd *cobra.Command, location string) error {
	repository, all, err := v.place.openExisting(cmd, location)
	if err != nil {
		return err
	}
	if v.id != "" || len(all) == 0 {
		chosen, err := repository.Choose(all, v.id)
		if err != nil {
			return err
		}
		all = []backups.Backup{chosen}
	}
	progress, stop := output.StartActivity(cmd, "verifying")
	defer stop()
	verifier := backups.Verifier{Repository: repository, Tiered: &v.tiered, Progress: progress.Set}
	rows, err := verifier.Run(cmd.Context(), all)
	if err != nil {
		return err
	}
	failed := 0
	for _, row := range rows {
		if !row.Restorable {
			failed++
		}
	}
	err = v.Print(cmd.OutOrStdout(), rows, func(w io.Writer) error { return printVerified(w, rows) })
	if err == nil && failed > 0 {
		err = fmt.Errorf("%d of %s cannot be restored in full", failed, text.Count(len(rows), "backup"))
	}
	return err
}

func printVerified(w io.Writer, rows []*backups.Verification) error {
	for _, row := range rows {
		verdict := "NOT restorable"
		if row.Restorable {
			verdict = "restorable, " + text.Size(row.Bytes)
		}
		if row.Restorable && row.Tiered != nil {
			verdict += ", " + describeTiered(row.Tiered)
		}
		if _, err := fmt.Fprintf(w, "%s: %s\n", text.Escape(row.ID), verdict); err != nil {
			return err
		}
		details := row.Problems
		if row.Tiered != nil {
			for _, problem := range row.Tiered.Problems {
				details = append(details, problem.String())
			}
		}
		if row.Warning != "" {
			details = append(details, "warning: "+row.Warning)
		}
		for _, detail := range details {
			fmt.Fprintln(w, "  "+text.Escape(detail))
		}
	}
	return nil
}
