package segment

// cache keeps the newest entries in memory, so that replication reads no file. It stores the caller's payload slices
// and holds a reference to their memory. Guarded by Log.mu.
type cache struct {
	maxBytes int64
	entries  []Entry // contiguous; those before head are evicted
	head     int
	bytes    int64
}

// entryCost is an entry's memory overhead in addition to its payload.
const entryCost = 96

func (c *cache) first() uint64 {
	if c.head == len(c.entries) {
		return 0
	}
	return c.entries[c.head].Index
}

func (c *cache) cost(e *Entry) int64 { return int64(e.Len()) + entryCost }

// push appends an entry. Entries at or above its index must have been cut.
func (c *cache) push(e Entry) {
	e.Memory.Hold()
	c.entries = append(c.entries, e)
	c.bytes += c.cost(&e)
	c.trim()
}

// trim evicts the oldest entries that exceed the limit.
func (c *cache) trim() {
	for c.bytes > c.maxBytes && c.head < len(c.entries) {
		c.bytes -= c.cost(&c.entries[c.head])
		c.entries[c.head].Memory.Release()
		c.entries[c.head] = Entry{}
		c.head++
	}
	if c.head > 64 && c.head > len(c.entries)/2 {
		n := copy(c.entries, c.entries[c.head:])
		clear(c.entries[n:])
		c.entries, c.head = c.entries[:n], 0
	}
}

// cut drops the entries at and above i.
func (c *cache) cut(i uint64) {
	first := c.first()
	if first == 0 {
		return
	}
	keep := c.head
	if i > first {
		keep = min(len(c.entries), c.head+int(i-first))
	}
	for k := keep; k < len(c.entries); k++ {
		c.bytes -= c.cost(&c.entries[k])
		c.entries[k].Memory.Release()
	}
	clear(c.entries[keep:])
	c.entries = c.entries[:keep]
}

// get appends entries in [lo, hi) to out while their payloads fit in budget, or out is empty, and returns the remaining
// budget. It appends nothing if lo is not cached. It acquires a memory reference per entry for the caller.
func (c *cache) get(out []Entry, lo, hi uint64, budget int64) ([]Entry, int64) {
	first := c.first()
	if first == 0 || lo < first || lo-first >= uint64(len(c.entries)-c.head) {
		return out, budget
	}
	for _, e := range c.entries[c.head+int(lo-first):] {
		n := int64(e.Len())
		if e.Index >= hi || len(out) > 0 && n > budget {
			break
		}
		e.Memory.Hold()
		out = append(out, e)
		budget -= n
	}
	return out, budget
}
