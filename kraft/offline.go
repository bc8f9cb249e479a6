package kraft

import (
	"bytes"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
)

// ReadImage returns the metadata of a stopped node, for offline tools. It includes entries that may not be committed.
func ReadImage(fs vfs.FS, dir string) (*image.Image, error) {
	m, saved := newMachine(), &savedImage{fs: fs, dir: dir}
	if err := m.Restore(saved); err != nil {
		return nil, err
	}
	err := logoffline.Inspect(fs, dir, logoffline.Inspector{Frame: func(f logoffline.InspectedFrame) error {
		for i := 0; i < len(f.Commands) && raftlog.Index(f.Index) > saved.Index(); i++ {
			c := f.Commands[i]
			c.Body = bytes.Clone(c.Body) // the frame's memory is reused
			m.applyCommand(&c, f.Time)
		}
		return nil
	}})
	return m.img, err
}

// CheckpointForSalvage prepares the metadata log for an offline repair; see raftlog.Log.CheckpointForSalvage.
func (n *Node) CheckpointForSalvage() error { return n.log.CheckpointForSalvage() }
