//go:build !linux

package vfs

// DataRanges reports no holes.
func (d *diskFile) DataRanges(from, to int64) ([]Range, error) { return d.allData(from, to) }
