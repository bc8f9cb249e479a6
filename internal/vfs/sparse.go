package vfs

import "io/fs"

// Range is the bytes [From, To) of a file.
type Range struct{ From, To int64 }

// appendRange adds [from, to) to ascending ranges, and merges it with an adjacent last one.
func appendRange(ranges []Range, from, to int64) []Range {
	switch n := len(ranges); {
	case from >= to:
		return ranges
	case n > 0 && ranges[n-1].To == from:
		ranges[n-1].To = to
		return ranges
	}
	return append(ranges, Range{from, to})
}

func (c *content) dataRanges(from, to int64) (ranges []Range) {
	for i, ch := range c.chunks {
		if at := int64(i) * chunkBytes; ch != nil {
			ranges = appendRange(ranges, max(from, at), min(to, at+chunkBytes, c.length))
		}
	}
	return ranges
}

func (f *memoryFile) DataRanges(from, to int64) ([]Range, error) {
	if err := f.usable("seek", false); err != nil {
		return nil, err
	}
	f.node.mu.RLock()
	defer f.node.mu.RUnlock()
	return f.node.data.dataRanges(from, to), nil
}

// DataRanges is not a numbered operation, like Size.
func (h *faultFile) DataRanges(from, to int64) ([]Range, error) {
	h.fs.mu.Lock()
	defer h.fs.mu.Unlock()
	if h.fs.crashed() {
		return nil, pathError("seek", h.name, ErrCrashed)
	}
	if h.closed {
		return nil, pathError("seek", h.name, fs.ErrClosed)
	}
	return h.node.data.dataRanges(from, to), nil
}

// allData is DataRanges for a file system that does not report holes.
func (d *diskFile) allData(from, to int64) ([]Range, error) {
	size, err := d.Size()
	return appendRange(nil, from, min(to, size)), err
}
