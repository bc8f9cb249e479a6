package controller

import (
	"errors"
	"fmt"
	"math"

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
	// version returns the version that encode writes.
	version() uint8
}

// extended is a command whose later versions append fields to those of version 1.
type extended interface {
	versioned
	decodeMore(version uint8, r *enc.Reader)
}

// newestVersion returns the latest version of a kind.
func newestVersion(kind Kind) uint8 {
	switch kind {
	case KindDeleteTopics, KindAlterTopicConfigs, KindAlterGroupConfigs, KindAdmitNode, KindAlterUsers:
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

	encode(w *enc.Writer)
	decode(r *enc.Reader)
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
	var w enc.Writer
	cmd.encode(&w)
	version = 1
	if v, ok := cmd.(versioned); ok {
		version = v.version()
	}
	return uint8(cmd.Kind()), version, w.Bytes()
}

// DecodeCommand decodes a command without retaining data. It never panics, and allocates at most a small multiple of
// its input. Errors wrap ErrUnknownCommand or ErrBadCommand.
func DecodeCommand(kind, version uint8, data []byte) (Command, error) {
	cmd := newCommand(Kind(kind))
	if cmd == nil || version < 1 || version > newestVersion(Kind(kind)) {
		return nil, fmt.Errorf("kind %d version %d: %w", kind, version, ErrUnknownCommand)
	}
	r := enc.NewReader(data)
	cmd.decode(r)
	if e, ok := cmd.(extended); ok && version > 1 {
		e.decodeMore(version, r)
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("%w: kind %d: %w", ErrBadCommand, kind, err)
	}
	return cmd, nil
}

func newCommand(kind Kind) Command {
	switch kind {
	case KindBootstrap:
		return new(Bootstrap)
	case KindCreateTopics:
		return new(CreateTopics)
	case KindDeleteTopics:
		return new(DeleteTopics)
	case KindGrowTopics:
		return new(GrowTopics)
	case KindAlterTopicConfigs:
		return new(AlterTopicConfigs)
	case KindAlterGroupConfigs:
		return new(AlterGroupConfigs)
	case KindRegisterNode:
		return new(RegisterNode)
	case KindFenceNode:
		return new(FenceNode)
	case KindCreateShard:
		return new(CreateShard)
	case KindReportLeader:
		return new(ReportLeader)
	case KindAssignSlots:
		return new(AssignSlots)
	case KindAllocateProducerIDs:
		return new(AllocateProducerIDs)
	case KindAlterNodeSettings:
		return new(AlterNodeSettings)
	case KindFoundQuorum:
		return new(FoundQuorum)
	case KindAdmitNode:
		return new(AdmitNode)
	case KindSetVoter:
		return new(SetVoter)
	case KindRemoveNode:
		return new(RemoveNode)
	case KindPlaceReplicas:
		return new(PlaceReplicas)
	case KindSettleReplicas:
		return new(SettleReplicas)
	case KindRenewReplica:
		return new(RenewReplica)
	case KindRaiseLevel:
		return new(RaiseLevel)
	case KindReportInSync:
		return new(ReportInSync)
	case KindAlterUsers:
		return new(AlterUsers)
	case KindCreateACLs:
		return new(CreateACLs)
	case KindDeleteACLs:
		return new(DeleteACLs)
	case KindAlterQuotas:
		return new(AlterQuotas)
	case KindDisableUser:
		return new(DisableUser)
	case KindDrainNode:
		return new(DrainNode)
	case KindMoveReplicas:
		return new(MoveReplicas)
	case KindUnpinShards:
		return new(UnpinShards)
	default:
		return nil
	}
}

// Fields shared by several commands.

func encodeNodes(w *enc.Writer, nodes []image.NodeID) {
	w.Uint(uint64(len(nodes)))
	for _, id := range nodes {
		w.Int(int64(id))
	}
}

func decodeNodes(r *enc.Reader) (nodes []image.NodeID) {
	for range r.Count(image.MaxReplicas) {
		nodes = append(nodes, decodeNodeID(r))
	}
	return nodes
}

func decodeNodeID(r *enc.Reader) image.NodeID   { return image.NodeID(r.Int(0, math.MaxInt32)) }
func decodeShardID(r *enc.Reader) image.ShardID { return image.ShardID(r.Int(0, math.MaxInt32)) }
