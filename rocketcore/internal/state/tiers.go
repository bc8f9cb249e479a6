package state

import (
	"cmp"
	"encoding/binary"
	"iter"
	"maps"
	"slices"
	"sort"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// Remote is the part of a queue that is in the object store. Neither the list nor its ranges are ever modified, so
// readers can use a copy without a lock.
type Remote struct {
	Key message.Queue
	// Ranges are contiguous. The first one holds the queue's start offset.
	Ranges []*tiered.Range
}

// From returns the ranges from the one that holds an offset on.
func (r *Remote) From(offset message.Offset) []*tiered.Range {
	return r.Ranges[sort.Search(len(r.Ranges), func(i int) bool { return r.Ranges[i].To > offset }):]
}

// Ending returns the range that ends at an offset if it is in the given object, and otherwise nil. r may be nil.
func (r *Remote) Ending(to message.Offset, object string) *tiered.Range {
	if r == nil {
		return nil
	}
	if rest := r.From(to - 1); len(rest) > 0 && rest[0].To == to && rest[0].Object == object {
		return rest[0]
	}
	return nil
}

// Last returns the newest range.
func (r *Remote) Last() *tiered.Range { return r.Ranges[len(r.Ranges)-1] }

// Eviction is the part of a queue that the log no longer holds, because it is in the object store.
type Eviction struct {
	Until  message.Offset
	Before int64 // size of all batches ever appended below Until
}

func (e *Eviction) fields(f *fields.Codec) {
	fields.Int64(f, &e.Until)
	fields.Int64(f, &e.Before)
}

type rangeKey struct {
	queue uint64
	from  message.Offset
}

// Tiers is the table of tiered ranges.
type Tiers struct {
	table[rangeKey, *tiered.Range]
	evictions table[uint64, Eviction] // by queue ID; copied to Queue.Evicted
	// Adoptions counts the ranges that were adopted from other shards.
	Adoptions uint64

	queues  *Queues
	remote  map[uint64]*Remote // by queue ID
	objects map[string]int     // number of ranges by object
}

func newTiers() Tiers {
	return Tiers{
		remote: map[uint64]*Remote{}, objects: map[string]int{},
		table: newTable(rowCodec[rangeKey, *tiered.Range]{
			kind: 'o', key: func(b []byte, k rangeKey) []byte { return pairKey(b, k.queue, k.from) },
			value: func(r **tiered.Range) []byte { return fields.Encode(nil, (*r).Fields) },
			parse: func(key, value []byte) (k rangeKey, r *tiered.Range, err error) {
				r = &tiered.Range{}
				if parsePairKey(key, &k.queue, &k.from) != nil || !fields.Decode(value, r.Fields) || r.From != k.from {
					err = ErrRecord
				}
				return k, r, err
			},
			describe: func(k rangeKey, r **tiered.Range) Description {
				return Description{Name: "range", Fields: append([]Field{{"queue-id", k.queue}}, rangeFields(*r)...)}
			},
		}),
		evictions: newTable(rowCodec[uint64, Eviction]{
			kind: 'O', key: binary.BigEndian.AppendUint64, value: encodeRow(16, (*Eviction).fields),
			parse: parseRow(func(key []byte) (uint64, error) {
				if len(key) != 8 {
					return 0, ErrRecord
				}
				return binary.BigEndian.Uint64(key), nil
			}, (*Eviction).fields),
			describe: func(id uint64, e *Eviction) Description {
				return Description{Name: "eviction", Fields: []Field{
					{"queue-id", id}, {"until", int64(e.Until)}, {"bytes-before", e.Before},
				}}
			},
		}),
	}
}

func rangeFields(r *tiered.Range) []Field {
	all := []Field{
		{"from", int64(r.From)}, {"to", int64(r.To)}, {"term", r.Term}, {"first-time", r.FirstTime},
		{"last-time", r.LastTime}, {"max-time", r.MaxTime}, {"bytes-before", r.Before}, {"bytes", r.Bytes},
		{"span", r.Span}, {"lowest", r.Lowest.String()}, {"beyond", r.Beyond.String()}, {"adopted", r.Adopted},
		{"object", r.Object}, {"slot", r.Slot}, {"at", r.At}, {"data-bytes", r.DataBytes},
		{"table-bytes", r.TableBytes}, {"key-bytes", r.KeyBytes}, {"table-crc", r.TableCRC},
		{"positions-at", r.PositionsAt}, {"position-bytes", r.PositionBytes},
	}
	if r.Damaged {
		all = append(all, Field{"damaged", true})
	}
	return all
}

func (t *Tiers) hasAdoptions() bool             { return t.Adoptions > 0 }
func (t *Tiers) adoptionFields(f *fields.Codec) { fields.Int64(f, &t.Adoptions) }
func (t *Tiers) describeAdoptions() Description {
	return Description{Name: "adoptions", Fields: []Field{{"count", t.Adoptions}}}
}

func (t *Tiers) restored() {
	if t.Len() == 0 {
		return
	}
	byQueue := map[uint64][]*tiered.Range{}
	for k, r := range t.all() {
		byQueue[k.queue] = append(byQueue[k.queue], *r)
		t.objects[(*r).Object]++
	}
	for k, q := range t.queues.All() {
		if ranges := byQueue[q.ID]; ranges != nil {
			slices.SortFunc(ranges, func(a, b *tiered.Range) int { return cmp.Compare(a.From, b.From) })
			t.remote[q.ID] = &Remote{k, ranges}
		}
		if e := t.evictions.get(q.ID); e != nil {
			q.Evicted = *e
		}
	}
}

// Of returns the remote part of a queue, or nil if it has none.
func (t *Tiers) Of(queue uint64) *Remote { return t.remote[queue] }

// Remotes yields the remote parts of all queues, in no order.
func (t *Tiers) Remotes() iter.Seq[*Remote] { return maps.Values(t.remote) }

// Objects yields the objects that hold a range, in no order.
func (t *Tiers) Objects() iter.Seq[string] { return maps.Keys(t.objects) }

// extend adds a range at the end of a queue's remote part.
func (t *Tiers) extend(k message.Queue, q *Queue, r tiered.Range) {
	next := &Remote{Key: k}
	if old := t.remote[q.ID]; old != nil {
		next.Ranges = old.Ranges // appending does not change the elements that readers see
	}
	next.Ranges = append(next.Ranges, &r)
	t.remote[q.ID] = next
	t.add(rangeKey{q.ID, r.From}, &r)
	t.objects[r.Object]++
}

// replace exchanges one of a queue's ranges.
func (t *Tiers) replace(q *Queue, old *tiered.Range, r tiered.Range) {
	before := t.remote[q.ID]
	next := &Remote{before.Key, slices.Clone(before.Ranges)}
	next.Ranges[len(before.Ranges)-len(before.From(old.From))] = &r
	t.remote[q.ID] = next
	if r.From == old.From {
		*t.change(rangeKey{q.ID, r.From}) = &r
	} else {
		t.remove(rangeKey{q.ID, old.From})
		t.add(rangeKey{q.ID, r.From}, &r)
	}
	t.objects[r.Object]++
	t.forget(old.Object)
}

// forget records that an object has one range less.
func (t *Tiers) forget(object string) {
	t.objects[object]--
	if t.objects[object] == 0 {
		delete(t.objects, object)
	}
}

// evict records that the log no longer holds a part of a queue.
func (t *Tiers) evict(q *Queue, e Eviction) {
	q.Evicted = e
	if t.evictions.get(q.ID) == nil {
		t.evictions.add(q.ID, e)
	} else {
		*t.evictions.change(q.ID) = e
	}
}

// drop removes a queue's ranges that end at or below an offset.
func (t *Tiers) drop(q *Queue, below message.Offset) {
	old := t.remote[q.ID]
	if old == nil {
		return
	}
	rest := old.From(below)
	for _, r := range old.Ranges[:len(old.Ranges)-len(rest)] {
		t.remove(rangeKey{q.ID, r.From})
		t.forget(r.Object)
	}
	t.remote[q.ID] = (&Remote{old.Key, rest})
	if len(rest) == 0 {
		delete(t.remote, q.ID)
		t.evictions.remove(q.ID)
		q.Evicted = Eviction{}
	}
}
