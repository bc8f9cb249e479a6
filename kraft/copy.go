package kraft

import (
	"context"

	"github.com/duolog/duolog/raftlog"
)

// Copy creates a copy of the metadata log for a backup.
func (n *Node) Copy(ctx context.Context) (*raftlog.Copy, error) { return n.log.Copy(ctx) }

// ReadCopy reads a file of a copy.
func (n *Node) ReadCopy(id, file string, off int64, buf []byte) (int, error) {
	return n.log.ReadCopy(id, file, off, buf)
}

// SuspectCopy reports a file of a copy that appears corrupt.
func (n *Node) SuspectCopy(id, file string) error { return n.log.SuspectCopy(id, file) }

// ReleaseCopy releases a copy.
func (n *Node) ReleaseCopy(id string) { n.log.ReleaseCopy(id) }
