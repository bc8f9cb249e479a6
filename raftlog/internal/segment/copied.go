package segment

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/vfs"
)

// CheckCopied verifies every frame of a segment file copied from another replica, syncs the file, and writes its
// offsets table. A directory of consecutive copied segments is a log that Open accepts. Its hard state is the other
// replica's, and the caller's first Append must replace it.
func CheckCopied(fs vfs.FS, uid [16]byte, name string) (Info, error) {
	s, err := openCopied(fs, uid, name)
	if err != nil {
		return Info{}, err
	}
	file, err := fs.OpenReadWrite(name)
	if err != nil {
		return Info{}, err
	}
	defer file.Close()
	r := replay{}
	if err := r.scanTo(path.Dir(name), s, file, s.size); err != nil {
		return Info{}, err
	}
	if err := file.Sync(); err != nil {
		return Info{}, err
	}
	s.last = r.table.last()
	s.end = r.table.end
	s.lastTime = r.lastTime
	// This syncs the directory too.
	return s.info(true), writeTable(fs, path.Join(path.Dir(name), s.name), uid, s.head.sequence, r.table)
}

// openCopied reads the header of a copied segment.
func openCopied(fs vfs.FS, uid [16]byte, name string) (*segment, error) {
	first, sequence, ok := parseName(path.Base(name))
	if !ok {
		return nil, fmt.Errorf("%w: %s is not a valid segment file name", ErrInvariant, name)
	}
	base := strings.TrimSuffix(path.Base(name), logSuffix)
	s, err := openHeader(&Options{FS: fs, Dir: path.Dir(name), UID: uid}, segmentName{base, first, sequence})
	if err == nil && s.head.sequence == 0 {
		err = s.corrupt(path.Dir(name), 0, first, errZeroHeader.Error())
	}
	return s, err
}

// CopiedTerm returns the term of entry i in a directory of segments that CheckCopied has verified.
func CopiedTerm(fs vfs.FS, uid [16]byte, dir string, i uint64) (uint64, error) {
	names, err := Files(fs, dir)
	if err != nil {
		return 0, err
	}
	for _, name := range slices.Backward(names) {
		first, sequence, _ := parseName(name)
		if first > i {
			continue
		}
		t, err := readTable(fs, path.Join(dir, strings.TrimSuffix(name, logSuffix)), uid, sequence, first)
		if err != nil {
			return 0, err
		}
		if i > t.last() {
			return 0, ErrUnavailable
		}
		return t.term(i), nil
	}
	return 0, ErrCompacted
}
