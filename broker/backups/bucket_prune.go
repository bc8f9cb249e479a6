package backups

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
)

// abandonedAfter is the age at which unused parts without a key are deleted. Version 0.2.0 writes those, without a
// lease.
const abandonedAfter = 24 * time.Hour

// Owner selects the backups of one writer.
type Owner struct {
	Series string
	Origin Origin
	// Unmarked also selects the backups whose origin is unknown: those of version 0.2.0, in which the schedule and the
	// command delete each other's backups, and those with a corrupt manifest.
	Unmarked bool
}

func (o *Owner) owns(origin Origin) bool { return origin == o.Origin || origin == "" && o.Unmarked }

// Newest returns the owner's newest backup with a readable manifest, or the zero value.
func (b *Bucket) Newest(ctx context.Context, o Owner) (Backup, error) {
	all, err := b.ListSeries(ctx, o.Series)
	if err != nil {
		return Backup{}, err
	}
	for _, backup := range slices.Backward(all) {
		contents, err := b.Open(ctx, backup)
		if IsOutage(err) {
			return Backup{}, err
		}
		if err == nil && o.owns(contents.Origin) {
			return backup, nil
		}
	}
	return Backup{}, nil
}

// Expire deletes the owner's backups that were taken before a time, except the newest, and returns their number. Sweep
// then deletes their parts.
func (b *Bucket) Expire(ctx context.Context, o Owner, before time.Time) (deleted int, err error) {
	all, err := b.ListSeries(ctx, o.Series)
	if err != nil || len(all) < 2 || !all[0].Time.Before(before) {
		return 0, err
	}
	newest, err := b.Newest(ctx, o)
	if err != nil {
		return 0, err
	}
	for _, backup := range all {
		if !backup.Time.Before(before) || !backup.Time.Before(newest.Time) {
			break
		}
		contents, err := b.Open(ctx, backup)
		if IsOutage(err) {
			return deleted, err
		}
		if err == nil && o.owns(contents.Origin) || errors.Is(err, ErrCorrupt) && o.Unmarked {
			if err := b.delete(ctx, backup, contents); err != nil {
				return deleted, err
			}
			deleted++
		}
	}
	return deleted, nil
}

// Delete deletes a backup, even if its manifest cannot be read. Sweep then deletes its parts.
func (b *Bucket) Delete(ctx context.Context, backup Backup) error {
	contents, err := b.Open(ctx, backup)
	if IsOutage(err) {
		return err
	}
	return b.delete(ctx, backup, contents)
}

func (b *Bucket) delete(ctx context.Context, backup Backup, contents *Contents) error {
	if b.released == nil {
		b.released = map[string]bool{}
	}
	if contents != nil {
		addParts(b.released, contents.Manifest)
	}
	return b.Store.Delete(ctx, []string{manifestName(backup.ID)})
}

func addParts(set map[string]bool, m *Manifest) {
	for _, f := range m.files {
		for _, p := range f.Parts {
			set[p.Object] = true
		}
	}
}

// Sweep deletes the parts of a series that no backup uses, and reports whether it had to leave any. It keeps those of
// failed runs after a time, which the next run resumes.
func (b *Bucket) Sweep(ctx context.Context, series string, after time.Time) (pending bool, err error) {
	s, err := b.survey(ctx, series, "", nil)
	if err != nil {
		return true, err
	}
	names := b.deletable(s, func(p *listedPart) bool { return p.run.After(after) })
	if err := objectstore.DeleteAll(ctx, b.Store, names); err != nil {
		return true, err
	}
	if !s.busy {
		b.released = nil
	}
	return len(names) < len(s.unused), nil
}

// survey is the state of a series.
type survey struct {
	parts  []listedPart // oldest run first
	unused []listedPart // the parts and leases that no readable manifest lists
	// busy is set if another run is active. It may be reusing any part.
	busy bool
	// unreadable is the time of the newest manifest that cannot be read. It may list any part up to that time.
	unreadable time.Time
}

// survey lists a series, except the objects below own, and passes its readable manifests to visit, which may be nil.
//
// The leases are listed before the manifests, and a run deletes its lease after it has written its manifest. A run that
// began before the survey is therefore seen in one or the other.
func (b *Bucket) survey(ctx context.Context, series, own string, visit func(*Manifest)) (*survey, error) {
	s := &survey{}
	if err := objectstore.Walk(ctx, b.Store, partPrefix+series+"/", func(o objectstore.Object) error {
		if p, ok := parsePart(o); ok && (own == "" || !strings.HasPrefix(o.Name, own)) {
			s.parts = append(s.parts, p)
			s.busy = s.busy || p.leasedUntil.After(time.Now())
		}
		return nil
	}); err != nil {
		return nil, err
	}
	all, err := b.ListSeries(ctx, series)
	if err != nil {
		return nil, err
	}
	used := map[string]bool{}
	for _, backup := range all {
		contents, err := b.Open(ctx, backup)
		switch {
		case err == nil:
			addParts(used, contents.Manifest)
			if visit != nil {
				visit(contents.Manifest)
			}
		case IsOutage(err):
			return nil, err
		case !errors.Is(err, objectstore.ErrNotFound): // otherwise it was just deleted
			s.unreadable = backup.Time
		}
	}
	for _, p := range s.parts {
		if !used[p.Object] {
			s.unused = append(s.unused, p)
		}
	}
	return s, nil
}

// deletable returns the unused objects that are safe to delete, except the parts that are worth resuming.
func (b *Bucket) deletable(s *survey, resumable func(*listedPart) bool) (names []string) {
	if s.busy {
		return nil
	}
	for _, p := range s.unused {
		var keep bool
		switch {
		case !p.leasedUntil.IsZero():
		case !p.run.After(s.unreadable):
			keep = true
		case b.released[p.Object]:
		case p.key == "":
			keep = time.Since(p.run) < abandonedAfter
		default:
			keep = resumable(&p)
		}
		if !keep {
			names = append(names, p.Object)
		}
	}
	return names
}
