package index

import (
	"errors"

	"github.com/duolog/duolog/internal/vfs"
)

// verifyBlocks verifies the checksum of every block of a file and, unless of is nil, that the file covers that segment.
func verifyBlocks(fs vfs.FS, cfg *Config, n Name, of *Segment) error {
	f, err := openFile(fs, cfg.Dir, cfg.UID, n, newBlockCache(blockBytes))
	if err != nil {
		return err
	}
	defer f.close()
	if of != nil && (f.head.first != of.First || f.head.last != of.Last) {
		return f.corruptf("the file covers entries %d to %d, the segment has %d to %d", f.head.first, f.head.last,
			of.First, of.Last)
	}
	for i := range f.head.blocks() {
		if _, err := f.read(i); err != nil {
			return err
		}
	}
	return nil
}

// Scrub reads every sidecar and merged file through fs, and rebuilds those that are corrupt.
func (s *Set) Scrub(fs vfs.FS) error {
	names, err := List(s.cfg.FS, s.cfg.Dir)
	failed := []error{err}
	for _, n := range names {
		if !s.inUse(n) {
			continue
		}
		err := verifyBlocks(fs, &s.cfg, n, nil)
		if IsCorrupt(err) {
			if !s.inUse(n) {
				continue
			}
			err = s.repair(n, err)
		}
		if !IsGone(err) {
			failed = append(failed, err)
		}
	}
	return errors.Join(failed...)
}

// inUse reports whether readers are directed to a file.
func (s *Set) inUse(n Name) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n.Level > 0 {
		return s.merged[n]
	}
	st := s.state(n.Number)
	return st != nil && st.sidecar
}

// Verify checks a segment's key file through fs. After a snapshot from another replica, the file may belong to an
// earlier segment with the same number.
func (k *KeyFiles) Verify(fs vfs.FS, s Segment) error {
	return verifyBlocks(fs, &k.cfg, KeysName(s.Sequence), &s)
}
