package cleaner

import "math/bits"

// version is the newest record of a key within one table.
type version struct {
	high    uint64 // of the key's hash
	low     uint32
	ordinal uint32 // among all scanned records, from 1; 0 marks a free slot
}

const (
	versionBytes = 16
	// smallestTable is the initial number of slots, because most queues are small.
	smallestTable = 1 << 10
	// tableSlack is the number of overflow slots at the end. Probing does not wrap around, so the table stays nearly
	// sorted.
	tableSlack = 1 << 8
)

// table is an open-addressing hash table of versions. Slots are ordered by hash, over all hashes or, during a merge,
// over one range.
type table struct {
	slots    []version
	used     int
	maxSlots int // maximum number of slots, excluding the slack
	ranges   uint64
	read     uint32 // see prefetch
}

// newTable returns a table that grows on demand to about memory bytes.
func newTable(memory int64) *table {
	t := &table{maxSlots: int(max(memory/versionBytes-tableSlack, smallestTable)), ranges: 1}
	t.slots = make([]version, min(smallestTable, t.maxSlots)+tableSlack)
	return t
}

// rangeOf returns the number of the range that holds a hash, and the hash's position in it as a fraction of 1<<64.
func rangeOf(high, ranges uint64) (number, within uint64) { return bits.Mul64(high, ranges) }

// put records the version of a key, unless a newer one exists. It returns false if the table is full.
func (t *table) put(v version) bool {
	for {
		if t.insert(v) {
			return true
		}
		if !t.grow() {
			return false
		}
	}
}

// prefetch loads the slots of versions into the CPU cache together, so that the cache misses overlap.
func (t *table) prefetch(versions []version) {
	size, read := len(t.slots)-tableSlack, uint32(0)
	for i := range versions {
		read |= t.slots[t.idealSlot(versions[i].high, size)].ordinal
	}
	t.read = read // keeps the compiler from removing the loads
}

func (t *table) insert(v version) bool {
	size := len(t.slots) - tableSlack
	if t.used >= size/4*3 {
		return t.replace(v)
	}
	for i := t.idealSlot(v.high, size); i < len(t.slots); i++ {
		p := &t.slots[i]
		if p.ordinal == 0 {
			*p = v
			t.used++
			return true
		}
		if p.high == v.high && p.low == v.low {
			p.ordinal = max(p.ordinal, v.ordinal)
			return true
		}
	}
	return false
}

// replace is insert for a full table: it only updates existing keys.
func (t *table) replace(v version) bool {
	for i := t.idealSlot(v.high, len(t.slots)-tableSlack); i < len(t.slots) && t.slots[i].ordinal != 0; i++ {
		if p := &t.slots[i]; p.high == v.high && p.low == v.low {
			p.ordinal = max(p.ordinal, v.ordinal)
			return true
		}
	}
	return false
}

func (t *table) idealSlot(high uint64, size int) int {
	_, within := rangeOf(high, t.ranges)
	slot, _ := bits.Mul64(within, uint64(size))
	return int(slot)
}

// grow doubles the table, up to its bound.
func (t *table) grow() bool {
	before := len(t.slots) - tableSlack
	size := min(2*before, t.maxSlots)
	if size <= before {
		return false
	}
	larger := table{slots: make([]version, size+tableSlack), maxSlots: t.maxSlots, ranges: t.ranges}
	for _, v := range t.slots {
		if v.ordinal != 0 && !larger.insert(v) {
			return false
		}
	}
	*t = larger
	return true
}

// reset empties the table and prepares it for one of the given number of hash ranges.
func (t *table) reset(ranges uint64) {
	clear(t.slots)
	t.used, t.ranges = 0, ranges
}

// sorted moves the versions to the front in hash order. The caller must then call reset.
func (t *table) sorted() []version {
	out := t.slots[:0]
	for _, v := range t.slots {
		if v.ordinal == 0 {
			continue
		}
		out = append(out, v)
		// Few versions are far from their ideal slot, so insertion sort is fast.
		for i := len(out) - 1; i > 0 && out[i-1].high > v.high; i-- {
			out[i], out[i-1] = out[i-1], v
		}
	}
	return out
}
