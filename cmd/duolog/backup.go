package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
)

// A backup directory has one subdirectory per backup, named by its timestamp. Each backup is complete: unchanged files
// are hard links, so any backup can be deleted. An unfinished backup's name ends in partialSuffix, and the next backup
// reuses its files.

const (
	backupLayout  = backups.TimeLayout
	partialSuffix = ".partial"
	backupChunk   = 1 << 20
)

type (
	backupManifest = backups.Manifest // the content of kraft.BackupFile
	backupLog      = backups.Log
	backupFile     = backups.File
)

// backup holds the state of one run of duolog backup.
type backup struct {
	delayCommands
	fs       vfs.Disk
	dir      string        // parent directory of all backups
	retryFor time.Duration // how long to keep trying after every node has failed
	progress backupProgress
	bucket   bucketFlags
	staging  string        // the directory for a backup to a bucket; "": a temporary one
	keep     time.Duration // how long backups in a bucket are kept; 0: forever
	warning  string        // of the last offer

	nodes     []string         // addresses, in the order in which they are tried
	nodeIDs   map[string]int32 // by address, where known
	earlier   []*priorBackup
	repairing bool                   // every node has been tried once; see repair
	finished  map[string]finishedLog // by backupLog.Log
	failures  map[string]*backupFailure
	fallbacks []*backupFailure
}

// priorBackup is a previous backup, or an attempt at this one, whose files can be reused.
type priorBackup struct {
	dir      string
	manifest backupManifest
}

// finishedLog is a log that is copied and verified.
type finishedLog struct {
	backupLog
	dir string // directory of the attempt that holds the log
}

// backupResult is the output of duolog backup.
type backupResult struct {
	Directory string `json:"directory"`
	Cluster   string `json:"cluster"`
	Bytes     int64  `json:"bytes"`
	Copied    int64  `json:"copied"` // bytes read from nodes; the rest was reused
	Shards    int    `json:"shards"`
	// Fallbacks are the failures that the backup has worked around.
	Fallbacks []*backupFailure `json:"fallbacks,omitempty"`
	// ID identifies a backup in a bucket. Directory is then the bucket's URL, and Copied counts the uploaded bytes.
	ID      string `json:"id,omitempty"`
	Warning string `json:"warning,omitempty"`
}

func newBackup() *cobra.Command {
	b := &backup{finished: map[string]finishedLog{}, failures: map[string]*backupFailure{}}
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

A backup to a bucket is verified in a local staging directory, and only its new parts are uploaded. Keys come from
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from ~/.aws/credentials. Records that are only in tiered storage are
not copied: the cluster keeps them for remote.backup.retention.ms. For backups on a schedule, set
remote.backup.interval.ms.`,
		Example: `  duolog backup /backups/orders
  duolog backup /backups/orders --bootstrap broker.example:10911 --rate-limit 50MiB -o json
  duolog backup s3://backups/orders --s3-endpoint http://127.0.0.1:9000 --keep 168h`,
		Args: exactly("the directory for backups"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if isTerminal(cmd.ErrOrStderr()) && b.progress.every > 0 {
				line, stop := startActivity(cmd, "preparing the backup")
				defer stop()
				b.progress.line, b.progress.every = line, min(b.progress.every, time.Second/2)
			}
			b.dir, b.progress.out = args[0], cmd.ErrOrStderr()
			var made *backupResult
			var err error
			switch {
			case isURL(args[0]):
				made, err = b.toBucket(cmd.Context(), args[0])
			case b.keep != 0 || b.staging != "":
				return fmt.Errorf("%w: --keep and --staging-dir apply only to a bucket", errUsage)
			default:
				made, err = b.make(cmd.Context())
			}
			if errors.Is(err, vfs.ErrNoSpace) {
				err = fmt.Errorf("%w: free some space and run the same command again to resume", err)
			}
			if err != nil {
				return err
			}
			return b.printf(cmd.OutOrStdout(), made, "%s: %s, %s of them new",
				text.Escape(strings.TrimSpace(made.Directory+" "+made.ID)), size(made.Bytes),
				size(min(made.Copied, made.Bytes)))
		},
	}
	b.flags(cmd)
	b.bucket.add(cmd)
	cmd.Flags().StringVar(&b.staging, "staging-dir", "",
		"keep local copies of backups to a bucket here, so that the next one reads only new data (default: temporary)")
	cmd.Flags().DurationVar(&b.keep, "keep", 0, "delete this cluster's backups in the bucket that are older; 0: none")
	cmd.Flags().
		Var(&b.progress.limit, "rate-limit", "bytes per second to read from the nodes, such as 50MiB; 0: no limit")
	cmd.Flags().DurationVar(&b.progress.every, "progress", 5*time.Second,
		"interval of progress lines on stderr; 0: none")
	cmd.Flags().DurationVar(&b.retryFor, "retry-for", 20*time.Second,
		"how long to retry after every replica of a log has failed, while nodes restart or repair themselves")
	return cmd
}

// size formats a byte count in human-readable units.
func size(n int64) string {
	for _, unit := range []struct {
		name  string
		bytes int64
	}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}} {
		if n >= unit.bytes {
			return fmt.Sprintf("%.1f %s", float64(n)/float64(unit.bytes), unit.name)
		}
	}
	return count(int(n), "byte")
}

func (b *backup) make(ctx context.Context) (*backupResult, error) {
	if err := b.fs.MkdirAll(b.dir); err != nil {
		return nil, err
	}
	lock, err := b.fs.Lock(path.Join(b.dir, "lock"), "a backup (duolog backup)")
	if err != nil {
		return nil, fmt.Errorf("locking backup directory: %w", err)
	}
	defer func() { _ = lock.Close() }()
	if err := b.findEarlier(); err != nil {
		return nil, err
	}
	began := b.freeTime()
	taken, err := b.takeFromAny(ctx, began)
	if err != nil {
		return nil, err
	}
	return b.publish(taken, path.Join(b.dir, began.Format(backupLayout)))
}

// findEarlier reads the manifests of previous backups, newest first.
func (b *backup) findEarlier() error {
	names, err := b.fs.List(b.dir)
	if err != nil {
		return err
	}
	for _, name := range slices.Backward(names) {
		if _, err := time.Parse(backupLayout, strings.TrimSuffix(name, partialSuffix)); err != nil {
			continue
		}
		e := &priorBackup{dir: path.Join(b.dir, name)}
		if e.manifest, err = readBackupManifest(b.fs, e.dir); err != nil {
			e.manifest = backupManifest{}
			if !strings.HasSuffix(name, partialSuffix) {
				b.progress.warn("earlier backup cannot be read and is not reused: %v", err)
			}
		}
		b.earlier = append(b.earlier, e)
	}
	return nil
}

func readBackupManifest(fs vfs.FS, dir string) (f backupManifest, err error) {
	name := path.Join(dir, kraft.BackupFile)
	data, err := vfs.ReadFile(fs, name, backups.MaxManifestBytes)
	if err != nil {
		return f, err
	}
	return backups.Parse(name, data)
}

func (b *backup) writeManifest(dir string, manifest *backupManifest) error {
	data, err := json.MarshalIndent(manifest, "", " ")
	if err != nil {
		return err
	}
	return vfs.WriteFile(b.fs, path.Join(dir, kraft.BackupFile), data)
}

// freeTime returns the current time, moved back by a few milliseconds if a directory already has that name.
func (b *backup) freeTime() time.Time {
	at := time.Now().UTC().Truncate(time.Millisecond)
	for slices.ContainsFunc(b.earlier, func(e *priorBackup) bool {
		return strings.HasPrefix(path.Base(e.dir), at.Format(backupLayout))
	}) {
		at = at.Add(-time.Millisecond)
	}
	return at
}

// take copies the unfinished logs of an offer into a new partial directory. It returns nil if a log is still missing;
// b.failures holds the reason. A returned error cannot be fixed by trying another node.
//
// The metadata must be newer than every shard (see broker/backup.go), so it is only taken from the offer that completes
// the shards.
func (b *backup) take(ctx context.Context, o *backupOffer, began time.Time) (*priorBackup, error) {
	attempt := &priorBackup{
		dir:      path.Join(b.dir, b.freeTime().Format(backupLayout)+partialSuffix),
		manifest: o.Manifest(began),
	}
	for _, e := range b.earlier {
		if e.manifest.Cluster != "" && e.manifest.Cluster != o.Cluster {
			return nil,
				fmt.Errorf("%s contains backups of cluster %s, not %s; use a separate directory for each cluster",
					b.dir, e.manifest.Cluster, o.Cluster)
		}
	}
	var done, total int64
	for i := range attempt.manifest.Logs {
		log := &attempt.manifest.Logs[i]
		if finished, ok := b.finished[log.Log]; ok {
			*log = finished.backupLog
			done += log.Bytes()
			o.end(ctx, i)
		}
		total += log.Bytes()
	}
	if b.warning = o.Warning; o.Warning != "" {
		b.progress.warn("%s", o.Warning)
	}
	b.progress.begin(done, total)
	if err := b.fs.MkdirAll(attempt.dir); err != nil {
		return nil, err
	}
	if err := b.writeManifest(attempt.dir, &attempt.manifest); err != nil {
		// so that the next backup can reuse the files
		return nil, err
	}
	defer func() { b.earlier = slices.Insert(b.earlier, 0, attempt) }()
	complete := true
	for i := range attempt.manifest.Logs {
		log := &attempt.manifest.Logs[i]
		if _, ok := b.finished[log.Log]; ok || log.Log == kraft.MetadataDir && !complete {
			continue
		}
		err := b.takeLog(ctx, o, i, attempt.dir, log)
		o.end(ctx, i)
		var failure *backupFailure
		switch {
		case err == nil:
			b.finished[log.Log] = finishedLog{*log, attempt.dir}
		case ctx.Err() != nil || !errors.As(err, &failure):
			return nil, fmt.Errorf("%s: %w", log.Log, err)
		default:
			if b.failed(failure); o.lost() {
				return nil, nil
			}
			complete = false
		}
	}
	if !complete {
		return nil, nil
	}
	return attempt, nil
}

// publish gathers the finished logs in the last attempt's directory and gives it its final name.
func (b *backup) publish(last *priorBackup, final string) (*backupResult, error) {
	made := &backupResult{
		Directory: final, Cluster: last.manifest.Cluster, Copied: b.progress.copied,
		Shards:    len(last.manifest.Logs) - 1,
		Fallbacks: b.fallbacks, Warning: b.warning,
	}
	for _, l := range last.manifest.Logs {
		made.Bytes += l.Bytes()
		if from := b.finished[l.Log].dir; from != last.dir {
			to := path.Join(last.dir, l.Log)
			if err := b.fs.MkdirAll(path.Dir(to)); err != nil {
				return nil, err
			}
			if err := errors.Join(b.fs.Rename(path.Join(from, l.Log), to), b.fs.SyncDir(path.Dir(to))); err != nil {
				return nil, err
			}
		}
	}
	if _, _, err := planRestore(b.fs, last.dir, &last.manifest, restoreTarget{}); err != nil {
		return nil, fmt.Errorf("backup is not restorable: %w", err)
	}
	if err := errors.Join(b.writeManifest(last.dir, &last.manifest), b.fs.SyncDir(last.dir)); err != nil {
		return nil, err
	}
	if err := errors.Join(b.fs.Rename(last.dir, final), b.fs.SyncDir(b.dir)); err != nil {
		return nil, err
	}
	for _, e := range b.earlier {
		if strings.HasSuffix(e.dir, partialSuffix) {
			if err := b.fs.RemoveAll(e.dir); err != nil {
				return nil, err
			}
		}
	}
	return made, nil
}
