package checkpoint

import (
	"fmt"
	"path"
	"slices"

	"github.com/duolog/duolog/internal/vfs"
)

// ReadManifest decodes and verifies the bytes of a manifest.
func ReadManifest(manifest []byte) (Meta, error) {
	m, _, err := decodeManifest(manifest)
	return m, err
}

// CheckRun verifies a run file against the manifest that names it. The other runs need not exist.
func CheckRun(fs vfs.FS, file string, manifest []byte) error {
	_, runs, err := decodeManifest(manifest)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(runs, func(r runInfo) bool { return r.name == path.Base(file) })
	if i < 0 {
		return fmt.Errorf("run %s is not in the manifest: %w", path.Base(file), ErrCorrupt)
	}
	return (&Store{fs: fs, dir: path.Dir(file)}).checkRun(runs[i])
}
