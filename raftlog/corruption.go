package raftlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/raftlib"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Every reader that fails on a stored file reports it as a suspect. One goroutine per log verifies suspects, records
// those that are corrupt, and drives their repair. Because it verifies first, readers may report liberally: a file
// that was removed under a reader, or a transient read error, has no consequences.

// suspects are the files awaiting verification, by name within a generation.
type suspects struct {
	mu    sync.Mutex
	names map[string]bool // guarded by mu
	wake  notify.Signal
}

func (s *suspects) add(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names == nil {
		s.names = map[string]bool{}
	}
	s.names[name] = true
	s.wake.Notify()
}

func (s *suspects) take() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := slices.Sorted(maps.Keys(s.names))
	clear(s.names)
	return names
}

// nameInGeneration reduces a path to its last two elements, such as "log/NAME".
func nameInGeneration(file string) string {
	return path.Join(path.Base(path.Dir(file)), path.Base(file))
}

// ReportCorruption reports that one of the log's files appears to be corrupt. It does not block. The log verifies the
// file in the background. If it is corrupt, the log records and logs the file and position, transfers leadership, and
// repairs the file from another replica. A report of a cancelled read, or about an intact or deleted file, has no
// effect.
//
// Only the last two elements of file are used, so it may be a path on disk or a CopiedFile.Name. The result is cause,
// with the offline repair command added if this is the only replica. The log's own read methods and the files of Files
// report corruption themselves; callers need this method only for checksums that they verify.
func (l *Log) ReportCorruption(file string, cause error) error {
	if errors.Is(cause, context.Canceled) || errors.Is(cause, context.DeadlineExceeded) {
		return cause
	}
	if name := nameInGeneration(file); !l.opt.Integrity.Known(l.cfg.Dir, name) {
		l.suspects.add(name)
	}
	if v := l.view.Load(); v != nil && raftlib.SoleVoter(v.conf, l.cfg.Replica) {
		return l.opt.Integrity.Advise(cause)
	}
	return cause
}

// reportSegment returns the error of a segment read, and reports it if it indicates corruption.
func (l *Log) reportSegment(err error) error {
	if err == nil {
		return nil
	}
	if c, ok := errors.AsType[*segment.CorruptError](err); ok {
		return l.ReportCorruption(c.File, err)
	}
	return err
}

// reportPack is reportSegment for a read from the pack of a segment.
func (l *Log) reportPack(from *packs.Set, sequence uint64, err error) error {
	if !errors.Is(err, packs.ErrCorrupt) && !errors.Is(err, sealed.ErrCorrupt) {
		return err
	}
	return l.ReportCorruption(from.File(sequence), fmt.Errorf("%w: %w", ErrCorrupt, err))
}

// UID is the identity of the log.
func (l *Log) UID() UID { return l.cfg.UID }

// Corrupt reports whether this replica has a corrupt file that is not repaired yet.
func (l *Log) Corrupt() bool { return len(l.opt.Integrity.Of(l.cfg.Dir)) > 0 }

// Bounds of the backoff between repair attempts.
const (
	firstRepairRetry = 500 * time.Millisecond
	lastRepairRetry  = 30 * time.Second
)

// watchCorruption is the goroutine that handles corruption. It runs no timer while no file is corrupt.
func (l *Log) watchCorruption() {
	for delay := firstRepairRetry; l.ctx.Err() == nil; {
		changed := l.LeaderChanged()
		l.reconfirm()
		for _, name := range l.suspects.take() {
			_ = l.confirm(name) // confirm records the result
		}
		var retry <-chan time.Time
		if l.Corrupt() {
			l.repair()
			l.reconfirm()
		}
		if l.Corrupt() {
			retry, delay = time.After(delay), min(2*delay, lastRepairRetry)
		} else {
			changed, delay = nil, firstRepairRetry
		}
		select {
		case <-l.ctx.Done():
		case <-l.suspects.wake:
		case <-changed:
		case <-retry:
		}
	}
}

// reconfirm resolves the corrupt files that retention, compaction, a checkpoint or a snapshot has removed.
func (l *Log) reconfirm() {
	for _, c := range l.opt.Integrity.Of(l.cfg.Dir) {
		name := nameInGeneration(c.File)
		if c.File != l.storedPath(name) || !slices.Contains(l.storedFiles(), name) {
			l.resolved(c.File)
		} else if c.Unreplicated != l.loneVoter() {
			_ = l.confirm(name) // updates the advice in its error
		}
	}
}

// confirm verifies a file and updates its record. It reads both the page cache and the device, because either can be
// corrupt alone.
func (l *Log) confirm(name string) error {
	file := l.storedPath(name)
	err := l.verifyFile(l.cfg.FS, name)
	if _, cached := l.cfg.FS.(vfs.UncachedFS); cached && err == nil {
		err = l.verifyFile(vfs.Uncached(l.cfg.FS), name)
	}
	switch {
	case l.ctx.Err() != nil:
		return ErrClosed
	case err == nil:
		l.resolved(file)
	case integrity.IsCorrupt(err):
		l.recordCorruption(file, err, l.loneVoter())
	default:
		l.logger.Warn("failed to verify file", "file", file, "err", err)
	}
	return err
}

func (l *Log) recordCorruption(file string, err error, unreplicated bool) {
	if unreplicated {
		err = l.opt.Integrity.Advise(err)
	}
	c := integrity.Corruption{Dir: l.cfg.Dir, File: file, Err: err, Unreplicated: unreplicated, Log: l.cfg.UID}
	if l.opt.Integrity.Record(c) {
		l.logger.Error("corrupt file detected", "file", file, "err", err)
	}
}

func (l *Log) resolved(file string) {
	if l.opt.Integrity.Resolve(file) {
		l.logger.Info("corrupt file repaired or replaced", "file", file)
	}
}

func (l *Log) storedPath(name string) string {
	return l.generationDir(l.files.Load().generation) + "/" + name
}

// storedFiles lists the files of the current generation that cannot be derived from others.
func (l *Log) storedFiles() (names []string) {
	f := l.files.Load()
	for _, s := range f.seg.Segments() {
		names = append(names, layout.LogPrefix+s.Name)
	}
	for _, p := range f.packs.Packs() {
		if p.Merged == 0 {
			names = append(names, layout.PackPrefix+packs.Name(p.Sequence))
		}
	}
	for _, name := range f.merged.Names() {
		names = append(names, path.Join(layout.MergedDir, name))
	}
	for _, name := range f.machine.Names() {
		names = append(names, path.Join(layout.FilesDir, name))
	}
	for _, name := range f.ckpt.Files() {
		names = append(names, layout.CheckpointPrefix+name)
	}
	return names
}

// FileChecker is a Machine that can locate corruption within the files that it keeps in Log.Files.
type FileChecker interface {
	CheckFile(fs vfs.FS, file string, uid UID) error
}

// verifyFile reads one of storedFiles completely through fs. A missing or unreadable file is corrupt, unless the log
// has since deleted it.
func (l *Log) verifyFile(fs vfs.FS, name string) (err error) {
	f, uid := l.files.Load(), [16]byte(l.cfg.UID)
	file := path.Join(l.generationDir(f.generation), name)
	switch sub, base := path.Split(name); sub {
	case layout.LogPrefix:
		err = f.seg.VerifyFile(fs, base)
	case layout.PackPrefix:
		_, err = packs.Check(fs, file, uid, nil)
	case layout.CheckpointPrefix:
		if err = f.ckpt.VerifyFile(fs, base); err != nil {
			err = fmt.Errorf("%s: %w", file, err)
		}
	case layout.MergedDir + "/", layout.FilesDir + "/":
		if err = sealed.Check(fs, file, uid); integrity.IsCorrupt(err) {
			if located := l.locate(fs, sub, file); integrity.IsCorrupt(located) {
				err = located
			}
		}
	}
	switch {
	case err == nil, f != l.files.Load(), !slices.Contains(l.storedFiles(), name):
		return nil
	case errors.Is(err, vfs.ErrNotExist), errors.Is(err, syscall.EIO):
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}

// locate finds the position of the corruption in a sealed file, whose own checksum covers only the whole file.
func (l *Log) locate(fs vfs.FS, sub, file string) error {
	if sub == layout.MergedDir+"/" {
		return packs.CheckMerged(fs, file, l.cfg.UID)
	}
	if m, ok := l.cfg.Machine.(FileChecker); ok {
		return m.CheckFile(fs, file, l.cfg.UID)
	}
	return nil
}
