package segment

// OpenSequence is the sequence number of the open segment.
func (l *Log) OpenSequence() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.tail.seg.head.sequence
}

// End returns the position at which entry i's frame ends. A copy of the segments up to there is the log up to i.
// Superseded frames earlier in the same segment stay superseded, since the frame of i was written later.
//
// If i immediately precedes the first retained entry, the copy ends with the header of the oldest segment.
func (l *Log) End(i uint64) (sequence uint64, end int64, err error) {
	l.mu.RLock()
	oldest, isBase := l.tail.seg, i == l.base.index
	if len(l.live) > 0 {
		oldest = l.live[0]
	}
	l.mu.RUnlock()
	if isBase {
		return oldest.head.sequence, headerBytes, nil
	}
	p, err := l.Locate(i)
	if err != nil {
		return 0, 0, err
	}
	return p.Segment, int64(p.Offset) - frameBytes + frameSpan(int(p.Length)), nil
}
