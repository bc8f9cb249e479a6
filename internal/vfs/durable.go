package vfs

import (
	"cmp"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
)

// noCut is the value of diskSide.low for a file that was not truncated.
const noCut = math.MaxInt64

// diskSide is the durable state of a node, and the changes that a sync would add to it.
type diskSide struct {
	stable  content  // file: durable contents
	dirty   []extent // file: unsynced ranges
	resized bool     // file: the length is unsynced
	low     int64    // file: minimum length since the last sync; data above it was truncated

	entries map[string]*node // directory: durable entries
}

type extent struct{ from, to int64 }

// durable returns the entries of a directory that survive a power loss.
func durable(dir *node) map[string]*node { return dir.disk.entries }

// write stores p in the visible contents.
func (n *node) write(p []byte, off int64) {
	if len(p) == 0 {
		return
	}
	end := off + int64(len(p))
	n.disk.resized = n.disk.resized || end > n.data.length
	n.data.writeAt(p, off)
	if last := len(n.disk.dirty) - 1; last >= 0 && n.disk.dirty[last].to == off {
		n.disk.dirty[last].to = end
		return
	}
	n.disk.dirty = append(n.disk.dirty, extent{off, end})
	if len(n.disk.dirty) > 4096 {
		n.disk.dirty = merged(n.disk.dirty)
	}
}

// resize sets the visible length.
func (n *node) resize(length int64) {
	if length == n.data.length {
		return
	}
	n.disk.resized = true
	n.disk.low = min(n.disk.low, length)
	n.data.resize(length)
}

// sync makes all unsynced changes durable.
func (n *node) sync() {
	d := &n.disk
	if d.low < d.stable.length {
		d.stable.resize(d.low)
	}
	for _, e := range d.dirty {
		d.stable.copyFrom(&n.data, e.from, e.to)
	}
	if d.resized {
		d.stable.resize(n.data.length)
	}
	n.forget()
}

// forget marks the node as clean without syncing, as Linux does with dirty pages after a failed sync.
func (n *node) forget() {
	n.disk.dirty = nil
	n.disk.resized = false
	n.disk.low = noCut
}

func (n *node) unsynced() bool { return len(n.disk.dirty) > 0 || n.disk.resized }

// merged returns the same ranges sorted, without overlaps.
func merged(extents []extent) []extent {
	sorted := slices.SortedFunc(slices.Values(extents), func(a, b extent) int { return cmp.Compare(a.from, b.from) })
	out := sorted[:0]
	for _, e := range sorted {
		if last := len(out) - 1; last >= 0 && e.from <= out[last].to {
			out[last].to = max(out[last].to, e.to)
		} else {
			out = append(out, e)
		}
	}
	return out
}

// lose applies a power loss to a file. The result becomes both visible and durable.
func (n *node) lose(loss Loss, rng *rand.Rand) {
	switch loss.Data {
	case KeepAll:
		n.sync()
	case KeepSome:
		n.keepSome(loss, rng)
	}
	n.forget()
	n.data = n.disk.stable.clone()
}

// keepSome randomly persists a truncation, each unsynced page, and the new length or an intermediate one.
func (n *node) keepSome(loss Loss, rng *rand.Rand) {
	d := &n.disk
	length := d.stable.length
	if d.low < length && rng.IntN(2) == 0 {
		d.stable.resize(d.low)
		length = d.low
	}
	page := loss.pageBytes()
	kept, coin := int64(-1), false // one decision per page, however many ranges touch it
	for _, e := range merged(d.dirty) {
		for from := e.from; from < e.to; from = from/page*page + page {
			if from/page != kept {
				kept, coin = from/page, rng.IntN(2) == 0
			}
			if coin {
				torn := loss.tear(extent{from, min(e.to, from/page*page+page)}, rng)
				d.stable.copyFrom(&n.data, torn.from, torn.to)
			}
		}
	}
	if d.resized {
		switch rng.IntN(4) {
		case 0: // the old length
		case 1:
			length += rng.Int64N(max(0, n.data.length-length) + 1)
		default:
			length = n.data.length
		}
	}
	d.stable.resize(length)
}

// tear cuts a range at a random byte, with probability 1/4 if Torn is set.
func (l Loss) tear(e extent, rng *rand.Rand) extent {
	if !l.Torn || rng.IntN(4) > 0 {
		return e
	}
	at := e.from + rng.Int64N(e.to-e.from)
	if rng.IntN(2) == 0 {
		return extent{e.from, at}
	}
	return extent{at, e.to}
}

// syncDir makes the pending changes of dir durable, together with earlier changes in the other directories that they
// touch: a rename between two directories is durable atomically, and only after the creation of its source. It returns
// the changes that remain pending.
func syncDir(pending []change, dir *node) []change {
	dirs := map[*node]bool{dir: true}
	chosen := make([]bool, len(pending))
	for i, c := range slices.Backward(pending) {
		if dirs[c.fromDir] || dirs[c.toDir] {
			chosen[i] = true
			for _, d := range []*node{c.fromDir, c.toDir} {
				if d != nil {
					dirs[d] = true
				}
			}
		}
	}
	var rest []change
	for i, c := range pending {
		if chosen[i] {
			c.apply(durable)
		} else {
			rest = append(rest, c)
		}
	}
	return rest
}

// copier deep-copies nodes, each once. Contents are copy-on-write.
type copier map[*node]*node

func (c copier) node(n *node) *node {
	if n == nil {
		return nil
	}
	if done := c[n]; done != nil {
		return done
	}
	out := &node{dir: n.dir, data: n.data.clone(), disk: diskSide{
		stable: n.disk.stable.clone(), dirty: slices.Clone(n.disk.dirty), resized: n.disk.resized, low: n.disk.low,
	}}
	c[n] = out
	if n.dir {
		out.entries = c.entries(n.entries)
		out.disk.entries = c.entries(n.disk.entries)
	}
	return out
}

func (c copier) entries(from map[string]*node) map[string]*node {
	to := make(map[string]*node, len(from))
	for name, n := range from {
		to[name] = c.node(n)
	}
	return to
}

func (c copier) changes(from []change) []change {
	to := slices.Clone(from)
	for i := range to {
		to[i].fromDir = c.node(to[i].fromDir)
		to[i].toDir = c.node(to[i].toDir)
		to[i].target = c.node(to[i].target)
	}
	return to
}

// loseBelow applies a loss to all durable nodes below n, in name order.
func (n *node) loseBelow(loss Loss, rng *rand.Rand) {
	if !n.dir {
		n.lose(loss, rng)
		return
	}
	n.entries = maps.Clone(n.disk.entries)
	for _, name := range n.list() {
		n.entries[name].loseBelow(loss, rng)
	}
}
