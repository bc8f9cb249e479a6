package cleaner

import (
	"errors"
	"math"
)

// newest records whether each scanned record is the newest of its key. Records are queried in scan order, so only a
// window of the result bitmap needs to be in memory.
type newest struct {
	table *table
	spill spill
	pay   func(bytes int) error // accounts for the I/O of the spill file
	read  uint32                // records so far

	bits     []uint64
	maxWords int    // maximum length of bits
	first    uint32 // ordinal of the first record in bits; 0 if bits is not loaded
}

// maxRecords limits a round, because an ordinal has 32 bits.
const maxRecords = math.MaxUint32 - 1

var errTooMany = errors.New("the queue has too many records to compact in one round")

// number assigns ordinals to the next records and returns the first one.
func (n *newest) number(records int) (first uint32, err error) {
	if int64(n.read)+int64(records) > maxRecords {
		return 0, errTooMany
	}
	first = n.read + 1
	n.read += uint32(records)
	return first, nil
}

// add adds records that have a key. A record without a key is never the newest.
func (n *newest) add(versions []version) error {
	for ; len(versions) > 0; versions = versions[min(prefetched, len(versions)):] {
		now := versions[:min(prefetched, len(versions))]
		n.table.prefetch(now)
		for _, v := range now {
			if n.table.put(v) {
				continue
			}
			if err := n.flush(); err != nil {
				return err
			}
			n.table.put(v)
		}
	}
	return nil
}

// prefetched is the number of versions added together. Their slots fit into the L1 cache.
const prefetched = 128

// flush spills the table to the temporary file.
func (n *newest) flush() error {
	if err := n.spill.add(n.table.sorted(), n.pay); err != nil {
		return err
	}
	n.table.reset(1)
	return nil
}

// done completes the first pass.
func (n *newest) done() error {
	if len(n.spill.runs) > 0 {
		return n.flush()
	}
	return nil
}

// of reports whether the batch with ordinal first is marked as newest, and appends the same for each of its records to
// out. Ordinals must increase from call to call.
func (n *newest) of(first uint32, records int, out []bool) (batch bool, _ []bool, err error) {
	if int64(first)+int64(records) > int64(n.read) {
		return false, out, ErrChanged
	}
	if batch, err = n.is(first); err != nil {
		return false, out, err
	}
	for i := range uint32(records) {
		newest, err := n.is(first + 1 + i)
		if err != nil {
			return false, out, err
		}
		out = append(out, newest)
	}
	return batch, out, nil
}

func (n *newest) is(ordinal uint32) (bool, error) {
	if at := int64(ordinal) - int64(n.first); n.first == 0 || at >= int64(len(n.bits))*64 {
		if err := n.loadWindow(ordinal); err != nil {
			return false, err
		}
	}
	at := ordinal - n.first
	return n.bits[at/64]&(1<<(at%64)) != 0, nil
}

// loadWindow computes the bitmap for the records starting at first.
func (n *newest) loadWindow(first uint32) error {
	words := min((int(n.read-first)+64)/64, n.maxWords)
	n.first = first
	if len(n.bits) != words {
		n.bits = make([]uint64, words)
	} else {
		clear(n.bits)
	}
	if len(n.spill.runs) == 0 {
		n.mark()
		return nil
	}
	for ranges := n.table.ranges; ; ranges *= 2 { // bits set before a range overflowed remain correct
		ok, err := n.merge(ranges)
		if err != nil || ok {
			return err
		}
	}
}

// mark sets the bits of the versions in the table.
func (n *newest) mark() {
	for i := range n.table.slots {
		at := int64(n.table.slots[i].ordinal) - int64(n.first)
		if at >= 0 && at < int64(len(n.bits))*64 {
			n.bits[at/64] |= 1 << (at % 64)
		}
	}
}

// merge finds the newest versions, one range of hashes after another. It returns false if one does not fit into the
// table.
func (n *newest) merge(ranges uint64) (bool, error) {
	n.spill.rewind()
	for number := range ranges {
		n.table.reset(ranges)
		fits := true
		for i := range n.spill.runs {
			err := n.spill.read(&n.spill.runs[i], n.pay, func(v version) bool {
				if at, _ := rangeOf(v.high, ranges); at != number {
					return false
				}
				fits = n.table.put(v)
				return fits
			})
			if err != nil || !fits {
				return false, err
			}
		}
		n.mark()
	}
	return true, nil
}
