package mqttcompat

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/protocol/mqtt"
)

func matching(t *trie[string], name string) []string {
	var m matches[string]
	t.match(name, &m)
	slices.Sort(m.values)
	return m.values
}

func TestTrieMatches(t *testing.T) {
	var filters trie[string]
	for _, filter := range strings.Fields("# + +/+ +/b a a/# a/+ a/+/c a/b /+ $SYS/# $SYS/load") {
		filters.add(filter, filter)
	}
	for name, want := range map[string]string{
		"a":         "# + a a/#", // a/# includes its parent
		"a/":        "# +/+ a/# a/+",
		"a/b":       "# +/+ +/b a/# a/+ a/b",
		"a/b/c":     "# a/# a/+/c",
		"a//c":      "# a/# a/+/c",
		"/b":        "# +/+ +/b /+",
		"x/y/z":     "#",
		"$SYS/load": "$SYS/# $SYS/load", // a leading wildcard does not match $
		"$other":    "",
	} {
		if got := strings.Join(matching(&filters, name), " "); got != want {
			t.Errorf("%s matches %q, want %q", name, got, want)
		}
	}
}

// After any additions and removals, the trie agrees with mqtt.Match. When it is empty again, it has no nodes.
func TestTrieAgreesWithMatch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	path := func(levels ...string) string {
		parts := make([]string, 1+random.IntN(3))
		for i := range parts {
			parts[i] = levels[random.IntN(len(levels))]
		}
		return strings.Join(parts, "/")
	}
	var filters trie[string]
	var present []string
	for range 2000 {
		filter := path("a", "b", "$c", "+") + []string{"", "/#"}[random.IntN(2)]
		if i, found := slices.BinarySearch(present, filter); found {
			filters.remove(filter, filter)
			present = slices.Delete(present, i, i+1)
		} else {
			filters.add(filter, filter)
			present = slices.Insert(present, i, filter)
		}
		name := path("a", "b", "$c")
		want := slices.DeleteFunc(slices.Clone(present), func(f string) bool { return !mqtt.Match(f, name) })
		if got := matching(&filters, name); !slices.Equal(got, want) {
			t.Fatalf("%s matches %q, want %q", name, got, want)
		}
	}
	for _, filter := range present {
		filters.remove(filter, filter)
	}
	if len(filters.edges) > 0 || filters.root.children > 0 {
		t.Errorf("the empty trie has %d nodes, %d of them below the root", len(filters.edges), filters.root.children)
	}
}
