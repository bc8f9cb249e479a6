// Package search finds text in the raw bytes of files, for tests of erasure.
package search

import (
	"bytes"
	"errors"
	"math"
	"path"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
)

// InFiles returns the files under a directory that contain a text.
func InFiles(fs vfs.FS, dir, text string) (found []string, err error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		name = path.Join(dir, name)
		if inner, err := InFiles(fs, name, text); err == nil {
			found = append(found, inner...)
			continue
		}
		data, err := vfs.ReadFile(fs, name, math.MaxInt32)
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return nil, err
		}
		if bytes.Contains(data, []byte(text)) {
			found = append(found, name)
		}
	}
	return found, nil
}

// Files is InFiles for a test, which it fails after an error.
func Files(t testing.TB, fs vfs.FS, dir, text string) []string {
	t.Helper()
	found, err := InFiles(fs, dir, text)
	if err != nil {
		t.Fatal(err)
	}
	return found
}
