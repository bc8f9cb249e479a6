package image

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// The lookup in the sorted patterns is compared with a linear scan.
func TestMatchingRules(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	name := func() string {
		b := make([]byte, 1+rng.IntN(6))
		for i := range b {
			b[i] = "ab*"[rng.IntN(3)]
		}
		return string(b)
	}
	img := new(Image)
	for range 400 {
		p := Pattern{ResourceType(2 + rng.IntN(3)), PatternType(3 + rng.IntN(2)), name()}
		if rng.IntN(4) == 0 {
			img = mustApply(t, img, RemoveRules(p))
		} else {
			img = mustApply(t, img, &Rules{Pattern: p})
		}
	}
	for range 2000 {
		kind, resource := ResourceType(2+rng.IntN(3)), name()
		want, got := map[Pattern]bool{}, map[Pattern]bool{}
		for r := range img.AllRules() {
			if r.Type == kind && (r.Match == Literal && (r.Name == resource || r.Name == Wildcard) ||
				r.Match == Prefixed && strings.HasPrefix(resource, r.Name)) {
				want[r.Pattern] = true
			}
		}
		for r := range img.MatchingRules(kind, resource) {
			if got[r.Pattern] {
				t.Fatalf("%v %q: %+v comes twice", kind, resource, r.Pattern)
			}
			got[r.Pattern] = true
		}
		if !maps.Equal(got, want) {
			t.Fatalf("%v %q: %v, want %v", kind, resource, slices.Collect(maps.Keys(got)),
				slices.Collect(maps.Keys(want)))
		}
	}
}

func TestOperationNames(t *testing.T) {
	for o := All; int(o) < len(operationNames); o++ {
		if got, ok := ParseOperation(strings.ToLower(o.String())); !ok || got != o {
			t.Errorf("%v is read as %v, %v", o, got, ok)
		}
	}
	for r := TopicResource; int(r) < len(resourceNames); r++ {
		if got, ok := ParseResourceType(strings.ToUpper(r.String())); !ok || got != r {
			t.Errorf("%v is read as %v, %v", r, got, ok)
		}
	}
	if _, ok := ParseOperation("any"); ok || Operation(99).String() != "99" {
		t.Error("a filter-only operation was parsed, or an unknown operation has a name")
	}
}
