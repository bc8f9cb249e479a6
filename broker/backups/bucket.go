package backups

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/objectstore"
)

const (
	manifestPrefix = "backups/manifests/"
	partPrefix     = "backups/parts/"
	partBytes      = 16 << 20
	// abandonedAfter is the age at which the parts of a backup without a manifest are deleted.
	abandonedAfter = 24 * time.Hour
)

// Series returns the name of the series of backups that a manifest belongs to: the cluster's history, or else a hash
// of its id. Backups share parts only within a series.
func (m *Manifest) Series() string {
	if m.History != "" {
		return m.History
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(m.Cluster)))
}

// Stored is a backup in an object store.
type Stored struct {
	// ID is the time and the series, separated by a hyphen.
	ID     string
	Series string
	Time   time.Time

	manifest objectstore.Object
}

// List returns the backups of a series, or all if series is empty, oldest first.
func List(ctx context.Context, store objectstore.Store, series string) (all []Stored, err error) {
	err = objectstore.Walk(ctx, store, manifestPrefix, func(o objectstore.Object) error {
		id, ok := strings.CutSuffix(path.Base(o.Name), ".json")
		when, of, _ := strings.Cut(id, "-")
		if at, err := time.Parse(TimeLayout, when); ok && err == nil && (series == "" || of == series) {
			all = append(all, Stored{id, of, at, o})
		}
		return nil
	})
	return all, err
}

// Manifest reads the backup's manifest.
func (s *Stored) Manifest(ctx context.Context, store objectstore.Store) (Manifest, error) {
	data, err := objectstore.Read(ctx, store, s.manifest, MaxManifestBytes)
	if err != nil {
		return Manifest{}, err
	}
	return Parse(s.manifest.Name, data)
}

// Source provides the files of a backup that is being uploaded.
type Source interface {
	// Check verifies the content of a file before it is uploaded.
	Check(ctx context.Context, l *Log, f *File) error
	// ReadAt fills buf from a file.
	ReadAt(ctx context.Context, l *Log, f *File, buf []byte, offset int64) error
}

// Uploaded is the result of Upload.
type Uploaded struct {
	ID    string
	Bytes int64 // of new parts
}

// Upload stores a backup, and fills in the parts and checksums of its files. A file's CRC may be 0 if it is not known.
func Upload(ctx context.Context, store objectstore.Store, m *Manifest, source Source) (Uploaded, error) {
	when := m.Time.UTC().Format(TimeLayout)
	u := uploader{
		store: store, source: source, prefix: fmt.Sprintf("%s%s/%s-%s/", partPrefix, m.Series(), when, rand.Text()[:8]),
	}
	earlier, err := reusable(ctx, store, m.Series())
	if err != nil {
		return Uploaded{}, err
	}
	for i := range m.Logs {
		l := &m.Logs[i]
		for j := range l.Files {
			f := &l.Files[j]
			if err := u.file(ctx, l, f, earlier[fileKey{l.Source, f.Name}]); err != nil {
				return Uploaded{}, fmt.Errorf("%s: %w", path.Join(l.Log, f.Name), err)
			}
		}
	}
	data, err := json.Marshal(m)
	if err != nil {
		return Uploaded{}, err
	}
	id := when + "-" + m.Series()
	return Uploaded{id, u.bytes}, store.Put(ctx, manifestPrefix+id+".json", data)
}

type fileKey struct{ source, name string }

// reusable returns the files of the newest backup of a series whose parts all exist.
func reusable(ctx context.Context, store objectstore.Store, series string) (map[fileKey]File, error) {
	all, err := List(ctx, store, series)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	m, err := all[len(all)-1].Manifest(ctx, store)
	if err != nil {
		return nil, ctx.Err() // upload everything
	}
	sizes, files := map[string]int64{}, map[fileKey]File{}
	err = objectstore.Walk(ctx, store, partPrefix+series+"/", func(o objectstore.Object) error {
		sizes[o.Name] = o.Bytes
		return nil
	})
	for _, l := range m.Logs {
		for _, f := range l.Files {
			if !slices.ContainsFunc(f.Parts, func(p Part) bool { return sizes[p.Object] != int64(p.Bytes) }) {
				files[fileKey{l.Source, f.Name}] = f
			}
		}
	}
	return files, err
}

type uploader struct {
	store  objectstore.Store
	source Source
	prefix string
	buffer []byte
	parts  int
	bytes  int64
}

// file uploads the parts of a file that differ from those of its earlier version, which may be empty.
func (u *uploader) file(ctx context.Context, l *Log, f *File, earlier File) error {
	// Within a source, a name and a length identify the content; see raftlog.Copy.
	if earlier.Name != "" && earlier.Bytes == f.Bytes && (f.CRC == 0 || f.CRC == earlier.CRC) {
		*f = earlier
		return nil
	}
	if err := u.source.Check(ctx, l, f); err != nil {
		return err
	}
	sum := uint32(0)
	f.Parts = nil
	for at := int64(0); at < f.Bytes; at += partBytes {
		n := int(min(f.Bytes-at, partBytes))
		u.buffer = slices.Grow(u.buffer[:0], n)[:n]
		if err := u.source.ReadAt(ctx, l, f, u.buffer, at); err != nil {
			return err
		}
		p := Part{Bytes: n, CRC: crc32c.Sum(u.buffer)}
		if i := len(f.Parts); i < len(earlier.Parts) && earlier.Parts[i].Bytes == n && earlier.Parts[i].CRC == p.CRC {
			p = earlier.Parts[i]
		} else {
			p.Object, u.parts, u.bytes = fmt.Sprintf("%s%06d", u.prefix, u.parts), u.parts+1, u.bytes+int64(n)
			if err := u.store.Put(ctx, p.Object, u.buffer); err != nil {
				return err
			}
		}
		f.Parts, sum = append(f.Parts, p), crc32c.Update(sum, u.buffer)
	}
	if f.CRC != 0 && f.CRC != sum {
		return fmt.Errorf("checksum is %08x, expected %08x", sum, f.CRC)
	}
	f.CRC = sum
	return nil
}

// Download passes the verified parts of a file to put, in order.
func Download(ctx context.Context, store objectstore.Store, f *File, put func([]byte) error) error {
	for _, p := range f.Parts {
		if p.Bytes <= 0 || p.Bytes > partBytes || !CleanName(p.Object) {
			return fmt.Errorf("invalid part %q of %d bytes in the manifest", p.Object, p.Bytes)
		}
		data, err := store.Get(ctx, p.Object, 0, p.Bytes)
		if err == nil && crc32c.Sum(data) != p.CRC {
			err = fmt.Errorf("object %s is corrupt: it does not match its checksum", p.Object)
		}
		if err == nil {
			err = put(data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Prune deletes the backups of a series that are older than retention, except the newest if keepNewest is set, and then
// the parts that no backup of the series uses.
func Prune(
	ctx context.Context, store objectstore.Store, series string, now time.Time, retention time.Duration,
	keepNewest bool,
) error {
	all, err := List(ctx, store, series)
	if err != nil {
		return err
	}
	var names []string
	expired := map[string]bool{} // by time
	for len(all) > 0 && now.Sub(all[0].Time) > retention && !(keepNewest && len(all) == 1) {
		names, expired[all[0].Time.Format(TimeLayout)], all = append(names, all[0].manifest.Name), true, all[1:]
	}
	if err := objectstore.DeleteAll(ctx, store, names); err != nil {
		return err
	}
	used := map[string]bool{}
	for i := range all {
		m, err := all[i].Manifest(ctx, store)
		if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
			return err
		}
		for _, l := range m.Logs {
			for _, f := range l.Files {
				for _, p := range f.Parts {
					used[p.Object] = true
				}
			}
		}
	}
	names = nil
	if err := objectstore.Walk(ctx, store, partPrefix+series+"/", func(o objectstore.Object) error {
		// Recent parts without a manifest may belong to a backup that is still running.
		when, _, _ := strings.Cut(path.Base(path.Dir(o.Name)), "-")
		at, err := time.Parse(TimeLayout, when)
		if err == nil && !used[o.Name] && (expired[when] || now.Sub(at) > abandonedAfter) {
			names = append(names, o.Name)
		}
		return nil
	}); err != nil {
		return err
	}
	return objectstore.DeleteAll(ctx, store, names)
}
