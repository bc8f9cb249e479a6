package input

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// ReplaceFile writes a file atomically, because a running node may read it at any time.
func ReplaceFile(name string, content []byte, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(name), ".duolog-*")
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // the first error takes precedence
	}
	return err
}

// IsStream reports whether a file is a pipe or a device.
func IsStream(file string) bool {
	info, err := os.Stat(file)
	return err == nil && !info.Mode().IsRegular() || file == "/dev/stdin"
}
