package state

import "iter"

// pageKeys is the number of keys per page. A page is one CPU cache line.
const pageKeys = 16

// rowIndex maps the keys of a table to row IDs.
//
// A lookup in a map of a million keys costs two cache misses. Keys that are used together can therefore share a page: a
// request usually has batches for consecutive partitions. A page is allocated only for its second key, because many
// topics have a single queue.
type rowIndex[K comparable] struct {
	// split returns a key's page key and its slot, below pageKeys. If split is nil, keys do not share pages.
	split func(K) (page K, slot int)
	of    map[K]rowOrPage    // by page key
	pages [][pageKeys]uint32 // row ID plus one; 0 if the slot is empty
	free  []uint32           // unused page numbers
	count int
}

// rowOrPage is either the row ID and slot of the only key of a page, or the complement of a page number. Like a row ID,
// it has four bytes.
type rowOrPage int32

// inlineRows is the number of row IDs that fit into a rowOrPage. A key with a higher row ID always gets a page.
const inlineRows = 1 << 31 / pageKeys

func (e rowOrPage) paged() bool   { return e < 0 }
func (e rowOrPage) page() uint32  { return uint32(^e) }
func (e rowOrPage) rowID() uint32 { return uint32(e) / pageKeys }
func (e rowOrPage) slot() int     { return int(e) % pageKeys }

func (p *rowIndex[K]) slot(k K) (page K, slot int) {
	if p.split == nil {
		return k, 0
	}
	return p.split(k)
}

func (p *rowIndex[K]) get(k K) (rowID uint32, ok bool) {
	k, slot := p.slot(k)
	e, ok := p.of[k]
	if e.paged() {
		rowID = p.pages[e.page()][slot]
		return max(rowID, 1) - 1, rowID != 0
	}
	if !ok || e.slot() != slot {
		return 0, false
	}
	return e.rowID(), true
}

// add adds a key, which must not exist.
func (p *rowIndex[K]) add(k K, rowID uint32) {
	p.count++
	k, slot := p.slot(k)
	e, ok := p.of[k]
	if !ok && rowID < inlineRows {
		p.of[k] = rowOrPage(rowID*pageKeys + uint32(slot))
		return
	}
	if !e.paged() {
		page := p.emptyPage()
		if ok {
			p.pages[page][e.slot()] = e.rowID() + 1
		}
		e = ^rowOrPage(page)
		p.of[k] = e
	}
	p.pages[e.page()][slot] = rowID + 1
}

func (p *rowIndex[K]) emptyPage() (number uint32) {
	if n := len(p.free); n > 0 {
		number, p.free = p.free[n-1], p.free[:n-1]
		return number
	}
	p.pages = append(p.pages, [pageKeys]uint32{})
	return uint32(len(p.pages) - 1)
}

// remove removes a key, which must exist.
func (p *rowIndex[K]) remove(k K) {
	p.count--
	k, slot := p.slot(k)
	if e := p.of[k]; e.paged() {
		if p.pages[e.page()][slot] = 0; p.pages[e.page()] != [pageKeys]uint32{} {
			return
		}
		p.free = append(p.free, e.page())
	}
	delete(p.of, k)
}

// all yields the row IDs in no particular order. Keys may be removed during the iteration.
func (p *rowIndex[K]) all() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for _, e := range p.of {
			if !e.paged() {
				if !yield(e.rowID()) {
					return
				}
				continue
			}
			for slot := range pageKeys {
				if rowID := p.pages[e.page()][slot]; rowID != 0 && !yield(rowID-1) {
					return
				}
			}
		}
	}
}
