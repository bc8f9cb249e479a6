package kafkacompat

import "context"

// offsetsBefore serves ListOffsets v0. It returns up to limit segment base offsets before a timestamp, newest first,
// preceded by the end offset if the latest is requested. A queue has no segments of its own, so it counts as one
// segment that begins at its start offset. Kafka compared segment modification times
// (UnifiedLog.legacyFetchOffsetsBefore); this returns the first record at or after the timestamp, which is the one that
// the client would search for.
func (p *partition) offsetsBefore(ctx context.Context, timestamp int64, limit int) ([]int64, error) {
	if p.groups != nil {
		offset, _ := offsetInGroups(p.groups, timestamp)
		return []int64{max(offset, 0)}[:min(max(limit, 0), 1)], nil
	}
	b, err := p.store.Bounds(p.queue)
	if err != nil {
		return nil, err
	}
	offsets := []int64{int64(b.Start)}
	switch timestamp {
	case earliestOffset:
	case latestOffset:
		offsets = []int64{int64(b.End), int64(b.Start)}
	default:
		offset, _, ok, err := p.store.Search().OffsetAt(ctx, p.queue, timestamp)
		if err != nil {
			return nil, err
		}
		if !ok {
			offset = b.End
		}
		offsets = []int64{int64(offset), int64(b.Start)}
		if offset <= b.Start {
			offsets = nil // no record is older than the timestamp
		}
	}
	if len(offsets) == 2 && offsets[0] == offsets[1] {
		offsets = offsets[:1]
	}
	return offsets[:min(len(offsets), max(limit, 0))], nil
}
