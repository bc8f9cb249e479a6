package tiered

import (
	"bytes"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/rocketcore/message"
)

// A filter is a Bloom filter of pairs: a hash and the number of a block or range that contains it. All bits of a hash
// are in one page, so one small read shows which blocks or ranges to search.

const (
	pageBytes    = 4096 // with its CRC
	bytesPerPair = 2
	bitsPerPair  = 11
	// maxPairs limits the memory of a filter that is being built. A larger filter matches everything.
	maxPairs = 2 << 20
	// positionShift groups 16 adjacent positions under one hash.
	positionShift = 4
)

type pair struct {
	hash uint64
	in   uint32
}

// pairs collects the content of a filter.
type pairs []pair

func (p *pairs) add(hash uint64, in uint32) {
	if n := len(*p); n <= maxPairs && (n == 0 || (*p)[n-1] != pair{hash, in}) {
		*p = append(*p, pair{hash, in})
	}
}

func mix(h uint64) uint64 {
	h = (h ^ h>>32) * 0xd6e8feb86659fd93
	h = (h ^ h>>32) * 0xd6e8feb86659fd93
	return h ^ h>>32
}

// hashKey is FNV-1a, mixed.
func hashKey(key []byte) uint64 {
	h := uint64(0xcbf29ce484222325)
	for _, c := range key {
		h = (h ^ uint64(c)) * 0x100000001b3
	}
	return mix(h)
}

func hashPosition(p message.Position) uint64 { return mix(uint64(p) >> positionShift) }

// pageOf locates the page of a hash in a filter of the given size.
func pageOf(hash uint64, filterBytes int) (offset, length int) {
	if filterBytes <= pageBytes {
		return 0, filterBytes
	}
	return int(hash>>32*uint64(filterBytes/pageBytes)>>32) * pageBytes, pageBytes
}

// eachBit visits the bits of a pair in a page without its CRC, until visit returns false.
func eachBit(page []byte, p pair, visit func(b *byte, mask byte) bool) bool {
	g := mix(p.hash + uint64(p.in+1)*0x9e3779b97f4a7c15)
	a, b := uint32(g>>32), uint32(g)|1
	for i := range uint32(bitsPerPair) {
		bit := uint64(a+i*b) * uint64(len(page)*8) >> 32
		if !visit(&page[bit/8], 1<<(bit%8)) {
			return false
		}
	}
	return true
}

// pageCRC binds a page to its object and location.
func pageCRC(object string, at int64, page []byte) uint32 {
	return crc32c.Update(crc32c.Sum(le.AppendUint64([]byte(object), uint64(at))), page)
}

// appendTo appends the filter to an object. An empty filter has no bytes.
func (p pairs) appendTo(out []byte, object string) []byte {
	if len(p) == 0 {
		return out
	}
	start := len(out)
	size := max(len(p)*bytesPerPair, 16) + 4
	fill := byte(0)
	if len(p) > maxPairs {
		p = nil
		size = 8
		fill = 0xff
	} else if size > pageBytes {
		size = (size + pageBytes - 1) / pageBytes * pageBytes
	}
	out = append(out, bytes.Repeat([]byte{fill}, size)...)
	for _, one := range p {
		offset, length := pageOf(one.hash, size)
		eachBit(out[start+offset:][:length-4], one, func(b *byte, mask byte) bool {
			*b |= mask
			return true
		})
	}
	for at, length := start, min(size, pageBytes); at < len(out); at += length {
		le.PutUint32(out[at+length-4:], pageCRC(object, int64(at), out[at:][:length-4]))
	}
	return out
}

// Match is the part of a filter that applies to one key or position.
type Match struct {
	hash uint64
	page []byte
}

// In reports whether a block or range may contain the key or position.
func (m Match) In(number int) bool {
	return m.page != nil &&
		eachBit(m.page, pair{m.hash, uint32(number)}, func(b *byte, mask byte) bool { return *b&mask != 0 })
}

// InAny reports whether any of the first n blocks or ranges may contain the key or position.
func (m Match) InAny(n int) bool {
	for i := range n {
		if m.In(i) {
			return true
		}
	}
	return false
}
