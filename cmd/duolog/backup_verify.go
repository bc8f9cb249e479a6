package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft"
)

// backupVerifier holds the state of duolog backup verify.
type backupVerifier struct {
	output.Printer
	place    backupPlace
	tiered   tieredFlags
	id       string
	progress *output.Activity
}

// verifiedBackup is a row of duolog backup verify.
type verifiedBackup struct {
	ID         string                `json:"id"`
	Time       time.Time             `json:"time"`
	Bytes      int64                 `json:"bytes"`
	Restorable bool                  `json:"restorable"`
	Problems   []string              `json:"problems,omitempty"`
	Tiered     *backups.TieredReport `json:"tiered,omitempty"`
	Warning    string                `json:"warning,omitempty"`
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
	v.tiered.addFlags(cmd, backups.CheckContents)
	v.place.addReadFlags(cmd)
	return cmd
}

func (v *backupVerifier) run(cmd *cobra.Command, location string) error {
	all, err := v.place.openExisting(cmd, location)
	if err != nil {
		return err
	}
	if v.id != "" || len(all) == 0 {
		chosen, err := v.place.choose(all, v.id)
		if err != nil {
			return err
		}
		all = []backups.Backup{chosen}
	}
	progress, stop := output.StartActivity(cmd, "verifying")
	defer stop()
	v.progress = progress
	rows, failed := []*verifiedBackup{}, 0
	for _, b := range all {
		row, err := v.verify(cmd.Context(), b)
		if err != nil {
			return fmt.Errorf("backup %s: %w", b.ID, err)
		}
		if !row.Restorable && len(all) > 1 && v.wasDeleted(cmd.Context(), b) {
			continue
		}
		if !row.Restorable {
			failed++
		}
		rows = append(rows, row)
	}
	err = v.Print(cmd.OutOrStdout(), rows, func(w io.Writer) error { return printVerified(w, rows) })
	if err == nil && failed > 0 {
		err = fmt.Errorf("%d of %s cannot be restored in full", failed, text.Count(len(rows), "backup"))
	}
	return err
}

// wasDeleted reports whether a backup has expired since it was listed.
func (v *backupVerifier) wasDeleted(ctx context.Context, b backups.Backup) bool {
	_, err := v.place.target.Open(ctx, b)
	return errors.Is(err, objectstore.ErrNotFound)
}

// verify checks one backup. An error means that the check could not be completed.
func (v *backupVerifier) verify(ctx context.Context, b backups.Backup) (*verifiedBackup, error) {
	row := &verifiedBackup{ID: b.ID, Time: b.Time}
	done := int64(0)
	advance := func(bytes int64) {
		done += bytes
		v.progress.Set("%s: %s verified", b.ID, output.Size(done))
	}
	contents, err := v.place.target.Open(ctx, b)
	if backups.IsOutage(err) {
		return nil, err
	}
	if err != nil {
		row.Problems = []string{err.Error()}
		return row, nil
	}
	row.Time, row.Bytes = contents.Time, contents.Bytes()
	problems, err := contents.Verify(ctx, advance)
	if err != nil {
		return nil, err
	}
	if len(problems) == 0 {
		if err := v.verifyTiered(ctx, contents, row, advance); err != nil {
			problems = append(problems, err)
		}
	}
	for _, problem := range problems {
		row.Problems = append(row.Problems, problem.Error())
	}
	row.Restorable = len(problems) == 0
	return row, context.Cause(ctx)
}

func (v *backupVerifier) verifyTiered(
	ctx context.Context, contents *backups.Contents, row *verifiedBackup, advance func(int64),
) error {
	plan, err := contents.Plan(ctx, &kraft.Restoration{})
	if err != nil || !plan.HasTiered() {
		return err
	}
	row.Tiered = plan.Unchecked()
	if backups.Check(v.tiered.level) == backups.CheckNone {
		return nil
	}
	checker, location, err := v.tiered.locate(ctx, &v.place, contents)
	if err != nil {
		return err
	}
	if row.Tiered, err = checker.Run(ctx, plan, advance); err == nil {
		err = row.Tiered.Err()
	}
	if errors.Is(err, backups.ErrTieredDamage) && !row.Tiered.Included {
		return fmt.Errorf("%s: %w; if the objects are elsewhere, use --store", location, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", location, err)
	}
	row.Warning = holdWarning(contents, row.Tiered)
	return nil
}

func printVerified(w io.Writer, rows []*verifiedBackup) error {
	for _, row := range rows {
		verdict := "NOT restorable"
		if row.Restorable {
			verdict = "restorable, " + output.Size(row.Bytes)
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
