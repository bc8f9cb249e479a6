package tiered

import (
	"context"
	"unsafe"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/message"
)

// The results of reads are shared and read-only. If a read's signal is not nil, the read does not wait for the store:
// it starts the download, returns ErrLoading, and notifies the signal when a retry can make progress.

func tablePart(r *Range) part {
	return part{key{r.Object, r.At + int64(r.DataBytes)}, int(r.TableBytes), func(data []byte) (any, int64, bool) {
		var blocks []Block
		ok := crc32c.Sum(data) == r.TableCRC && fields.Decode(data, func(f *fields.Codec) {
			fields.Rest(f, &blocks, func(b *Block) { b.fields(f) })
		})
		at, ordinal := r.At, uint32(0)
		for i := range blocks {
			b := &blocks[i]
			b.At = at
			b.Ordinal = ordinal
			at += int64(b.Bytes)
			ordinal += b.Span
		}
		return blocks, int64(len(data) + len(blocks)*int(unsafe.Sizeof(Block{}))), ok
	}}
}

func blockPart(r *Range, k *Block) part {
	return part{key{r.Object, k.At}, int(k.Bytes), func(data []byte) (any, int64, bool) {
		if crc32c.Sum(data) != k.CRC || int(k.Batches) > len(data) {
			return nil, 0, false
		}
		batches := make([]Batch, k.Batches)
		in := fields.Reader{Rest: data}
		ordinal := k.Ordinal
		for i := range batches {
			batches[i].read(&in)
			batches[i].Ordinal, ordinal = ordinal, ordinal+uint32(batches[i].Count)
		}
		return batches, int64(len(data) + len(batches)*int(unsafe.Sizeof(Batch{}))), in.Done()
	}}
}

func pagePart(object string, at int64, length int) part {
	return part{key{object, at}, length, func(data []byte) (any, int64, bool) {
		page := data[:length-4]
		return page, int64(length), pageCRC(object, at, page) == le.Uint32(data[length-4:])
	}}
}

// Table returns the blocks of a range.
func (c *Cache) Table(ctx context.Context, r *Range, loaded notify.Signal) ([]Block, error) {
	value, err := c.get(ctx, tablePart(r), loaded)
	blocks, _ := value.([]Block)
	return blocks, err
}

// Block returns the batches of a block.
func (c *Cache) Block(ctx context.Context, r *Range, k *Block, loaded notify.Signal) ([]Batch, error) {
	value, err := c.get(ctx, blockPart(r, k), loaded)
	batches, _ := value.([]Batch)
	return batches, err
}

func (c *Cache) match(ctx context.Context, object string, at int64, size int, hash uint64) (Match, error) {
	if size <= 4 {
		return Match{}, nil
	}
	offset, length := pageOf(hash, size)
	value, err := c.get(ctx, pagePart(object, at+int64(offset), length), nil)
	page, _ := value.([]byte)
	return Match{hash, page}, err
}

// MatchKey finds the blocks of a range that may have a record with a key.
func (c *Cache) MatchKey(ctx context.Context, r *Range, key string) (Match, error) {
	at := r.At + int64(r.DataBytes) + int64(r.TableBytes)
	return c.match(ctx, r.Object, at, int(r.KeyBytes), hashKey([]byte(key)))
}

// MatchPosition finds the ranges of r's object, by slot, that may have the record at a position.
func (c *Cache) MatchPosition(ctx context.Context, r *Range, p message.Position) (Match, error) {
	return c.match(ctx, r.Object, r.PositionsAt, int(r.PositionBytes), hashPosition(p))
}

// maxAhead is the number of blocks and tables that are loaded ahead of a steady reader.
const maxAhead = 32

// ReadAhead reports that a sequential reader has got block i of ranges[0], whose table is blocks. It starts loading the
// following blocks below an offset: one at first, and twice as many with each block that the reader reaches in order.
func (c *Cache) ReadAhead(ranges []*Range, blocks []Block, i int, below message.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	current := c.entries[key{ranges[0].Object, blocks[i].At}]
	if current == nil || current.followed {
		return
	}
	current.followed = true
	window := min(max(2*current.window, 1), maxAhead)
	run := aheadRun{cache: c, window: window}
	defer func() {
		// A reader with a large window has enough in flight, and completes the run with its next blocks.
		if window < 2*joinedBlocks {
			run.start()
		}
	}()
	for left, next := window, i+1; left > 0; left-- {
		if next >= len(blocks) {
			ranges = ranges[1:]
			if !run.start() || len(ranges) == 0 || ranges[0].From >= below {
				return
			}
			table := tablePart(ranges[0])
			if c.entries[table.key] == nil && c.prefetch(table) == nil {
				return
			}
			next = 0
			blocks, _ = c.entries[table.key].value.([]Block)
			if blocks == nil { // still loading
				continue
			}
		}
		if next > 0 && blocks[next-1].End >= below {
			run.start()
			return
		}
		if !run.add(blockPart(ranges[0], &blocks[next])) {
			return
		}
		next++
	}
}

// joinedBlocks is the number of adjacent blocks that are read ahead with one request. Stores charge per request, in
// money and in CPU time.
const joinedBlocks = 4

// aheadRun collects adjacent blocks for one download. Its methods return false if the cache's limits are reached.
type aheadRun struct {
	cache  *Cache
	window int
	parts  []part
}

func (r *aheadRun) add(p part) bool {
	if e := r.cache.entries[p.key]; e != nil {
		e.window = max(e.window, r.window)
		return r.start()
	}
	// A small cache allows only single blocks.
	if n := len(r.parts); n > 0 && (r.parts[n-1].at+int64(r.parts[n-1].length) != p.at ||
		int64(lengthOf(r.parts)+p.length) > r.cache.limit/16) && !r.start() {
		return false
	}
	r.parts = append(r.parts, p)
	return len(r.parts) < joinedBlocks || r.start()
}

// start begins the download of the collected blocks.
func (r *aheadRun) start() bool {
	if len(r.parts) == 0 {
		return true
	}
	entries := r.cache.prefetch(r.parts...)
	for _, e := range entries {
		e.window = r.window
	}
	r.parts = nil
	return entries != nil
}
