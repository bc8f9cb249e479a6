package segment

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/vfs"
)

// Open recovers the log in o.Dir. It makes its changes only after reading everything, and durably: it erases a torn
// tail, removes leftovers of interrupted work, and writes a boot frame.
//
// Corruption is returned as a *CorruptError, in which case nothing was changed.
func Open(o Options, floor Floor) (*Log, Recovered, error) {
	if err := o.Validate(); err != nil {
		return nil, Recovered{}, err
	}
	floor.Commit = max(floor.Commit, floor.Index)
	l := newLog(o.withDefaults())
	rec, err := l.open(floor)
	if err != nil {
		l.Abandon()
		return nil, Recovered{}, err
	}
	l.start()
	return l, rec, nil
}

func (l *Log) open(floor Floor) (Recovered, error) {
	f, err := l.load(floor)
	if err != nil {
		return Recovered{}, err
	}
	if err := l.checkFloor(floor); err != nil {
		return Recovered{}, err
	}
	l.floors = [2]uint64{floor.Index, floor.Index}
	if floor.Older != 0 {
		l.floors[0] = floor.Older
	}
	rec := l.recovered(f, floor)
	if l.o.Accept != nil {
		if err := l.o.Accept(rec); err != nil {
			return rec, err
		}
	}
	return rec, l.resume(f)
}

// load reads the directory into the state.
func (l *Log) load(floor Floor) (*recovery, error) {
	dir, err := list(l.o.FS, l.o.Dir)
	if err != nil {
		return nil, err
	}
	f, err := recoverDir(&l.o, dir, floor)
	if err != nil {
		return nil, err
	}
	f.dir = dir
	s := f.tail.seg
	if f.tail.file, err = l.o.FS.OpenReadWrite(l.path(s) + logSuffix); err != nil {
		return nil, err
	}
	l.files.adopt(s, f.tail.file)
	l.worker.zeroFill.start(s, s.end)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = f.state
	for s, t := range f.tables {
		l.tables.put(s, t)
		if !slices.Contains(dir.tables, s.name+tableSuffix) {
			l.sidecars = append(l.sidecars, sidecarJob{s, t})
		}
	}
	return f, nil
}

// checkFloor checks that the log is consistent with the checkpoint.
func (l *Log) checkFloor(floor Floor) error {
	if floor.Index == 0 {
		return nil
	}
	corrupt := func(format string, args ...any) error {
		return &CorruptError{File: l.o.Dir, Index: floor.Index, Reason: fmt.Sprintf(format, args...)}
	}
	if floor.Index < l.base.index {
		return corrupt("entries %d to %d, between the checkpoint and the log, are missing", floor.Index+1, l.base.index)
	}
	if floor.Commit > l.last {
		return corrupt("the log ends with entry %d, but entries up to %d are committed", l.last, floor.Commit)
	}
	term, err := l.Term(floor.Index)
	if err == nil && floor.Term != term {
		err = corrupt("entry %d has term %d, but the checkpoint has term %d", floor.Index, term, floor.Term)
	}
	return err
}

// recovered builds the result of Open. The commit index is at least what compaction and the checkpoint prove, and never
// beyond the log, whose last entries may have been lost with an unacknowledged tail.
func (l *Log) recovered(f *recovery, floor Floor) Recovered {
	l.commit = min(max(l.commit, floor.Commit, l.base.index), l.last)
	l.hard.Commit = l.commit
	return Recovered{
		Hard: l.hard, First: l.base.index + 1, Last: l.last,
		TornBytes: f.end.erase - f.end.off, TornFile: l.path(l.tail.seg) + logSuffix, TornOffset: f.end.off,
		PreviousBoot: f.bootID, CleanStop: f.clean, TopType: f.topType,
	}
}

// resume prepares a recovered log for appends. It syncs the recovered data, erases a torn tail so that it cannot
// confuse later recoveries, and writes a boot frame, which also cancels a clean marker.
func (l *Log) resume(f *recovery) error {
	if f.orphan != "" {
		l.o.Logger.Warn("removing uninitialized segment", "file", path.Join(l.o.Dir, f.orphan+logSuffix))
		if err := l.o.FS.Remove(path.Join(l.o.Dir, f.orphan+logSuffix)); err != nil {
			return err
		}
	}
	// A killed process may have created these directory entries without syncing them.
	if err := errors.Join(l.o.FS.SyncDir(path.Dir(l.o.Dir)), l.o.FS.SyncDir(l.o.Dir)); err != nil {
		return err
	}
	spares, err := tidy(&l.o, f.dir)
	if err != nil {
		return err
	}
	l.spares.set(spares)
	s, file := l.tail.seg, l.tail.file
	torn := f.end.erase - f.end.off
	if torn > 0 {
		l.o.Logger.Warn("truncating torn tail", "file", l.path(s)+logSuffix, "offset", f.end.off, "bytes", torn, "last",
			l.last)
	}
	if err := rewrite(file, f.end.synced, f.end.off); err != nil {
		return err
	}
	for off := f.end.off; off < f.end.erase; off += zeroChunkBytes {
		if _, err := file.WriteAt(zeroChunk[:min(zeroChunkBytes, f.end.erase-off)], off); err != nil {
			return err
		}
	}
	// Starting a node needs a few blocks. On a full disk, the preallocation may be their only source.
	if l.o.Space.Refresh().Level >= diskspace.Full {
		if err := l.shrinkTail(min(l.o.targetBytes(), (s.size-s.end)/2)); err != nil {
			return err
		}
	}
	return l.writeBoot(torn)
}

// rewrite rewrites bytes [from, to) of a file in place. A sync that failed before the process exited leaves pages that
// are neither on disk nor dirty: reads still see them, and another sync would report success.
func rewrite(file vfs.File, from, to int64) error {
	buf := make([]byte, min(to-from, readBytes))
	for ; from < to; from += int64(len(buf)) {
		buf = buf[:min(int64(len(buf)), to-from)]
		if _, err := file.ReadAt(buf, from); ignoreEOF(err) != nil {
			return err
		}
		if _, err := file.WriteAt(buf, from); err != nil {
			return err
		}
	}
	return nil
}

// writeBoot writes a boot frame and syncs.
func (l *Log) writeBoot(torn int64) error {
	if err := l.writeInternal(typeBoot, boot{opened: l.nowMs(), cut: torn, id: l.o.BootID}.encode()); err != nil {
		return err
	}
	return l.Sync()
}

// writeClean syncs, and then writes a clean marker if there is space for it.
func (l *Log) writeClean() error {
	if err := l.Sync(); err != nil {
		return err
	}
	if err := l.writeInternal(typeClean, le.AppendUint64(nil, uint64(l.nowMs()))); errors.Is(err, errNotAllocated) {
		return nil
	} else if err != nil {
		return err
	}
	return l.Sync()
}
