package state

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/duolog/duolog/rocketcore/message"
)

// OffsetKey names a group's committed offset in a queue.
type OffsetKey struct {
	Group string
	Queue message.Queue
}

// Offset is a group's committed offset in a queue, of either protocol.
type Offset struct {
	Offset      message.Offset // next to be consumed
	LeaderEpoch int32          // as sent by the client; -1 if unknown
	order       uint16         // among the changes of its millisecond; see Number
	Time        int64          // of the commit, ms
	Expires     int64          // opaque expiry, defined by the coordinator
	Metadata    string
}

// Offsets is the table of committed offsets of all groups. The queues may belong to other shards.
type Offsets struct {
	table[OffsetKey, Offset]
	groups  map[string]*groupOffsets
	numbers *Numbers
}

// groupOffsets links the offsets of one group, in no particular order.
type groupOffsets struct {
	name string
	chain
}

// Number returns the number of the change that stored the offset. If an older node wrote the checkpoint, it is the
// first number of the commit time.
func (o *Offset) Number() int64 { return FirstNumber(o.Time) + int64(o.order) }

// timeBits is the number of low bits of a checkpoint's time field that hold the time. The bits above hold the offset's
// order.
const timeBits = 48

// maxOrder is the highest order that a checkpoint can store. Further changes in the same millisecond share a number,
// and the code that exposes them renumbers them.
const maxOrder = 1<<(63-timeBits) - 1

const offsetForm = 8 + 4 + 8 + 8 // and metadata

func newOffsets() Offsets {
	return Offsets{groups: map[string]*groupOffsets{}, table: newTable(rowCodec[OffsetKey, Offset]{
		kind: 'g',
		key:  appendOffsetKey,
		value: func(o *Offset) []byte {
			le := binary.LittleEndian
			b := le.AppendUint64(make([]byte, 0, offsetForm+len(o.Metadata)), uint64(o.Offset))
			b = le.AppendUint32(b, uint32(o.LeaderEpoch))
			time := uint64(o.Time)
			if time>>timeBits == 0 {
				time |= uint64(o.order) << timeBits
			}
			b = le.AppendUint64(b, time)
			b = le.AppendUint64(b, uint64(o.Expires))
			return append(b, o.Metadata...)
		},
		parse: decodeOffset,
		describe: func(k OffsetKey, o *Offset) Description {
			return Description{Name: "progress",
				Fields: append(append([]Field{{"group", k.Group}}, queueFields(k.Queue)...),
					Field{"offset", int64(o.Offset)}, Field{"leader-epoch", o.LeaderEpoch}, Field{"time", o.Time},
					Field{"expires", o.Expires}, Field{"metadata", o.Metadata})}
		},
	})}
}

// appendOffsetKey appends the checkpoint key of a group and a queue.
func appendOffsetKey(b []byte, k OffsetKey) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(k.Group)))
	return queueKey(append(b, k.Group...), k.Queue)
}

func parseOffsetKey(key []byte) (k OffsetKey, err error) {
	if len(key) < 2 {
		return k, ErrRecord
	}
	n := 2 + int(binary.BigEndian.Uint16(key))
	if len(key) < n {
		return k, ErrRecord
	}
	k.Group = string(key[2:n])
	k.Queue, err = parseQueueKey(key[n:])
	return k, err
}

func decodeOffset(key, value []byte) (k OffsetKey, o Offset, err error) {
	if k, err = parseOffsetKey(key); err != nil || len(value) < offsetForm {
		return k, o, ErrRecord
	}
	le := binary.LittleEndian
	o = Offset{
		Offset: message.Offset(le.Uint64(value)), LeaderEpoch: int32(le.Uint32(value[8:])),
		Time:    int64(le.Uint64(value[12:])),
		Expires: int64(le.Uint64(value[20:])), Metadata: string(value[offsetForm:]),
	}
	if o.Time > 0 {
		o.Time, o.order = o.Time&(1<<timeBits-1), uint16(o.Time>>timeBits)
	}
	return k, o, err
}

// write omits the order while some nodes do not support it.
func (t *Offsets) write(lock sync.Locker, emit func(key, value []byte) error) error {
	if t.numbers.Known() {
		return t.table.write(lock, emit)
	}
	return t.table.write(lock, func(key, value []byte) error {
		if time := value[min(12, len(value)):]; len(time) >= 8 && int64(binary.LittleEndian.Uint64(time)) > 0 {
			clear(time[timeBits/8 : 8])
		}
		return emit(key, value)
	})
}

func (t *Offsets) restore(key, value []byte) error {
	k, o, err := t.form.parse(key, value)
	if err == nil {
		g := t.group(k.Group)
		t.link(&g.chain, t.insert(OffsetKey{g.name, k.Queue}, o))
	}
	return err
}

func (t *Offsets) group(name string) *groupOffsets {
	g := t.groups[name]
	if g == nil {
		g = &groupOffsets{name: strings.Clone(name)} // do not retain the command's memory
		t.groups[g.name] = g
	}
	return g
}

// commit stores an offset, unless it is lower than the current one and rewind is false. It reports whether the offset
// was stored.
func (t *Offsets) commit(k OffsetKey, o Offset, rewind bool) bool {
	r := t.row(k)
	if r == nil {
		g := t.group(k.Group)
		t.link(&g.chain, t.add(OffsetKey{g.name, k.Queue}, o))
		return true
	}
	if o.Offset < r.value.Offset && !rewind {
		return false
	}
	t.touch(r)
	r.value = o
	return true
}

// delete removes a group's offset in a queue and reports whether it existed.
func (t *Offsets) delete(k OffsetKey) bool {
	r := t.row(k)
	if r == nil {
		return false
	}
	g := t.groups[k.Group]
	t.unlink(&g.chain, r)
	if g.chain == (chain{}) {
		delete(t.groups, k.Group)
	}
	return t.remove(k)
}

// Get returns a group's offset in a queue.
func (t *Offsets) Get(k OffsetKey) (Offset, bool) {
	if o := t.get(k); o != nil {
		return *o, true
	}
	return Offset{}, false
}

// Queues lists the queues in which a group has an offset or a baseline, in order.
func (t *Offsets) Queues(group string) []message.Queue {
	g := t.groups[group]
	if g == nil {
		return nil
	}
	var queues []message.Queue
	for r := t.first(&g.chain); r != nil; r = t.next(r) {
		queues = append(queues, r.key.Queue)
	}
	slices.SortFunc(queues, message.Queue.Compare)
	return queues
}

// Has reports whether a group has offsets. Baselines do not count.
func (t *Offsets) Has(group string) bool {
	return t.hasAny(group, func(message.Queue) bool { return true })
}

// hasAny reports whether a group has an offset in a selected queue.
func (t *Offsets) hasAny(group string, selected func(message.Queue) bool) bool {
	g := t.groups[group]
	if g == nil {
		return false
	}
	for r := t.first(&g.chain); r != nil; r = t.next(r) {
		if !r.key.IsBaseline() && selected(r.key.Queue) {
			return true
		}
	}
	return false
}

// Groups lists the groups that have offsets or baselines, in order.
func (t *Offsets) Groups() []string { return slices.Sorted(maps.Keys(t.groups)) }
