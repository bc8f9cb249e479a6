package broker

import (
	"sync"

	"github.com/duolog/duolog/internal/vfs"
)

// spaceFS is a file system whose free space the test controls.
type spaceFS struct {
	vfs.FS
	mu   sync.Mutex // guards the fields below
	free uint64     // GiB, of 100
	err  error
}

func (f *spaceFS) Space(string) (free, total uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.free << 30, 100 << 30, f.err
}

func (f *spaceFS) set(free uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.free, f.err = free, err
}
