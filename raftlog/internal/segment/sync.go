package segment

// Sync makes all earlier appends durable. It may run while another goroutine appends.
func (l *Log) Sync() error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	l.traffic.syncs.Add(1)
	return l.syncTail()
}

// earlySyncBytes is the minimum number of unsynced bytes for which NearRoll returns true.
const earlySyncBytes = 1 << 20

// NearRoll reports whether the tail has more bytes waiting for a sync than it has free space. Appends block while a
// roll syncs the tail, so a caller that syncs periodically should sync now.
func (l *Log) NearRoll() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	t := &l.tail
	waiting := t.seg.end - max(t.synced, t.syncing)
	return waiting >= earlySyncBytes && waiting > t.seg.size-t.seg.end
}

// syncTail syncs the tail. The caller must hold l.syncMu, which keeps the tail from being replaced.
func (l *Log) syncTail() error {
	l.mu.Lock()
	file, end := l.tail.file, l.tail.seg.end
	l.syncTo, l.tail.syncing = l.last, end
	fresh := end - l.tail.synced
	l.mu.Unlock()
	if fresh == 0 {
		return nil
	}
	l.worker.zeroFill.synced(fresh)
	if err := file.SyncData(); err != nil {
		return l.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tail.synced = end
	l.durable = l.syncTo
	return nil
}
