package rocketcore

import (
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
)

var _ raftlog.FileChecker = (*machine)(nil)

// CheckFile reads every batch in a file of compacted queues.
func (m *machine) CheckFile(fs vfs.FS, file string, uid raftlog.UID) error {
	_, err := compacted.Check(fs, file, uid, nil)
	return err
}
