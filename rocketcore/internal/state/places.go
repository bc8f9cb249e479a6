package state

import "iter"

// pageKeys is how many keys share a page, which is a line of the processor's caches.
const pageKeys = 16

// places has the place of each key of a table.
//
// A map of a million keys misses the processor's caches twice for each. So keys that are used together may share a page: a request has batches for
// one partition after another, and those have numbers in a row.
type places[K comparable] struct {
	// split returns the key of a page, and a number below pageKeys. If it is nil, there are no pages.
	split func(K) (page K, slot int)
	of    map[K]uint32       // key → place, or page's key → its number
	pages [][pageKeys]uint32 // places plus one, 0 = none
	free  []uint32           // numbers of pages
	count int
}

func (p *places[K]) get(k K) (place uint32, ok bool) {
	if p.split == nil {
		place, ok = p.of[k]
		return place, ok
	}
	k, slot := p.split(k)
	page, ok := p.of[k]
	if !ok || p.pages[page][slot] == 0 {
		return 0, false
	}
	return p.pages[page][slot] - 1, true
}

// add takes a key that is not there.
func (p *places[K]) add(k K, place uint32) {
	if p.count++; p.split == nil {
		p.of[k] = place
		return
	}
	k, slot := p.split(k)
	page, ok := p.of[k]
	if !ok {
		if n := len(p.free); n > 0 {
			page, p.free = p.free[n-1], p.free[:n-1]
		} else {
			page, p.pages = uint32(len(p.pages)), append(p.pages, [pageKeys]uint32{})
		}
		p.of[k] = page
	}
	p.pages[page][slot] = place + 1
}

// remove takes a key that is there.
func (p *places[K]) remove(k K) {
	if p.count--; p.split == nil {
		delete(p.of, k)
		return
	}
	k, slot := p.split(k)
	page := p.of[k]
	if p.pages[page][slot] = 0; p.pages[page] == [pageKeys]uint32{} {
		delete(p.of, k)
		p.free = append(p.free, page)
	}
}

// all yields the places in no order. Keys may be removed meanwhile.
func (p *places[K]) all() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for _, n := range p.of {
			if p.split == nil {
				if !yield(n) {
					return
				}
				continue
			}
			for slot := range pageKeys {
				if place := p.pages[n][slot]; place != 0 && !yield(place-1) {
					return
				}
			}
		}
	}
}
