package offline

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// CopyChecker verifies the files of a Copy one at a time, with the readers that Verify and Restore use. It changes
// nothing, so it may be given hard links to the files of other backups.
type CopyChecker struct {
	// MachineFile, if set, verifies the contents of a file that the machine keeps; see Log.Files.
	MachineFile func(fs vfs.FS, file string, uid entry.UID) error

	fs       vfs.FS
	dir      string
	manifest []byte
	meta     checkpoint.Meta
	segments segment.CopyChecker
}

// NewCopyChecker returns a checker for the files of c below dir.
func NewCopyChecker(fs vfs.FS, dir string, c *layout.Copy) (*CopyChecker, error) {
	generation := strconv.Itoa(layout.FirstGeneration)
	name := path.Join(generation, layout.CheckpointPrefix, checkpoint.ManifestName(uint64(c.Index)))
	i := slices.IndexFunc(c.Files, func(f layout.CopiedFile) bool { return f.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("log copy has no checkpoint at entry %d", c.Index)
	}
	manifest := c.Files[i].Text
	meta, err := checkpoint.ReadManifest(manifest)
	if err != nil {
		return nil, err
	}
	segments := segment.CopyChecker{FS: fs, UID: meta.UID}
	return &CopyChecker{fs: fs, dir: dir, manifest: manifest, meta: meta, segments: segments}, nil
}

// IsSegment reports whether a file of a copy is a segment. Only segments grow from one copy to the next.
func IsSegment(name string) bool { return path.Base(path.Dir(name))+"/" == layout.LogPrefix }

// File verifies every checksum of one file, named as in Copy.Files.
func (c *CopyChecker) File(name string) (err error) {
	file, uid := path.Join(c.dir, name), c.meta.UID
	switch sub := path.Base(path.Dir(name)); sub + "/" {
	case layout.LogPrefix:
		return c.segments.File(file)
	case layout.PackPrefix:
		_, err = packs.Check(c.fs, file, uid, nil)
		return err
	case layout.CheckpointPrefix:
		if path.Base(name) == checkpoint.ManifestName(c.meta.Index) {
			return nil // see Finish
		}
		return checkpoint.CheckRun(c.fs, file, c.manifest)
	case layout.MergedDir + "/":
		err = packs.CheckMerged(c.fs, file, uid)
	case layout.FilesDir + "/":
		if c.MachineFile != nil {
			err = c.MachineFile(c.fs, file, uid)
		}
	default:
		if name == layout.CurrentFile {
			return nil // see Finish
		}
		return fmt.Errorf("%s is of an unknown kind and cannot be verified; use the node's version of duolog", name)
	}
	if err != nil {
		return err // this error has a position, which a whole-file checksum cannot give
	}
	return sealed.Check(c.fs, file, uid)
}

// Finish checks that the files, all of which have passed File, form a replica that Restore accepts.
func (c *CopyChecker) Finish() error {
	id, err := layout.ReadIdentity(c.fs, c.dir)
	if err != nil {
		return err
	}
	if id.UID != c.meta.UID {
		return fmt.Errorf("%w: checkpoint of log %s in the directory of %s", layout.ErrWrongLog,
			entry.UID(c.meta.UID), id.UID)
	}
	generation := path.Join(c.dir, strconv.Itoa(layout.FirstGeneration))
	ckpt, err := checkpoint.Open(c.fs, path.Join(generation, layout.CheckpointPrefix), checkpoint.KeepAll)
	if err != nil {
		return err
	}
	if ckpt.Newest() == nil {
		return errors.Join(append(ckpt.Corruptions(), checkpoint.ErrCorrupt)...)
	}
	return c.segments.Chain(path.Join(generation, layout.LogPrefix), c.meta.Index)
}
