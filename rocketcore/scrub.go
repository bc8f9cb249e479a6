package rocketcore

import (
	"context"
	"errors"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
)

// Scrub verifies every file of the replica once, reading through fs. Corrupt files of the log are reported to it (see
// raftlog.Log.Scrub); derived files are rebuilt.
func (s *Store) Scrub(ctx context.Context, fs vfs.FS) error {
	err := s.log.Scrub(ctx, fs)
	if ctx.Err() == nil && s.ctx.Err() == nil {
		err = errors.Join(err, s.machine.index.Scrub(fs), s.keys.Scrub(fs))
	}
	if s.ctx.Err() != nil {
		return ErrClosed
	}
	return err
}

var _ raftlog.FileChecker = (*machine)(nil)

// CheckFile reads every batch in a file of compacted queues.
func (m *machine) CheckFile(fs vfs.FS, file string, uid raftlog.UID) error {
	_, err := compacted.Check(fs, file, uid, nil)
	return err
}
