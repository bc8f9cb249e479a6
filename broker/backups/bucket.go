package backups

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
)

const (
	manifestPrefix = "backups/manifests/"
	partPrefix     = "backups/parts/"
	partBytes      = 16 << 20
)

// Bucket is a Target in an object store. A file is a list of parts, which later backups of the same series reuse. The
// manifest is written last, so a backup is either complete or invisible. A Bucket is not safe for concurrent use.
type Bucket struct {
	Store objectstore.Store

	released map[string]bool // the parts of the backups that were deleted
}

// Series returns the name of the series of backups that a manifest belongs to: the cluster's history, or else a hash
// of its id. Backups share parts only within a series.
func (m *Manifest) Series() string {
	if m.History != "" {
		return m.History
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(m.Cluster)))
}

func manifestName(id string) string { return manifestPrefix + id + ".json" }

// List implements Target.
func (b *Bucket) List(ctx context.Context) (all []Backup, err error) {
	err = objectstore.Walk(ctx, b.Store, manifestPrefix, func(o objectstore.Object) error {
		id := strings.TrimSuffix(path.Base(o.Name), ".json")
		when, series, _ := strings.Cut(id, "-")
		if at, err := time.Parse(TimeLayout, when); err == nil && o.Name == manifestName(id) {
			all = append(all, Backup{ID: id, Series: series, Time: at, manifestBytes: o.Bytes})
		}
		return nil
	})
	return all, err
}

// ListSeries is List for one series.
func (b *Bucket) ListSeries(ctx context.Context, series string) ([]Backup, error) {
	all, err := b.List(ctx)
	return slices.DeleteFunc(all, func(backup Backup) bool { return backup.Series != series }), err
}

// Open implements Target.
func (b *Bucket) Open(ctx context.Context, backup Backup) (*Contents, error) {
	name := manifestName(backup.ID)
	if backup.manifestBytes == 0 || backup.manifestBytes > maxManifestBytes {
		return nil, fmt.Errorf("%s is %w: it has %d bytes", name, ErrCorrupt, backup.manifestBytes)
	}
	data, err := b.Store.Get(ctx, name, 0, int(backup.manifestBytes))
	if err != nil {
		return nil, err
	}
	m, err := parseManifest(name, data)
	if err != nil {
		return nil, err
	}
	return &Contents{Manifest: m, files: b.files}, nil
}
