package tiered

import (
	"bytes"
	"container/list"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/worktime"
)

// ErrLoading means that a read would have to wait for the store.
var ErrLoading = errors.New("remote data is being downloaded")

const (
	// A failed download is repeated once its error has been reported and is retryAfter old, or is forgetAfter old.
	retryAfter  = time.Second
	forgetAfter = time.Minute
	// maxDownloads limits concurrent requests. Read-ahead may use half of them.
	maxDownloads = 128
	entryBytes   = 256
)

// Cache holds verified parts of objects and joins concurrent reads of the same part. Cached and downloading parts
// together stay within its limit, except that one part is always allowed. Half of the limit is available for downloads,
// and half for parts that were read ahead and not used yet.
type Cache struct {
	store        objectstore.Store
	limit        int64
	hits, misses metrics.Counter

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	mu        sync.Mutex
	entries   map[key]*entry
	order     list.List // of finished entries, most recently used first
	cached    int64
	loading   int64
	unused    int64
	downloads int
	blocked   waiters // readers whose download could not start
}

type key struct {
	object string
	at     int64
}

// part is a byte range of an object. parse verifies and decodes it, and returns the memory that the result needs.
type part struct {
	key
	length int
	parse  func(data []byte) (value any, cost int64, ok bool)
}

type entry struct {
	key     key
	element *list.Element // nil during the download
	waiters waiters
	value   any
	cost    int64
	unused  int64 // its share of Cache.unused

	err      error
	failedAt time.Time
	reported bool

	window   int  // read-ahead of the reader that is expected to reach this block
	followed bool // ReadAhead has run for this block
}

type waiters map[notify.Signal]struct{}

func (w *waiters) add(s notify.Signal) {
	if *w == nil {
		*w = waiters{}
	}
	(*w)[s] = struct{}{}
}

func (w *waiters) notify() {
	for s := range *w {
		s.Notify()
	}
	*w = nil
}

// NewCache returns a cache of limit bytes. The store's requests must have deadlines. r may be nil.
func NewCache(store objectstore.Store, limit int64, r *metrics.Registry) *Cache {
	reads := r.Counters("duolog_remote_cache_reads_total",
		"Reads of the cache of remote data, by whether they had to wait for a download.", "result")
	c := &Cache{
		store: store, limit: limit, entries: map[key]*entry{}, hits: reads.With("hit"), misses: reads.With("miss"),
	}
	c.ctx, c.stop = context.WithCancel(context.Background())
	r.GaugeFunc("duolog_remote_cache_bytes", "Memory of cached and downloading remote data.", func() float64 {
		return float64(c.Bytes())
	})
	return c
}

// Bytes returns the memory in use.
func (c *Cache) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cached + c.loading
}

// Close cancels the downloads and waits for them.
func (c *Cache) Close() {
	c.mu.Lock()
	c.stop()
	c.mu.Unlock()
	c.running.Wait()
}

func (c *Cache) get(ctx context.Context, p part, loaded notify.Signal) (any, error) {
	if loaded != nil {
		return c.try(p, loaded)
	}
	loaded = notify.NewSignal()
	for {
		value, err := c.try(p, loaded)
		if err != ErrLoading {
			return value, err
		}
		idle := worktime.Pause(ctx)
		select {
		case <-loaded:
		case <-ctx.Done():
		}
		idle.Resume()
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
	}
}

func (c *Cache) try(p part, loaded notify.Signal) (any, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.ctx.Err(); err != nil {
		return nil, err
	}
	e := c.entries[p.key]
	if e != nil && e.err != nil {
		if age := time.Since(e.failedAt); age < retryAfter || !e.reported && age < forgetAfter {
			e.reported = true
			return nil, e.err
		}
		c.remove(e)
		e = nil
	}
	if e == nil {
		if c.downloads > 0 && (c.downloads >= maxDownloads || c.loading+int64(p.length) > c.limit/2) {
			c.blocked.add(loaded)
			return nil, ErrLoading
		}
		e = c.start(p)[0]
	}
	c.unused, e.unused = c.unused-e.unused, 0
	if e.element == nil {
		c.misses.Inc()
		e.waiters.add(loaded)
		return nil, ErrLoading
	}
	c.hits.Inc()
	c.order.MoveToFront(e.element)
	return e.value, nil
}

// prefetch starts one download for adjacent parts that are not known yet. It returns nil if the limits do not allow it.
// The caller holds mu.
func (c *Cache) prefetch(parts ...part) []*entry {
	size := int64(lengthOf(parts))
	if c.ctx.Err() != nil || c.downloads >= maxDownloads/2 || c.loading+size > c.limit/4 || c.unused+size > c.limit/2 {
		return nil
	}
	entries := c.start(parts...)
	for i, e := range entries {
		e.unused = int64(parts[i].length)
	}
	c.unused += size
	return entries
}

func lengthOf(parts []part) (length int) {
	for _, p := range parts {
		length += p.length
	}
	return length
}

// start begins the download of adjacent parts with one request. The caller holds mu.
func (c *Cache) start(parts ...part) []*entry {
	entries, length := make([]*entry, len(parts)), lengthOf(parts)
	for i, p := range parts {
		entries[i] = &entry{key: p.key}
		c.entries[p.key] = entries[i]
	}
	c.loading, c.downloads = c.loading+int64(length), c.downloads+1
	c.evict()
	c.running.Go(func() {
		results := c.download(parts, length)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.loading, c.downloads = c.loading-int64(length), c.downloads-1
		for i, e := range entries {
			r := results[i]
			e.value = r.value
			e.cost = r.cost + entryBytes
			e.err = r.err
			e.failedAt = time.Now()
			e.element, c.cached = c.order.PushFront(e), c.cached+e.cost
			if r.err != nil && e.waiters == nil { // a failed read-ahead concerns no reader
				c.remove(e)
			}
			e.waiters.notify()
		}
		c.evict()
		c.blocked.notify()
	})
	return entries
}

// downloaded is a verified part, or the reason why it is not available.
type downloaded struct {
	value any
	cost  int64
	err   error
}

func (c *Cache) download(parts []part, length int) []downloaded {
	results := make([]downloaded, len(parts))
	all, err := c.store.Get(c.ctx, parts[0].object, parts[0].at, length)
	for i, p := range parts {
		if results[i].err = err; err != nil {
			continue
		}
		data := all[p.at-parts[0].at:][:p.length]
		if len(parts) > 1 {
			data = bytes.Clone(data) // parts are evicted separately
		}
		if value, cost, ok := p.parse(data); ok {
			results[i] = downloaded{value: value, cost: cost}
		} else {
			results[i].err = p.corrupt()
		}
	}
	return results
}

// evict removes the least recently used entries. It keeps the newest, whose readers may not have run yet.
func (c *Cache) evict() {
	for c.cached+c.loading > c.limit && c.order.Len() > 1 {
		c.remove(c.order.Back().Value.(*entry))
	}
}

func (c *Cache) remove(e *entry) {
	c.order.Remove(e.element)
	delete(c.entries, e.key)
	c.cached, c.unused = c.cached-e.cost, c.unused-e.unused
}
