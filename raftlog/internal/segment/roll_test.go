package segment

// Roll closes the open segment, unless it has no live entry, and starts a new one.
func (l *Log) Roll() error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	l.mu.RLock()
	empty, last, lastTime := l.tail.seg.empty(), l.last, l.lastTime
	l.mu.RUnlock()
	if empty {
		return nil
	}
	if err := l.roll(last+1, lastTime, 0); err != nil {
		return err
	}
	l.worker.poke(l)
	return nil
}
