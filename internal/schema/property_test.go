package schema

import (
	"encoding/json"
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"testing"
)

var (
	propertySeed  = flag.Uint64("schema.seed", 1, "the seed of the first generated pair of schemas")
	propertyPairs = flag.Uint64("schema.pairs", 1500, "the number of generated pairs for each format")
)

// chooser makes the choices of a generated schema. A choice depends only on the seed and on its path, so the two
// schemas of a seed differ in a few places.
type chooser struct {
	seed    uint64
	mutated bool
}

func (c chooser) pick(path string, n int) int {
	h := fnv.New64a()
	fmt.Fprint(h, path)
	r := rand.New(rand.NewPCG(c.seed, h.Sum64()))
	original, other, changed := r.IntN(n), r.IntN(n), r.IntN(7) == 0
	if c.mutated && changed {
		return other
	}
	return original
}

func choose[T any](c chooser, path string, options ...T) T {
	return options[c.pick(path, len(options))]
}

func jsonOf(value any) string {
	data, _ := json.Marshal(value) // plain values
	return string(data)
}

// checkVerdicts generates pairs of schemas. If a pair is called compatible, read must find no unreadable data.
func checkVerdicts(
	t *testing.T, kind Type, generate func(chooser) string, read func(reader, writer *Schema, r *rand.Rand) error,
) {
	var compatible, refuted, failures uint64
	for seed := *propertySeed; seed < *propertySeed+*propertyPairs && failures < 5; seed++ {
		writer, writerErr := Parse(kind, generate(chooser{seed, false}), nil)
		reader, readerErr := Parse(kind, generate(chooser{seed, true}), nil)
		if writerErr != nil || readerErr != nil || reader.CheckDefaults() != nil || reader.Text() == writer.Text() {
			continue
		}
		err := read(reader, writer, rand.New(rand.NewPCG(seed, 0)))
		switch accepted := len(Check(reader, writer)) == 0; {
		case accepted && err != nil:
			failures++
			t.Errorf("-schema.seed %d: called compatible, but %v\nwriter: %s\nreader: %s", seed, err, writer.Text(),
				reader.Text())
		case accepted:
			compatible++
		case err != nil:
			refuted++
		}
	}
	// Without both kinds, the generator or the reader would prove nothing.
	t.Logf("%d compatible pairs, and %d incompatible pairs with unreadable data", compatible, refuted)
	if min(compatible, refuted) < *propertyPairs/20 {
		t.Error("too few pairs of one kind")
	}
}
