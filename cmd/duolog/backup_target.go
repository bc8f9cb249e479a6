package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
)

// bucketTimeout is how long a request to a bucket may make no progress.
const bucketTimeout = time.Minute

// backupPlace is the directory or bucket that a command works on. Keys come from the environment or from AWS's
// credentials file, because a command line is visible to other users.
type backupPlace struct {
	s3       s3.Config
	retryFor time.Duration
	stderr   io.Writer

	location string
	target   backups.Target
	bucket   *backups.Bucket // the target, if it is an object store
	opened   []*s3.Store
}

// addFlags adds the flags that locate a bucket.
func (p *backupPlace) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&p.s3.Endpoint, "s3-endpoint", "",
		"URL of an S3-compatible service (default: AWS_ENDPOINT_URL, ~/.aws/config, or Amazon S3)")
	f.StringVar(&p.s3.Region, "s3-region", "",
		"region of the bucket (default: from the endpoint, AWS_REGION or ~/.aws/config, or detected)")
	f.StringVar(&p.s3.Addressing, "s3-addressing", "auto",
		"path, virtual or auto: where the bucket's name is in a request")
	f.StringVar(&p.s3.DualStack, "s3-dualstack", "auto",
		"true, false or auto: use Amazon's host names for IPv4 and IPv6")
	f.StringVar(&p.s3.CAFile, "s3-ca", "",
		"PEM file with additional certificates to trust for the endpoint (default: AWS_CA_BUNDLE)")
	f.BoolVar(&p.s3.Role, "s3-role", false, "use the IAM role of the pod, container or instance instead of keys")
}

// addReadFlags adds the flags of a command that works on existing backups.
func (p *backupPlace) addReadFlags(cmd *cobra.Command) {
	p.addFlags(cmd)
	cmd.Flags().DurationVar(&p.retryFor, "retry-for", time.Minute, "how long to retry a failed request to a bucket")
}

// isURL reports whether a location is meant as a URL rather than a directory.
func isURL(location string) bool { return strings.Contains(location, "://") }

func (p *backupPlace) warn(message string) { fmt.Fprintln(p.stderr, "warning: "+text.Escape(message)) }

// openStore opens a bucket or a directory as an object store.
func (p *backupPlace) openStore(location string, config s3.Config) (objectstore.Store, error) {
	if err := config.CheckOptions(); err != nil {
		return nil, fmt.Errorf("%w: %v", admin.ErrUsage, err)
	}
	if strings.HasPrefix(strings.ToLower(location), "s3:") && !isURL(location) {
		return nil, fmt.Errorf("%w: a bucket's URL must have the form s3://BUCKET/PREFIX", admin.ErrUsage)
	}
	if !isURL(location) {
		return objectstore.Directory(vfs.Disk{}, location), nil
	}
	config.URL = location
	bucket, err := s3.Open(config)
	if err != nil {
		return nil, err
	}
	p.opened = append(p.opened, bucket)
	return objectstore.Retry(objectstore.Limit(bucket, bucketTimeout, nil), p.retryFor, func(err error) {
		p.warn(fmt.Sprintf("%v; retrying for up to %s", err, p.retryFor))
	}), nil
}

// open prepares a bucket or a directory for a new backup. The place must be closed.
func (p *backupPlace) open(cmd *cobra.Command, location string) (objectstore.Store, error) {
	p.stderr, p.location = cmd.ErrOrStderr(), location
	store, err := p.openStore(location, p.s3)
	if err != nil {
		return nil, err
	}
	if isURL(location) {
		p.useStore(store)
	} else {
		p.target = &backups.Directory{Path: path.Clean(location)}
	}
	return store, nil
}

func (p *backupPlace) useStore(store objectstore.Store) {
	p.bucket = &backups.Bucket{Store: store}
	p.target = p.bucket
}

// openExisting is open for reading, and returns the backups. A directory may be an object store with scheduled backups.
func (p *backupPlace) openExisting(cmd *cobra.Command, location string) ([]backups.Backup, error) {
	store, err := p.open(cmd, location)
	if err != nil {
		return nil, err
	}
	if p.bucket == nil {
		if all, _ := (&backups.Bucket{Store: store}).List(cmd.Context()); len(all) > 0 {
			p.useStore(store)
		}
	}
	all, err := p.target.List(cmd.Context())
	if err != nil && p.bucket != nil {
		err = fmt.Errorf("%s: %w", location, err)
	}
	return all, err
}

func (p *backupPlace) close() {
	for _, bucket := range p.opened {
		bucket.Close()
	}
}

// latestBackup selects the newest backup in place of an id.
const latestBackup = "latest"

// choose finds a backup: the one with an id, or the newest if all belong to one series.
func (p *backupPlace) choose(all []backups.Backup, id string) (backups.Backup, error) {
	if id != "" && id != latestBackup {
		i := slices.IndexFunc(all, func(b backups.Backup) bool { return b.ID == id })
		if i < 0 {
			return backups.Backup{}, fmt.Errorf("%s has no backup %q; use --list of duolog restore",
				p.location, id)
		}
		return all[i], nil
	}
	if len(all) == 0 {
		return backups.Backup{}, fmt.Errorf("%s contains no complete backup", p.location)
	}
	newest := all[len(all)-1]
	if slices.ContainsFunc(all, func(b backups.Backup) bool { return b.Series != newest.Series }) {
		return backups.Backup{}, fmt.Errorf("%s has backups of several clusters, or of a cluster and its restored "+
			"copy; see them with --list of duolog restore, and choose one with --backup (the newest is %s)", p.location,
			newest.ID)
	}
	return newest, nil
}

// listedBackup is a row of duolog restore --list.
type listedBackup struct {
	ID      string         `json:"id"`
	Time    time.Time      `json:"time"`
	Cluster string         `json:"cluster"`
	Bytes   int64          `json:"bytes"`
	Origin  backups.Origin `json:"origin,omitempty"`
	Error   string         `json:"error,omitempty"` // the manifest cannot be read
}

// describe reads the manifests of backups.
func (p *backupPlace) describe(ctx context.Context, all []backups.Backup) ([]listedBackup, error) {
	rows := []listedBackup{}
	for _, b := range all {
		switch c, err := p.target.Open(ctx, b); {
		case err == nil:
			rows = append(rows, listedBackup{
				ID: b.ID, Time: c.Time, Cluster: c.Cluster, Bytes: c.Bytes(), Origin: c.Origin,
			})
		case backups.IsOutage(err):
			return nil, err
		case !errors.Is(err, objectstore.ErrNotFound): // otherwise it was just deleted
			rows = append(rows, listedBackup{ID: b.ID, Time: b.Time, Error: err.Error()})
		}
	}
	return rows, nil
}
