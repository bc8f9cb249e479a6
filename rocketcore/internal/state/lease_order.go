package state

// Records are lent in order of their queue, or in order of their message group. One rule does both: nobody gets a record while another one with the
// same OrderKey is out. A record without a key keeps its place in the whole queue.

// OrderKey is a hash of a record's message group; 0: it has none. Two message groups with the same hash only wait for each other.
type OrderKey uint32

// Held are the keys of the records that are out: a member has them, or they come again later.
type Held struct {
	all  bool
	keys map[OrderKey]struct{}
}

// Held finds out which keys are out in a queue at a time. While a record without a key is not settled, one that is out holds them all.
func (t *Leases) Held(q *LeasedQueue, now int64) (h Held) {
	out, keyless := false, false
	for _, l := range t.Of(q) {
		out, keyless = out || !l.Free(now), keyless || l.Key == 0
		if out && keyless {
			return Held{all: true}
		}
		if !l.Free(now) {
			if h.keys == nil {
				h.keys = map[OrderKey]struct{}{}
			}
			h.keys[l.Key] = struct{}{}
		}
	}
	return h
}

// Has says that records with a key have to wait.
func (h *Held) Has(k OrderKey) bool {
	if h.all || k == 0 {
		return h.Any()
	}
	_, held := h.keys[k]
	return held
}

// Any says that something is out.
func (h *Held) Any() bool { return h.all || len(h.keys) > 0 }

// All says that every record has to wait.
func (h *Held) All() bool { return h.all }
