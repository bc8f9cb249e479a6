package image

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/kraft/internal/ordered"
)

// Mirror copies topics from another cluster. Its topics have records of their own.
type Mirror struct {
	Name    string
	ID      UUID
	Created int64 // log time, ms
	// State is Mirroring, Paused, Promoting (new topics are promoted too) or Promoted (new topics are ignored).
	State  MirrorState
	Source MirrorSource
	// The mirror selects the listed Topics and those that match Pattern, or all if both are empty, except those that
	// match Exclude.
	Topics           []string
	Pattern, Exclude string
	BytesPerSecond   int64 // for the whole cluster; 0 means unlimited
	NoACLs, NoQuotas bool
	// KeepBrokerNames creates a shard for each RocketMQ broker of the source.
	KeepBrokerNames bool
	// ProducerIDs is the first producer id that was not allocated before the mirror existed.
	ProducerIDs int64
	// Owned holds the hashes of the ACLs and quotas that the mirror has created, in ascending order. It deletes only
	// these.
	Owned []uint64
	// Cluster lists the RocketMQ clusters whose brokers are copied, separated by commas. Empty means all.
	Cluster string
	// Accepted holds the findings that operators have accepted, by name.
	Accepted []MirrorAcceptance
}

// extended reports whether the mirror needs verifiedVersion of its record.
func (m *Mirror) extended() bool { return m.Cluster != "" || len(m.Accepted) > 0 }

// MirrorAcceptance is an accepted finding. It applies for as long as the finding has this evidence.
type MirrorAcceptance struct{ Finding, Evidence string }

// MirrorSource says how to connect to a mirror's source.
type MirrorSource struct {
	Protocol  Origin // ByKafka or ByRocketMQ
	Addresses []string

	TLS, TLSInsecure, TLSAnyHost bool
	CA                           string // PEM or PKCS12
	User, Mechanism              string
	// Secrets holds the password and the client certificate, encrypted with a key that is not in the metadata.
	Secrets scram.Secret
}

// MirrorState is the state of a mirror or of a mirrored topic.
type MirrorState uint8

// The states. Their numbers are stored in records.
const (
	Mirroring MirrorState = iota
	Paused
	Promoting // waits until the source is idle and fully copied
	Switching // the copy has ended, and the partitions are becoming writable
	Promoted
	Failed // the source no longer continues the copied records
)

// String returns the state as users see it.
func (s MirrorState) String() string {
	return [...]string{"mirroring", "paused", "promoting", "switching", "promoted", "failed"}[s]
}

// MirrorTopic is the state of a topic that is or was mirrored. It outlives the topic, so that a promoted topic is not
// mirrored again after its deletion.
type MirrorTopic struct {
	Name       string
	Mirror     string
	TopicID    UUID
	SourceName string
	SourceID   UUID // zero if the source has no topic ids
	State      MirrorState
	Forced     bool  // promoted by a failover
	Detached   bool  // promoted, and the source's topic is no longer followed
	Changed    int64 // log time of the last change of State, ms
	Partitions []MirrorPartition
	Configs    map[string]string // as last read from the source
	Events     []MirrorEvent     // the latest MaxMirrorEvents, oldest first
	// Groups holds, by name, the offsets that groups had at the source when they first committed a partition here. With
	// GroupsFinal, it holds those that all groups had there when the topic was promoted.
	Groups      []MirrorGroup
	GroupsFinal bool
}

// MirrorGroup holds a group's offsets at the source, in the order of MirrorTopic.Partitions; -1 is none.
type MirrorGroup struct {
	Name    string
	Offsets []int64
}

// MirrorPartition is a partition and its counterpart at the source.
type MirrorPartition struct {
	Partition int32
	Broker    string // RocketMQ broker name at the source
	Queue     int32  // partition or queue id at the source
	Start     int64  // the source's start offset when mirroring began
	// SourceEnd is the source's last known end offset, or -1. It is set when the topic begins to switch.
	SourceEnd int64
	// Stopped is set when the copy has ended at End, with the transactions Aborted still open.
	Stopped bool
	End     int64
	Aborted []MirrorTransaction
}

// MirrorTransaction is a transaction that was open when the copy ended.
type MirrorTransaction struct{ Producer, First int64 }

// MirrorEvent is a loss or a failure that operators must see.
type MirrorEvent struct {
	Time      int64 // log time, ms
	Partition int32 // -1 for the whole topic
	Lost      int64 // offsets that the source deleted before they were copied
	Text      string
}

// Limits of the mirror records.
const (
	MaxMirrors            = 100
	MaxMirrorAddresses    = 100
	MaxMirrorNames        = 10_000
	MaxMirrorText         = 4096
	MaxMirrorSecretBytes  = 256 << 10
	MaxMirrorEvents       = 16
	MaxMirrorTransactions = 100 // per partition
	MaxMirrorOwned        = 100_000
	MaxMirrorAcceptances  = 100_000
)

// ReadOnly reports whether the topic rejects the writes of clients.
func (t *MirrorTopic) ReadOnly() bool { return t.State != Promoted }

// Partition finds a mirrored partition by its number. It returns nil for one that was added here.
func (t *MirrorTopic) Partition(number int32) *MirrorPartition {
	i, ok := slices.BinarySearchFunc(t.Partitions, number, func(p MirrorPartition, number int32) int {
		return int(p.Partition - number)
	})
	if !ok {
		return nil
	}
	return &t.Partitions[i]
}

// Mirror finds a mirror by name.
func (i *Image) Mirror(name string) (*Mirror, bool) { return i.mirrors.Get(ordered.String(name)) }

// Mirrors yields all mirrors, by name.
func (i *Image) Mirrors() iter.Seq[*Mirror] { return i.mirrors.Values() }

// MirrorTopic finds the mirror state of a topic name. The topic may have been deleted; see MirrorOf.
func (i *Image) MirrorTopic(name string) (*MirrorTopic, bool) {
	return i.mirrorTopics.Get(ordered.String(name))
}

// MirrorOf returns the mirror state of a topic, or false if no existing mirror has created the topic.
func (i *Image) MirrorOf(t *Topic) (*MirrorTopic, bool) {
	m, ok := i.MirrorTopic(t.Name)
	return m, ok && m.TopicID == t.ID
}

// IsReadOnlyMirror reports whether a topic is mirrored and not promoted yet.
func (i *Image) IsReadOnlyMirror(t *Topic) bool {
	m, ok := i.MirrorOf(t)
	return ok && m.ReadOnly()
}

// MirrorTopics yields the topics of a mirror, by name.
func (i *Image) MirrorTopics(mirror string) iter.Seq[*MirrorTopic] {
	return func(yield func(*MirrorTopic) bool) {
		for t := range i.mirrorTopics.Values() {
			if t.Mirror == mirror && !yield(t) {
				return
			}
		}
	}
}

// SharesMirrors reports whether two images have the identical mirror records. It takes constant time, and may be false
// for equal records.
func (i *Image) SharesMirrors(other *Image) bool {
	return i.mirrors == other.mirrors && i.mirrorTopics == other.mirrorTopics && i.reversals == other.reversals
}

// LowestProducerID returns the lowest producer id that a node may hand out. Lower ones may be in use at the source of a
// mirror.
func (i *Image) LowestProducerID() (lowest int64) {
	for m := range i.Mirrors() {
		lowest = max(lowest, m.ProducerIDs)
	}
	return lowest
}

// RemoveMirror removes a mirror, but not the records of its topics.
func RemoveMirror(name string) Removal { return Removal{KindMirror, name} }

// RemoveMirrorTopic removes the mirror state of a topic.
func RemoveMirrorTopic(name string) Removal { return Removal{KindMirrorTopic, name} }

// Kind implements Record.
func (*Mirror) Kind() Kind { return KindMirror }

// Kind implements Record.
func (*MirrorTopic) Kind() Kind { return KindMirrorTopic }

func (m *Mirror) key() []byte      { return []byte(m.Name) }
func (t *MirrorTopic) key() []byte { return []byte(t.Name) }

func (m *Mirror) fields(e *enc.Codec) {
	MirrorFields(e, m)
	enc.Int(e, &m.Created)
	enc.UintUpTo(e, &m.State, Promoted)
	enc.NonNegative(e, &m.ProducerIDs)
	enc.List(e, &m.Owned, MaxMirrorOwned, func(h *uint64) { enc.Uint(e, h) })
	if e.Version >= verifiedVersion {
		MirrorAcceptanceFields(e, &m.Accepted)
	}
}

// MirrorAcceptanceFields describes accepted findings, in records and commands.
func MirrorAcceptanceFields(e *enc.Codec, accepted *[]MirrorAcceptance) {
	enc.List(e, accepted, MaxMirrorAcceptances, func(a *MirrorAcceptance) {
		enc.String(e, &a.Finding, MaxMirrorText)
		enc.String(e, &a.Evidence, MaxNameBytes)
	})
}

// MirrorGroupFields describes the offsets of groups, in records and commands.
func MirrorGroupFields(e *enc.Codec, groups *[]MirrorGroup) {
	enc.List(e, groups, math.MaxInt32, func(g *MirrorGroup) {
		enc.String(e, &g.Name, math.MaxInt32)
		enc.List(e, &g.Offsets, MaxQueues, func(offset *int64) { enc.Int(e, offset) })
	})
}

// MirrorFields describes the settings of a mirror, in its record and in the command that creates it.
func MirrorFields(e *enc.Codec, m *Mirror) {
	s := &m.Source
	enc.UUID(e, &m.ID)
	enc.UintUpTo(e, &s.Protocol, ByRocketMQ)
	enc.List(e, &s.Addresses, MaxMirrorAddresses, func(a *string) { enc.String(e, a, MaxMirrorText) })
	for _, flag := range []*bool{&s.TLS, &s.TLSInsecure, &s.TLSAnyHost, &m.NoACLs, &m.NoQuotas, &m.KeepBrokerNames} {
		enc.Bool(e, flag)
	}
	for _, text := range []*string{&s.User, &s.Mechanism, &m.Pattern, &m.Exclude} {
		enc.String(e, text, MaxMirrorText)
	}
	enc.String(e, &s.CA, MaxMirrorSecretBytes)
	enc.String(e, &s.Secrets, MaxMirrorSecretBytes)
	enc.List(e, &m.Topics, MaxMirrorNames, func(name *string) { enc.String(e, name, MaxNameBytes) })
	enc.NonNegative(e, &m.BytesPerSecond)
	if e.Version >= verifiedVersion {
		enc.String(e, &m.Cluster, MaxMirrorText)
	}
}

func (t *MirrorTopic) fields(e *enc.Codec) {
	enc.String(e, &t.Mirror, MaxNameBytes)
	enc.UUID(e, &t.TopicID)
	enc.String(e, &t.SourceName, MaxNameBytes)
	enc.UUID(e, &t.SourceID)
	enc.UintUpTo(e, &t.State, Failed)
	enc.Bool(e, &t.Forced)
	enc.Bool(e, &t.Detached)
	enc.Int(e, &t.Changed)
	enc.List(e, &t.Partitions, MaxQueues, func(p *MirrorPartition) { MirrorPartitionFields(e, p) })
	configFields(e, &t.Configs)
	enc.List(e, &t.Events, MaxMirrorEvents, func(v *MirrorEvent) { MirrorEventFields(e, v) })
	if e.Version >= verifiedVersion {
		MirrorGroupFields(e, &t.Groups)
		enc.Bool(e, &t.GroupsFinal)
	}
}

// MirrorPartitionFields describes a partition, in records and commands.
func MirrorPartitionFields(e *enc.Codec, p *MirrorPartition) {
	enc.NonNegative(e, &p.Partition)
	enc.String(e, &p.Broker, MaxNameBytes)
	enc.NonNegative(e, &p.Queue)
	enc.Int(e, &p.Start)
	enc.Int(e, &p.SourceEnd)
	enc.Bool(e, &p.Stopped)
	enc.Int(e, &p.End)
	enc.List(e, &p.Aborted, MaxMirrorTransactions, func(x *MirrorTransaction) {
		enc.Int(e, &x.Producer)
		enc.Int(e, &x.First)
	})
}

// MirrorEventFields describes an event, in records and commands.
func MirrorEventFields(e *enc.Codec, v *MirrorEvent) {
	enc.Int(e, &v.Time)
	enc.Int(e, &v.Partition)
	enc.Int(e, &v.Lost)
	enc.String(e, &v.Text, MaxMirrorText)
}

// describeMirror omits the stored secrets.
func describeMirror(m *Mirror) string {
	s := &m.Source
	line := fmt.Sprintf("mirror %q id=%s state=%v created=%d source=%v addresses=%q tls=%v insecure=%v any-host=%v "+
		"ca-bytes=%d user=%q mechanism=%q secrets=%v topics=%q pattern=%q exclude=%q bytes-per-second=%d no-acls=%v "+
		"no-quotas=%v keep-broker-names=%v producer-ids=%d owned=%d",
		m.Name, FormatUUID(m.ID), m.State, m.Created, s.Protocol, s.Addresses, s.TLS, s.TLSInsecure, s.TLSAnyHost,
		len(s.CA), s.User, s.Mechanism, s.Secrets != "", m.Topics, m.Pattern, m.Exclude, m.BytesPerSecond, m.NoACLs,
		m.NoQuotas, m.KeepBrokerNames, m.ProducerIDs, len(m.Owned))
	if m.extended() {
		line += fmt.Sprintf(" cluster=%q accepted=%q", m.Cluster, m.Accepted)
	}
	return line
}

func describeMirrorTopic(t *MirrorTopic) string {
	var b strings.Builder
	fmt.Fprintf(&b,
		"mirror-topic %q mirror=%q id=%s source=%q source-id=%s state=%v forced=%v detached=%v changed=%d%s",
		t.Name, t.Mirror, FormatUUID(t.TopicID), t.SourceName, FormatUUID(t.SourceID), t.State, t.Forced, t.Detached,
		t.Changed, describeConfigs(t.Configs))
	for _, p := range t.Partitions {
		fmt.Fprintf(&b, " %d=%q/%d@%d", p.Partition, p.Broker, p.Queue, p.Start)
		if p.Stopped {
			fmt.Fprintf(&b, "(end=%d source-end=%d aborted=%v)", p.End, p.SourceEnd, p.Aborted)
		}
	}
	for _, v := range t.Events {
		fmt.Fprintf(&b, " event(%d,%d,%d,%q)", v.Time, v.Partition, v.Lost, v.Text)
	}
	for _, g := range t.Groups {
		fmt.Fprintf(&b, " group(%q,%v)", g.Name, g.Offsets)
	}
	if t.GroupsFinal {
		b.WriteString(" groups-final")
	}
	return b.String()
}
