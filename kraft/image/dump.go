package image

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// Dump writes the image as text, one record per line with all its fields, in the order of Records.
func Dump(w io.Writer, i *Image) error {
	if _, err := fmt.Fprintf(w, "image version=%d records=%d hash=%016x\n", i.Version(), i.Len(),
		i.Hash()); err != nil {
		return err
	}
	for r := range i.Records() {
		if _, err := fmt.Fprintln(w, Describe(r)); err != nil {
			return err
		}
	}
	return nil
}

// Describe formats a record as one line with all its fields.
func Describe(r Record) string {
	switch r := r.(type) {
	case *Cluster:
		text := fmt.Sprintf("cluster %q level=%d slots=%d created=%d", r.ID, r.FeatureLevel, r.Slots, r.Created)
		if r.EpochFloor > 0 {
			text += fmt.Sprintf(" epoch-floor=%d", r.EpochFloor)
		}
		if r.Histories != "" {
			text += fmt.Sprintf(" histories=%q", r.Histories)
		}
		if r.Store != "" {
			text += fmt.Sprintf(" store=%q", r.Store)
		}
		return text
	case *Node:
		return describeNode(r)
	case *Shard:
		return describeShard(r)
	case *Slot:
		return describeSlot(r)
	case *Topic:
		return describeTopic(r)
	case *Retirement:
		return fmt.Sprintf("retirement shard=%d uid=%s name=%q", r.Shard, FormatUUID(r.UID), r.Name)
	case *Group:
		return fmt.Sprintf("group %q%s", r.Name, describeConfigs(r.Configs))
	case *ProducerIDs:
		return fmt.Sprintf("producer-ids next=%d", r.Next)
	case *NodeSettings:
		return fmt.Sprintf("settings node=%d%s", r.Node, describeConfigs(r.Configs))
	case *Quorum:
		return describeQuorum(r)
	case *User:
		return describeUser(r)
	case *Rules:
		return describeRules(r)
	case *RuleSet:
		return describeRules(r.Rules())
	case *Reversal:
		return describeReversal(r)
	case *Mirror:
		return describeMirror(r)
	case *MirrorTopic:
		return describeMirrorTopic(r)
	case *Quota:
		return describeQuota(r)
	case *MirrorRegistry:
		return describeMirrorRegistry(r)
	case *Schema, *SchemaVersion, *SubjectConfig, *SchemaContext:
		return describeSchemaRecord(r)
	case Removal:
		return describeRemoval(r)
	default:
		return fmt.Sprintf("%v %v", r.Kind(), r)
	}
}

func describeNode(n *Node) string {
	var b strings.Builder
	fmt.Fprintf(&b, "node %d incarnation=%s directory=%s fenced=%v registered=%d",
		n.ID, FormatUUID(n.Incarnation), FormatUUID(n.Directory), n.Fenced, n.Registered)
	for _, l := range n.Listeners {
		fmt.Fprintf(&b, " %s(%s)=%s:%d", l.Name, l.Protocol, l.Host, l.Port)
	}
	if n.Rack != "" {
		fmt.Fprintf(&b, " rack=%q", n.Rack)
	}
	if n.Role != BothRoles {
		fmt.Fprintf(&b, " role=%v", n.Role)
	}
	if n.Drained {
		b.WriteString(" drained")
	}
	return b.String()
}

func describeQuorum(q *Quorum) string {
	var b strings.Builder
	fmt.Fprintf(&b, "quorum next-replica=%d", q.Next)
	for _, m := range q.Members {
		fmt.Fprintf(&b, " %d@%d directory=%s voter=%v", m.Replica, m.Node, FormatUUID(m.Directory), m.Voter)
		if m.Address != "" {
			fmt.Fprintf(&b, " address=%s", m.Address)
		}
	}
	return b.String()
}

// describeUser omits the stored secrets.
func describeUser(u *User) string {
	var b strings.Builder
	fmt.Fprintf(&b, "user %q", u.Name)
	for _, c := range u.Credentials {
		fmt.Fprintf(&b, " %v(iterations=%d)", c.Mechanism, c.Iterations)
	}
	if u.Password != "" {
		b.WriteString(" signatures")
	}
	if u.Disabled {
		b.WriteString(" disabled")
	}
	return b.String()
}

func describeRules(r *Rules) string {
	var b strings.Builder
	fmt.Fprintf(&b, "rules %v %v %q", r.Type, r.Match, r.Name)
	for _, rule := range r.Rules {
		fmt.Fprintf(&b, " %v(%q,%v,%q)", rule.Permission, rule.Principal, rule.Operation, rule.Host)
	}
	return b.String()
}

func describeShard(s *Shard) string {
	var b strings.Builder
	fmt.Fprintf(&b, "shard %d name=%s uid=%s version=%d leader=%d term=%d founders=%d next-replica=%d replicas=",
		s.ID, s.Name, FormatUUID(s.UID), s.Version, s.Leader, s.Term, s.Founders, s.NextReplica)
	describeReplicas(&b, s.Replicas)
	if s.Settled > 0 {
		fmt.Fprintf(&b, " settled=%d", s.Settled)
	}
	if len(s.Retiring) > 0 {
		b.WriteString(" retiring=")
		describeReplicas(&b, s.Retiring)
	}
	if len(s.Before) > 0 {
		fmt.Fprintf(&b, " before=%v", s.Before)
	}
	if len(s.Behind) > 0 {
		fmt.Fprintf(&b, " behind=%v", s.Behind)
	}
	if s.Pinned {
		b.WriteString(" pinned")
	}
	return b.String()
}

func describeReplicas(b *strings.Builder, replicas []Replica) {
	for i, r := range replicas {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(b, "%d@%d", r.ID, r.Node)
	}
}

func describeTopic(t *Topic) string {
	var b strings.Builder
	fmt.Fprintf(&b, "topic %q id=%s alias=%q origin=%v internal=%v created=%d%s queues=%d",
		t.Name, FormatUUID(t.ID), t.Alias, t.Origin, t.Internal, t.Created, describeConfigs(t.Configs), len(t.Queues))
	for p, h := range t.Queues {
		fmt.Fprintf(&b, " %d=%d/%d", p, h.Home(), h.LocalID)
		if h.Away {
			fmt.Fprintf(&b, ">%d", h.Shard)
		}
		if h.EpochBase != 0 {
			fmt.Fprintf(&b, "+%d", h.EpochBase)
		}
		if h.Since != 0 {
			fmt.Fprintf(&b, "@%d", h.Since)
		}
		if h.Pinned {
			b.WriteString(",pinned")
		}
	}
	describeMoves(&b, t)
	return b.String()
}

func describeConfigs(configs map[string]string) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		fmt.Fprintf(&b, " %s=%q", name, configs[name])
	}
	return b.String()
}

func describeRemoval(r Removal) string {
	switch r.kind {
	case KindTopic, KindGroup, KindUser, KindMirror, KindMirrorTopic, KindReversal:
		return fmt.Sprintf("%v %q removed", r.kind, r.name)
	case KindRules:
		return fmt.Sprintf("rules %v %v %q removed", ResourceType(r.name[0]), PatternType(r.name[1]), r.name[2:])
	default:
		return fmt.Sprintf("%v %x removed", r.kind, r.name)
	}
}
