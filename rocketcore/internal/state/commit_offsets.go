package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/rocketcore/message"
)

// CommitOffsets stores committed offsets of groups. The commit time is the entry's log time. It skips the groups of
// closed slots, and then results in ErrSlotMoved.
type CommitOffsets struct {
	storesNothing
	Commits []Commit
}

// Commit is one committed offset. It lowers the offset only if Rewind is set.
//
// With FromLeases, it is the offset below which the group has acknowledged all leases. It is then ignored if another
// kind of commit was stored since, which becomes the group's position. The metadata distinguishes the two kinds.
type Commit struct {
	Group       string
	Queue       message.Queue
	Offset      message.Offset
	LeaderEpoch int32
	Rewind      bool
	Metadata    string
	FromLeases  bool // Metadata is LeaseMetadata
}

// LeaseMetadata is the metadata of committed offsets that are derived from leases.
const LeaseMetadata = "lent"

const (
	flagRewind     = 1 << 0
	flagFromLeases = 1 << 1
)

const commitBytes = queueBytes + 8 + 4 + 1 + 2

// Kind returns the command's kind.
func (*CommitOffsets) Kind() uint8 { return KindCommitOffsets }

// encode writes the commits, with adjacent commits of one group sharing its name. For each group: name length (2),
// name, count (4); and for each commit: queue (20), offset (8), leader epoch (4), flags (1; bit 0: rewind, bit 1: from
// leases), metadata length (2), metadata. Names and metadata are shorter than 64 KiB.
func (c *CommitOffsets) encode() (head, body []byte) {
	le := binary.LittleEndian
	var b []byte
	for commits := c.Commits; len(commits) > 0; {
		group, n := commits[0].Group, 1
		for n < len(commits) && commits[n].Group == group {
			n++
		}
		b = fields.AppendText(b, group)
		b = le.AppendUint32(b, uint32(n))
		for _, c := range commits[:n] {
			b = appendQueue(b, c.Queue)
			b = le.AppendUint64(b, uint64(c.Offset))
			b = le.AppendUint32(b, uint32(c.LeaderEpoch))
			b = append(b, flag(c.Rewind)*flagRewind|flag(c.FromLeases)*flagFromLeases)
			b = fields.AppendText(b, c.Metadata)
		}
		commits = commits[n:]
	}
	return nil, b
}

func (c *CommitOffsets) decode(head, body []byte) error {
	r := read(head, body)
	for len(r.Rest) > 0 && !r.Failed {
		group := r.Text()
		for range r.Count(commitBytes) {
			one := Commit{Group: group, Queue: r.queue(), Offset: message.Offset(r.I64()), LeaderEpoch: int32(r.U32())}
			flags := r.U8()
			one.Rewind, one.FromLeases = flags&flagRewind != 0, flags&flagFromLeases != 0
			one.Metadata = r.Text()
			c.Commits = append(c.Commits, one)
		}
	}
	return r.end()
}

func (c *CommitOffsets) apply(s *applyContext) (result any) {
	for _, c := range c.Commits {
		if !s.Slots.Holds(c.Group) {
			result = ErrSlotMoved
			continue
		}
		k := OffsetKey{Group: c.Group, Queue: c.Queue}
		if k.IsBaseline() {
			s.commitBaseline(k, c.Offset)
			continue
		}
		if before, ok := s.Offsets.Get(k); c.FromLeases && (!ok || before.Metadata != LeaseMetadata) {
			continue
		}
		item := Offset{
			Offset: c.Offset, LeaderEpoch: c.LeaderEpoch, order: s.nextOrder(), Time: s.time, Metadata: c.Metadata,
		}
		if s.Offsets.commit(k, item, c.Rewind) {
			s.mixCommit(k, &item)
			s.changed(Change{Key: k, Committed: item})
		}
	}
	return result
}

func (s *applyContext) mixCommit(k OffsetKey, o *Offset) {
	s.mixBytes(k.Group)
	s.mixBytes(string(k.Queue.Topic[:]))
	s.mixBytes(o.Metadata)
	s.mix(uint64(k.Queue.Number), uint64(o.Offset), uint64(o.LeaderEpoch))
}

func (c *CommitOffsets) describe(d *Description, _ []byte, _ bool) {
	for _, c := range c.Commits {
		fields := append([]Field{{"group", c.Group}}, queueFields(c.Queue)...)
		fields = append(fields, Field{"offset", int64(c.Offset)}, Field{"leader-epoch", c.LeaderEpoch},
			Field{"rewind", c.Rewind}, Field{"metadata", c.Metadata})
		if c.FromLeases {
			fields = append(fields, Field{"lent", true})
		}
		d.part("commit", fields...)
	}
}
