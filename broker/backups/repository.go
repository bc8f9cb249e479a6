package backups

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/objectstore/s3"
)

// Access is how a command reaches object stores, and how it reports problems that do not stop it.
type Access struct {
	S3 s3.Config // of the repository, if that is a bucket
	// OpenStore opens a bucket or a directory as an object store. The caller closes the stores.
	OpenStore func(location string, config s3.Config) (objectstore.Store, error)
	Warn      func(message string)
}

// Repository is the directory or bucket that a user has named as the place of backups.
type Repository struct {
	location string
	access   Access
	store    objectstore.Store // the location, even if it is a plain directory
	target   Target
	bucket   *Bucket // the target, if it is an object store
}

// IsURL reports whether a location is meant as a URL rather than a directory.
func IsURL(location string) bool { return strings.Contains(location, "://") }

// OpenRepository opens a bucket or a directory without reading it.
func OpenRepository(location string, access Access) (*Repository, error) {
	store, err := access.OpenStore(location, access.S3)
	if err != nil {
		return nil, err
	}
	r := &Repository{location: location, access: access, store: store, target: &Directory{Path: path.Clean(location)}}
	if IsURL(location) {
		r.useBucket()
	}
	return r, nil
}

func (r *Repository) useBucket() {
	r.bucket = &Bucket{Store: r.store}
	r.target = r.bucket
}

// IsStore reports whether the backups are in an object store. For a directory, that is known after List.
func (r *Repository) IsStore() bool { return r.bucket != nil }

// List returns the backups, oldest first. A directory that has scheduled backups is an object store from then on.
func (r *Repository) List(ctx context.Context) ([]Backup, error) {
	if r.bucket == nil {
		if all, _ := (&Bucket{Store: r.store}).List(ctx); len(all) > 0 {
			r.useBucket()
		}
	}
	all, err := r.target.List(ctx)
	if err != nil && r.bucket != nil {
		err = fmt.Errorf("%s: %w", r.location, err)
	}
	return all, err
}

// latestBackup selects the newest backup in place of an id.
const latestBackup = "latest"

// Choose finds a backup: the one with an id, or the newest if all belong to one series.
func (r *Repository) Choose(all []Backup, id string) (Backup, error) {
	if id != "" && id != latestBackup {
		i := slices.IndexFunc(all, func(b Backup) bool { return b.ID == id })
		if i < 0 {
			return Backup{}, fmt.Errorf("%s has no backup %q; use --list of duolog restore",
				r.location, id)
		}
		return all[i], nil
	}
	if len(all) == 0 {
		return Backup{}, fmt.Errorf("%s contains no complete backup", r.location)
	}
	newest := all[len(all)-1]
	if slices.ContainsFunc(all, func(b Backup) bool { return b.Series != newest.Series }) {
		return Backup{}, fmt.Errorf("%s has backups of several clusters, or of a cluster and its restored "+
			"copy; see them with --list of duolog restore, and choose one with --backup (the newest is %s)", r.location,
			newest.ID)
	}
	return newest, nil
}

// Description is the summary of a manifest.
type Description struct {
	ID      string    `json:"id"`
	Time    time.Time `json:"time"`
	Cluster string    `json:"cluster"`
	Bytes   int64     `json:"bytes"`
	Origin  Origin    `json:"origin,omitempty"`
	Error   string    `json:"error,omitempty"` // the manifest cannot be read
}

// Describe reads the manifests of backups.
func (r *Repository) Describe(ctx context.Context, all []Backup) ([]Description, error) {
	rows := []Description{}
	for _, b := range all {
		switch c, err := r.target.Open(ctx, b); {
		case err == nil:
			rows = append(rows, Description{
				ID: b.ID, Time: c.Time, Cluster: c.Cluster, Bytes: c.Bytes(), Origin: c.Origin,
			})
		case IsOutage(err):
			return nil, err
		case !errors.Is(err, objectstore.ErrNotFound): // otherwise it was just deleted
			rows = append(rows, Description{ID: b.ID, Time: b.Time, Error: err.Error()})
		}
	}
	return rows, nil
}

// Delete deletes backups from an object store, with the data that only they use, and returns their ids.
func (r *Repository) Delete(ctx context.Context, all []Backup, ids []string) ([]string, error) {
	var chosen []Backup
	for _, id := range ids {
		b, err := r.Choose(all, id)
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, b)
	}
	var deleted []string
	series := map[string]bool{}
	for _, b := range chosen {
		if err := r.bucket.Delete(ctx, b); err != nil {
			return nil, err
		}
		deleted = append(deleted, b.ID)
		series[b.Series] = true
	}
	for name := range series {
		pending, err := r.bucket.Sweep(ctx, name, time.Now())
		if err != nil {
			return nil, err
		}
		if pending {
			r.access.Warn("some data was kept because a running or unreadable backup may use it")
		}
	}
	return deleted, nil
}
