package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
)

// Remote configures tiered storage and backups to its object store.
type Remote struct {
	Enable bool
	// S3.URL is a bucket or a directory. Default: "remote" in the data directory, for a single node.
	S3 s3.Config
	// Store, if set, replaces the store that S3 describes. It is used by tests.
	Store objectstore.Store

	LocalMs, LocalBytes int64 // default local retention of topics. Default -2
	ObjectBytes         int64 // default 64 MiB, or less with little memory
	CacheBytes          int64 // default 128 MiB, or less with little memory
	Uploads             int   // default 2
	Timeout             time.Duration
	Interval            time.Duration // between checks for uploads and local retention
	UploadWait          time.Duration
	DeleteDelay         time.Duration
	ScrubInterval       time.Duration // default 30 days; negative: no scrub
	// ReadOnly stops all changes of the store.
	ReadOnly bool
	// Replace, if it equals the identity of the cluster's store, binds the cluster to the store that its nodes use now.
	Replace string
	// SoleHistory, if it equals the cluster's history, allows deleting the objects of earlier histories.
	SoleHistory     string
	BackupInterval  time.Duration // 0: no scheduled backups
	BackupRetention time.Duration
}

func (o *Options) remoteDefaults() Remote {
	r := o.Remote
	r.S3.Addressing = cmp.Or(r.S3.Addressing, "auto")
	r.S3.DualStack = cmp.Or(r.S3.DualStack, "auto")
	r.S3.Encryption = cmp.Or(r.S3.Encryption, "none")
	r.LocalMs, r.LocalBytes = cmp.Or(r.LocalMs, -2), cmp.Or(r.LocalBytes, -2)
	r.ObjectBytes = cmp.Or(r.ObjectBytes, o.memoryShare(32, 4<<20, 64<<20))
	r.CacheBytes, r.Uploads = cmp.Or(r.CacheBytes, o.memoryShare(16, 16<<20, 128<<20)), cmp.Or(r.Uploads, 2)
	r.Timeout, r.Interval = cmp.Or(r.Timeout, 10*time.Second), cmp.Or(r.Interval, 30*time.Second)
	r.UploadWait, r.DeleteDelay = cmp.Or(r.UploadWait, 10*time.Minute), cmp.Or(r.DeleteDelay, 10*time.Minute)
	r.BackupRetention = cmp.Or(r.BackupRetention, 7*24*time.Hour)
	r.ScrubInterval = cmp.Or(r.ScrubInterval, 30*24*time.Hour)
	return r
}

// RemoteLocation returns the URL of the bucket, or the directory, of the object store.
func (o *Options) RemoteLocation() string {
	return cmp.Or(strings.TrimPrefix(o.Remote.S3.URL, "file://"), path.Join(o.DataDir, "remote"))
}

func (o *Options) validateRemote() error {
	r := &o.Remote
	if !r.Enable {
		return nil
	}
	switch location := o.RemoteLocation(); {
	case r.S3.URL == "" && r.Store == nil && o.hasListener(Controller):
		return errors.New("remote.log.storage.url is required in a cluster: all nodes must use the same bucket or " +
			"shared directory")
	case strings.Contains(location, "://"):
		if _, _, err := s3.ParseURL(location); err != nil {
			return fmt.Errorf("remote.log.storage.url: %w", err)
		}
	case r.S3.URL != "" && !strings.HasPrefix(r.S3.URL, "file://") && o.resemblesBucket(location):
		return fmt.Errorf("remote.log.storage.url=%s is ambiguous: write a bucket as s3://BUCKET/PREFIX, and a "+
			"directory as an absolute path or as ./PATH", location)
	}
	if _, err := s3.ParseEndpoint(r.S3.Endpoint); err != nil && r.S3.Endpoint != "" {
		return fmt.Errorf("remote.log.storage.s3.endpoint: %w", err)
	}
	if err := r.S3.CheckOptions(); err != nil {
		return fmt.Errorf("remote.log.storage.s3: %w", err)
	}
	if (r.S3.AccessKey == "") != (r.S3.SecretKey == "") {
		return errors.New("remote.log.storage.s3.access.key and remote.log.storage.s3.secret.key must be set together")
	}
	return nil
}

// resemblesBucket reports whether a location without "://" may be a mistyped URL. A relative path is accepted if its
// directory exists and nothing suggests a bucket, because earlier releases accepted it.
func (o *Options) resemblesBucket(location string) bool {
	if filepath.IsAbs(location) || path.IsAbs(location) || strings.HasPrefix(location, ".") {
		return false
	}
	first, _, _ := strings.Cut(location, "/")
	s := &o.Remote.S3
	if strings.Contains(first, ":") || s.Endpoint != "" || s.Region != "" || s.AccessKey != "" || s.Role {
		return true
	}
	_, err := o.FS.List(location)
	return err != nil
}

// The settings with which an operator changes the store.
const (
	ReadOnlyStore = "remote.log.storage.read.only"
	ReplaceStore  = "remote.log.storage.replace"
)

var remoteSection = Section{"Tiered storage", []Setting{{
	Name: "remote.log.storage.system.enable", Static: true,
	field: boolean(func(o *Options) *bool { return &o.Remote.Enable }),
	Doc:   "Connect to the object store, so that topics can set remote.storage.enable. Set it on every node.",
}, {
	Name: "remote.log.storage.url", Static: true, field: text(func(o *Options) *string { return &o.Remote.S3.URL }),
	Doc: "The object store: s3://BUCKET/PREFIX, or a directory that all nodes share. By default, a single node uses " +
		"the directory remote in its data directory.",
}, {
	Name: "remote.log.storage.s3.endpoint", Static: true,
	field: text(func(o *Options) *string { return &o.Remote.S3.Endpoint }),
	Doc: "The URL of an S3-compatible service. The default comes from AWS_ENDPOINT_URL or ~/.aws/config, or else " +
		"is Amazon S3.",
}, {
	Name: "remote.log.storage.s3.region", Static: true,
	field: text(func(o *Options) *string { return &o.Remote.S3.Region }),
	Doc: "The bucket's region. The default comes from the endpoint, AWS_REGION or ~/.aws/config, or else is " +
		"detected.",
}, {
	Name: "remote.log.storage.s3.addressing", Static: true, Choices: s3.Addressings,
	field: text(func(o *Options) *string { return &o.Remote.S3.Addressing }),
	Doc: "Whether the bucket's name is part of the path or of the host name. auto uses the host name for Amazon, " +
		"Google and Alibaba.",
}, {
	Name: "remote.log.storage.s3.ca.location", Static: true,
	field: text(func(o *Options) *string { return &o.Remote.S3.CAFile }),
	Doc: "A PEM file with certificates to trust for the endpoint, in addition to the system's. The default is " +
		"AWS_CA_BUNDLE.",
}, {
	Name: "remote.log.storage.s3.dualstack", Static: true, Choices: s3.DualStacks,
	field: text(func(o *Options) *string { return &o.Remote.S3.DualStack }),
	Doc: "Whether to use Amazon's host names for IPv4 and IPv6. auto follows the endpoint if one is set, then " +
		"AWS_USE_DUALSTACK_ENDPOINT, and otherwise uses them.",
}, {
	Name: "remote.log.storage.s3.sse", Static: true, Choices: s3.Encryptions,
	field: text(func(o *Options) *string { return &o.Remote.S3.Encryption }),
	Doc:   "The server-side encryption that uploads request. With none, the bucket's default encryption applies.",
}, {
	Name: "remote.log.storage.s3.sse.kms.key.id", Static: true,
	field: text(func(o *Options) *string { return &o.Remote.S3.KMSKey }),
	Doc:   "The id, alias or ARN of the KMS key for uploads. It implies aws:kms unless aws:kms:dsse is set.",
}, {
	Name: "remote.log.storage.s3.storage.class", Static: true,
	field: text(func(o *Options) *string { return &o.Remote.S3.StorageClass }),
	Doc:   "The storage class of new objects, such as INTELLIGENT_TIERING. It must allow immediate reads.",
}, {
	Name: "remote.log.storage.s3.access.key", Static: true,
	field: secret(func(o *Options) *string { return &o.Remote.S3.AccessKey }),
	Doc:   "The access key id. The default is AWS_ACCESS_KEY_ID, or else the credentials file.",
}, {
	Name: "remote.log.storage.s3.secret.key", Static: true,
	field: secret(func(o *Options) *string { return &o.Remote.S3.SecretKey }),
	Doc:   "The secret key that belongs to remote.log.storage.s3.access.key.",
}, {
	Name: "remote.log.storage.s3.credentials.file", Static: true,
	field: text(func(o *Options) *string { return &o.Remote.S3.CredentialsFile }),
	Doc: "A file with keys in the format of ~/.aws/credentials, which is the default. It is read again every " +
		"minute.",
}, {
	Name: "remote.log.storage.s3.role.enable", Static: true,
	field: boolean(func(o *Options) *bool { return &o.Remote.S3.Role }),
	Doc: "Use the IAM role of the pod, container or instance instead of keys. Only with this setting does the node " +
		"contact STS or the instance metadata service.",
}, {
	Name: "remote.log.storage.request.timeout.ms", Static: true, Unit: "ms", Min: 100, Max: hourMs,
	field: millis(func(o *Options) *time.Duration { return &o.Remote.Timeout }),
	Doc: "How long a request to the object store may make no progress. One second is added for each MiB, and up " +
		"to a minute for an upload to leave the network's buffers.",
}, {
	Name: "log.local.retention.ms", Unit: "ms", Min: -2, Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Remote.LocalMs }),
	Doc: "How long uploaded records stay on local disks. -2 means the total retention time. A topic's " +
		"local.retention.ms overrides it.",
}, {
	Name: "log.local.retention.bytes", Unit: "bytes", Min: -2, Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Remote.LocalBytes }),
	Doc: "How much of each partition stays on local disks once it is uploaded. -2 means the total retention size. " +
		"A topic's local.retention.bytes overrides it.",
}, {
	Name: "remote.log.manager.task.interval.ms", Static: true, Unit: "ms", Min: 10, Max: hourMs,
	field: millis(func(o *Options) *time.Duration { return &o.Remote.Interval }),
	Doc:   "The interval between checks for records to upload and to remove from local disks.",
}, {
	Name: "remote.log.upload.max.wait.ms", Static: true, Unit: "ms", Min: 1, Max: 30 * 24 * hourMs,
	field: millis(func(o *Options) *time.Duration { return &o.Remote.UploadWait }),
	Doc:   "How long records wait for an object to fill before a smaller one is uploaded.",
}, {
	Name: "remote.log.upload.concurrency", Static: true, Min: 1, Max: 8,
	field: number(func(o *Options) *int { return &o.Remote.Uploads }),
	Doc:   "The number of objects that a node uploads at a time. Each is held in memory.",
}, {
	Name: "remote.log.object.bytes", Static: true, Unit: "bytes", Min: 16 << 10, Max: 1 << 30,
	field: number(func(o *Options) *int64 { return &o.Remote.ObjectBytes }),
	Doc:   "The size of a full object. The default is lower on nodes with less than 2 GiB of memory.",
}, {
	Name: "remote.log.cache.bytes", Static: true, Unit: "bytes", Min: 8 << 20, Max: math.MaxInt64,
	field: number(func(o *Options) *int64 { return &o.Remote.CacheBytes }),
	Doc: "The memory for cached and read-ahead remote data. The default is lower on nodes with less than 2 GiB of " +
		"memory.",
}, {
	Name: "remote.log.delete.delay.ms", Static: true, Unit: "ms", Min: 100, Max: 30 * 24 * hourMs,
	field: millis(func(o *Options) *time.Duration { return &o.Remote.DeleteDelay }),
	Doc:   "The interval between sweeps of the object store. An object is deleted when two sweeps find it unused.",
}, {
	Name: "remote.log.scrub.interval.ms", Static: true, Unit: "ms", Min: 100, Max: MaxRetentionMs, AllowUnlimited: true,
	field: millis(func(o *Options) *time.Duration { return &o.Remote.ScrubInterval }),
	Doc:   "The time in which every needed object is downloaded and verified once. -1 disables the scrub.",
}, {
	Name: ReadOnlyStore, field: boolean(func(o *Options) *bool { return &o.Remote.ReadOnly }),
	Doc: "Stop uploads, evictions, deletions and backups in the object store, so that it can be copied. Set it on " +
		"all nodes.",
}, {
	Name: ReplaceStore, field: text(func(o *Options) *string { return &o.Remote.Replace }),
	Doc: "Set this to the identity of the cluster's object store, which duolog doctor prints, to bind the cluster " +
		"to the store that most brokers use now. That store gets a new identity. Set it on all nodes.",
}, {
	Name: "remote.log.sole.history", field: text(func(o *Options) *string { return &o.Remote.SoleHistory }),
	Doc: "Set this to a restored cluster's own history id, which duolog restore prints, to declare that the original " +
		"cluster is gone for good. The restored cluster then also deletes the original's unused objects. Set it on " +
		"all nodes.",
}, {
	Name: "remote.backup.interval.ms", Unit: "ms", Min: 0, Max: math.MaxInt64,
	field: millis(func(o *Options) *time.Duration { return &o.Remote.BackupInterval }),
	Doc:   "The interval between backups of the cluster to the object store. 0 disables them. Set it on all nodes.",
}, {
	Name: "remote.backup.retention.ms", Unit: "ms", Min: 1000, Max: 100 * 365 * 24 * hourMs,
	field: millis(func(o *Options) *time.Duration { return &o.Remote.BackupRetention }),
	Doc: "How long scheduled backups are kept, and how long any backup at least keeps the tiered data that it " +
		"refers to. The newest scheduled backup is always kept, and so is its tiered data while the schedule is on.",
}}}
