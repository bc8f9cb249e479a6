package segment

import (
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/vfs"
)

// errNotAllocated marks a segment that could not be allocated for lack of space. The log is unchanged and no sync
// has failed, so the allocation can be retried.
var errNotAllocated = errors.New("segment not allocated")

// targetBytes is the size of the next segment.
func (o *Options) targetBytes() int64 { return o.Space.State().SegmentBytes(o.SegmentBytes) }

// keepsSpare reports whether a file of this size is worth keeping for a later segment.
func (o *Options) keepsSpare(size int64) bool {
	return size == o.targetBytes() && o.Space.State().Level == diskspace.Normal
}

// awaitSpace pauses before a write is retried. It returns false if the write must fail instead.
func (o *Options) awaitSpace(cause error) bool { return o.AwaitSpace != nil && o.AwaitSpace(cause) }

// wholeBlocks rounds a file size up to a multiple of the header size, which is one block.
func wholeBlocks(n int64) int64 { return (n + headerBytes - 1) / headerBytes * headerBytes }

// ReleaseUnused frees the spare files, and the part of the open segment's preallocation that exceeds a new segment's.
func (l *Log) ReleaseUnused() error {
	// The writer may be waiting for the very space that this call frees. Its segment is full in that case.
	idle := l.writeMu.TryLock()
	if idle {
		defer l.writeMu.Unlock()
	}
	l.jobMu.Lock()
	defer l.jobMu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if err := l.removeSpares(); err != nil || !idle {
		return err
	}
	return l.shrinkTail(l.o.targetBytes())
}

func (l *Log) removeSpares() error {
	for {
		old, ok := l.spares.take(0)
		if !ok {
			return nil
		}
		if err := l.o.FS.Remove(path.Join(l.o.Dir, old.name)); err != nil {
			return err
		}
	}
}

// shrinkTail truncates the open segment so that about keep bytes of it are unused. The caller must hold writeMu and
// jobMu.
func (l *Log) shrinkTail(keep int64) error {
	s := l.tail.seg
	size := wholeBlocks(s.end + keep)
	if size >= s.size {
		return nil
	}
	if err := l.tail.file.Truncate(size); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.size = size
	return nil
}

// RollAbove closes the open segment if it holds entries and at least minBytes, so that it can be reclaimed. It does
// nothing while an append is in progress or if there is no space for the next segment.
func (l *Log) RollAbove(minBytes int64) error {
	if !l.writeMu.TryLock() {
		return nil
	}
	defer l.writeMu.Unlock()
	if err := l.usable(); err != nil || l.tail.seg.empty() || l.tail.seg.end < minBytes {
		return err
	}
	if err := l.tryRoll(l.last+1, l.lastTime, 0); !errors.Is(err, errNotAllocated) {
		l.worker.poke(l)
		return err
	}
	return nil
}

// DropOlderFloor records that only the newest checkpoint remains, which becomes the limit of Compact.
func (l *Log) DropOlderFloor() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.floors[0] = l.floors[1]
}

// notAllocated adds errNotAllocated to an error that reports a full disk.
func notAllocated(err error) error {
	if errors.Is(err, vfs.ErrNoSpace) {
		return fmt.Errorf("%w: %w", errNotAllocated, err)
	}
	return err
}
