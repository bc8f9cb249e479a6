// Package layout names and describes the files in a replica's directory.
//
// The directory holds generations: numbered directories with segments (log), checkpoints (ckpt), the live data of
// deleted segments (packs), and the state machine's own files (files). The file "current" names the generation in use
// and the log it belongs to. Creating a replica and installing a snapshot both prepare a complete generation and then
// switch "current" with a rename, so a crash leaves the old or the new generation, never a mixture.
package layout

import (
	"encoding/hex"
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/entry"
)

const (
	// CurrentFile holds the directory's Identity.
	CurrentFile = "current"
	// FirstGeneration is the generation of a new replica, and of a Copy.
	FirstGeneration = 1
)

// The directories of a generation.
const (
	CheckpointPrefix = "ckpt/"
	LogPrefix        = "log/"
	PackPrefix       = "packs/"
	// MergedDir holds merged packs, and FilesDir the state machine's files. Builds that predate them reject a snapshot
	// with such files, so none may be created while such a node is in the cluster.
	MergedDir = "merged"
	FilesDir  = "files"
)

// Genesis is the index and term at which a log is created. No entry is stored there, so an empty replica must start
// from a snapshot, which gives it the membership.
const Genesis = 1

// ErrWrongLog means that a directory belongs to another log or replica.
var ErrWrongLog = errors.New("directory belongs to another log")

// Identity is the log and replica that a directory belongs to.
type Identity struct {
	UID        entry.UID
	Replica    entry.ReplicaID
	Generation int
}

const identityFormat = "duolog-log 1\nlog %s\nreplica %d\ngeneration %d\n"

// Encode returns the content of CurrentFile.
func (id Identity) Encode() []byte {
	return fmt.Appendf(nil, identityFormat, id.UID, id.Replica, id.Generation)
}

// ReadIdentity reads the CurrentFile of a replica directory. The error wraps vfs.ErrNotExist if dir holds no replica.
func ReadIdentity(fs vfs.FS, dir string) (Identity, error) {
	const maxBytes = 200
	name := path.Join(dir, CurrentFile)
	b, err := vfs.ReadFile(fs, name, maxBytes)
	if err != nil {
		return Identity{}, err
	}
	var id Identity
	var uid string
	_, err = fmt.Sscanf(string(b), identityFormat, &uid, &id.Replica, &id.Generation)
	raw, hexErr := hex.DecodeString(uid)
	if err != nil || hexErr != nil || len(raw) != len(id.UID) {
		return Identity{}, fmt.Errorf("cannot parse %s: %q", name, b)
	}
	copy(id.UID[:], raw)
	return id, nil
}
