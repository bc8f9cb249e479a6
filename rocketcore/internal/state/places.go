package state

import "iter"

// pageKeys is the number of keys per page. A page is one CPU cache line.
const pageKeys = 16

// rowIndex maps the keys of a table to row IDs.
//
// A lookup in a map of a million keys costs two cache misses. Keys that are used together can therefore share a page: a
// request usually has batches for consecutive partitions. A page is allocated only for its second key, because many
// topics have a single queue.
type places[K comparable] struct {
	// split returns a key's page key and its slot, below pageKeys. If split is nil, keys do not share pages.
	split func(K) (page K, slot int)
	of    map[K]placeOrPage  // by page key
	pages [][pageKeys]uint32 // row ID plus one; 0 if the slot is empty
	free  []uint32           // unused page numbers
	count int
}

// rowOrPage is either the row ID and slot of the only key of a page, or the complement of a page number. Like a row ID,
// it has four bytes.
type placeOrPage int32

// inlineRows is the number of row IDs that fit into a rowOrPage. A key with a higher row ID always gets a page.
const alonePlaces = 1 << 31 / pageKeys

func (e placeOrPage) paged() bool   { return e < 0 }
func (e placeOrPage) page() uint32  { return uint32(^e) }
func (e placeOrPage) place() uint32 { return uint32(e) / pageKeys }
func (e placeOrPage) slot() int     { return int(e) % pageKeys }

func (p *places[K]) slot(k K) (page K, slot int) {
	if p.split == nil {
		return k, 0
	}
	return p.split(k)
}

func (p *places[K]) get(k K) (place uint32, ok bool) {
	k, slot := p.slot(k)
	e, ok := p.of[k]
	if e.paged() {
		place = p.pages[e.page()][slot]
		return max(place, 1) - 1, place != 0
	}
	if !ok || e.slot() != slot {
		return 0, false
	}
	return e.place(), true
}

// add adds a key, which must not exist.
func (p *places[K]) add(k K, place uint32) {
	p.count++
	k, slot := p.slot(k)
	e, ok := p.of[k]
	if !ok && place < alonePlaces {
		p.of[k] = placeOrPage(place*pageKeys + uint32(slot))
		return
	}
	if !e.paged() {
		page := p.emptyPage()
		if ok {
			p.pages[page][e.slot()] = e.place() + 1
		}
		e = ^placeOrPage(page)
		p.of[k] = e
	}
	p.pages[e.page()][slot] = place + 1
}

func (p *places[K]) emptyPage() (number uint32) {
	if n := len(p.free); n > 0 {
		number, p.free = p.free[n-1], p.free[:n-1]
		return number
	}
	p.pages = append(p.pages, [pageKeys]uint32{})
	return uint32(len(p.pages) - 1)
}

// remove removes a key, which must exist.
func (p *places[K]) remove(k K) {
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
func (p *places[K]) all() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for _, e := range p.of {
			if !e.paged() {
				if !yield(e.place()) {
					return
				}
				continue
			}
			for slot := range pageKeys {
				if place := p.pages[e.page()][slot]; place != 0 && !yield(place-1) {
					return
				}
			}
		}
	}
}
