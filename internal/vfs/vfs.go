// Package vfs abstracts the file system. All other packages access files through an FS, so that tests can inject disk
// faults into any of them.
//
// Disk is the operating system's file system, and Memory is an in-memory one. Fault is an in-memory one that loses
// unsynced data on power loss, tears writes, fails the n-th operation, flips bits and runs out of space.
package vfs

import (
	"errors"
	"io"
	"io/fs"
)

// Errors that every implementation returns, possibly wrapped; compare with errors.Is.
var (
	ErrNotExist = fs.ErrNotExist
	ErrExist    = fs.ErrExist
	// ErrNoSpace means that the device is full. A write may have been stored in part.
	ErrNoSpace = errors.New("no space left on device")
	// ErrLocked means that this or another process holds the lock file.
	ErrLocked = errors.New("file is locked by another process")
)

// FS is a file system with explicit durability. Only synced state survives a power loss: file contents and lengths
// after File.Sync or File.SyncData, directory entries (create, rename, remove) after SyncDir of the directory. Names
// use forward slashes. All methods are safe for concurrent use.
type FS interface {
	// Create creates a file for reading and writing, truncating an existing one.
	Create(name string) (File, error)
	// Open opens an existing file for reading.
	Open(name string) (File, error)
	// OpenReadWrite opens an existing file for reading and writing.
	OpenReadWrite(name string) (File, error)
	// Rename moves a file; an existing target is replaced atomically.
	Rename(from, to string) error
	// Remove deletes one file or empty directory.
	Remove(name string) error
	// RemoveAll deletes a directory and its contents. A missing directory is not an error.
	RemoveAll(dir string) error
	// MkdirAll creates a directory and its parents.
	MkdirAll(dir string) error
	// List returns the names (not paths) in a directory, sorted.
	List(dir string) ([]string, error)
	// Size returns the length of a file in bytes.
	Size(name string) (int64, error)
	// SyncDir makes the entries of a directory durable.
	SyncDir(dir string) error
	// Lock takes an exclusive lock on a file, creating it if needed, and writes note, a line that identifies the
	// holder, into it. If the lock is held, the error wraps ErrLocked and contains the holder's note. Close releases
	// the lock.
	Lock(name, note string) (io.Closer, error)
	// Space returns the free and the total usable bytes of the device that holds dir.
	Space(dir string) (free, total uint64, err error)
}

// File is an open file. Offsets are explicit: there is no file position. Reads and writes at different offsets may run
// concurrently.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// WriteVAt writes the buffers consecutively at off, with one pwritev where available. It does not modify bufs.
	WriteVAt(bufs [][]byte, off int64) (int, error)
	// Sync makes contents, length and metadata durable (fsync).
	Sync() error
	// SyncData makes contents, and the length if it changed, durable (fdatasync).
	SyncData() error
	// Truncate sets the length.
	Truncate(size int64) error
	// Preallocate reserves blocks for [0, size) and extends the length to size; the new part reads as zeros.
	Preallocate(size int64) error
	// Size returns the length in bytes.
	Size() (int64, error)
	// DataRanges returns, in ascending order, the parts of [from, to) that may hold data. The rest is holes and
	// preallocated blocks that were never written, and reads as zeros. It may evict [from, to) from the page cache.
	DataRanges(from, to int64) ([]Range, error)
}

// ReadAheader is a File whose kernel read-ahead can be turned off.
type ReadAheader interface {
	SetReadAhead(on bool) error
}

// HugePage is the size of the largest pages of the page cache.
const HugePage = 2 << 20

// HugePager is a File that can be cached in huge pages. A huge page costs the kernel a tenth as much as the same bytes
// in small pages.
//
// Both methods return errors.ErrUnsupported if the system lacks the feature.
type HugePager interface {
	// Cached reports whether the whole range is in the page cache, without reading it. size must be positive.
	Cached(off, size int64) (bool, error)
	// LoadHugePage reads HugePage bytes into the page cache. They must lie within the file, and off must be a multiple
	// of HugePage.
	LoadHugePage(off int64) error
}

// DirectBlock is the alignment of direct writes: offset, length and memory address must be multiples of it.
const DirectBlock = 4096

// DirectFS is an FS whose writes can bypass the page cache.
type DirectFS interface {
	// OpenDirect opens an existing file for direct writes of whole blocks. The writes are visible to every open File of
	// that name, and its Sync makes them durable. No other write to the file may run concurrently with one.
	//
	// OpenDirect or a write returns errors.ErrUnsupported if the file system or device lacks the feature.
	OpenDirect(name string) (DirectFile, error)
	// DirectMemory returns aligned memory for direct writes, and a function that frees it.
	DirectMemory(size int) (memory []byte, free func(), err error)
}

// DirectFile is a file that is open for direct writes.
type DirectFile interface {
	io.WriterAt
	io.Closer
}
