package faults

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestCuts(t *testing.T) {
	rng, all := rand.New(rand.NewPCG(1, 2)), []string{"a", "b", "c"}
	if got := Isolate("b", all); !slices.Equal(got, []Cut[string]{{"b", "a"}, {"a", "b"}, {"b", "c"}, {"c", "b"}}) {
		t.Errorf("isolated: %v", got)
	}
	sizes := map[int]bool{}
	for range 100 {
		split := Split(rng, all)
		sizes[len(split)] = true
		for _, cut := range split { // every cut is symmetric and between the two sides
			if cut[0] == cut[1] || !slices.Contains(split, Cut[string]{cut[1], cut[0]}) {
				t.Fatalf("split: %v", split)
			}
		}
		for _, cut := range OneWay(rng, "b", all) {
			if (cut[0] == "b") == (cut[1] == "b") {
				t.Fatalf("one way: %v", cut)
			}
		}
	}
	if len(sizes) != 2 || !sizes[0] || !sizes[4] { // all on one side, or one against two
		t.Errorf("splits have %v cuts", sizes)
	}
}

func TestWeights(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	counts := make([]int, 4)
	for range 3000 {
		counts[Weights{0, 1, 2, 0}.Next(rng)]++
	}
	if counts[0]+counts[3] > 0 || counts[1] < 900 || counts[1] > 1100 {
		t.Errorf("weights of 0, 1, 2 and 0 come %v times", counts)
	}
	if got := (Weights{0, 0}).Next(rng); got != 0 {
		t.Errorf("without any weight it is %d", got)
	}
}
