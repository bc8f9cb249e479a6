package index

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/duolog/duolog/internal/vfs"
)

// logFile is the file that identifies the log to which the index files belong.
const logFile = "log"

// Reset drops all state and removes all files, because the log was replaced. BelongTo and Reconcile must follow.
func (s *Set) Reset() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, st := range s.states {
		s.files.drop(Name{0, st.Sequence})
	}
	for n := range s.merged {
		s.files.drop(n)
	}
	s.states = nil
	s.merged = map[Name]bool{}
	s.ready = false
	s.junk = nil
	s.resets++
	s.refresh()
	// Remove the files now rather than in the worker: the new log's segments have the same numbers, so Reconcile would
	// accept these files.
	return s.removeFiles()
}

func (s *Set) removeFiles() error {
	files, err := s.cfg.FS.List(s.cfg.Dir)
	if err != nil {
		return err
	}
	for _, file := range files {
		if file == logFile {
			continue // kept until it is replaced: a power loss may restore the removed files
		}
		if err := s.cfg.FS.Remove(path.Join(s.cfg.Dir, file)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	return s.cfg.FS.SyncDir(s.cfg.Dir)
}

// BelongTo records the log that the index belongs to, and must be called before Reconcile. It removes the files of a
// different log, which remain if a snapshot replaced that log and the node stopped before Reset. Legacy files without a
// log ID are trusted.
func (s *Set) BelongTo(log string) error {
	owner, err := s.Owner()
	if err != nil || owner == log {
		return err
	}
	if owner != "" {
		if err := s.removeFiles(); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	return vfs.WriteFile(s.cfg.FS, path.Join(s.cfg.Dir, logFile), []byte(log))
}

// Owner returns the log last recorded by BelongTo, or "".
func (s *Set) Owner() (string, error) {
	const longest = 4 << 10
	owner, err := vfs.ReadFile(s.cfg.FS, path.Join(s.cfg.Dir, logFile), longest)
	if errors.Is(err, vfs.ErrNotExist) {
		return "", nil
	}
	return string(owner), err
}

// Reconcile synchronizes the index with the log's segments, after Open or Reset. covered is the last index applied
// before the first Begin. It drops the memory and files of deleted segments. A segment with neither memory nor file is
// rebuilt in the background or on first use; only the start of the active segment is rebuilt before Reconcile returns.
// Begin and Seal may run concurrently.
//
// An existing sidecar is used only if no entry of its segment was applied since Open. After a power loss the log may
// have diverged, so such a segment gets a new sidecar.
func (s *Set) Reconcile(segments []Segment, covered uint64) error {
	files, err := s.cfg.FS.List(s.cfg.Dir)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	present := map[Name]bool{}
	for _, file := range files {
		if n, ok := parseName(file); ok {
			present[n] = true
		} else if file != logFile && !s.flyingFile(file) {
			s.junk = append(s.junk, file)
		}
	}
	var states []*state
	fresh := map[uint64]bool{}
	newest := uint64(0)
	for _, seg := range segments {
		newest = max(newest, seg.Sequence)
		st, side := s.state(seg.Sequence), Name{0, seg.Sequence}
		if st == nil {
			st = &state{sidecar: present[side] && seg.Closed}
		} else {
			fresh[seg.Sequence] = true
		}
		if !st.Closed {
			st.Segment = seg
		}
		if st.sidecar || s.flying[side] != nil {
			delete(present, side)
		}
		if len(st.parts) > 0 || st.sidecar || seg.First <= min(seg.Last, covered) {
			states = append(states, st)
		}
	}
	for _, st := range s.states { // created after the list was taken
		if st.Sequence > newest {
			states = append(states, st)
			fresh[st.Sequence] = true
			delete(present, Name{0, st.Sequence})
		}
	}
	s.states = states
	for n := range present {
		if first, last := n.segments(); n.Level > 0 && s.covers(n) && !anyWithin(fresh, first, last) {
			s.merged[n] = true
		} else {
			s.junk = append(s.junk, n.file())
		}
	}
	if err := s.fillHeads(covered); err != nil {
		return err
	}
	s.ready = true
	s.refresh()
	s.nudge()
	return nil
}

// flyingFile reports whether a file is being written. The caller holds mu.
func (s *Set) flyingFile(file string) bool {
	for n := range s.flying {
		if file == n.file()+temporary {
			return true
		}
	}
	return false
}

// fillHeads rebuilds the missing start of the index of the newest segments. The caller holds mu, which is released
// during the rebuild.
func (s *Set) fillHeads(covered uint64) error {
	for _, st := range slices.Clone(s.states) {
		if st.Closed || st.sidecar || len(st.parts) > 0 && st.parts[0].from <= st.First {
			continue
		}
		until := covered + 1
		if len(st.parts) > 0 {
			until = st.parts[0].from
		}
		if until <= st.First {
			continue
		}
		s.refresh()
		s.mu.Unlock()
		m, err := s.cfg.Rebuild(st.Segment, until)
		s.mu.Lock()
		if err != nil {
			return fmt.Errorf("rebuild the index of segment %d: %w", st.Sequence, err)
		}
		st.parts = append([]*Memory{m}, st.parts...)
	}
	return nil
}

func anyWithin(set map[uint64]bool, first, last uint64) bool {
	for n := range set {
		if first <= n && n <= last {
			return true
		}
	}
	return false
}
