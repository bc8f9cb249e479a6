package image

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"net/netip"
	"strings"

	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/kraft/internal/ordered"
)

// Rules about who may do what, which Kafka calls ACLs. Their numbers are Kafka's, on the wire and in records.

// Operation is something that can be done with a resource (org.apache.kafka.common.acl.AclOperation).
type Operation uint8

// The operations.
const (
	AnyOperation    Operation = 1 // in filters alone
	All             Operation = 2
	Read            Operation = 3
	Write           Operation = 4
	Create          Operation = 5
	Delete          Operation = 6
	Alter           Operation = 7
	DescribeOp      Operation = 8 // Describe is a function
	ClusterAction   Operation = 9
	DescribeConfigs Operation = 10
	AlterConfigs    Operation = 11
	IdempotentWrite Operation = 12
	CreateTokens    Operation = 13
	DescribeTokens  Operation = 14
	TwoPhaseCommit  Operation = 15
)

// ResourceType is a kind of things that rules are about (org.apache.kafka.common.resource.ResourceType).
type ResourceType uint8

// The kinds of resources.
const (
	AnyResource             ResourceType = 1 // in filters alone
	TopicResource           ResourceType = 2
	GroupResource           ResourceType = 3
	ClusterResource         ResourceType = 4
	TransactionalIDResource ResourceType = 5
	TokenResource           ResourceType = 6
	UserResource            ResourceType = 7
)

// PatternType says how a rule's name is meant (org.apache.kafka.common.resource.PatternType).
type PatternType uint8

// The types of patterns. A literal * means every name.
const (
	AnyPattern   PatternType = 1 // in filters alone, as is MatchPattern
	MatchPattern PatternType = 2 // whatever is about the resource of that name
	Literal      PatternType = 3
	Prefixed     PatternType = 4
)

// Permission is what a rule says (org.apache.kafka.common.acl.AclPermissionType).
type Permission uint8

// The permissions.
const (
	AnyPermission Permission = 1 // in filters alone
	Deny          Permission = 2
	Allow         Permission = 3
)

// What stands for all names, hosts and users, and the name of the one resource of its kind.
const (
	Wildcard     = "*"
	AnyPrincipal = "User:*"
	ClusterName  = "kafka-cluster"
)

// Names by number, as Kafka's tools write them.
var (
	operationNames = []string{"Unknown", "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction", "DescribeConfigs",
		"AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit"}
	resourceNames   = []string{"Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"}
	patternNames    = []string{"Unknown", "Any", "Match", "Literal", "Prefixed"}
	permissionNames = []string{"Unknown", "Any", "Deny", "Allow"}
)

func named[N ~uint8](names []string, n N) string {
	if int(n) < len(names) {
		return names[n]
	}
	return fmt.Sprint(uint8(n))
}

func (o Operation) String() string    { return named(operationNames, o) }
func (t ResourceType) String() string { return named(resourceNames, t) }
func (t PatternType) String() string  { return named(patternNames, t) }
func (p Permission) String() string   { return named(permissionNames, p) }

// ParseOperation reads an operation's name, whatever the case; false if there is none of this name, or if it is for filters.
func ParseOperation(name string) (Operation, bool) {
	for n := int(All); n < len(operationNames); n++ {
		if strings.EqualFold(name, operationNames[n]) {
			return Operation(n), true
		}
	}
	return 0, false
}

// ParseResourceType does so for the kind of a resource.
func ParseResourceType(name string) (ResourceType, bool) {
	for n := int(TopicResource); n < len(resourceNames); n++ {
		if strings.EqualFold(name, resourceNames[n]) {
			return ResourceType(n), true
		}
	}
	return 0, false
}

// Pattern says which resources a rule is about.
type Pattern struct {
	Type  ResourceType
	Match PatternType
	Name  string
}

// Rule lets a principal do something from a host, or keeps it from that.
type Rule struct {
	Principal  string // User:alice, or User:* for everybody
	Host       string // an address, or *
	Operation  Operation
	Permission Permission
}

// ACL is a rule about a pattern.
type ACL struct {
	Pattern
	Rule
}

// String writes an ACL for people.
func (a ACL) String() string {
	return fmt.Sprintf("%v %s %v on %v %q (%v) from %s", a.Permission, a.Principal, a.Operation, a.Type, a.Name, a.Match, a.Host)
}

// Rules are all rules about one pattern, in the order of Compare.
type Rules struct {
	Pattern
	Rules []Rule
}

// Compare orders rules: those that deny come first.
func (r Rule) Compare(s Rule) int {
	return cmp.Or(cmp.Compare(r.Permission, s.Permission), strings.Compare(r.Principal, s.Principal), cmp.Compare(r.Operation, s.Operation),
		strings.Compare(r.Host, s.Host))
}

// Bounds of rules.
const (
	MaxRules     = 10_000 // about one pattern
	MaxRuleBytes = 1024   // of a principal or a host
)

// RemoveRules removes all rules about a pattern.
func RemoveRules(p Pattern) Removal { return Removal{KindRules, string(p.key())} }

// Kind says what the record is about.
func (*Rules) Kind() Kind { return KindRules }

// key begins with numbers of one byte, so that the rules about one kind of resources, and of one kind of patterns, lie together.
func (p Pattern) key() []byte { return append([]byte{byte(p.Type), byte(p.Match)}, p.Name...) }

// Rules finds the rules about a pattern.
func (i *Image) Rules(p Pattern) (*Rules, bool) { return i.rules.Get(ordered.String(p.key())) }

// AllRules yields all rules, by pattern.
func (i *Image) AllRules() iter.Seq[*Rules] { return i.rules.Values() }

// SharesRules says that no rule has changed between two images. It may be false although none has.
func (i *Image) SharesRules(other *Image) bool { return i.rules == other.rules }

// RulesAbout yields all rules that are about a resource: by its name, by every beginning of it, and by *.
func (i *Image) RulesAbout(t ResourceType, name string) iter.Seq[*Rules] {
	return func(yield func(*Rules) bool) {
		if r, ok := i.Rules(Pattern{t, Literal, name}); ok && !yield(r) {
			return
		}
		if r, ok := i.Rules(Pattern{t, Literal, Wildcard}); ok && name != Wildcard && !yield(r) {
			return
		}
		// Prefixes of the name sort before it. The last key up to it is one of them, or shares less with it than any other prefix has.
		for rest := name; rest != ""; {
			_, r, ok := i.rules.Floor(ordered.String(Pattern{t, Prefixed, rest}.key()))
			if !ok || r.Type != t || r.Match != Prefixed {
				return
			}
			shared := commonPrefix(rest, r.Name)
			if shared == len(r.Name) {
				if !yield(r) {
					return
				}
				shared--
			}
			rest = rest[:shared]
		}
	}
}

func commonPrefix(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

func encodeRules(w *enc.Writer, r *Rules) {
	w.Uint(uint64(len(r.Rules)))
	for _, rule := range r.Rules {
		w.String(rule.Principal)
		w.String(rule.Host)
		w.Uint(uint64(rule.Operation))
		w.Uint(uint64(rule.Permission))
	}
}

func decodeRules(key []byte, r *enc.Reader) *Rules {
	rules := &Rules{Pattern: Pattern{ResourceType(key[0]), PatternType(key[1]), string(key[2:])}}
	for range r.Count(MaxRules) {
		rules.Rules = append(rules.Rules, Rule{
			Principal: r.String(MaxRuleBytes), Host: r.String(MaxRuleBytes),
			Operation: Operation(r.Uint(math.MaxUint8)), Permission: Permission(r.Uint(math.MaxUint8)),
		})
	}
	return rules
}

// HostRange is the addresses that a rule's host stands for: one, or a range such as 10.0.0.0/24. False says that it is neither.
func HostRange(host string) (netip.Prefix, bool) {
	if !strings.Contains(host, "/") {
		one, err := netip.ParseAddr(host)
		return netip.PrefixFrom(one.Unmap(), one.Unmap().BitLen()), err == nil && one.Zone() == ""
	}
	many, err := netip.ParsePrefix(host)
	const mappedBits = 96 // before the IPv4 address in ::ffff:10.0.0.0
	if err == nil && many.Addr().Is4In6() && many.Bits() >= mappedBits {
		many = netip.PrefixFrom(many.Addr().Unmap(), many.Bits()-mappedBits)
	}
	return many, err == nil
}
