package logdirs

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
)

// ManifestFile is in every log directory of a node that has, or had, more than one; see docs/format/log-dirs.md.
const ManifestFile = "log-dirs.json"

// Manifest lists a node's log directories and replicas. Without it, a replica on a missing disk would look like
// one that is yet to be created, and would start empty under an id whose votes and entries the other replicas rely on.
type Manifest struct {
	Format    int                             `json:"format"`
	Cluster   string                          `json:"cluster"`
	Node      image.NodeID                    `json:"node"`
	Directory string                          `json:"directory,omitempty"` // directory.id of the node
	Dirs      []string                        `json:"dirs"`
	Replicas  map[image.ShardID]StoredReplica `json:"replicas"`
}

// StoredReplica is a replica that the node has created, and the directory in which it last opened it.
type StoredReplica struct {
	ID  uint64 `json:"id"`
	Dir string `json:"dir"`
}

const manifestFormat = 1

// ReadManifest returns the manifest in a log directory, or nil if there is none.
func ReadManifest(fs vfs.FS, dir string) (*Manifest, error) {
	const maxBytes = 16 << 20
	name := path.Join(dir, ManifestFile)
	text, err := vfs.ReadFile(fs, name, maxBytes)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	m := &Manifest{}
	if err := json.Unmarshal(text, m); err != nil || m.Format != manifestFormat {
		return nil, fmt.Errorf("%s is corrupt or was written by a newer release; copy it from another log directory "+
			"of the node", name)
	}
	return m, nil
}

// Write replaces the manifest in a log directory atomically.
func (m Manifest) Write(fs vfs.FS, dir string) error {
	m.Format = manifestFormat
	text, err := json.MarshalIndent(&m, "", "  ")
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(fs, path.Join(dir, ManifestFile), append(text, '\n'))
}
