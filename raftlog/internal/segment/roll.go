package segment

import "errors"

// roll closes the tail and starts a segment that begins with entry first and has space for need bytes of frames. The
// tail is synced before the new segment is created, so only the last segment can have a torn end.
//
// On a full disk it waits for space while holding only writeMu, so that segments can be dropped in the meantime.
func (l *Log) roll(first uint64, firstTime int64, need int64) error {
	for {
		err := l.tryRoll(first, firstTime, need)
		if !errors.Is(err, errNotAllocated) {
			return err
		}
		if !l.o.awaitSpace(err) {
			return l.fail(err)
		}
	}
}

// tryRoll is one attempt of roll. The log fails on every error except errNotAllocated.
func (l *Log) tryRoll(first uint64, firstTime int64, need int64) error {
	if err := l.usable(); err != nil {
		return err
	}
	termBefore, err := l.Term(first - 1)
	if err != nil {
		return l.fail(err)
	}
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	if err := l.syncTail(); err != nil {
		return err
	}
	l.mu.RLock()
	old := l.tail
	h := header{
		uid: l.o.UID, sequence: old.seg.head.sequence + 1, first: first, termBefore: termBefore, hard: l.hard,
		created: l.nowMs(), firstTime: firstTime, bootID: l.o.BootID,
		prevSequence: old.seg.head.sequence, prevEnd: old.seg.end, prevLast: old.seg.last, prevLink: old.seg.link,
		prevTime: l.lastTime,
	}
	l.mu.RUnlock()
	s, file, err := makeSegment(&l.o, &h, need, &l.spares)
	if errors.Is(err, errNotAllocated) {
		return err
	}
	if err != nil {
		return l.fail(err)
	}
	l.files.adopt(s, file)
	l.worker.zeroFill.start(s, s.end)
	l.startTail(s, newTail(s, file))
	l.files.release(old.seg)
	l.keepTable(old.seg, old.table)
	return nil
}

// SetSegmentBytes changes Options.SegmentBytes for new segments. Spare files of another size are deleted.
func (l *Log) SetSegmentBytes(n int64) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	l.jobMu.Lock()
	defer l.jobMu.Unlock()
	changed := l.o
	changed.SegmentBytes = n
	if err := errors.Join(changed.Validate(), l.usable()); err != nil || n == l.o.SegmentBytes {
		return err
	}
	l.o.SegmentBytes = n // its readers hold writeMu or jobMu
	l.mu.Lock()
	l.worker.prepared = 0
	l.mu.Unlock()
	return l.removeSpares()
}

// startTail makes s, whose header is durable, the active segment.
func (l *Log) startTail(s *segment, t tail) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tail.seg.runs = l.tail.table.runs
	l.segs = append(l.segs, s)
	l.tail = t
	l.relist()
}

// keepTable caches the table of a segment that was just closed and queues its sidecar.
func (l *Log) keepTable(s *segment, t *table) {
	l.tables.put(s, t)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sidecars = append(l.sidecars, sidecarJob{s, t})
}
