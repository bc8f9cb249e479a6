package vfs

// UncachedFS is an FS whose reads can bypass the page cache.
type UncachedFS interface {
	// OpenUncached opens an existing file for reading from the device. Reads need no alignment and neither use nor fill
	// the page cache. The file is not safe for concurrent use.
	OpenUncached(name string) (File, error)
}

// Uncached returns a view of fs whose Open bypasses the page cache, or fs itself if it has no such mode.
func Uncached(fs FS) FS {
	if u, ok := fs.(UncachedFS); ok {
		return uncachedView{fs, u}
	}
	return fs
}

type uncachedView struct {
	FS
	uncached UncachedFS
}

func (v uncachedView) Open(name string) (File, error) { return v.uncached.OpenUncached(name) }
