package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
)

// backup holds the state of one run of duolog backup.
type backup struct {
	cli.Env
	place     backupPlace
	progress  backupProgress
	check     checkLevel
	options   backups.TakeOptions
	rateLimit byteRate
	hold      time.Duration
}

// backupResult is the output of duolog backup.
type backupResult struct {
	Directory string `json:"directory"`
	Cluster   string `json:"cluster"`
	Bytes     int64  `json:"bytes"`
	Copied    int64  `json:"copied"` // bytes read from nodes; the rest was reused
	Shards    int    `json:"shards"`
	// Fallbacks are the failures that the backup has worked around.
	Fallbacks []*backups.Failure `json:"fallbacks,omitempty"`
	// ID identifies a backup in a bucket. Directory is then the bucket's URL, and Copied counts the uploaded bytes.
	ID      string `json:"id,omitempty"`
	Warning string `json:"warning,omitempty"`
	// Tiered describes the tiered objects that the backup refers to. Unless they are included, the cluster keeps them
	// until HeldUntil.
	Tiered    *backups.TieredReport `json:"tiered,omitempty"`
	HeldUntil time.Time             `json:"held_until,omitzero"`
}

func newBackup() *cobra.Command {
	b := &backup{}
	cmd := &cobra.Command{
		Use:   "backup DIRECTORY|s3://BUCKET/PREFIX",
		Short: "Back up a running cluster's records, groups and settings to a directory or bucket",
		Long: `Back up a running cluster's records, groups and settings to a directory or bucket.
Clients are not interrupted.

Each backup is a timestamped subdirectory of DIRECTORY and contains every write acknowledged before it started. Exit
status 0 means that the backup is restorable: every checksum of every file was verified. If a replica is corrupt or
its node fails, the log is copied from another replica.

Files that have not changed since the last backup from the same node are verified and hard-linked, so old backups can
be deleted in any order. An interrupted backup is resumed. duolog restore creates a data directory from a backup.

A backup to a bucket uploads only new parts, and downloads every part to verify it. Keys come from AWS_ACCESS_KEY_ID
and AWS_SECRET_ACCESS_KEY, or from ~/.aws/credentials. For backups on a schedule, set remote.backup.interval.ms.

Records that are only in tiered storage are checked but not copied, unless the store is inside the node's data
directory. The cluster keeps them for remote.backup.retention.ms, --keep or --hold, whichever is longest.`,
		Example: `  duolog backup /backups/orders
  duolog backup /backups/orders --bootstrap broker.example:10911 --rate-limit 50MiB -o json
  duolog backup s3://backups/orders --s3-endpoint http://127.0.0.1:9000 --keep 168h`,
		Args: cli.Exactly("the directory for backups"),
		RunE: func(cmd *cobra.Command, args []string) error {
			defer b.place.close()
			return b.run(cmd, args[0])
		},
	}
	f := cmd.Flags()
	b.AddFlags(f)
	b.place.addFlags(cmd)
	b.check.addFlag(cmd, backups.CheckAuto)
	f.StringVar(&b.place.s3.Encryption, "s3-sse", "none",
		"server-side encryption to request: none, AES256, aws:kms or aws:kms:dsse")
	f.StringVar(&b.place.s3.KMSKey, "s3-sse-kms-key-id", "", "id, alias or ARN of the KMS key; implies aws:kms")
	f.StringVar(&b.place.s3.StorageClass, "s3-storage-class", "", "storage class of the objects, such as STANDARD_IA")
	f.StringVar(&b.options.Staging, "staging-dir", "", "with a bucket, also take a backup in this directory")
	f.DurationVar(&b.options.Keep, "keep", 0,
		"delete older backups of this cluster that this command wrote to the bucket; 0: none")
	f.DurationVar(&b.hold, "hold", 0, "how long the cluster must at least keep the backup's tiered objects")
	f.Var(&b.rateLimit, "rate-limit", "bytes per second to read from the nodes, such as 50MiB; 0: no limit")
	f.DurationVar(&b.progress.every, "progress", 5*time.Second, "interval of progress lines on stderr; 0: none")
	f.DurationVar(&b.place.retryFor, "retry-for", 20*time.Second,
		"how long to retry a request to a bucket, or a log whose replicas have all failed")
	cmd.AddCommand(newBackupVerify(), newBackupDelete())
	return cmd
}

func (b *backup) run(cmd *cobra.Command, location string) error {
	hasBucketFlags := b.options.Keep != 0 || b.options.Staging != ""
	if !backups.IsURL(location) && hasBucketFlags {
		return fmt.Errorf("%w: --keep and --staging-dir apply only to a bucket", admin.ErrUsage)
	}
	if b.options.Keep < 0 || b.hold < 0 {
		return fmt.Errorf("%w: --keep and --hold must not be negative", admin.ErrUsage)
	}
	if output.IsTerminal(cmd.ErrOrStderr()) && b.progress.every > 0 {
		line, stop := output.StartActivity(cmd, "preparing the backup")
		defer stop()
		b.progress.line, b.progress.every = line, min(b.progress.every, time.Second/2)
	}
	b.progress.out = cmd.ErrOrStderr()
	repository, err := b.place.open(cmd, location)
	if err != nil {
		return err
	}
	result, err := b.take(cmd.Context(), repository)
	if result != nil && result.Tiered != nil {
		for _, problem := range result.Tiered.Problems {
			b.place.warn(problem.String())
		}
	}
	if errors.Is(err, vfs.ErrNoSpace) {
		err = fmt.Errorf("%w: free some space and run the same command again to resume", err)
	}
	if err != nil {
		return err
	}
	if result.Warning != "" {
		b.place.warn(result.Warning)
	}

	m := result.Manifest
	made := &backupResult{
		Directory: result.Name, Cluster: m.Cluster, Bytes: m.Bytes(), Copied: result.Copied, Shards: m.Shards(),
		Fallbacks: result.Fallbacks, Warning: result.Warning, Tiered: result.Tiered,
	}
	if repository.IsStore() {
		made.Directory, made.ID = location, result.Name
	}
	tiered := ""
	if made.Tiered != nil {
		tiered = "; " + describeTiered(made.Tiered)
	}
	if made.Tiered != nil && !made.Tiered.Included && m.Store != nil {
		made.HeldUntil = m.Store.HeldUntil
		tiered += "; the cluster keeps them until " + made.HeldUntil.Local().Format(time.DateTime)
	}
	return b.Printf(cmd.OutOrStdout(), made, "%s: %s, %s of them new%s",
		text.Escape(strings.TrimSpace(made.Directory+" "+made.ID)), text.Size(made.Bytes),
		text.Size(min(made.Copied, made.Bytes)), tiered)
}

// take finds the nodes and takes the backup. See backups.Job.Run for the results.
func (b *backup) take(ctx context.Context, repository *backups.Repository) (*backups.Result, error) {
	job := backups.Job{
		Origin: backups.FromCommand, Time: time.Now().UTC().Truncate(time.Millisecond),
		RetryFor: b.place.retryFor, Check: backups.Check(b.check),
		Warn: b.place.warn, Progress: b.progress.report, Throttle: backups.RateLimit(int64(b.rateLimit)),
	}
	var err error
	if job.Nodes, err = b.findNodes(ctx); err != nil {
		return nil, err
	}
	return repository.Take(ctx, job, b.options)
}

// describeTiered summarizes a check without problems.
func describeTiered(r *backups.TieredReport) string {
	objects := text.Count(r.Objects, "tiered object")
	switch {
	case r.Checked == backups.CheckNone:
		return objects + " not checked"
	case r.Included:
		return fmt.Sprintf("%s (%s) included and verified", objects, text.Size(r.Bytes))
	case r.Checked == backups.CheckSizes:
		return fmt.Sprintf("%s (%s) found, contents not read", objects, text.Size(r.Bytes))
	}
	return fmt.Sprintf("%s (%s) verified", objects, text.Size(r.Bytes))
}
