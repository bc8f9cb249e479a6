package state

import (
	"container/heap"
	"encoding/binary"

	"github.com/duolog/duolog/internal/fields"
)

// Scheduled determines, together with the index, which delayed batches are pending. Every batch with a key up to the
// floor has been delivered or recalled. Above the floor, every batch is pending unless it was recalled, so ten million
// pending batches need no memory here.
type Scheduled struct {
	table[HiddenKey, struct{}] // keys above the floor that were recalled
	floor                      HiddenKey
	waiting                    int64
	used                       bool // a batch was ever scheduled
	order                      keyHeap
}

func newScheduled() Scheduled {
	return Scheduled{table: newTable(rowCodec[HiddenKey, struct{}]{
		kind:  'T',
		key:   func(b []byte, k HiddenKey) []byte { return pairKey(b, k.Due, k.At) },
		value: func(*struct{}) []byte { return []byte{1} },
		parse: func(key, _ []byte) (k HiddenKey, v struct{}, err error) {
			err = parsePairKey(key, &k.Due, &k.At)
			return k, v, err
		},
		describe: func(k HiddenKey, _ *struct{}) Description {
			return Description{Name: "recalled", Fields: KeyFields("", k)}
		},
	})}
}

func (t *Scheduled) restored() {
	for k := range t.all() {
		heap.Push(&t.order, k)
	}
}

const scheduledVersion = 1

func (t *Scheduled) hasMeta() bool { return t.used }

// metaFields lists the floor and the number of pending batches. They are big-endian, like the keys.
func (t *Scheduled) metaFields(f *fields.Codec) {
	b := binary.BigEndian.AppendUint64(pairKey(nil, t.floor.Due, t.floor.At), uint64(t.waiting))
	f.Version(scheduledVersion)
	f.Raw(b)
	if f.Decoding() {
		t.used, t.waiting = true, int64(binary.BigEndian.Uint64(b[16:]))
		_ = parsePairKey(b[:16], &t.floor.Due, &t.floor.At) // the length is right
	}
}

func (t *Scheduled) describeMeta() Description {
	return Description{Name: "timers", Fields: append(KeyFields("floor-", t.floor), Field{"pending", t.waiting})}
}

// Floor returns the key up to which no batch is pending.
func (t *Scheduled) Floor() HiddenKey { return t.floor }

// Waiting is the number of batches that are neither delivered nor recalled.
func (t *Scheduled) Waiting() int64 { return t.waiting }

// Waits reports whether the batch scheduled under a key is still pending.
func (t *Scheduled) Waits(k HiddenKey) bool { return k.Compare(t.floor) > 0 && !t.IsRecalled(k) }

// IsRecalled reports whether the batch scheduled under a key above the floor was recalled.
func (t *Scheduled) IsRecalled(k HiddenKey) bool { return t.row(k) != nil }

// count adjusts the number of pending batches.
func (t *Scheduled) count(by int64) {
	if by != 0 {
		t.waiting, t.used = t.waiting+by, true
	}
}

// recall removes the batch with a key from the schedule.
func (t *Scheduled) recall(k HiddenKey) RecallOutcome {
	if k.Compare(t.floor) <= 0 {
		return RecallTooLate
	}
	if t.IsRecalled(k) {
		return RecalledAgain
	}
	t.add(k, struct{}{})
	heap.Push(&t.order, k)
	return Recalled
}

// raise moves the floor to to if it is at from, and drops the recalled keys up to the new floor.
func (t *Scheduled) raise(from, to HiddenKey) bool {
	if from != t.floor || to.Compare(from) < 0 {
		return false
	}
	t.floor = to
	for len(t.order) > 0 && t.order[0].Compare(to) <= 0 {
		t.remove(heap.Pop(&t.order).(HiddenKey))
	}
	return true
}

// keyHeap is a min-heap of keys.
type keyHeap []HiddenKey

func (h keyHeap) Len() int           { return len(h) }
func (h keyHeap) Less(i, j int) bool { return h[i].Compare(h[j]) < 0 }
func (h keyHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *keyHeap) Push(k any)        { *h = append(*h, k.(HiddenKey)) }
func (h *keyHeap) Pop() any {
	last := len(*h) - 1
	k := (*h)[last]
	*h = (*h)[:last]
	return k
}
