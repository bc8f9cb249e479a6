package index

import (
	"container/list"
	"sync"

	"github.com/duolog/duolog/internal/descriptors"
	"github.com/duolog/duolog/internal/lru"
)

// blockCache caches blocks of index files.
type blockCache struct {
	mu     sync.Mutex // guards blocks
	blocks *lru.Cache[blockKey, []byte]
}

type blockKey struct {
	file  uint64 // unique for each opening of a file
	block uint64
}

// blockCost is the memory of a cached block: its bytes, a list element, a map slot and headers.
const blockCost = blockBytes + 160

// minBlocks is the minimum capacity of the cache.
const minBlocks = 8

func newBlockCache(bytes int64) *blockCache {
	return &blockCache{blocks: lru.New[blockKey, []byte](max(bytes, minBlocks*blockCost))}
}

func (c *blockCache) get(k blockKey) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	data, _ := c.blocks.Get(k)
	return data
}

func (c *blockCache) put(k blockKey, data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks.Add(k, data, blockCost)
}

// files is an LRU cache of open index files. A file in use stays open.
type files struct {
	mu     sync.Mutex
	limit  int
	open   map[Name]*list.Element
	order  list.List // of *file, most recently used first
	closed bool
}

func newFiles(limit int) *files { return &files{limit: limit, open: map[Name]*list.Element{}} }

// get returns an open file, opening it with make if need be. Each get needs a put.
func (f *files) get(n Name, make func(Name) (*file, error)) (*file, error) {
	f.mu.Lock()
	if e := f.open[n]; e != nil {
		f.order.MoveToFront(e)
		opened := e.Value.(*file)
		opened.users++
		f.mu.Unlock()
		return opened, nil
	}
	f.mu.Unlock()
	made, err := make(n) // not under the lock: it reads the disk
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		made.close()
		return nil, ErrClosed
	}
	if e := f.open[n]; e != nil { // opened concurrently
		made.close()
		made = e.Value.(*file)
		made.users++
		return made, nil
	}
	made.users = 1
	f.open[n] = f.order.PushFront(made)
	for e := f.order.Back(); e != nil && descriptors.CacheFull(len(f.open)-1, f.limit); {
		idle, before := e.Value.(*file), e.Prev()
		if idle.users == 0 {
			f.remove(e)
		}
		e = before
	}
	return made, nil
}

// put ends the use of a file.
func (f *files) put(used *file) {
	f.mu.Lock()
	defer f.mu.Unlock()
	used.users--
	if used.users == 0 && used.dropped {
		used.close()
	}
}

// drop evicts a file, so that the next get reopens it. Current users may continue.
func (f *files) drop(n Name) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if e := f.open[n]; e != nil {
		f.remove(e)
	}
}

// close evicts all files and rejects further opens.
func (f *files) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	for e := f.order.Front(); e != nil; e = f.order.Front() {
		f.remove(e)
	}
}

func (f *files) remove(e *list.Element) {
	gone := f.order.Remove(e).(*file)
	delete(f.open, gone.name)
	gone.dropped = true
	if gone.users == 0 {
		gone.close()
	}
}
