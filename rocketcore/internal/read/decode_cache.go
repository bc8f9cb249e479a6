package read

import (
	"sync"

	"github.com/duolog/duolog/internal/lru"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// decodeCache is a size-limited cache of decoded batches by position, which identifies a batch permanently. It also
// records the latest maxUndecodable undecodable batches.
type decodeCache struct {
	limit int64

	mu      sync.Mutex // guards the fields below
	batches *lru.Cache[message.Position, *decodedBatch]

	undecodable map[message.Position]error
	oldest      []message.Position // keys of undecodable; a ring buffer once full
	next        int                // index in oldest of the next key to evict
}

// maxUndecodable is the number of undecodable batches that are cached. Reading an evicted one decodes it again.
const maxUndecodable = 1024

type decodedBatch struct {
	position      message.Position
	originalQueue message.Queue // queue for which the batch was stored
	origin        *state.Origin
	control       bool
	producer      int64 // producer ID
	transactional bool
	records       []message.Record
	attributes    []message.Attributes
	attributesErr error // error from decoding the attributes
	bytes         int64
}

func newDecodeCache(limit int64) *decodeCache {
	return &decodeCache{
		limit: limit, batches: lru.New[message.Position, *decodedBatch](limit),
		undecodable: map[message.Position]error{},
	}
}

// get returns a cached batch or its cached decode error. Both are nil on a miss.
func (c *decodeCache) get(p message.Position) (*decodedBatch, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.undecodable[p]; err != nil {
		return nil, err
	}
	batch, _ := c.batches.Get(p)
	return batch, nil
}

// put caches a batch unless it exceeds half of the cache.
func (c *decodeCache) put(b *decodedBatch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b.bytes <= c.limit/2 {
		c.batches.Add(b.position, b, b.bytes)
	}
}

// markUndecodable records a batch as undecodable. It returns false if the batch was already recorded.
func (c *decodeCache) markUndecodable(p message.Position, err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.undecodable[p] != nil {
		return false
	}
	if len(c.oldest) < maxUndecodable {
		c.oldest = append(c.oldest, p)
	} else {
		delete(c.undecodable, c.oldest[c.next])
		c.oldest[c.next] = p
		c.next = (c.next + 1) % maxUndecodable
	}
	c.undecodable[p] = err
	return true
}

// decodedBytes estimates the memory of decoded records: the structs, the buffer of keys and values, and header names.
func decodedBytes(records []message.Record, stored int) int64 {
	const perBatch = 200
	n := int64(perBatch)
	expanded := 0
	for i := range records {
		r := &records[i]
		n += recordStructBytes
		expanded += len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			n += headerStructBytes + int64(len(h.Key))
			expanded += len(h.Value)
		}
	}
	return n + int64(max(expanded, stored))
}
