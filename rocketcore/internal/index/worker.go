package index

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/vfs"
)

// errGone means that all segments that a file covers were dropped.
var errGone = errors.New("the segments were dropped")

// IsGone reports whether an error only means that a segment was dropped concurrently.
func IsGone(err error) bool { return errors.Is(err, errGone) }

// ErrClosed means that the set is closed.
var ErrClosed = errors.New("the index is closed")

// Initial and maximum backoff of the worker after a failure.
const (
	firstRetry = 5 * time.Second
	lastRetry  = 5 * time.Minute
)

// flight is a build or removal of a file in progress. Other users of the file wait for it.
type flight struct {
	done    chan struct{}
	err     error
	removal bool
}

// with calls use with an open file. If the file is corrupt, it is rebuilt once and use is retried.
func (s *Set) with(n Name, use func(*file) error) error {
	for attempt := 0; ; attempt++ {
		f, err := s.files.get(n, s.open)
		if err == nil {
			err = use(f)
			s.files.put(f)
		}
		if _, corrupt := errors.AsType[*corruptionError](err); !corrupt {
			return err
		}
		if attempt == 0 {
			if err = s.repair(n, err); err == nil {
				continue
			}
		}
		if !s.needed(n) { // its segments were dropped during the repair, or right after it
			return errGone
		}
		return err
	}
}

// needed reports whether a file covers an existing segment.
func (s *Set) needed(n Name) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.covers(n)
}

func (s *Set) open(n Name) (*file, error) {
	return openFile(s.cfg.FS, s.cfg.Dir, s.cfg.UID, n, s.cache)
}

// repair rebuilds a file unless all its segments were dropped, in which case a concurrent reader is expected to find it
// missing.
func (s *Set) repair(n Name, cause error) error {
	return s.once(n, func() error {
		if !s.needed(n) {
			return errGone
		}
		file := path.Join(s.cfg.Dir, n.file())
		switch {
		case n.Level == 0 && !s.Durable(n.Number):
			// Index files are not copied with a snapshot or a backup, so this is routine.
			s.cfg.Logger.Info("building index file from the log", "file", file)
		case isMissing(cause) && s.exists(file):
			return nil // it was built after the caller tried to open it
		default:
			s.cfg.Logger.Warn("rebuilding corrupt or missing index file", "file", file, "err", cause)
		}
		s.rebuilt.Add(1)
		if n.Level > 0 {
			return s.makeMerged(n)
		}
		return s.makeSidecar(n.Number, true)
	})
}

func (s *Set) exists(file string) bool {
	_, err := s.cfg.FS.Size(file)
	return err == nil
}

// once runs job for a file. If a job for that file is already running, it waits for that job's result instead.
func (s *Set) once(n Name, job func() error) error {
	s.mu.Lock()
	for f := s.flying[n]; f != nil; f = s.flying[n] {
		s.mu.Unlock()
		<-f.done
		if !f.removal {
			return f.err
		}
		s.mu.Lock()
	}
	if s.closed {
		s.mu.Unlock()
		return ErrClosed
	}
	f := &flight{done: make(chan struct{})}
	s.flying[n] = f
	s.mu.Unlock()

	s.files.drop(n)
	f.err = job()
	s.files.drop(n)

	s.mu.Lock()
	delete(s.flying, n)
	s.mu.Unlock()
	close(f.done)
	return f.err
}

// makeSidecar writes a segment's sidecar, from memory if that is complete and rebuild is false, and otherwise from the
// log.
func (s *Set) makeSidecar(sequence uint64, rebuild bool) error {
	s.mu.Lock()
	st := s.state(sequence)
	if st == nil || !st.Closed {
		s.mu.Unlock()
		return errGone
	}
	seg, resets := st.Segment, s.resets
	var m *Memory
	if !rebuild && st.complete() {
		m = st.parts[0]
	}
	s.mu.Unlock()
	if m == nil {
		var err error
		if m, err = s.cfg.Rebuild(seg, 0); err != nil {
			return fmt.Errorf("rebuild the index of segment %d: %w", sequence, err)
		}
	}
	err := writeSidecar(s.cfg.FS, s.cfg.Dir, s.cfg.UID, m, seg.First, seg.Last)
	s.mu.Lock()
	defer s.mu.Unlock()
	st = s.state(sequence)
	if st == nil || s.resets != resets {
		s.junk = append(s.junk, Name{0, sequence}.file())
		return errGone
	}
	if err != nil {
		st.sidecar, st.parts = false, []*Memory{m} // readers use m until a later attempt succeeds
		s.refresh()
		return fmt.Errorf("write the index of segment %d: %w", sequence, err)
	}
	st.sidecar, st.parts = true, nil
	s.refresh()
	return nil
}

// makeMerged builds a merged file from its children.
func (s *Set) makeMerged(n Name) error {
	for attempt := 0; ; attempt++ {
		err := s.merge(n)
		d, corrupt := errors.AsType[*corruptionError](err)
		if !corrupt || attempt == fanout {
			return err
		}
		if err := s.repair(d.name, err); err != nil {
			return err
		}
	}
}

func (s *Set) merge(n Name) error {
	s.mu.Lock()
	resets := s.resets
	s.mu.Unlock()
	var children []*file
	defer func() {
		for _, f := range children {
			s.files.put(f)
		}
	}()
	for i := range fanout {
		child := n.child(i)
		if !s.needed(child) {
			continue
		}
		f, err := s.files.get(child, s.open)
		if err != nil {
			return err
		}
		children = append(children, f)
	}
	if len(children) == 0 {
		return errGone
	}
	if err := writeMerged(s.cfg.FS, s.cfg.Dir, s.cfg.UID, n, children); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.resets != resets {
		s.junk = append(s.junk, n.file())
		return errGone
	}
	s.merged[n] = true
	s.refresh()
	return nil
}

// nudge wakes the worker. The caller holds mu.
func (s *Set) nudge() {
	if !s.busy {
		s.busy = true
		s.quiet = make(chan struct{})
	}
	s.wake.Notify()
}

// Settle waits until the worker is idle or is backing off after a failure.
func (s *Set) Settle(ctx context.Context) error {
	s.mu.Lock()
	quiet, busy := s.quiet, s.busy
	s.mu.Unlock()
	if !busy {
		return nil
	}
	select {
	case <-quiet:
		return nil
	case <-s.stop:
		return ErrClosed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// work is the background goroutine.
func (s *Set) work() {
	retry := time.NewTimer(time.Hour)
	retry.Stop()
	defer retry.Stop()
	delay := firstRetry
	for {
		select {
		case <-s.stop:
			return
		case <-s.wake:
		case <-retry.C:
			s.mu.Lock()
			clear(s.failed)
			s.mu.Unlock()
		}
		for job, n := s.next(); job != nil; job, n = s.next() {
			select {
			case <-s.stop:
				return
			default:
			}
			err := job()
			if err == nil || errors.Is(err, errGone) {
				delay = firstRetry
				continue
			}
			s.cfg.Logger.Error("cannot build index file, will retry", "file", n.file(), "after", delay, "err", err)
			s.mu.Lock()
			s.failed[n] = true
			s.mu.Unlock()
			retry.Reset(delay)
			delay = min(2*delay, lastRetry)
		}
		s.rest()
	}
}

// rest marks the worker as idle unless it was woken meanwhile.
func (s *Set) rest() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy && len(s.wake) == 0 {
		s.busy = false
		close(s.quiet)
	}
}

// next returns the worker's next job and its file, or nil if there is none. Removals come first, then sidecars from the
// oldest, then merged files from the lowest level.
func (s *Set) next() (func() error, Name) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.junk) > 0 {
		junk := s.junk
		s.junk = nil
		return func() error { s.remove(junk); return nil }, Name{}
	}
	for _, st := range s.states {
		n := Name{0, st.Sequence}
		switch {
		case !st.Closed || st.sidecar || s.failed[n]:
		case st.complete():
			return func() error { return s.once(n, func() error { return s.makeSidecar(n.Number, false) }) }, n
		case s.ready:
			return func() error {
				return s.repair(n, &corruptionError{n, path.Join(s.cfg.Dir, n.file()), reasonMissing})
			}, n
		}
	}
	if n, ok := s.nextMerged(); ok && s.ready {
		return func() error { return s.once(n, func() error { return s.makeMerged(n) }) }, n
	}
	return nil, Name{}
}

// nextMerged finds a missing merged file whose children all exist. The caller holds mu.
func (s *Set) nextMerged() (Name, bool) {
	for i := 0; i < len(s.states); {
		name := Name{0, s.states[i].Sequence}.parent()
		if s.settled(name, i) && !s.merged[name] && !s.failed[name] {
			return name, true
		}
		_, last := name.segments()
		for i < len(s.states) && s.states[i].Sequence <= last {
			i++
		}
	}
	for level := 1; level < maxLevel; level++ {
		var found bool
		for below := range s.merged {
			if below.Level != level {
				continue
			}
			found = true
			if n := below.parent(); !s.merged[n] && !s.failed[n] && s.mergeable(n) {
				return n, true
			}
		}
		if !found {
			break
		}
	}
	return Name{}, false
}

// settled reports whether all segments from states[i] on that a merged file covers have sidecars, and later segments
// exist.
func (s *Set) settled(merged Name, i int) bool {
	_, last := merged.segments()
	for ; i < len(s.states) && s.states[i].Sequence <= last; i++ {
		if !s.states[i].sidecar {
			return false
		}
	}
	return i < len(s.states)
}

// mergeable reports whether every child of a merged file of level 2 or more exists or covers no segment, and later
// segments exist.
func (s *Set) mergeable(n Name) bool {
	_, last := n.segments()
	if newest := s.states[len(s.states)-1].Sequence; newest <= last {
		return false
	}
	for i := range fanout {
		if child := n.child(i); !s.merged[child] && s.covers(child) {
			return false
		}
	}
	return true
}

// remove deletes unreferenced files. A file that cannot be deleted is left for the next start.
func (s *Set) remove(names []string) {
	for _, file := range names {
		n, _ := parseName(strings.TrimSuffix(file, temporary))
		f := s.startRemoval(n, file)
		if f == nil {
			continue
		}
		err := s.cfg.FS.Remove(path.Join(s.cfg.Dir, file))
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			s.cfg.Logger.Warn("cannot remove index file", "file", file, "err", err)
		}
		s.mu.Lock()
		delete(s.flying, n)
		s.mu.Unlock()
		close(f.done)
	}
	if err := s.cfg.FS.SyncDir(s.cfg.Dir); err != nil {
		s.cfg.Logger.Warn("cannot sync index directory", "err", err)
	}
}

// startRemoval blocks builds of a file during its removal. It returns nil if the file has come into use again.
func (s *Set) startRemoval(n Name, file string) *flight {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.state(n.Number)
	used := n.Level == 0 && st != nil && st.sidecar || n.Level > 0 && s.merged[n]
	if s.flying[n] != nil || used && file == n.file() {
		return nil
	}
	f := &flight{done: make(chan struct{}), removal: true}
	s.flying[n] = f
	return f
}
