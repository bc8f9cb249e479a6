package rocketcore

import (
	"errors"
	"path"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/rocketcore/internal/keyindex"
)

// dropStaleKeys removes the key index files of a log that a snapshot has replaced: its segments had the same numbers,
// but may have held fewer batches. It must run before the index records the new log.
func (s *Store) dropStaleKeys() error {
	owner, err := s.machine.index.Owner()
	if err != nil || owner == "" || owner == s.reader.Files().Path("") {
		return err
	}
	return errors.Join(s.cfg.FS.RemoveAll(path.Join(s.cfg.Dir, "keys")), s.cfg.FS.SyncDir(s.cfg.Dir))
}

func (s *Store) openKeys() (err error) {
	s.keys, err = keyindex.Open(keyindex.Config{
		FS: s.cfg.FS, Dir: path.Join(s.cfg.Dir, "keys"), UID: s.cfg.UID,
		CacheBytes: s.options.KeyCacheBytes, Files: s.options.KeyFiles, TableBytes: s.options.KeyTableBytes,
		Feed: &s.machine.keys, Applied: s.machine.keysApplied, Segments: s.reader.Segments, Batches: s.reads.EachBatch,
		DiskFull: func() bool { return s.options.Log.Space.State().Level >= diskspace.Full },
		Metrics:  s.cfg.Metrics, Logger: s.logger,
	})
	return err
}

// keysApplied reports the apply progress to the key index.
func (m *machine) keysApplied() keyindex.Applied {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return keyindex.Applied{Entry: m.state.Applied, Keyed: m.keyed, Restored: m.covered, Incarnation: m.incarnation}
}
