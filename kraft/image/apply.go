package image

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"

	"github.com/duolog/duolog/kraft/internal/ordered"
)

// Apply returns a new image with the records applied in order; i is unchanged. Each record costs one encoding of the
// old and the new object, and a copy of the paths that lead to it.
func (i *Image) Apply(records ...Record) (*Image, error) {
	if len(records) == 0 {
		return i, nil
	}
	next := *i
	for _, r := range records {
		if err := next.put(r); err != nil {
			return i, err
		}
	}
	return &next, nil
}

// put modifies i, which must not be published yet.
func (i *Image) put(r Record) error {
	if r.Kind() == KindRules {
		i.putRules(r)
		return nil
	}
	if isSchemaKind(r.Kind()) {
		i.putSchemaRecord(r)
		return nil
	}
	key := RecordKey(r)
	if old := i.find(r.Kind(), key[1:]); old != nil {
		i.count(key, old, -1)
	}
	if _, gone := r.(Removal); !gone {
		i.count(key, r, 1)
	}
	switch r := r.(type) {
	case *Cluster:
		return i.putCluster(r)
	case *Node:
		i.nodes = i.nodes.Set(ordered.Int(r.ID), r)
	case *Shard:
		i.shards = i.shards.Set(ordered.Int(r.ID), r)
	case *Slot:
		return i.putSlot(r)
	case *Topic:
		i.dropTopic(r.Name)
		i.putTopic(r.derive())
	case *Group:
		i.groups = i.groups.Set(ordered.String(r.Name), r)
	case *ProducerIDs:
		i.producers = r
	case *NodeSettings:
		i.settings = i.settings.Set(ordered.Int(r.Node), r)
	case *Quorum:
		i.quorum = r
	case *User:
		i.users = i.users.Set(ordered.String(r.Name), r)
	case *Quota:
		i.quotas = i.quotas.Set(ordered.String(r.key()), r)
	case *Mirror:
		i.mirrors = i.mirrors.Set(ordered.String(r.Name), r)
	case *MirrorTopic:
		i.mirrorTopics = i.mirrorTopics.Set(ordered.String(r.Name), r)
	case *Reversal:
		i.reversals = i.reversals.Set(ordered.String(r.Mirror), r)
	case *Retirement:
		i.retirements = i.retirements.Set(ordered.Int(r.Shard), r)
	case Removal:
		return i.remove(r)
	default:
		return fmt.Errorf("kind %d: %w", r.Kind(), ErrUnknownKind)
	}
	return nil
}

func (i *Image) remove(r Removal) error {
	switch r.kind {
	case KindNode:
		i.nodes = i.nodes.Delete(ordered.Int(binary.BigEndian.Uint32(r.key())))
	case KindShard:
		i.shards = i.shards.Delete(ordered.Int(binary.BigEndian.Uint32(r.key())))
	case KindRetirement:
		i.retirements = i.retirements.Delete(ordered.Int(binary.BigEndian.Uint32(r.key())))
	case KindReversal:
		i.reversals = i.reversals.Delete(ordered.String(r.name))
	case KindTopic:
		i.dropTopic(r.name)
	case KindGroup:
		i.groups = i.groups.Delete(ordered.String(r.name))
	case KindSettings:
		i.settings = i.settings.Delete(ordered.Int(settingsOf(r.key())))
	case KindUser:
		i.users = i.users.Delete(ordered.String(r.name))
	case KindMirror:
		i.mirrors = i.mirrors.Delete(ordered.String(r.name))
	case KindMirrorTopic:
		i.mirrorTopics = i.mirrorTopics.Delete(ordered.String(r.name))
	case KindQuota:
		i.quotas = i.quotas.Delete(ordered.String(r.name))
	default:
		return fmt.Errorf("%w: a %v cannot be removed", ErrBadRecord, r.kind)
	}
	return nil
}

func (i *Image) putCluster(c *Cluster) error {
	if i.cluster == nil {
		i.slots = make([]*Slot, c.Slots)
	}
	if len(i.slots) != int(c.Slots) {
		return fmt.Errorf("%w: the number of coordinator slots changes from %d to %d", ErrBadRecord, len(i.slots),
			c.Slots)
	}
	i.cluster = c
	return nil
}

func (i *Image) putTopic(t *Topic) {
	i.topics = i.topics.Set(ordered.String(t.Name), t)
	i.ids = i.ids.Set(ordered.UUID(t.ID), t)
	i.collapsed = i.collapsed.Set(ordered.String(Collapse(t.Name)), t)
	if t.Alias != "" {
		i.aliases = i.aliases.Set(ordered.String(t.Alias), t)
	}
	i.moveEpochs += t.MoveEpoch
	if t.HasMoves() {
		i.moving = i.moving.Set(ordered.UUID(t.ID), t)
	}
	i.countQueues(t, 1)
}

// countQueues updates the queue counts for an added or removed topic.
func (i *Image) countQueues(t *Topic, by int) {
	i.queues += by * len(t.Queues)
	for shard, numbers := range t.onShard {
		i.queuesByShard = i.queuesByShard.Set(ordered.Int(shard), i.QueuesOn(shard)+by*len(numbers))
	}
}

func (i *Image) dropTopic(name string) {
	t, ok := i.Topic(name)
	if !ok {
		return
	}
	i.topics = i.topics.Delete(ordered.String(name))
	i.ids = i.ids.Delete(ordered.UUID(t.ID))
	i.collapsed = i.collapsed.Delete(ordered.String(Collapse(name)))
	if t.Alias != "" {
		i.aliases = i.aliases.Delete(ordered.String(t.Alias))
	}
	i.moveEpochs -= t.MoveEpoch
	if t.HasMoves() {
		i.moving = i.moving.Delete(ordered.UUID(t.ID))
	}
	i.countQueues(t, -1)
}

// count adds a record to the hash and the record count, or removes it.
func (i *Image) count(key []byte, r Record, by int) {
	i.records += by
	i.hash += uint64(by) * recordHash(key, encodeValue(r))
}

// recordHash is the first eight bytes of SHA-256 over the key's length, the key and the value. Image.Hash is their sum
// modulo 2^64.
func recordHash(key, value []byte) uint64 {
	buf := make([]byte, 0, 2+len(key)+len(value))
	buf = binary.LittleEndian.AppendUint16(buf, uint16(len(key)))
	sum := sha256.Sum256(append(append(buf, key...), value...))
	return binary.LittleEndian.Uint64(sum[:])
}

// Find returns the live record under a checkpoint key (see RecordKey); nil if there is none.
func (i *Image) Find(key []byte) Record {
	if len(key) == 0 || checkKey(Kind(key[0]), key[1:]) != nil {
		return nil
	}
	return i.find(Kind(key[0]), key[1:])
}

func (i *Image) find(kind Kind, name []byte) Record {
	switch kind {
	case KindCluster:
		if i.cluster != nil {
			return i.cluster
		}
	case KindNode:
		if n, ok := i.Node(NodeID(binary.BigEndian.Uint32(name))); ok {
			return n
		}
	case KindShard:
		if s, ok := i.Shard(ShardID(binary.BigEndian.Uint32(name))); ok {
			return s
		}
	case KindSlot:
		if s, ok := i.SlotByNumber(int(binary.BigEndian.Uint32(name))); ok {
			return s
		}
	case KindTopic:
		if t, ok := i.Topic(string(name)); ok {
			return t
		}
	case KindGroup:
		if g, ok := i.Group(string(name)); ok {
			return g
		}
	case KindProducerIDs:
		if i.producers != nil {
			return i.producers
		}
	case KindSettings:
		if s, ok := i.settings.Get(ordered.Int(settingsOf(name))); ok {
			return s
		}
	case KindQuorum:
		if i.quorum != nil {
			return i.quorum
		}
	case KindUser:
		if u, ok := i.users.Get(ordered.String(name)); ok {
			return u
		}
	case KindRules:
		if s, ok := i.rules.Get(ordered.String(name)); ok {
			return s.Rules()
		}
	case KindQuota:
		if q, ok := i.quotas.Get(ordered.String(name)); ok {
			return q
		}
	case KindMirror:
		if m, ok := i.Mirror(string(name)); ok {
			return m
		}
	case KindMirrorTopic:
		if t, ok := i.MirrorTopic(string(name)); ok {
			return t
		}
	case KindReversal:
		if r, ok := i.Reversal(string(name)); ok {
			return r
		}
	case KindRetirement:
		if r, ok := i.retirements.Get(ordered.Int(binary.BigEndian.Uint32(name))); ok {
			return r
		}
	case KindSchema, KindSchemaVersion, KindSubjectConfig, KindSchemaContext, KindMirrorRegistry:
		return i.Schemas().find(kind, name)
	}
	return nil
}

// Records yields every live record in key order. Applying them to an empty image reproduces this one.
func (i *Image) Records() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		_ = (i.cluster == nil || yield(i.cluster)) &&
			each(i.Nodes(), yield) && each(i.Shards(), yield) && each(i.Slots(), yield) &&
			each(i.Topics(), yield) && each(i.Groups(), yield) &&
			(i.producers == nil || yield(i.producers)) &&
			each(i.settings.Values(), yield) && (i.quorum == nil || yield(i.quorum)) &&
			each(i.users.Values(), yield) && each(i.AllRules(), yield) && each(i.Quotas(), yield) &&
			i.Schemas().records(yield) &&
			each(i.Mirrors(), yield) && each(i.mirrorTopics.Values(), yield) &&
			each(i.reversals.Values(), yield) && each(i.Retirements(), yield)
	}
}

func each[R Record](records iter.Seq[R], yield func(Record) bool) bool {
	for r := range records {
		if !yield(r) {
			return false
		}
	}
	return true
}
