package segment

import "fmt"

// Append writes the hard state, if not nil, and then the entries, with one vectored write per segment. entries[0].Index
// must be at most Last()+1; a lower index supersedes all entries from there on. Append returns after the write; Sync
// makes it durable. The payloads are cached for Entries, with a reference to their Memory, and must not be modified.
//
// ErrInvariant and ErrTooLarge mean that nothing was written and the log remains usable; any other error is permanent.
func (l *Log) Append(hard *HardState, entries []Entry) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if err := l.checkAppend(hard, entries); err != nil {
		return err
	}
	defer l.round.reset()
	for hard != nil || len(entries) > 0 {
		n, fits := l.fit(hard, entries)
		if !fits {
			if err := l.rollFor(hard, entries); err != nil {
				return err
			}
			continue
		}
		if hard != nil {
			l.round.setInternal(typeHard, hard.Term, encodeHard(*hard))
		}
		l.round.entries = entries[:n]
		if err := l.writeRound(); err != nil {
			return err
		}
		l.applyRound(hard)
		hard, entries = nil, entries[n:]
	}
	l.worker.poke(l)
	return nil
}

// checkAppend checks an append against the log's invariants.
func (l *Log) checkAppend(hard *HardState, entries []Entry) error {
	l.mu.RLock()
	old := l.hard
	ours := l.hardAppended
	last := l.last
	commit := l.commit
	l.mu.RUnlock()
	if hard != nil && ours &&
		(hard.Term < old.Term || hard.Term == old.Term && old.Vote != 0 && hard.Vote != old.Vote) {
		return fmt.Errorf("%w: hard state %+v after %+v", ErrInvariant, *hard, old)
	}
	if len(entries) == 0 {
		return nil
	}
	first := entries[0].Index
	if first > last+1 {
		return fmt.Errorf("%w: entry %d after entry %d", ErrInvariant, first, last)
	}
	if first <= last && first <= commit {
		return fmt.Errorf("%w: entry %d would overwrite committed entries (commit index %d)", ErrInvariant, first,
			commit)
	}
	term, err := l.Term(first - 1) // the superseded entry may have a higher term, from a deposed leader
	if err != nil {
		return err
	}
	for i := range entries {
		e := &entries[i]
		if e.Index != first+uint64(i) || e.Term < term || e.Type > MaxType {
			return fmt.Errorf("%w: entry %d of term %d and type %d, expected %d of term %d or higher",
				ErrInvariant, e.Index, e.Term, e.Type, first+uint64(i), term)
		}
		if n := e.Len(); n > MaxPayloadBytes {
			return fmt.Errorf("%w: entry %d has %d bytes, limit %d", ErrTooLarge, e.Index, n, MaxPayloadBytes)
		}
		term = e.Term
	}
	return nil
}

// fit returns how many of the entries fit in the tail together with the hard state. fits is false if nothing does.
func (l *Log) fit(hard *HardState, entries []Entry) (n int, fits bool) {
	free := l.tail.seg.size - l.tail.seg.end
	if hard != nil {
		free -= frameSpan(hardPayloadBytes)
		if free < 0 {
			return 0, false
		}
	}
	if len(entries) == 0 || !l.tail.accepts(entries[0].Index) {
		return 0, hard != nil
	}
	for n < len(entries) {
		free -= frameSpan(entries[n].Len())
		if free < 0 {
			break
		}
		n++
	}
	return n, hard != nil || n > 0
}

// rollFor starts a segment large enough for the hard state and the first entry.
func (l *Log) rollFor(hard *HardState, entries []Entry) error {
	var need int64
	if hard != nil {
		need = frameSpan(hardPayloadBytes)
	}
	if len(entries) == 0 {
		return l.roll(l.last+1, l.lastTime, need)
	}
	return l.roll(entries[0].Index, entries[0].Time, need+frameSpan(entries[0].Len()))
}

// writeRound writes the round at the end of the tail. The state is unchanged until the write has succeeded.
func (l *Log) writeRound() error {
	l.mu.RLock()
	f := frame{index: l.last, time: l.lastTime, commit: l.commit, synced: uint32(l.tail.synced)}
	l.mu.RUnlock()
	t := &l.tail
	l.round.encode(f, t.seg.end, t.seg.link, t.seed)
	if err := l.write(l.round.bufs, l.round.end); err != nil {
		return l.fail(err)
	}
	return nil
}

// applyRound updates the in-memory state after a round was written.
func (l *Log) applyRound(hard *HardState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, t := &l.round, &l.tail
	t.seg.end, t.seg.link = r.end, r.link
	// otherwise its sidecar is rejected and the segment is scanned on every first access
	t.table.end, t.table.link = r.end, r.link
	if hard != nil {
		l.hard, l.hardAppended = *hard, true
		l.commit = max(l.commit, hard.Commit)
	}
	if len(r.entries) == 0 {
		return
	}
	if first := r.entries[0].Index; first <= l.last {
		l.cache.cut(first)
		l.supersede(first)
	}
	for i := range r.entries {
		e := r.entries[i]
		t.table.put(e.Index, e.Term, r.offsets[i], uint32(e.Len()))
		e.CRC, e.HasCRC = r.checks[i], true
		l.cache.push(e)
	}
	l.last, l.lastTime = t.table.last(), r.entries[len(r.entries)-1].Time
	t.seg.last, t.seg.lastTime = l.last, l.lastTime
}

// writeInternal writes one of this package's internal frames.
func (l *Log) writeInternal(typ uint8, payload []byte) error {
	if l.tail.seg.size-l.tail.seg.end < frameSpan(len(payload)) {
		if err := l.roll(l.last+1, l.lastTime, frameSpan(len(payload))); err != nil {
			return err
		}
	}
	defer l.round.reset()
	l.round.setInternal(typ, l.hard.Term, payload)
	if err := l.writeRound(); err != nil {
		return err
	}
	l.applyRound(nil)
	return nil
}
