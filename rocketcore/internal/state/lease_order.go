package state

// Ordered consumption is either per queue or per message group. One rule covers both: a record cannot be acquired while
// another with the same OrderKey is in flight. A record without a key is ordered against the whole queue.

// OrderKey is the hash of a record's message group, or 0 if it has none. A collision only makes two message groups wait
// for each other.
type OrderKey uint32

// Held is the set of order keys with a record in flight: held by a member, or awaiting redelivery.
type Held struct {
	all  bool
	keys map[OrderKey]struct{}
}

// Held returns the keys in flight in a queue at a given time. While a record without a key is unacknowledged, any
// in-flight record holds all keys.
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

// Has reports whether records with a key must wait.
func (h *Held) Has(k OrderKey) bool {
	if h.all || k == 0 {
		return h.Any()
	}
	_, held := h.keys[k]
	return held
}

// Any reports whether any record is in flight.
func (h *Held) Any() bool { return h.all || len(h.keys) > 0 }

// All reports whether every record must wait.
func (h *Held) All() bool { return h.all }
