package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/internal/vfs"
)

// bucketTimeout is the deadline of a request to a bucket, before the allowance for its size.
const bucketTimeout = time.Minute

// bucketFlags are the flags of a command that accepts the URL of a bucket. Keys come from the environment or from AWS's
// credentials file, because a command line is visible to other users.
type bucketFlags struct{ s3.Config }

func (b *bucketFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&b.Endpoint, "s3-endpoint", "",
		"URL of an S3-compatible service (default: AWS_ENDPOINT_URL, or Amazon S3)")
	f.StringVar(&b.Region, "s3-region", "", "region of the bucket (default: AWS_REGION, or us-east-1)")
	f.StringVar(&b.Addressing, "s3-addressing", "auto",
		"path, virtual or auto: where the bucket's name is in a request")
	f.StringVar(&b.CAFile, "s3-ca", "", "PEM file with additional certificates to trust for the endpoint")
	f.BoolVar(&b.Role, "s3-role", false, "use the IAM role of the pod, container or instance instead of keys")
}

// isURL reports whether a location is meant as a URL rather than a directory.
func isURL(location string) bool { return strings.Contains(location, "://") }

func (b *bucketFlags) open(url string) (store objectstore.Store, closeStore func(), err error) {
	if !slices.Contains([]string{"auto", "path", "virtual"}, b.Addressing) {
		return nil, nil, fmt.Errorf("%w: --s3-addressing is %q, must be path, virtual or auto", errUsage, b.Addressing)
	}
	b.URL = url
	bucket, err := s3.Open(b.Config)
	if err != nil {
		return nil, nil, err
	}
	return objectstore.Limit(bucket, bucketTimeout, nil), bucket.Close, nil
}

// toBucket takes a backup in a staging directory, where it is verified, and uploads it.
func (b *backup) toBucket(ctx context.Context, url string) (*backupResult, error) {
	store, closeStore, err := b.bucket.open(url)
	if err != nil {
		return nil, err
	}
	defer closeStore()
	if _, err := backups.List(ctx, store, ""); err != nil { // fail before the copy if the bucket is not accessible
		return nil, fmt.Errorf("%s: %w", url, err)
	}
	if b.dir = b.staging; b.dir == "" {
		if b.dir, err = os.MkdirTemp("", "duolog-backup-"); err != nil {
			return nil, err
		}
		defer func() { _ = b.fs.RemoveAll(b.dir) }() // nothing else refers to it
	}
	made, err := b.make(ctx)
	if err != nil {
		return nil, err
	}
	manifest, err := readBackupManifest(b.fs, made.Directory)
	if err != nil {
		return nil, err
	}
	b.progress.current = "uploading to " + url
	b.progress.begin(0, made.Bytes)
	uploaded, err := backups.Upload(ctx, store, &manifest, stagedFiles{b, made.Directory})
	if err == nil && b.keep > 0 {
		err = backups.Prune(ctx, store, manifest.Series(), manifest.Time, b.keep, true)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", url, err)
	}
	made.Directory, made.ID, made.Copied = url, uploaded.ID, uploaded.Bytes
	return made, nil
}

// stagedFiles is a backups.Source of a verified backup directory.
type stagedFiles struct {
	*backup
	root string
}

func (stagedFiles) Check(context.Context, *backups.Log, *backups.File) error { return nil }

func (s stagedFiles) ReadAt(_ context.Context, l *backups.Log, f *backups.File, buf []byte, offset int64) error {
	file, err := s.fs.Open(path.Join(s.root, l.Log, f.Name))
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // read-only
	if n, err := file.ReadAt(buf, offset); n < len(buf) {
		return err
	}
	s.progress.copied += int64(len(buf))
	s.progress.advance(int64(len(buf)))
	return nil
}

// openStore opens the source of a restore if it is an object store: a bucket, or a directory with scheduled backups.
func (r *restore) openStore(ctx context.Context) (closeStore func(), err error) {
	if isURL(r.from) {
		r.store, closeStore, err = r.bucket.open(r.from)
		return closeStore, err
	}
	store := objectstore.Directory(vfs.Disk{}, r.from)
	if all, _ := backups.List(ctx, store, ""); len(all) > 0 {
		r.store = store
	} else if r.id != "" || r.list {
		return nil, fmt.Errorf("%s is not an object store with backups; --backup and --list apply only to those",
			r.from)
	}
	return func() {}, nil
}

// chooseStored finds the backup in the store: the requested one, or the newest if all belong to one series.
func (r *restore) chooseStored(ctx context.Context) (backupManifest, error) {
	all, err := backups.List(ctx, r.store, "")
	if err != nil {
		return backupManifest{}, fmt.Errorf("%s: %w", r.from, err)
	}
	if r.id != "" {
		if all = slices.DeleteFunc(all, func(b backups.Stored) bool { return b.ID != r.id }); len(all) == 0 {
			return backupManifest{}, fmt.Errorf("%s has no backup %q; --list shows its backups", r.from, r.id)
		}
	}
	if len(all) == 0 {
		return backupManifest{}, fmt.Errorf("%s contains no complete backup", r.from)
	}
	newest := all[len(all)-1]
	if slices.ContainsFunc(all, func(b backups.Stored) bool { return b.Series != newest.Series }) {
		return backupManifest{}, fmt.Errorf("%s has backups of several clusters, or of a cluster and its restored "+
			"copy; see them with --list, and choose one with --backup (the newest is %s)", r.from, newest.ID)
	}
	return newest.Manifest(ctx, r.store)
}

// listedBackup is a row of duolog restore --list.
type listedBackup struct {
	ID      string    `json:"id"`
	Time    time.Time `json:"time"`
	Cluster string    `json:"cluster"`
	Bytes   int64     `json:"bytes"`
}

func (r *restore) listStored(ctx context.Context, w writer) error {
	all, err := backups.List(ctx, r.store, "")
	if err != nil {
		return fmt.Errorf("%s: %w", r.from, err)
	}
	rows := []listedBackup{}
	for _, b := range all {
		m, err := b.Manifest(ctx, r.store)
		if err == nil {
			rows = append(rows, listedBackup{b.ID, m.Time, m.Cluster, m.Bytes()})
		} else if !errors.Is(err, objectstore.ErrNotFound) { // otherwise it was just pruned
			return err
		}
	}
	return r.print(w, rows, func(w writer) error {
		table := newTable(w, "BACKUP", "TIME", "CLUSTER", "SIZE")
		for _, row := range rows {
			table.row(row.ID, row.Time.Local().Format(time.DateTime), row.Cluster, size(row.Bytes))
		}
		return table.flush()
	})
}
