package controller

import (
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// Kind identifies a command type in the metadata log. A number never changes its meaning.
type Kind uint8

// The kinds of commands.
const (
	KindBootstrap           Kind = 1
	KindCreateTopics        Kind = 2
	KindDeleteTopics        Kind = 3
	KindGrowTopics          Kind = 4
	KindAlterTopicConfigs   Kind = 5
	KindAlterGroupConfigs   Kind = 6
	KindRegisterNode        Kind = 7
	KindFenceNode           Kind = 8
	KindCreateShard         Kind = 9
	KindReportLeader        Kind = 10
	KindAssignSlots         Kind = 11
	KindAllocateProducerIDs Kind = 12
	KindAlterNodeSettings   Kind = 13
	KindFoundQuorum         Kind = 14
	KindAdmitNode           Kind = 15
	KindSetVoter            Kind = 16
	KindRemoveNode          Kind = 17
	KindPlaceReplicas       Kind = 18
	KindSettleReplicas      Kind = 19
	KindRenewReplica        Kind = 20
	KindRaiseLevel          Kind = 21
	KindReportInSync        Kind = 22
	KindAlterUsers          Kind = 23
	KindCreateACLs          Kind = 24
	KindDeleteACLs          Kind = 25
	KindAlterQuotas         Kind = 26
	KindDisableUser         Kind = 27
	KindDrainNode           Kind = 28
	KindMoveReplicas        Kind = 29
	KindUnpinShards         Kind = 30

	KindRegisterSchema    Kind = 60
	KindDeleteSchemas     Kind = 61
	KindConfigureSubject  Kind = 62
	KindPutMirrorRegistry Kind = 63

	KindBeginHistory Kind = 70
	KindBindStore    Kind = 71

	KindPutMirror      Kind = 75
	KindMirrorTopics   Kind = 76
	KindControlMirror  Kind = 77
	KindReportMirror   Kind = 78
	KindOwnMirrorRules Kind = 79
	KindAmendMirror    Kind = 80

	KindPutReversal       Kind = 83
	KindReplaceWithMirror Kind = 84

	KindMovePartitions   Kind = 85
	KindAdvanceMove      Kind = 86
	KindExpireDepartures Kind = 87
	KindMarkRocketMQ     Kind = 88
	KindRetireShard      Kind = 89
	KindUnpinPartitions  Kind = 90
	KindMoveSlots        Kind = 95
	KindAdvanceSlots     Kind = 96
)

// Limits of one command. A larger command is rejected before it reaches the log.
const (
	MaxTopicsPerCommand = 10_000
	MaxQueuesPerCommand = 10_000 // total new queues of all topics, as in Kafka's ReplicationControlManager
	MaxShardsPerCommand = 1024
	// maxTextBytes imposes no limit beyond the command's size: an oversized string must reach Decide, which rejects it
	// with a clear message.
	maxTextBytes = math.MaxInt32
)

// versioned is a command with more than one encoding. It is written in the oldest version that can represent it, and
// every version can be read.
type versioned interface {
	Command
	// version returns the version that EncodeCommand writes.
	version() uint8
}

// newestVersion returns the latest version of a kind.
func newestVersion(kind Kind) uint8 {
	switch kind {
	case KindDeleteTopics, KindAlterTopicConfigs, KindAlterGroupConfigs, KindAdmitNode, KindAlterUsers,
		KindPutMirror:
		return 2
	case KindRegisterSchema:
		return 2
	case KindCreateTopics, KindGrowTopics, KindRegisterNode:
		return 3
	default:
		return 1
	}
}

// Errors of DecodeCommand.
var (
	ErrUnknownCommand = errors.New("unknown metadata command kind or version")
	ErrBadCommand     = errors.New("cannot decode metadata command")
)

// Command is a request to change metadata. It is implemented by pointers to this package's command structs.
type Command interface {
	// Kind returns the command's type number.
	Kind() Kind

	// fields describes the command's encoding in the codec's version.
	fields(e *enc.Codec)
	// decide adds the command's changes to the draft and returns its result.
	decide(d *draft) any
}

// draft is a decision in progress. Each part of a multi-part command sees the earlier parts' changes in img.
type draft struct {
	img     *image.Image
	records []image.Record
	now     int64
}

// put adds records, which must be valid.
func (d *draft) put(records ...image.Record) {
	next, err := d.img.Apply(records...)
	if err != nil {
		panic(fmt.Sprintf("a decided metadata record does not apply: %v", err))
	}
	d.img, d.records = next, append(d.records, records...)
}

// Decide returns the records that a command produces on img, and its result. now is the log time in ms. The result is
// an error or a pointer to the command's result type; a multi-part command has an Err per part (topic). The records are
// always valid: applying them to img never fails.
func Decide(img *image.Image, cmd Command, now int64) (records []image.Record, result any) {
	_, records, result = Run(img, cmd, now)
	return records, result
}

// Run is like Decide, and also returns the image with the records applied, which is img itself if there are none.
func Run(img *image.Image, cmd Command, now int64) (next *image.Image, records []image.Record, result any) {
	if _, ok := img.Cluster(); !ok && cmd.Kind() != KindBootstrap {
		return img, nil, ErrNoCluster
	}
	d := &draft{img: img, now: now}
	result = cmd.decide(d)
	return d.img, d.records, result
}

// EncodeCommand returns a command's encoding for the log.
func EncodeCommand(cmd Command) (kind, version uint8, data []byte) {
	version = 1
	if v, ok := cmd.(versioned); ok {
		version = v.version()
	}
	return uint8(cmd.Kind()), version, enc.Encode(fieldsOf(cmd, version))
}

func fieldsOf(cmd Command, version uint8) func(*enc.Codec) {
	return func(e *enc.Codec) {
		e.Version = uint64(version)
		cmd.fields(e)
	}
}

// DecodeCommand decodes a command without retaining data. It never panics, and allocates at most a small multiple of
// its input. Errors wrap ErrUnknownCommand or ErrBadCommand.
func DecodeCommand(kind, version uint8, data []byte) (Command, error) {
	cmd := newCommand(Kind(kind))
	if cmd == nil || version < 1 || version > newestVersion(Kind(kind)) {
		return nil, fmt.Errorf("kind %d version %d: %w", kind, version, ErrUnknownCommand)
	}
	if err := enc.Decode(data, fieldsOf(cmd, version)); err != nil {
		return nil, fmt.Errorf("%w: kind %d: %w", ErrBadCommand, kind, err)
	}
	return cmd, nil
}

// commandTypes has the struct type of each kind.
var commandTypes = map[Kind]reflect.Type{
	KindBootstrap:           reflect.TypeFor[Bootstrap](),
	KindCreateTopics:        reflect.TypeFor[CreateTopics](),
	KindDeleteTopics:        reflect.TypeFor[DeleteTopics](),
	KindGrowTopics:          reflect.TypeFor[GrowTopics](),
	KindAlterTopicConfigs:   reflect.TypeFor[AlterTopicConfigs](),
	KindAlterGroupConfigs:   reflect.TypeFor[AlterGroupConfigs](),
	KindRegisterNode:        reflect.TypeFor[RegisterNode](),
	KindFenceNode:           reflect.TypeFor[FenceNode](),
	KindCreateShard:         reflect.TypeFor[CreateShard](),
	KindReportLeader:        reflect.TypeFor[ReportLeader](),
	KindMoveSlots:           reflect.TypeFor[MoveSlots](),
	KindAdvanceSlots:        reflect.TypeFor[AdvanceSlots](),
	KindAssignSlots:         reflect.TypeFor[AssignSlots](),
	KindAllocateProducerIDs: reflect.TypeFor[AllocateProducerIDs](),
	KindAlterNodeSettings:   reflect.TypeFor[AlterNodeSettings](),
	KindFoundQuorum:         reflect.TypeFor[FoundQuorum](),
	KindAdmitNode:           reflect.TypeFor[AdmitNode](),
	KindSetVoter:            reflect.TypeFor[SetVoter](),
	KindRemoveNode:          reflect.TypeFor[RemoveNode](),
	KindPlaceReplicas:       reflect.TypeFor[PlaceReplicas](),
	KindSettleReplicas:      reflect.TypeFor[SettleReplicas](),
	KindRenewReplica:        reflect.TypeFor[RenewReplica](),
	KindBeginHistory:        reflect.TypeFor[BeginHistory](),
	KindBindStore:           reflect.TypeFor[BindStore](),
	KindRaiseLevel:          reflect.TypeFor[RaiseLevel](),
	KindReportInSync:        reflect.TypeFor[ReportInSync](),
	KindAlterUsers:          reflect.TypeFor[AlterUsers](),
	KindCreateACLs:          reflect.TypeFor[CreateACLs](),
	KindDeleteACLs:          reflect.TypeFor[DeleteACLs](),
	KindAlterQuotas:         reflect.TypeFor[AlterQuotas](),
	KindDisableUser:         reflect.TypeFor[DisableUser](),
	KindDrainNode:           reflect.TypeFor[DrainNode](),
	KindMoveReplicas:        reflect.TypeFor[MoveReplicas](),
	KindUnpinPartitions:     reflect.TypeFor[UnpinPartitions](),
	KindUnpinShards:         reflect.TypeFor[UnpinShards](),
	KindMovePartitions:      reflect.TypeFor[MovePartitions](),
	KindAdvanceMove:         reflect.TypeFor[AdvanceMove](),
	KindExpireDepartures:    reflect.TypeFor[ExpireDepartures](),
	KindMarkRocketMQ:        reflect.TypeFor[MarkRocketMQ](),
	KindRetireShard:         reflect.TypeFor[RetireShard](),
	KindRegisterSchema:      reflect.TypeFor[RegisterSchema](),
	KindDeleteSchemas:       reflect.TypeFor[DeleteSchemas](),
	KindConfigureSubject:    reflect.TypeFor[ConfigureSubject](),
	KindPutMirrorRegistry:   reflect.TypeFor[PutMirrorRegistry](),

	KindPutReversal:       reflect.TypeFor[PutReversal](),
	KindReplaceWithMirror: reflect.TypeFor[ReplaceWithMirror](),

	KindPutMirror:      reflect.TypeFor[PutMirror](),
	KindMirrorTopics:   reflect.TypeFor[MirrorTopics](),
	KindControlMirror:  reflect.TypeFor[ControlMirror](),
	KindReportMirror:   reflect.TypeFor[ReportMirror](),
	KindOwnMirrorRules: reflect.TypeFor[OwnMirrorRules](),
	KindAmendMirror:    reflect.TypeFor[AmendMirror](),
}

// newCommand returns a zero command, or nil for an unknown kind.
func newCommand(kind Kind) Command {
	t, ok := commandTypes[kind]
	if !ok {
		return nil
	}
	return reflect.New(t).Interface().(Command)
}

// nodeFields describes the nodes of a shard's replicas.
func nodeFields(e *enc.Codec, nodes *[]image.NodeID) {
	enc.List(e, nodes, image.MaxReplicas, func(id *image.NodeID) { enc.NonNegative(e, id) })
}
