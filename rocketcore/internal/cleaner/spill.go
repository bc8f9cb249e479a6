package cleaner

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
)

// Full tables are spilled to a temporary file, each as a run of pages. A page holds a CRC-32C, the number of versions,
// and the versions in hash order.
const (
	pageBytes     = 16 << 10
	pageHead      = 8
	pageVersions  = (pageBytes - pageHead) / versionBytes
	bufferedPages = 16 // pages per write
)

// errSpilled means that the spill file failed its checksum, so its content must not be used.
var errSpilled = errors.New("the compaction spill file is corrupt")

// spill is the temporary file.
type spill struct {
	fs   vfs.FS
	name string
	file vfs.File // nil: nothing was written
	end  int64
	runs []run
	page []byte
}

// run is one spilled table. The merge reads it sequentially.
type run struct {
	begin, end int64
	at         int64 // the page that is read next
	skip       int   // versions of that page that were read
}

// add writes a table and accounts for the I/O.
func (s *spill) add(versions []version, pay func(int) error) error {
	if s.file == nil {
		file, err := s.fs.Create(s.name)
		if err != nil {
			return fmt.Errorf("create %s: %w", s.name, err)
		}
		s.file, s.page = file, make([]byte, pageBytes)
	}
	r := run{begin: s.end, at: s.end}
	buf := make([]byte, 0, bufferedPages*pageBytes)
	for len(versions) > 0 {
		n := min(len(versions), pageVersions)
		buf = appendPage(buf, versions[:n])
		versions = versions[n:]
		if len(buf) == cap(buf) || len(versions) == 0 {
			if _, err := s.file.WriteAt(buf, s.end); err != nil {
				return fmt.Errorf("write %s: %w", s.name, err)
			}
			if err := pay(len(buf)); err != nil {
				return err
			}
			s.end += int64(len(buf))
			buf = buf[:0]
		}
	}
	r.end = s.end
	s.runs = append(s.runs, r)
	return nil
}

func appendPage(buf []byte, versions []version) []byte {
	at := len(buf)
	buf = buf[:at+pageBytes]
	page := buf[at:]
	clear(page)
	binary.LittleEndian.PutUint32(page[4:], uint32(len(versions)))
	for i, v := range versions {
		b := page[pageHead+i*versionBytes:]
		binary.LittleEndian.PutUint64(b, v.high)
		binary.LittleEndian.PutUint32(b[8:], v.low)
		binary.LittleEndian.PutUint32(b[12:], v.ordinal)
	}
	binary.LittleEndian.PutUint32(page, crc32c.Sum(page[4:]))
	return buf
}

// rewind resets all runs to their beginning.
func (s *spill) rewind() {
	for i := range s.runs {
		s.runs[i].at, s.runs[i].skip = s.runs[i].begin, 0
	}
}

// read passes a run's versions to take, from the current position, until take returns false. The next call starts with
// the declined version.
func (s *spill) read(r *run, pay func(int) error, take func(version) bool) error {
	for ; r.at < r.end; r.at, r.skip = r.at+pageBytes, 0 {
		if _, err := s.file.ReadAt(s.page, r.at); err != nil {
			return fmt.Errorf("read %s: %w", s.name, err)
		}
		if err := pay(pageBytes); err != nil {
			return err
		}
		count := int(binary.LittleEndian.Uint32(s.page[4:]))
		if crc32c.Sum(s.page[4:]) != binary.LittleEndian.Uint32(s.page) || count > pageVersions {
			return fmt.Errorf("%s at %d: %w", s.name, r.at, errSpilled)
		}
		for ; r.skip < count; r.skip++ {
			b := s.page[pageHead+r.skip*versionBytes:]
			v := version{
				binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint32(b[8:]), binary.LittleEndian.Uint32(b[12:]),
			}
			if !take(v) {
				return nil
			}
		}
	}
	return nil
}

// close removes the file.
func (s *spill) close() error {
	if s.file == nil {
		return nil
	}
	return errors.Join(s.file.Close(), s.fs.Remove(s.name))
}
