package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	logoffline "github.com/duolog/duolog/raftlog/offline"
)

// directoryWriter writes each attempt to a partial directory, whose files later attempts and runs reuse.
type directoryWriter struct {
	*Directory
	job     *Job
	lock    io.Closer
	earlier []*priorBackup    // newest first, beginning with the current attempt
	dirs    map[string]string // the attempt that has each log
}

// priorBackup is a previous backup, or an attempt at this one.
type priorBackup struct {
	dir      string
	manifest *Manifest
	byName   map[fileKey]*File
}

type fileKey struct{ log, source, name string }

func (p *priorBackup) isPartial() bool { return strings.HasSuffix(p.dir, PartialSuffix) }

func (p *priorBackup) setManifest(m *Manifest) {
	p.manifest = m
	p.byName = map[fileKey]*File{}
	for l, f := range m.files {
		p.byName[fileKey{l.Log, l.Source, f.Name}] = f
	}
}

func (d *Directory) newWriter(j *Job) (writer, error) {
	if err := d.fs.MkdirAll(d.Path); err != nil {
		return nil, err
	}
	lock, err := d.fs.Lock(path.Join(d.Path, "lock"), "a backup (duolog backup)")
	if err != nil {
		return nil, fmt.Errorf("locking backup directory: %w", err)
	}
	w := &directoryWriter{Directory: d, job: j, lock: lock, dirs: map[string]string{}}
	names, err := d.fs.List(d.Path)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	for _, name := range slices.Backward(names) {
		if _, err := time.Parse(TimeLayout, strings.TrimSuffix(name, PartialSuffix)); err != nil {
			continue
		}
		prior := &priorBackup{dir: path.Join(d.Path, name), manifest: &Manifest{}}
		if contents, err := d.open(prior.dir); err == nil {
			prior.setManifest(contents.Manifest)
		} else if !prior.isPartial() {
			j.Warn(fmt.Sprintf("earlier backup cannot be read and is not reused: %v", err))
		}
		w.earlier = append(w.earlier, prior)
	}
	w.trimPartials() // a run that was killed has not done it
	return w, nil
}

// freeName returns the directory for a time, moved back by a few milliseconds if another one has that name.
func (w *directoryWriter) freeName(at time.Time, suffix string) string {
	for ; ; at = at.Add(-time.Millisecond) {
		dir := path.Join(w.Path, at.UTC().Format(TimeLayout)+suffix)
		if !slices.ContainsFunc(w.earlier, func(p *priorBackup) bool { return p.dir == dir }) {
			return dir
		}
	}
}

func (w *directoryWriter) begin(ctx context.Context, m *Manifest) error {
	for _, prior := range w.earlier {
		if cluster := prior.manifest.Cluster; cluster != "" && cluster != m.Cluster && w.confirmCluster(ctx, prior) {
			return fmt.Errorf("%s contains backups of cluster %s, not %s; use a separate directory for each cluster",
				w.Path, cluster, m.Cluster)
		}
	}
	attempt := &priorBackup{dir: w.freeName(time.Now(), PartialSuffix), manifest: &Manifest{}}
	w.earlier = slices.Insert(w.earlier, 0, attempt)
	return w.fs.MkdirAll(attempt.dir)
}

// confirmCluster reports whether a backup's metadata names the same cluster as its manifest, which has no checksum.
func (w *directoryWriter) confirmCluster(ctx context.Context, prior *priorBackup) bool {
	contents, err := w.open(prior.dir)
	if err != nil {
		return false
	}
	metadata := &kraft.Restoration{}
	_, err = contents.readMetadata(ctx, metadata)
	return err == nil && metadata.Cluster() == prior.manifest.Cluster
}

func (w *directoryWriter) record(_ context.Context, m *Manifest) error {
	attempt := w.earlier[0]
	attempt.setManifest(m)
	data, err := json.MarshalIndent(m, "", " ")
	if err != nil {
		return err
	}
	return vfs.WriteFile(w.fs, path.Join(attempt.dir, kraft.BackupFile), data)
}

func (w *directoryWriter) logDir(l *Log) string { return path.Join(w.dirs[l.Log], l.Log) }

func (w *directoryWriter) reset(l *Log) error {
	w.dirs[l.Log] = w.earlier[0].dir
	return errors.Join(w.fs.RemoveAll(w.logDir(l)), w.fs.MkdirAll(w.logDir(l)))
}

func (w *directoryWriter) files(ctx context.Context, l *Log) logFiles {
	return &diskFiles{ctx: ctx, path: w.logDir(l)}
}

// find searches earlier backups for a file, or for the longest prefix of a segment.
func (w *directoryWriter) find(l *Log, f *File) (in *priorBackup, found File) {
	for _, prior := range w.earlier[1:] {
		old := prior.byName[fileKey{l.Log, l.Source, f.Name}]
		if old == nil || old.Bytes <= found.Bytes || old.Bytes > f.Bytes {
			continue
		}
		if old.Bytes < f.Bytes && !logoffline.IsSegment(f.Name) {
			continue
		}
		if size, err := w.fs.Size(path.Join(prior.dir, l.Log, f.Name)); err == nil && size == old.Bytes {
			in, found = prior, *old
		}
	}
	return in, found
}

func (w *directoryWriter) put(ctx context.Context, l *Log, f *File, read readFunc, reuse bool) (reused, error) {
	name := path.Join(w.logDir(l), f.Name)
	if err := w.fs.MkdirAll(path.Dir(name)); err != nil {
		return reused{}, err
	}
	var prior *priorBackup
	var had File
	if reuse {
		prior, had = w.find(l, f)
	}
	if prior == nil {
		return reused{}, w.write(ctx, name, f, "", 0, read)
	}
	old := path.Join(prior.dir, l.Log, f.Name)
	if had.Bytes < f.Bytes {
		return reused{any: true}, w.write(ctx, name, f, old, had.Bytes, read)
	}
	var err error
	if w.fs.Link(old, name) != nil {
		err = w.write(ctx, name, f, old, had.Bytes, read)
	}
	f.CRC = had.CRC
	if prior.isPartial() {
		return reused{any: true}, err
	}
	return reused{any: true, from: old}, err
}

// write creates a file from the first bytes of old and the rest from read. It never writes into an existing name,
// which may be a hard link.
func (w *directoryWriter) write(
	ctx context.Context, name string, f *File, old string, bytes int64, read readFunc,
) error {
	temporary := name + ".tmp"
	file, err := w.fs.Create(temporary)
	if err != nil {
		return err
	}
	at := int64(0)
	f.CRC = 0
	put := func(chunk []byte) error {
		_, err := file.WriteAt(chunk, at)
		f.CRC = crc32c.Update(f.CRC, chunk)
		at += int64(len(chunk))
		return err
	}
	if bytes > 0 {
		err = readChunks(ctx, w.fs, old, 0, bytes, put)
	}
	for err == nil && at < f.Bytes {
		var chunk []byte
		if chunk, err = read(at, f.Bytes); err == nil {
			err = put(chunk)
		}
	}
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		_ = w.fs.Remove(temporary) // it is never reused
		return err
	}
	return w.fs.Rename(temporary, name)
}

func (w *directoryWriter) drop(l *Log, f *File) {
	_ = w.fs.Remove(path.Join(w.logDir(l), f.Name)) // a leftover fails verification again
}

func (w *directoryWriter) sync(l *Log) error {
	return errors.Join(SyncTree(w.fs, w.logDir(l)), w.fs.SyncDir(path.Dir(w.logDir(l))))
}

// publish gathers the logs in the last attempt's directory, and gives that its final name.
func (w *directoryWriter) publish(ctx context.Context, m *Manifest, result *Result) error {
	last := w.earlier[0].dir
	for i := range m.Logs {
		from, to := w.logDir(&m.Logs[i]), path.Join(last, m.Logs[i].Log)
		if from == to {
			continue
		}
		if err := w.fs.MkdirAll(path.Dir(to)); err != nil {
			return err
		}
		if err := errors.Join(w.fs.Rename(from, to), w.fs.SyncDir(path.Dir(to))); err != nil {
			return err
		}
	}
	if err := w.record(ctx, m); err != nil {
		return err
	}
	result.Name = w.freeName(m.Time, "")
	if err := errors.Join(w.fs.Rename(last, result.Name), w.fs.SyncDir(w.Path)); err != nil {
		return err
	}
	for _, prior := range w.earlier {
		if prior.isPartial() {
			if err := w.fs.RemoveAll(prior.dir); err != nil {
				return err
			}
		}
	}
	w.earlier = nil
	return nil
}

func (w *directoryWriter) close(context.Context) {
	w.trimPartials()
	_ = w.lock.Close() // it protects no data
}

// trimPartials keeps one copy of each file that its replica had at the latest attempt, and deletes the rest of the
// partial backups. Their size is therefore bounded by that of the replicas, however many attempts fail.
func (w *directoryWriter) trimPartials() {
	latest := map[string]*priorBackup{} // by source
	keptBytes := map[fileKey]int64{}
	for _, prior := range w.earlier {
		if !prior.isPartial() {
			continue
		}
		keep := map[string]bool{}
		for l, f := range prior.manifest.files {
			if latest[l.Source] == nil {
				latest[l.Source] = prior
			}
			key, name := fileKey{l.Log, l.Source, f.Name}, path.Join(prior.dir, l.Log, f.Name)
			size, err := w.fs.Size(name)
			if err == nil && size > keptBytes[key] && latest[l.Source].byName[key] != nil {
				keep[name] = true
				keptBytes[key] = size
			}
		}
		if len(keep) > 0 {
			keep[path.Join(prior.dir, kraft.BackupFile)] = true
		}
		if _, err := removeOthers(w.fs, prior.dir, keep); err != nil {
			w.job.Warn(fmt.Sprintf("cannot remove the files of a failed attempt: %v", err))
		}
	}
}
