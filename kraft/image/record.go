package image

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/duolog/duolog/kraft/internal/enc"
)

// Kind is the type of a record. The numbers are stored in checkpoints and never change their meaning.
type Kind uint8

// The kinds of records.
const (
	KindCluster     Kind = 1
	KindNode        Kind = 2
	KindShard       Kind = 3
	KindSlot        Kind = 4
	KindTopic       Kind = 5
	KindGroup       Kind = 6
	KindProducerIDs Kind = 7
	KindSettings    Kind = 8
	KindQuorum      Kind = 9
	KindUser        Kind = 10
	KindRules       Kind = 11
	KindQuota       Kind = 12

	KindSchema         Kind = 40
	KindSchemaVersion  Kind = 41
	KindSubjectConfig  Kind = 42
	KindSchemaContext  Kind = 43
	KindMirrorRegistry Kind = 44

	KindMirror      Kind = 55
	KindMirrorTopic Kind = 56
	KindReversal    Kind = 59
	KindRetirement  Kind = 60
)

var kindNames = map[Kind]string{
	KindCluster:     "cluster",
	KindNode:        "node",
	KindShard:       "shard",
	KindSlot:        "slot",
	KindTopic:       "topic",
	KindGroup:       "group",
	KindProducerIDs: "producer-ids",
	KindSettings:    "settings",
	KindQuorum:      "quorum",
	KindUser:        "user",
	KindRules:       "rules",
	KindQuota:       "quota",

	KindSchema:         "schema",
	KindSchemaVersion:  "schema-version",
	KindSubjectConfig:  "subject-config",
	KindSchemaContext:  "schema-context",
	KindMirrorRegistry: "mirror-registry",

	KindMirror:      "mirror",
	KindMirrorTopic: "mirror-topic",
	KindReversal:    "reversal",
	KindRetirement:  "retirement",
}

// String returns the kind's name as it appears in a dump.
func (k Kind) String() string {
	if name, ok := kindNames[k]; ok {
		return name
	}
	return fmt.Sprintf("kind-%d", uint8(k))
}

// Record errors. They are wrapped with the kind and the position.
var (
	ErrUnknownKind    = errors.New("unknown metadata record kind")
	ErrUnknownVersion = errors.New("unknown metadata record version")
	ErrBadRecord      = errors.New("cannot decode metadata record")
)

// Record is the complete new state of one object, or its Removal. The types are *Cluster, *Node, *Shard, *Slot, *Topic,
// *Group, *ProducerIDs, *NodeSettings, *Quorum, *User, *Rules, *RuleSet, *Quota, *Retirement, those of
// schema_records.go, and Removal. A record must not be modified after it is applied.
type Record interface {
	// Kind returns the record's type.
	Kind() Kind
	// key is the object's name within its kind, in its encoded form.
	key() []byte
	// fields describes the value that follows the version.
	fields(e *enc.Codec)
}

// Removal removes one object. Removing a missing object has no effect.
type Removal struct {
	kind Kind
	name string
}

// RemoveTopic removes a topic by name, not by alias.
func RemoveTopic(name string) Removal { return Removal{KindTopic, name} }

// RemoveGroup removes a group's configs.
func RemoveGroup(name string) Removal { return Removal{KindGroup, name} }

// RemoveNode removes a node's registration.
func RemoveNode(id NodeID) Removal { return Removal{KindNode, string(number(int32(id)))} }

// RemoveSettings removes the dynamic settings of a node, or the cluster-wide ones (NoNode).
func RemoveSettings(id NodeID) Removal {
	return Removal{KindSettings, string((&NodeSettings{Node: id}).key())}
}

// Kind returns the kind of the removed object.
func (r Removal) Kind() Kind { return r.kind }

// Kind implements Record.
func (*Cluster) Kind() Kind { return KindCluster }

// Kind implements Record.
func (*Node) Kind() Kind { return KindNode }

// Kind implements Record.
func (*Shard) Kind() Kind { return KindShard }

// Kind implements Record.
func (*Slot) Kind() Kind { return KindSlot }

// Kind implements Record.
func (*Topic) Kind() Kind { return KindTopic }

// Kind implements Record.
func (*Group) Kind() Kind { return KindGroup }

// Kind implements Record.
func (*ProducerIDs) Kind() Kind { return KindProducerIDs }

// Kind implements Record.
func (*NodeSettings) Kind() Kind { return KindSettings }

// Kind implements Record.
func (*Quorum) Kind() Kind { return KindQuorum }

func (r Removal) key() []byte    { return []byte(r.name) }
func (*Cluster) key() []byte     { return nil }
func (n *Node) key() []byte      { return number(int32(n.ID)) }
func (s *Shard) key() []byte     { return number(int32(s.ID)) }
func (s *Slot) key() []byte      { return number(s.Number) }
func (t *Topic) key() []byte     { return []byte(t.Name) }
func (g *Group) key() []byte     { return []byte(g.Name) }
func (*ProducerIDs) key() []byte { return nil }
func (*Quorum) key() []byte      { return nil }

func (s *NodeSettings) key() []byte {
	if s.Node == NoNode {
		return nil
	}
	return number(int32(s.Node))
}

// settingsOf is the node whose settings have this key.
func settingsOf(key []byte) NodeID {
	if len(key) == 0 {
		return NoNode
	}
	return NodeID(binary.BigEndian.Uint32(key))
}

// number is the key of an object with a numeric id: big-endian, so that keys sort numerically. Ids are never negative.
func number(n int32) []byte { return binary.BigEndian.AppendUint32(nil, uint32(n)) }

// RecordKey returns a record's key in a checkpoint: the kind, followed by the object's name.
func RecordKey(r Record) []byte { return append([]byte{byte(r.Kind())}, r.key()...) }

// EncodeRecord returns a record's key and value. The value of a Removal is nil.
func EncodeRecord(r Record) (key, value []byte) {
	return RecordKey(r), encodeValue(r)
}
