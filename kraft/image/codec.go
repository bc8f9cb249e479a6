package image

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/duolog/duolog/kraft/internal/enc"
)

// Limits of a record's contents. The decoder rejects larger values, and the controller rejects them beforehand.
const (
	MaxNameBytes    = 255
	MaxQueues       = 100_000 // per topic
	MaxConfigs      = 256     // per node
	MaxOwnConfigs   = 4096    // per topic or group, including per-broker overrides
	MaxConfigBytes  = 4096    // of one config value
	MaxListeners    = 64
	MaxReplicas     = 15
	MaxSlots        = 4096
	MaxMembers      = 4096 // of the metadata quorum
	maxClusterBytes = 255
)

// recordVersion is the base version of every kind. The other versions add the fields noted.
const (
	recordVersion   = 1
	rackVersion     = 2 // node: adds Rack
	roleVersion     = 3 // node: adds Rack and Role
	drainedVersion  = 4 // node: as roleVersion, and implies Drained
	settledVersion  = 2 // shard: adds Settled
	movingVersion   = 3 // shard: adds Settled, Retiring and Before
	behindVersion   = 4 // shard: as movingVersion, and adds Behind
	pinnedVersion   = 5 // shard: as behindVersion, and implies Pinned
	movesVersion    = 2 // topic: adds the fields of partition moves
	floorVersion    = 2 // cluster: adds EpochFloor
	historyVersion  = 3 // cluster: adds EpochFloor and Histories
	storeVersion    = 4 // cluster: as historyVersion, and adds Store
	signerVersion   = 2 // user: adds Password
	disabledVersion = 3 // user: adds Password, even if empty, and implies Disabled
)

// slotEpochVersion of a slot adds Epoch, Phase and Peer.
const slotEpochVersion = 2

// homesVersion of a topic adds the homes of moved partitions to movesVersion.
const homesVersion = 3

// verifiedVersion adds Cluster and Accepted to a mirror, and Groups and GroupsFinal to a mirror topic.
const verifiedVersion = 2

// versionOf returns the oldest version that can represent a record.
func versionOf(r Record) uint64 {
	switch r := r.(type) {
	case *Cluster:
		if r.Store != "" {
			return storeVersion
		}
		if r.Histories != "" {
			return historyVersion
		}
		if r.EpochFloor > 0 {
			return floorVersion
		}
	case *Topic:
		if r.needsHomesVersion() {
			return homesVersion
		}
		if r.needsMovesVersion() {
			return movesVersion
		}
	case *Mirror:
		if r.extended() {
			return verifiedVersion
		}
	case *MirrorTopic:
		if len(r.Groups) > 0 || r.GroupsFinal {
			return verifiedVersion
		}
	case *SchemaVersion:
		if r.Origin != "" {
			return originVersion
		}
	case *Slot:
		if r.Epoch > 0 {
			return slotEpochVersion
		}
	case *User:
		if r.Disabled {
			return disabledVersion
		}
		if r.Password != "" {
			return signerVersion
		}
	case *Shard:
		if r.Pinned {
			return pinnedVersion
		}
		if len(r.Behind) > 0 {
			return behindVersion
		}
		if len(r.Retiring)+len(r.Before) > 0 {
			return movingVersion
		}
		if r.Settled > 0 {
			return settledVersion
		}
	case *Node:
		if r.Drained {
			return drainedVersion
		}
		if r.Role != BothRoles {
			return roleVersion
		}
		if r.Rack != "" {
			return rackVersion
		}
	}
	return recordVersion
}

// newestVersion returns the latest version of a kind.
func newestVersion(kind Kind) uint64 {
	switch kind {
	case KindCluster:
		return storeVersion
	case KindSchemaVersion:
		return originVersion
	case KindSlot:
		return slotEpochVersion
	case KindShard:
		return pinnedVersion
	case KindNode:
		return drainedVersion
	case KindTopic:
		return homesVersion
	case KindUser:
		return disabledVersion
	case KindMirror, KindMirrorTopic:
		return verifiedVersion
	default:
		return recordVersion
	}
}

func encodeValue(r Record) []byte {
	if _, ok := r.(Removal); ok {
		return nil
	}
	return enc.Encode(func(e *enc.Codec) {
		e.Version = versionOf(r)
		enc.Uint(e, &e.Version)
		r.fields(e)
	})
}

// DecodeRecord decodes a record; a nil value yields a Removal. It never panics, and allocates at most a small multiple
// of its input. Errors wrap ErrUnknownKind, ErrUnknownVersion or ErrBadRecord.
func DecodeRecord(key, value []byte) (Record, error) {
	if len(key) == 0 {
		return nil, fmt.Errorf("%w: empty key", ErrBadRecord)
	}
	kind, name := Kind(key[0]), key[1:]
	if err := checkKey(kind, name); err != nil {
		return nil, err
	}
	if value == nil {
		return Removal{kind, string(name)}, nil
	}
	var record Record
	var version uint64
	err := enc.Decode(value, func(e *enc.Codec) {
		enc.Uint(e, &e.Version)
		if e.Err() == nil {
			version, record = e.Version, newRecord(kind, name, e.Version)
			record.fields(e)
		}
	})
	if record != nil && (version < recordVersion || version > newestVersion(kind)) {
		return nil, fmt.Errorf("%v, version %d: %w", kind, version, ErrUnknownVersion)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v: %w", ErrBadRecord, kind, err)
	}
	return record, nil
}

// checkKey checks that name is a valid key for an object of the kind.
func checkKey(kind Kind, name []byte) error {
	ok := false
	switch kind {
	case KindCluster, KindProducerIDs, KindQuorum:
		ok = len(name) == 0
	case KindNode, KindShard, KindSlot, KindRetirement:
		ok = len(name) == 4 && name[0] < 0x80
	case KindSettings:
		ok = len(name) == 0 || len(name) == 4 && name[0] < 0x80
	case KindTopic, KindGroup, KindUser, KindMirror, KindMirrorTopic, KindReversal:
		ok = len(name) > 0 && len(name) <= MaxNameBytes
	case KindRules:
		ok = len(name) > 2 && len(name) <= 2+MaxNameBytes
	case KindQuota:
		_, err := entityOf(name)
		ok = err == nil
	case KindSchema, KindSchemaVersion, KindSubjectConfig, KindSchemaContext, KindMirrorRegistry:
		_, ok = newSchemaRecord(kind, name)
	default:
		return fmt.Errorf("kind %d: %w", kind, ErrUnknownKind)
	}
	if !ok {
		return fmt.Errorf("%w: %v has an invalid key of %d bytes", ErrBadRecord, kind, len(name))
	}
	return nil
}

// newRecord returns a record of a known kind, with the fields that its key and its version imply.
func newRecord(kind Kind, name []byte, version uint64) Record {
	switch kind {
	case KindCluster:
		return &Cluster{}
	case KindNode:
		return &Node{ID: NodeID(binary.BigEndian.Uint32(name)), Drained: version == drainedVersion}
	case KindShard:
		return &Shard{ID: ShardID(binary.BigEndian.Uint32(name)), Pinned: version == pinnedVersion}
	case KindSlot:
		return &Slot{Number: int32(binary.BigEndian.Uint32(name))}
	case KindRetirement:
		return &Retirement{Shard: ShardID(binary.BigEndian.Uint32(name))}
	case KindTopic:
		return &Topic{Name: string(name)}
	case KindGroup:
		return &Group{Name: string(name)}
	case KindSettings:
		return &NodeSettings{Node: settingsOf(name)}
	case KindMirror:
		return &Mirror{Name: string(name)}
	case KindMirrorTopic:
		return &MirrorTopic{Name: string(name)}
	case KindReversal:
		return &Reversal{Mirror: string(name)}
	case KindQuorum:
		return &Quorum{}
	case KindUser:
		return &User{Name: string(name), Disabled: version == disabledVersion}
	case KindRules:
		return &Rules{Pattern: Pattern{ResourceType(name[0]), PatternType(name[1]), string(name[2:])}}
	case KindQuota:
		entity, _ := entityOf(name) // validated by checkKey
		return &Quota{Entity: entity, Limits: map[string]float64{}}
	case KindSchema, KindSchemaVersion, KindSubjectConfig, KindSchemaContext, KindMirrorRegistry:
		r, _ := newSchemaRecord(kind, name) // validated by checkKey
		return r
	default:
		return &ProducerIDs{}
	}
}

func (Removal) fields(*enc.Codec)           {}
func (p *ProducerIDs) fields(e *enc.Codec)  { enc.NonNegative(e, &p.Next) }
func (g *Group) fields(e *enc.Codec)        { configFields(e, &g.Configs) }
func (s *NodeSettings) fields(e *enc.Codec) { configFields(e, &s.Configs) }

func (c *Cluster) fields(e *enc.Codec) {
	enc.String(e, &c.ID, maxClusterBytes)
	enc.Int(e, &c.FeatureLevel)
	enc.IntBetween(e, &c.Slots, 0, MaxSlots)
	enc.Int(e, &c.Created)
	if e.Version >= floorVersion {
		enc.NonNegative(e, &c.EpochFloor)
	}
	if e.Version >= historyVersion {
		enc.String(e, &c.Histories, maxHistoryBytes)
	}
	if e.Version >= storeVersion {
		enc.String(e, &c.Store, MaxStoreBytes)
	}
}

func (n *Node) fields(e *enc.Codec) {
	enc.UUID(e, &n.Incarnation)
	enc.UUID(e, &n.Directory)
	enc.Bool(e, &n.Fenced)
	enc.Int(e, &n.Registered)
	ListenerFields(e, &n.Listeners)
	if e.Version >= rackVersion {
		enc.String(e, &n.Rack, MaxNameBytes)
	}
	if e.Version >= roleVersion {
		enc.UintUpTo(e, &n.Role, ControllerRole)
	}
}

// ListenerFields describes a node's listeners, in its record and in the command that registers it.
func ListenerFields(e *enc.Codec, listeners *[]Listener) {
	enc.List(e, listeners, MaxListeners, func(l *Listener) {
		enc.String(e, &l.Name, MaxNameBytes)
		enc.String(e, &l.Protocol, MaxNameBytes)
		enc.String(e, &l.Host, MaxNameBytes)
		enc.IntBetween(e, &l.Port, 0, math.MaxUint16)
	})
}

func (s *Shard) fields(e *enc.Codec) {
	replica := func(r *Replica) {
		enc.NonNegative(e, &r.Node)
		enc.Uint(e, &r.ID)
	}
	enc.UUID(e, &s.UID)
	enc.String(e, &s.Name, MaxNameBytes)
	enc.Uint(e, &s.Version)
	enc.Uint(e, &s.Founders)
	enc.Uint(e, &s.NextReplica)
	enc.IntBetween(e, &s.Leader, -1, math.MaxInt32)
	enc.NonNegative(e, &s.Term)
	enc.List(e, &s.Replicas, MaxReplicas, replica)
	if e.Version >= settledVersion {
		enc.Uint(e, &s.Settled)
	}
	if e.Version >= movingVersion {
		enc.List(e, &s.Retiring, MaxReplicas, replica)
		enc.List(e, &s.Before, MaxReplicas, func(node *NodeID) { enc.NonNegative(e, node) })
	}
	if e.Version >= behindVersion {
		enc.List(e, &s.Behind, MaxReplicas, func(id *uint64) { enc.Uint(e, id) })
	}
}

func (q *Quorum) fields(e *enc.Codec) {
	enc.Uint(e, &q.Next)
	enc.List(e, &q.Members, MaxMembers, func(m *Member) {
		enc.Uint(e, &m.Replica)
		enc.NonNegative(e, &m.Node)
		enc.UUID(e, &m.Directory)
		enc.String(e, &m.Address, MaxNameBytes)
		enc.Bool(e, &m.Voter)
	})
}

func (t *Topic) fields(e *enc.Codec) {
	enc.UUID(e, &t.ID)
	enc.String(e, &t.Alias, MaxNameBytes)
	enc.Int(e, &t.Created)
	enc.UintUpTo(e, &t.Origin, ByRocketMQ)
	enc.Bool(e, &t.Internal)
	configFields(e, &t.Configs)
	enc.List(e, &t.Queues, MaxQueues, func(p *Placement) {
		enc.NonNegative(e, &p.Shard)
		enc.NonNegative(e, &p.LocalID)
		enc.NonNegative(e, &p.EpochBase)
	})
	if e.Version >= movesVersion {
		t.moveFields(e)
	}
	if e.Version >= homesVersion {
		t.homeFields(e)
	}
}

func configFields(e *enc.Codec, configs *map[string]string) {
	enc.Map(e, configs, MaxOwnConfigs, func(name, value *string) {
		enc.String(e, name, MaxNameBytes)
		enc.String(e, value, MaxConfigBytes)
	})
}
