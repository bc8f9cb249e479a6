package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/cmd/duolog/units"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
)

// bucketTimeout is how long a request to a bucket may make no progress.
const bucketTimeout = time.Minute

// backupPlace holds the flags that locate a bucket, and opens the stores of a command. Keys come from the environment
// or from AWS's credentials file, because a command line is visible to other users.
type backupPlace struct {
	s3       s3.Config
	retryFor time.Duration
	stderr   io.Writer

	opened []*s3.Store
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

func (p *backupPlace) warn(message string) { fmt.Fprintln(p.stderr, "warning: "+text.Escape(message)) }

// openStore opens a bucket or a directory as an object store.
func (p *backupPlace) openStore(location string, config s3.Config) (objectstore.Store, error) {
	if err := config.CheckOptions(); err != nil {
		return nil, fmt.Errorf("%w: %v", admin.ErrUsage, err)
	}
	if strings.HasPrefix(strings.ToLower(location), "s3:") && !backups.IsURL(location) {
		return nil, fmt.Errorf("%w: a bucket's URL must have the form s3://BUCKET/PREFIX", admin.ErrUsage)
	}
	if !backups.IsURL(location) {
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

// open opens a bucket or a directory. The place must be closed.
func (p *backupPlace) open(cmd *cobra.Command, location string) (*backups.Repository, error) {
	p.stderr = cmd.ErrOrStderr()
	return backups.OpenRepository(location, backups.Access{S3: p.s3, OpenStore: p.openStore, Warn: p.warn})
}

// openExisting is open for reading, and returns the backups.
func (p *backupPlace) openExisting(cmd *cobra.Command, location string) (*backups.Repository, []backups.Backup, error) {
	repository, err := p.open(cmd, location)
	if err != nil {
		return nil, nil, err
	}
	all, err := repository.List(cmd.Context())
	return repository, all, err
}

func (p *backupPlace) close() {
	for _, bucket := range p.opened {
		bucket.Close()
	}
}

// checkLevel is the flag --check-tiered.
type checkLevel backups.Check

func (c *checkLevel) String() string { return string(*c) }

func (c *checkLevel) Type() string { return "check" }

func (c *checkLevel) Set(value string) error {
	levels := []backups.Check{backups.CheckAuto, backups.CheckContents, backups.CheckSizes, backups.CheckNone}
	if !slices.Contains(levels, backups.Check(value)) {
		return errors.New("expected contents, sizes, auto or none")
	}
	*c = checkLevel(value)
	return nil
}

func (c *checkLevel) addFlag(cmd *cobra.Command, level backups.Check) {
	*c = checkLevel(level)
	cmd.Flags().Var(c, "check-tiered",
		"how to check the tiered objects: contents, sizes, auto (contents up to 1 GiB) or none")
}

// addTieredFlags adds the flags that find and check the tiered objects of existing backups.
func addTieredFlags(cmd *cobra.Command, t *backups.TieredSource, level backups.Check) {
	(*checkLevel)(&t.Check).addFlag(cmd, level)
	cmd.Flags().StringVar(&t.Store, "store", "",
		"bucket or directory with the tiered objects (default: the remote.log.storage.url at the time of the backup)")
}

// byteRate is a flag for bytes per second.
type byteRate int64

func (r *byteRate) String() string { return strconv.FormatInt(int64(*r), 10) }

func (r *byteRate) Type() string { return "bytes" }

func (r *byteRate) Set(value string) error {
	n, err := units.ParseBytes(strings.TrimSuffix(strings.ToLower(value), "/s"))
	if err != nil {
		return errors.New("expected bytes per second, such as 500KiB or 50MiB")
	}
	*r = byteRate(n)
	return nil
}
