package ordered

import (
	"bytes"
	"cmp"
	"iter"
	"strings"
)

// Key is the constraint for ordered map keys.
type Key[K any] interface{ Compare(K) int }

// String is a string key.
type String string

// Compare orders by bytes.
func (s String) Compare(t String) int { return strings.Compare(string(s), string(t)) }

// Int is an integer key.
type Int int32

// Compare orders by value.
func (i Int) Compare(j Int) int { return cmp.Compare(i, j) }

// UUID is a 16-byte key.
type UUID [16]byte

// Compare orders by bytes.
func (u UUID) Compare(v UUID) int { return bytes.Compare(u[:], v[:]) }

// Map is an immutable sorted map, implemented as an AVL tree. The zero value is empty.
type Map[K Key[K], V any] struct{ root *node[K, V] }

// node is an immutable subtree.
//
// Invariant: the heights of left and right differ by at most one.
type node[K Key[K], V any] struct {
	key         K
	value       V
	left, right *node[K, V]
	height      int8
	size        int32
}

// Len returns the number of keys.
func (m Map[K, V]) Len() int { return int(m.root.len()) }

// Get returns the value of a key.
func (m Map[K, V]) Get(key K) (V, bool) {
	for n := m.root; n != nil; {
		switch c := key.Compare(n.key); {
		case c == 0:
			return n.value, true
		case c < 0:
			n = n.left
		default:
			n = n.right
		}
	}
	var none V
	return none, false
}

// Floor returns the last pair whose key is at or below a key.
func (m Map[K, V]) Floor(key K) (at K, value V, ok bool) {
	for n := m.root; n != nil; {
		if c := key.Compare(n.key); c < 0 {
			n = n.left
		} else {
			at = n.key
			value = n.value
			ok = true
			if c == 0 {
				return at, value, ok
			}
			n = n.right
		}
	}
	return at, value, ok
}

// Set returns a map in which key has value.
func (m Map[K, V]) Set(key K, value V) Map[K, V] { return Map[K, V]{m.root.set(key, value)} }

// Delete returns a map without key.
func (m Map[K, V]) Delete(key K) Map[K, V] {
	if _, ok := m.Get(key); !ok {
		return m
	}
	return Map[K, V]{m.root.delete(key)}
}

// Values yields every value in key order.
func (m Map[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) { m.root.walk(yield) }
}

// From yields the values of key and all greater keys, in key order.
func (m Map[K, V]) From(key K) iter.Seq[V] {
	return func(yield func(V) bool) { m.root.walkFrom(key, yield) }
}

// Changes yields the old and new value of each key that differs between two maps, in key order, with the zero value for
// a missing key. It skips shared subtrees, so for a map derived from the other in a few steps it visits only the paths
// to the changes.
func Changes[K Key[K], V comparable](before, after Map[K, V]) iter.Seq2[V, V] {
	return func(yield func(V, V) bool) {
		var none V
		old := newTail(before.root)
		now := newTail(after.root)
		for {
			a := old.next()
			b := now.next()
			switch {
			case a.tree == nil && b.tree == nil:
				return
			case a == b: // shared
				old.drop()
				now.drop()
			case a.height() > 0 && a.height() >= b.height():
				old.open()
			case b.height() > 0:
				now.open()
			default:
				from, to := none, none
				order := compareEnds(a.tree, b.tree)
				if order <= 0 {
					from = a.tree.value
					old.drop()
				}
				if order >= 0 {
					to = b.tree.value
					now.drop()
				}
				if from != to && !yield(from, to) {
					return
				}
			}
		}
	}
}

// compareEnds compares the keys of two nodes. A nil node sorts last.
func compareEnds[K Key[K], V any](a, b *node[K, V]) int {
	switch {
	case a == nil:
		return 1
	case b == nil:
		return -1
	default:
		return a.key.Compare(b.key)
	}
}

// tail is the stack of parts that an in-order walk has yet to visit, with the next part last. No part is empty.
type tail[K Key[K], V any] struct{ parts []part[K, V] }

// part is a whole subtree, or only the key and value at its root.
type part[K Key[K], V any] struct {
	tree *node[K, V]
	only bool
}

// height is 0 for a single key.
func (p part[K, V]) height() int8 {
	if p.only {
		return 0
	}
	return p.tree.treeHeight()
}

func newTail[K Key[K], V any](root *node[K, V]) *tail[K, V] {
	t := &tail[K, V]{}
	t.add(root, false)
	return t
}

func (t *tail[K, V]) add(tree *node[K, V], only bool) {
	if tree != nil {
		t.parts = append(t.parts, part[K, V]{tree, only})
	}
}

// next returns the next part, or a part without a tree at the end.
func (t *tail[K, V]) next() (p part[K, V]) {
	if len(t.parts) > 0 {
		p = t.parts[len(t.parts)-1]
	}
	return p
}

func (t *tail[K, V]) drop() { t.parts = t.parts[:len(t.parts)-1] }

// open replaces the next subtree with its left child, root and right child.
func (t *tail[K, V]) open() {
	top := t.next().tree
	t.drop()
	t.add(top.right, false)
	t.add(top, true)
	t.add(top.left, false)
}

func (n *node[K, V]) len() int32 {
	if n == nil {
		return 0
	}
	return n.size
}

func (n *node[K, V]) treeHeight() int8 {
	if n == nil {
		return 0
	}
	return n.height
}

func (n *node[K, V]) set(key K, value V) *node[K, V] {
	if n == nil {
		return &node[K, V]{key: key, value: value, height: 1, size: 1}
	}
	switch c := key.Compare(n.key); {
	case c == 0:
		return join(n.left, key, value, n.right)
	case c < 0:
		return balance(n.left.set(key, value), n.key, n.value, n.right)
	default:
		return balance(n.left, n.key, n.value, n.right.set(key, value))
	}
}

// delete removes a key that must exist.
func (n *node[K, V]) delete(key K) *node[K, V] {
	switch c := key.Compare(n.key); {
	case c < 0:
		return balance(n.left.delete(key), n.key, n.value, n.right)
	case c > 0:
		return balance(n.left, n.key, n.value, n.right.delete(key))
	case n.left == nil:
		return n.right
	case n.right == nil:
		return n.left
	default:
		next := n.right.first()
		return balance(n.left, next.key, next.value, n.right.delete(next.key))
	}
}

func (n *node[K, V]) first() *node[K, V] {
	for n.left != nil {
		n = n.left
	}
	return n
}

func (n *node[K, V]) walk(yield func(V) bool) bool {
	return n == nil || n.left.walk(yield) && yield(n.value) && n.right.walk(yield)
}

func (n *node[K, V]) walkFrom(key K, yield func(V) bool) bool {
	for n != nil && n.key.Compare(key) < 0 {
		n = n.right
	}
	return n == nil || n.left.walkFrom(key, yield) && yield(n.value) && n.right.walk(yield)
}

// join builds a node from two balanced subtrees.
func join[K Key[K], V any](left *node[K, V], key K, value V, right *node[K, V]) *node[K, V] {
	return &node[K, V]{
		key: key, value: value, left: left, right: right,
		height: 1 + max(left.treeHeight(), right.treeHeight()),
		size:   1 + left.len() + right.len(),
	}
}

// balance builds a balanced node from two subtrees whose heights differ by at most two.
func balance[K Key[K], V any](left *node[K, V], key K, value V, right *node[K, V]) *node[K, V] {
	switch d := left.treeHeight() - right.treeHeight(); {
	case d > 1 && left.left.treeHeight() >= left.right.treeHeight():
		return join(left.left, left.key, left.value, join(left.right, key, value, right))
	case d > 1:
		mid := left.right
		return join(join(left.left, left.key, left.value, mid.left), mid.key, mid.value,
			join(mid.right, key, value, right))
	case d < -1 && right.right.treeHeight() >= right.left.treeHeight():
		return join(join(left, key, value, right.left), right.key, right.value, right.right)
	case d < -1:
		mid := right.left
		return join(join(left, key, value, mid.left), mid.key, mid.value,
			join(mid.right, right.key, right.value, right.right))
	default:
		return join(left, key, value, right)
	}
}
