package mqttcompat

import (
	"strings"

	"github.com/duolog/duolog/protocol/mqtt"
)

// trie maps topic filters to sets of values. The cost of a match depends on the levels of the name and on the filters
// that share them, not on the number of filters. The zero value is empty. It is not safe for concurrent use.
type trie[V comparable] struct {
	root trieNode[V]
	// edges holds all nodes. A filter without wildcards is one edge from nil.
	edges map[trieEdge[V]]*trieNode[V]
}

type trieEdge[V comparable] struct {
	from  *trieNode[V]
	level string
}

type trieNode[V comparable] struct {
	edge     trieEdge[V]
	children int
	values   map[V]struct{}
}

func (n *trieNode[V]) unused() bool { return n.children == 0 && len(n.values) == 0 }

// node returns the node of a filter, or nil if it does not exist and create is false.
func (t *trie[V]) node(filter string, create bool) *trieNode[V] {
	if mqtt.LiteralPrefix(filter) == filter {
		return t.child(nil, filter, create)
	}
	n := &t.root
	for level := range strings.SplitSeq(filter, "/") {
		n = t.child(n, level, create)
		if n == nil {
			break
		}
	}
	return n
}

func (t *trie[V]) child(parent *trieNode[V], level string, create bool) *trieNode[V] {
	e := trieEdge[V]{parent, level}
	n := t.edges[e]
	if n != nil || !create {
		return n
	}
	if t.edges == nil {
		t.edges = map[trieEdge[V]]*trieNode[V]{}
	}
	n = &trieNode[V]{edge: e}
	t.edges[e] = n
	if parent != nil {
		parent.children++
	}
	return n
}

func (t *trie[V]) add(filter string, v V) {
	n := t.node(filter, true)
	if n.values == nil {
		n.values = map[V]struct{}{}
	}
	n.values[v] = struct{}{}
}

func (t *trie[V]) remove(filter string, v V) {
	n := t.node(filter, false)
	if n == nil {
		return
	}
	delete(n.values, v)
	for n != nil && n != &t.root && n.unused() {
		delete(t.edges, n.edge)
		n = n.edge.from
		if n != nil {
			n.children--
		}
	}
}

// matches collects the values of the filters that match a name.
type matches[V comparable] struct {
	values  []V
	filters int
}

func (m *matches[V]) collect(n *trieNode[V]) {
	if n != nil && len(n.values) > 0 {
		m.filters++
		for v := range n.values {
			m.values = append(m.values, v)
		}
	}
}

// match replaces the contents of m.
func (t *trie[V]) match(name string, m *matches[V]) {
	clear(m.values)
	m.values, m.filters = m.values[:0], 0
	m.collect(t.child(nil, name, false))
	if t.root.children > 0 {
		t.descend(&t.root, name, !strings.HasPrefix(name, "$"), m)
	}
}

// descend matches the remaining levels of a name below n. wildcards is false for a first level that begins with $.
func (t *trie[V]) descend(n *trieNode[V], rest string, wildcards bool, m *matches[V]) {
	level, rest, more := strings.Cut(rest, "/")
	next := [2]*trieNode[V]{t.child(n, level, false)}
	if wildcards {
		m.collect(t.child(n, "#", false))
		next[1] = t.child(n, "+", false)
	}
	for _, c := range next {
		switch {
		case c == nil:
		case !more:
			m.collect(c)
			m.collect(t.child(c, "#", false)) // a/# also matches a
		case c.children > 0:
			t.descend(c, rest, true, m)
		}
	}
}
