package controller

import (
	"math"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// FoundQuorum writes down who founded the metadata quorum, once; the quorum's leader knows it from its data directory. Its result
// is nil.
type FoundQuorum struct{ Members []image.Member }

// Kind is the command's number.
func (*FoundQuorum) Kind() Kind { return KindFoundQuorum }

func (c *FoundQuorum) encode(w *enc.Writer) {
	w.Uint(uint64(len(c.Members)))
	for _, m := range c.Members {
		w.Uint(m.Replica)
		w.Int(int64(m.Node))
		w.UUID(m.Directory)
		w.Bool(m.Voter)
	}
}

func (c *FoundQuorum) decode(r *enc.Reader) {
	for range r.Count(image.MaxMembers) {
		c.Members = append(c.Members, image.Member{
			Replica: r.Uint(math.MaxUint64 - 1), Node: decodeNodeID(r), Directory: r.UUID(), Voter: r.Bool(),
		})
	}
}

func (c *FoundQuorum) decide(d *draft) any {
	if _, known := d.img.Quorum(); known {
		return nil
	}
	q := &image.Quorum{Next: 1, Members: c.Members}
	for _, m := range c.Members {
		q.Next = max(q.Next, m.Replica+1)
	}
	d.put(q)
	return nil
}

// AdmitNode gives a node's data directory a replica of the metadata log: a new node's, which follows, or that of a node that
// has lost its old one and takes its place, also in the shards that have a replica there. Its result is *AdmitNodeResult. Asked
// again for the same directory it answers the same.
type AdmitNode struct {
	Node      image.NodeID
	Directory image.UUID
	Address   string // where the others reach the node until it is registered
	// Lost is the replica id with which a directory that is a member can't go on, because its metadata log is not the others'; 0: none. It
	// gets another one, and keeps what it has of the shards.
	Lost uint64
}

// AdmitNodeResult is the replica id that the directory got.
type AdmitNodeResult struct{ Replica uint64 }

// Kind is the command's number.
func (*AdmitNode) Kind() Kind { return KindAdmitNode }

func (c *AdmitNode) encode(w *enc.Writer) {
	w.Int(int64(c.Node))
	w.UUID(c.Directory)
	w.String(c.Address)
	if c.Lost != 0 {
		w.Uint(c.Lost)
	}
}

func (c *AdmitNode) decode(r *enc.Reader) {
	c.Node, c.Directory, c.Address = decodeNodeID(r), r.UUID(), r.String(image.MaxNameBytes)
}

func (c *AdmitNode) version() uint8 {
	if c.Lost != 0 {
		return 2
	}
	return 1
}

func (c *AdmitNode) decodeMore(_ uint8, r *enc.Reader) { c.Lost = r.Uint(math.MaxUint64) }

func (c *AdmitNode) decide(d *draft) any {
	q, known := d.img.Quorum()
	if !known {
		return refuse(ErrQuorumUnknown, "the cluster has just begun; try again")
	}
	old, had := q.Member(c.Node)
	same := had && old.Directory == c.Directory
	if same && (c.Lost == 0 || old.Replica != c.Lost) {
		return &AdmitNodeResult{Replica: old.Replica}
	}
	if n, ok := d.img.Node(c.Node); ok && !n.Fenced && same {
		return refuse(ErrNodeInUse, "node %d was heard of a moment ago; it is admitted when the others know that it has stopped", c.Node)
	} else if ok && !n.Fenced {
		return refuse(ErrDirectoryMismatch, "node %d runs with data directory %s, another one comes with %s: two nodes have the same node.id",
			c.Node, image.FormatUUID(n.Directory), image.FormatUUID(c.Directory))
	}
	if !had && len(q.Members) >= image.MaxMembers {
		return refuse(ErrInvalidVoters, "%d nodes follow the metadata quorum already, which is the limit", len(q.Members))
	}
	next := &image.Quorum{Next: q.Next + 1, Members: slices.DeleteFunc(slices.Clone(q.Members), func(m image.Member) bool { return m.Node == c.Node })}
	next.Members = append(next.Members, image.Member{Replica: q.Next, Node: c.Node, Directory: c.Directory, Address: c.Address, Voter: old.Voter})
	records := []image.Record{next}
	if _, ok := d.img.Node(c.Node); ok {
		records = append(records, image.RemoveNode(c.Node)) // it registers anew, with the new directory
	}
	for s := range d.img.Shards() {
		if _, kept := s.KeptOn(c.Node); kept && !same {
			records = append(records, lose(d.img, s, c.Node))
		}
	}
	d.put(records...)
	return &AdmitNodeResult{Replica: q.Next}
}

// SetVoter makes a member of the metadata quorum a voter, or one that follows. Its result is nil.
type SetVoter struct {
	Node  image.NodeID
	Voter bool
}

// Kind is the command's number.
func (*SetVoter) Kind() Kind { return KindSetVoter }

func (c *SetVoter) encode(w *enc.Writer) {
	w.Int(int64(c.Node))
	w.Bool(c.Voter)
}

func (c *SetVoter) decode(r *enc.Reader) { c.Node, c.Voter = decodeNodeID(r), r.Bool() }

func (c *SetVoter) decide(d *draft) any {
	q, known := d.img.Quorum()
	if !known {
		return refuse(ErrQuorumUnknown, "a node that is alone has nobody else to vote or to follow; others join it by its listener CONTROLLER")
	}
	next := &image.Quorum{Next: q.Next, Members: slices.Clone(q.Members)}
	i := slices.IndexFunc(next.Members, func(m image.Member) bool { return m.Node == c.Node })
	if i < 0 {
		return refuse(ErrUnknownNode, "node %d does not follow the metadata quorum: start it with controller.quorum.voters first", c.Node)
	}
	if next.Members[i].Voter == c.Voter {
		return nil
	}
	if n, ok := d.img.Node(c.Node); ok && c.Voter && n.Role == image.BrokerRole {
		return refuse(ErrInvalidVoters, "node %d is a broker alone and never votes (process.roles)", c.Node)
	}
	if n, ok := d.img.Node(c.Node); ok && c.Voter && Balances(d.img) && n.Drained && n.Role != image.ControllerRole {
		return refuse(ErrInvalidVoters, "node %d is drained and cannot vote; run duolog node drain %d --cancel first", c.Node, c.Node)
	}
	next.Members[i].Voter = c.Voter
	voters := 0
	for _, m := range next.Members {
		if m.Voter {
			voters++
		}
	}
	if voters == 0 {
		return refuse(ErrInvalidVoters, "node %d is the last voter of the metadata quorum", c.Node)
	}
	d.put(next)
	return nil
}
