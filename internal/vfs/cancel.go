package vfs

import (
	"context"

	"github.com/duolog/duolog/internal/memory"
)

// CacheReader is a File whose reads can block. Other files are read in the caller's goroutine, which keeps the
// in-memory file systems deterministic.
type CacheReader interface {
	// ReadCached fills a prefix of p without blocking and returns its length. Errors are left for ReadAt to report.
	ReadCached(p []byte, off int64) int
}

// ContextReader is an io.ReaderAt whose blocked reads return Context's error when it is done. Cached bytes are
// returned even then.
type ContextReader struct {
	Context context.Context
	File    File
}

func (r ContextReader) ReadAt(p []byte, off int64) (int, error) {
	cache, ok := r.File.(CacheReader)
	if !ok {
		return r.File.ReadAt(p, off)
	}
	for cached := 0; ; {
		n := cache.ReadCached(p[cached:], off+int64(cached))
		cached += n
		if cached == len(p) {
			return cached, nil
		}
		if n == 0 {
			n, err := r.readBlocking(p[cached:], off+int64(cached))
			return cached + n, err
		}
	}
}

// readBlocking reads into a private buffer, because an abandoned read outlives the caller's. The caller may also close
// the file: os.File keeps the descriptor open until the system call returns.
func (r ContextReader) readBlocking(p []byte, off int64) (int, error) {
	if r.Context.Done() == nil {
		return r.File.ReadAt(p, off)
	}
	var block memory.Block
	var private []byte
	var n int
	var err error
	if cancelled := Await(r.Context, func() {
		private = block.Allocate(len(p))
		n, err = r.File.ReadAt(private, off)
	}); cancelled != nil {
		return 0, cancelled // the block is left to the garbage collector
	}
	defer block.Release()
	return copy(p, private[:n]), err
}

// awaited bounds the running calls of Await, including abandoned ones. Each holds a thread and a buffer.
var awaited = make(chan struct{}, 256)

// Await runs a blocking file operation in another goroutine. If ctx is done first, it returns ctx's error, and call
// either never starts or continues in the background.
func Await(ctx context.Context, call func()) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case awaited <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	done := make(chan struct{})
	go func() {
		call()
		<-awaited
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
