package vfs

import (
	"errors"

	"golang.org/x/sys/unix"
)

// DataRanges uses SEEK_DATA and SEEK_HOLE. ext4 and XFS report a preallocated block as data while it is in the page
// cache, even if it was only read, so clean pages of the range are dropped first. Dirty pages stay, and count as data.
func (d *diskFile) DataRanges(from, to int64) (ranges []Range, err error) {
	if from >= to {
		return nil, nil
	}
	err = d.control("seek", func(fd int) error {
		_ = unix.Fadvise(fd, from, to-from, unix.FADV_DONTNEED) // a failure only makes the ranges larger
		for from < to {
			data, err := unix.Seek(fd, from, unix.SEEK_DATA)
			if err != nil {
				return err
			}
			hole, err := unix.Seek(fd, data, unix.SEEK_HOLE)
			if err != nil {
				return err
			}
			if data < from || hole <= data { // the file system ignores the whence argument
				return unix.EINVAL
			}
			ranges, from = appendRange(ranges, data, min(hole, to)), hole
		}
		return nil
	})
	switch {
	case errors.Is(err, unix.ENXIO): // no data follows
		return ranges, nil
	case errors.Is(err, unix.EINVAL), errors.Is(err, errors.ErrUnsupported):
		rest, err := d.allData(from, to)
		return append(ranges, rest...), err
	}
	return ranges, err
}
