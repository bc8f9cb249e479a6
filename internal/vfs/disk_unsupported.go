//go:build !linux && !darwin

package vfs

import (
	"errors"
	"os"
)

// lockFile is a no-op on this system, so two processes can open the same data directory.
func lockFile(*os.File) error { return nil }

// diskSpace is not supported on this system.
func diskSpace(dir string) (free, total uint64, err error) {
	return 0, 0, pathError("statfs", dir, errors.ErrUnsupported)
}
