package ordered

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestAgainstBuiltinMap runs one random history on a Map and on Go's own map.
func TestAgainstBuiltinMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	want := map[Int]int{}
	var m Map[Int, int]
	for step := range 20_000 {
		key := Int(rng.IntN(700))
		before, beforeLen := m, m.Len()
		if rng.IntN(3) == 0 {
			delete(want, key)
			m = m.Delete(key)
		} else {
			want[key] = step
			m = m.Set(key, step)
		}
		if before.Len() != beforeLen {
			t.Fatalf("step %d changed the map it started from", step)
		}
		if step%500 == 0 {
			compare(t, m, want)
		}
	}
	compare(t, m, want)
}

func compare(t *testing.T, m Map[Int, int], want map[Int]int) {
	t.Helper()
	checkShape(t, m.root)
	if m.Len() != len(want) {
		t.Fatalf("Len = %d, want %d", m.Len(), len(want))
	}
	keys := slices.Sorted(maps.Keys(want))
	values := slices.Collect(m.Values())
	for i, k := range keys {
		if values[i] != want[k] {
			t.Fatalf("value %d is %d, want %d of key %d", i, values[i], want[k], k)
		}
		if got, ok := m.Get(k); !ok || got != want[k] {
			t.Fatalf("Get(%d) = %d, %v", k, got, ok)
		}
	}
	if _, ok := m.Get(-1); ok {
		t.Fatal("Get finds a key that was never set")
	}
	for at := range Int(702) {
		i, found := slices.BinarySearch(keys, at-1)
		if !found {
			i--
		}
		if k, v, ok := m.Floor(at - 1); ok != (i >= 0) || ok && (k != keys[i] || v != want[k]) {
			t.Fatalf("Floor(%d) = %d, %d, %v", at-1, k, v, ok)
		}
	}
}

func checkShape[K Key[K], V any](t *testing.T, n *node[K, V]) {
	if n == nil {
		return
	}
	checkShape(t, n.left)
	checkShape(t, n.right)
	if d := n.left.treeHeight() - n.right.treeHeight(); d > 1 || d < -1 {
		t.Fatalf("heights %d and %d under one node", n.left.treeHeight(), n.right.treeHeight())
	}
	if n.height != 1+max(n.left.treeHeight(), n.right.treeHeight()) || n.size != 1+n.left.len()+n.right.len() {
		t.Fatalf("node says height %d size %d", n.height, n.size)
	}
}

func TestIterationStopsEarly(t *testing.T) {
	var m Map[String, int]
	for i, name := range []String{"d", "b", "a", "c", "e"} {
		m = m.Set(name, i)
	}
	var got []int
	for v := range m.Values() {
		got = append(got, v)
		if len(got) == 2 {
			break
		}
	}
	if !slices.Equal(got, []int{2, 1}) {
		t.Fatalf("got %v", got)
	}
}

func BenchmarkSet(b *testing.B) {
	var m Map[Int, int]
	for i := range 10_000 {
		m = m.Set(Int(i), i)
	}
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		m.Set(Int(i%10_000), i)
		i += 7919
	}
}

// TestChanges compares Changes on random pairs of versions with the difference of built-in maps.
func TestChanges(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	type version struct {
		m    Map[Int, int]
		want map[Int]int
	}
	versions := []version{{want: map[Int]int{}}}
	for step := 1; step < 300; step++ {
		from := versions[rng.IntN(len(versions))]
		next := version{from.m, maps.Clone(from.want)}
		for range rng.IntN(40) {
			if key := Int(rng.IntN(200)); rng.IntN(3) == 0 {
				next.m = next.m.Delete(key)
				delete(next.want, key)
			} else {
				next.m = next.m.Set(key, step)
				next.want[key] = step
			}
		}
		versions = append(versions, next)
	}
	for range 3000 {
		before, after := versions[rng.IntN(len(versions))], versions[rng.IntN(len(versions))]
		var want, got [][2]int
		for key := range Int(200) {
			if a, b := before.want[key], after.want[key]; a != b {
				want = append(want, [2]int{a, b})
			}
		}
		for a, b := range Changes(before.m, after.m) {
			got = append(got, [2]int{a, b})
		}
		if !slices.Equal(got, want) {
			t.Fatalf("Changes from %v to %v gives %v, want %v", before.want, after.want, got, want)
		}
	}
}

// counted is a key that counts how often keys are compared.
type counted int

var comparisons int

func (c counted) Compare(d counted) int {
	comparisons++
	return int(c - d)
}

// Any change in a large map is found with few comparisons.
func TestChangesSkipsSharedSubtrees(t *testing.T) {
	const size = 1 << 16
	var m Map[counted, int]
	for i := range size {
		m = m.Set(counted(2*i), 1)
	}
	for _, change := range []func(counted) Map[counted, int]{
		func(c counted) Map[counted, int] { return m.Set(2*c, 2) },
		func(c counted) Map[counted, int] { return m.Set(2*c+1, 2) },
		func(c counted) Map[counted, int] { return m.Delete(2 * c) },
	} {
		for at := 0; at < size; at += 997 {
			next := change(counted(at))
			comparisons = 0
			found := 0
			for range Changes(m, next) {
				found++
			}
			if found != 1 || comparisons > 64 {
				t.Fatalf("a change at %d of %d gives %d changes after %d comparisons", at, size, found, comparisons)
			}
		}
	}
}
