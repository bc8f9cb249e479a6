package state

import "iter"

// pageKeys is how many keys share a page, which is a line of the processor's caches.
const pageKeys = 16

// places has the place of each key of a table.
//
// A map of a million keys misses the processor's caches twice for each. So keys that are used together may share a page: a request has batches for
// one partition after another, and those have numbers in a row. A page is made for its second key, because many topics have one queue.
type places[K comparable] struct {
	// split returns the key of a page, and a number below pageKeys. If it is nil, every key is alone.
	split func(K) (page K, slot int)
	of    map[K]placeOrPage  // by the page's key
	pages [][pageKeys]uint32 // places plus one, 0 = none
	free  []uint32           // numbers of pages
	count int
}

// placeOrPage is the place and slot of a key that is alone in its page, or the complement of a page's number. It has four bytes, as a place has.
type placeOrPage int32

// alonePlaces is how many places fit into a placeOrPage. A key with a later one gets a page at once.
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

// add takes a key that is not there.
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

// remove takes a key that is there.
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

// all yields the places in no order. Keys may be removed meanwhile.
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
