package segment

import (
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/vfs"
)

// CopyChecker verifies the segments of a copied log and changes nothing. File checks the contents of each segment;
// Chain then checks that they form one log, without reading the contents again.
type CopyChecker struct {
	FS  vfs.FS
	UID [16]byte

	ends map[uint64]copiedEnd // by sequence number
}

// copiedEnd describes the end of a verified segment.
type copiedEnd struct {
	bytes int64
	link  uint32
	last  uint64
}

// File verifies every frame of a segment file, which must end exactly after its last frame.
func (c *CopyChecker) File(name string) error {
	s, err := openCopied(c.FS, c.UID, name)
	if err != nil {
		return err
	}
	file, err := c.FS.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	r := replay{}
	if err := r.scanTo(path.Dir(name), s, file, s.size); err != nil {
		return err
	}
	if c.ends == nil {
		c.ends = map[uint64]copiedEnd{}
	}
	c.ends[s.head.sequence] = copiedEnd{r.table.end, r.table.link, r.table.last()}
	return nil
}

// Chain checks that the segments in dir have all passed File, that each continues the previous one, and that the last
// one ends with the given entry.
func (c *CopyChecker) Chain(dir string, last uint64) error {
	l, err := list(c.FS, dir)
	if err != nil {
		return err
	}
	segs, err := openHeaders(&Options{FS: c.FS, Dir: dir, UID: c.UID}, l)
	if err != nil {
		return err
	}
	if len(segs) == 0 {
		return fmt.Errorf("%w: %s", ErrNoLog, dir)
	}
	if err := chain(dir, segs); err != nil {
		return err
	}
	for i, s := range segs {
		end, verified := c.ends[s.head.sequence]
		switch {
		case !verified:
			return fmt.Errorf("%w: %s was not verified", ErrInvariant, s.name)
		case i == len(segs)-1 && end.last != last:
			return s.corrupt(dir, end.bytes, last, fmt.Sprintf("the log ends with entry %d", end.last))
		case i < len(segs)-1 && (end.bytes != s.end || end.link != s.link):
			return s.corrupt(dir, end.bytes, end.last, "the next segment does not continue this one")
		}
	}
	return nil
}
