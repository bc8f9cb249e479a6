package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

const (
	// schedulePoll is how often the schedule is checked, because its interval can change.
	schedulePoll = time.Second
	// backupRetry is the longest delay after a failed backup.
	backupRetry = time.Minute
	// offerTimeout bounds the creation of the copies.
	offerTimeout = 2 * time.Minute
)

// backupStatus is the state of the scheduled backups.
type backupStatus struct {
	last time.Time // of the newest backup; zero if there is none
	err  error     // of the last attempt
}

// schedule backs up the cluster to the store at the configured interval, until ctx is done. The time of the last backup
// comes from the store, so restarts and leader changes do not affect the schedule.
func (r *remote) schedule(ctx context.Context, clock *rocketcore.Store) {
	defer r.lastBackup.Store(nil)
	var last, retryAt time.Time
	for listed := false; r.awaitHistory(ctx) && sleep(ctx, schedulePoll); {
		o, now := r.b.now().Remote, time.UnixMilli(clock.Now())
		if o.BackupInterval <= 0 {
			r.lastBackup.Store(nil)
			continue
		}
		if time.Now().Before(retryAt) || listed && now.Sub(last) < o.BackupInterval {
			continue
		}
		all, err := backups.List(ctx, r.store, r.history())
		if listed = err == nil; len(all) > 0 {
			last = all[len(all)-1].Time
		}
		if err == nil && now.Sub(last) >= o.BackupInterval {
			if err = r.backUp(ctx, now); err == nil {
				last = now
				err = backups.Prune(ctx, r.store, r.history(), now, o.BackupRetention, true)
			}
		}
		if r.lastBackup.Store(&backupStatus{last, err}); err != nil && ctx.Err() == nil {
			r.b.log.Warn("scheduled backup failed, will retry", "err", err)
			retryAt = time.Now().Add(min(o.BackupInterval, backupRetry))
		}
	}
}

// backUp uploads one backup, directly from the replicas.
func (r *remote) backUp(ctx context.Context, now time.Time) error {
	limited, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	offer, err := r.offerHeld(limited)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(r.b.ctx, clusterCallTimeout) // also after the leadership has ended
		defer cancel()
		r.b.endCopies(ctx, offer.Logs)
	}()
	if offer.Warning != "" {
		return errors.New(offer.Warning)
	}
	m := offer.Manifest(now.UTC())
	done, err := backups.Upload(ctx, r.store, &m, &offerSource{b: r.b, offer: offer, touched: time.Now()})
	if err == nil {
		r.b.log.Info("backup complete", "backup", done.ID, "bytes", m.Bytes(), "uploaded", done.Bytes)
	}
	return err
}

// Manifest returns the manifest of a backup of the copies, without checksums.
func (b *Backup) Manifest(at time.Time) backups.Manifest {
	m := backups.Manifest{Format: backups.Format, Cluster: b.Cluster, History: b.History, Version: b.Version, Time: at}
	for _, l := range b.Logs {
		log := backups.Log{Log: l.Log, Name: l.Name, Source: l.Source, Index: l.Index}
		for _, f := range l.Files {
			log.Files = append(log.Files, backups.File{Name: f.Name, Bytes: f.Bytes})
		}
		m.Logs = append(m.Logs, log)
	}
	return m
}

// offerSource is a backups.Source that reads the copies of an offer.
type offerSource struct {
	b       *Broker
	offer   *Backup
	touched time.Time // when all copies were last read
}

func (s *offerSource) find(l *backups.Log, f *backups.File) (*BackupLog, *raftlog.CopiedFile) {
	log := &s.offer.Logs[slices.IndexFunc(s.offer.Logs, func(o BackupLog) bool { return o.Log == l.Log })]
	return log, &log.Files[slices.IndexFunc(log.Files, func(o raftlog.CopiedFile) bool { return o.Name == f.Name })]
}

func (s *offerSource) ReadAt(ctx context.Context, l *backups.Log, f *backups.File, buf []byte, offset int64) error {
	if time.Since(s.touched) > time.Minute { // an idle copy expires
		for _, l := range s.offer.Logs {
			_, _ = s.read(ctx, &l, l.Files[len(l.Files)-1].Name, 0, 1) // a failure shows when the log is copied
		}
		s.touched = time.Now()
	}
	log, file := s.find(l, f)
	if file.Text != nil {
		copy(buf, file.Text[offset:])
		return nil
	}
	for len(buf) > 0 {
		part, err := s.read(ctx, log, f.Name, offset, min(len(buf), maxFilePart))
		if err == nil && len(part) == 0 {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}
		n := copy(buf, part)
		buf, offset = buf[n:], offset+int64(n)
	}
	return nil
}

func (s *offerSource) read(ctx context.Context, l *BackupLog, file string, offset int64, bytes int) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	return s.b.ReadBackup(ctx, l.Log, l.ID, file, offset, bytes)
}

// Check verifies a file as duolog backup does, and asks its replica to repair it if it is corrupt.
func (s *offerSource) Check(ctx context.Context, l *backups.Log, f *backups.File) error {
	log, file := s.find(l, f)
	if file.Text != nil {
		return nil // generated for this copy
	}
	view := &fileView{size: f.Bytes, read: func(buf []byte, at int64) error { return s.ReadAt(ctx, l, f, buf, at) }}
	checker, err := raftlog.NewCopyChecker(viewFS{vfs.NewMemory(), view}, path.Join("backup", l.Log), &log.Copy)
	if err != nil {
		return err
	}
	checker.MachineFile = rocketcore.VerifyCompactedFile
	if err = checker.File(f.Name); err != nil && view.failed == nil {
		_, _ = s.read(ctx, log, f.Name, 0, 0)
		return fmt.Errorf("the replica is corrupt: %w", err)
	}
	return view.failed
}

// viewFS presents one file of a copy, under any name, to the code that verifies files.
type viewFS struct {
	vfs.FS
	file *fileView
}

func (v viewFS) Open(string) (vfs.File, error) { return v.file, nil }
func (v viewFS) Size(string) (int64, error)    { return v.file.size, nil }

// fileView is a read-only vfs.File. It reads in large pieces, because the file may be on another node.
type fileView struct {
	vfs.File // nil: the other methods are not called
	size     int64
	read     func(buf []byte, at int64) error
	failed   error
	piece    []byte
	at       int64 // of piece
}

func (f *fileView) ReadAt(buf []byte, at int64) (n int, err error) {
	for ; n < len(buf) && at < f.size && f.failed == nil; at = f.at + int64(len(f.piece)) {
		if at < f.at || at >= f.at+int64(len(f.piece)) {
			size := int(min(f.size-at, maxFilePart/4))
			f.piece, f.at = slices.Grow(f.piece[:0], size)[:size], at
			f.failed = f.read(f.piece, at)
		}
		n += copy(buf[n:], f.piece[at-f.at:])
	}
	if f.failed != nil {
		return 0, f.failed
	}
	if n < len(buf) {
		return n, io.EOF
	}
	return n, nil
}

func (f *fileView) Size() (int64, error) { return f.size, nil }
func (f *fileView) Close() error         { return nil }
func (f *fileView) DataRanges(from, to int64) ([]vfs.Range, error) {
	return []vfs.Range{{From: from, To: min(to, f.size)}}, nil
}
