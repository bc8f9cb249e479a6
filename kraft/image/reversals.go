package image

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/kraft/internal/ordered"
)

// Reversal lists the topics that a mirror copies back to its source. The progress is stored in their shards.
type Reversal struct {
	Mirror string
	// Revision counts the changes, so that a command that was planned from an older record is rejected.
	Revision uint64
	// All adds topics as they are promoted or created.
	All    bool
	Topics []ReversedTopic // by name
}

// ReversedTopic is a topic of a Reversal.
type ReversedTopic struct {
	Name       string
	TopicID    UUID
	SourceName string
	State      ReversalState
	// Forced finishes the topic although records or group offsets would be missed or repeated.
	Forced bool
	// Added lists the partitions that were not mirrored, in ascending order, with their counterparts at the source.
	Added []AddedPartition
}

// AddedPartition is a partition that was created here, and the queue that receives its records at the source.
type AddedPartition struct {
	Partition int32
	Broker    string // empty for Kafka
	Queue     int32
}

// ReversalState is the state of a ReversedTopic.
type ReversalState uint8

// The states. Their numbers are stored in records.
const (
	Reversing ReversalState = iota
	Finishing               // the topic rejects writes, and the copy is catching up
	Finished                // clients may use the source
)

// String returns the state as users see it.
func (s ReversalState) String() string { return [...]string{"reversing", "finishing", "finished"}[s] }

// Topic finds a topic by name. It returns nil if the reversal does not have it.
func (r *Reversal) Topic(name string) *ReversedTopic {
	i, ok := slices.BinarySearchFunc(r.Topics, name, func(t ReversedTopic, name string) int {
		return strings.Compare(t.Name, name)
	})
	if !ok {
		return nil
	}
	return &r.Topics[i]
}

// Reversal finds the reversal of a mirror.
func (i *Image) Reversal(mirror string) (*Reversal, bool) {
	return i.reversals.Get(ordered.String(mirror))
}

// Reversed returns the reversal that copies a topic back, and the topic's entry in it. Both are nil if there is none.
func (i *Image) Reversed(id UUID) (*Reversal, *ReversedTopic) {
	topic, ok := i.TopicByID(id)
	if !ok {
		return nil, nil
	}
	for r := range i.reversals.Values() {
		if t := r.Topic(topic.Name); t != nil && t.TopicID == id {
			return r, t
		}
	}
	return nil, nil
}

// RemoveReversal removes the reversal of a mirror.
func RemoveReversal(mirror string) Removal { return Removal{KindReversal, mirror} }

// Kind implements Record.
func (*Reversal) Kind() Kind { return KindReversal }

func (r *Reversal) key() []byte { return []byte(r.Mirror) }

func (r *Reversal) fields(e *enc.Codec) { ReversalFields(e, r) }

// ReversalFields describes a reversal without its mirror, in records and commands.
func ReversalFields(e *enc.Codec, r *Reversal) {
	enc.Uint(e, &r.Revision)
	enc.Bool(e, &r.All)
	enc.List(e, &r.Topics, math.MaxInt32, func(t *ReversedTopic) {
		enc.String(e, &t.Name, MaxNameBytes)
		enc.UUID(e, &t.TopicID)
		enc.String(e, &t.SourceName, MaxNameBytes)
		enc.UintUpTo(e, &t.State, Finished)
		enc.Bool(e, &t.Forced)
		enc.List(e, &t.Added, MaxQueues, func(p *AddedPartition) {
			enc.NonNegative(e, &p.Partition)
			enc.String(e, &p.Broker, MaxNameBytes)
			enc.NonNegative(e, &p.Queue)
		})
	})
}

func describeReversal(r *Reversal) string {
	var b strings.Builder
	fmt.Fprintf(&b, "reversal %q revision=%d all=%v", r.Mirror, r.Revision, r.All)
	for _, t := range r.Topics {
		fmt.Fprintf(&b, " topic(%q id=%s source=%q state=%v forced=%v", t.Name, FormatUUID(t.TopicID), t.SourceName,
			t.State, t.Forced)
		for _, p := range t.Added {
			fmt.Fprintf(&b, " %d=%q/%d", p.Partition, p.Broker, p.Queue)
		}
		b.WriteString(")")
	}
	return b.String()
}
