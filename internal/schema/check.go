package schema

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Finding is one reason why a reader cannot read a writer's data.
type Finding struct {
	Path   string // of the field; "" is the schema itself
	Rule   string
	Remedy string
}

func (f Finding) String() string {
	return fmt.Sprintf("%s: %s (%s)", cmp.Or(f.Path, "the schema"), f.Rule, f.Remedy)
}

func finding(remedy, rule string, args ...any) []Finding {
	return []Finding{{Rule: fmt.Sprintf(rule, args...), Remedy: remedy}}
}

// Check returns why data written with one schema cannot be read with another, or nothing if it can.
func Check(reader, writer *Schema) []Finding { return check(reader, writer, false) }

// CheckLenient is Check under Confluent's policy LENIENT, which assumes that JSON documents have only the properties
// that their schema defines, and that readers ignore others.
func CheckLenient(reader, writer *Schema) []Finding { return check(reader, writer, true) }

func check(reader, writer *Schema, lenient bool) []Finding {
	switch {
	case reader.kind != writer.kind:
		return finding("use another subject", "the schemas have different formats")
	case reader.kind == Avro:
		return compare(reader.avro, writer.avro, checkAvro)
	case reader.kind == JSON:
		return compare(reader.json, writer.json, newJSONCheck(lenient).accepts)
	}
	return checkProtobuf(reader.protobuf, writer.protobuf)
}

// Limits of one check. A step is about one map lookup. Pairs and findings cost more, because they stay in memory.
const (
	maxFindings   = 50
	maxCheckDepth = 1000
	maxCheckSteps = 10_000_000
	pairSteps     = 30
	findingSteps  = 60
)

// outcome is the state of the comparison of one pair.
type outcome struct {
	found      []Finding
	inProgress bool
	assumed    bool // another pair's outcome relies on this one being compatible
}

// comparison compares pairs of types, each once. A pair that is in progress counts as compatible, which ends recursion.
type comparison[T comparable] struct {
	rule         func(c *comparison[T], reader, writer T) []Finding
	outcomes     map[[2]T]*outcome
	steps, depth int
	exhausted    bool
	refuted      bool // a pair that counted as compatible is not
}

func compare[T comparable](reader, writer T, rule func(*comparison[T], T, T) []Finding) []Finding {
	c := &comparison[T]{rule: rule, outcomes: map[[2]T]*outcome{}}
	for {
		switch found := c.check(reader, writer); {
		case c.exhausted:
			return finding("simplify them, or set the subject's compatibility to NONE",
				"the schemas are too complex to compare")
		case len(found) > 0 || !c.refuted:
			return found
		}
		// Findings hold without assumptions, but any compatible outcome may rest on the refuted one.
		c.charge(len(c.outcomes))
		maps.DeleteFunc(c.outcomes, func(_ [2]T, o *outcome) bool { return len(o.found) == 0 })
		c.refuted = false
	}
}

// charge counts work, and reports whether the check may go on.
func (c *comparison[T]) charge(steps int) bool {
	c.steps += steps
	c.exhausted = c.exhausted || c.steps > maxCheckSteps || c.depth > maxCheckDepth
	return !c.exhausted
}

func (c *comparison[T]) step() bool { return c.charge(1) }

// check returns a shared slice, which callers must not modify.
func (c *comparison[T]) check(reader, writer T) []Finding {
	pair := [2]T{reader, writer}
	if o := c.outcomes[pair]; o != nil {
		o.assumed = o.assumed || o.inProgress
		c.charge(1 + len(o.found))
		return o.found
	}
	if !c.charge(pairSteps) {
		return nil
	}
	o := &outcome{inProgress: true}
	c.outcomes[pair] = o
	c.depth++
	found := c.rule(c, reader, writer)
	c.depth--
	o.found, o.inProgress = slices.Clip(slices.Clone(found[:min(len(found), maxFindings)])), false
	c.refuted = c.refuted || o.assumed && len(found) > 0
	c.charge(findingSteps * len(o.found))
	return o.found
}

// maxQuotedBytes limits a path, name or value in a message.
const maxQuotedBytes = 200

func shorten(s string) string {
	if len(s) <= maxQuotedBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxQuotedBytes/2], "") + "…" + strings.ToValidUTF8(s[len(s)-maxQuotedBytes/2:], "")
}

// under appends findings of a part of a schema, with the part's name before their paths. The name may be empty.
func under(all []Finding, name string, found []Finding) []Finding {
	for _, f := range found[:min(len(found), max(maxFindings-len(all), 0))] {
		f.Path = joinPath(name, f.Path)
		all = append(all, f)
	}
	return all
}

func joinPath(name, path string) string {
	if name == "" || path == "" {
		return shorten(cmp.Or(name, path))
	}
	return shorten(shorten(name) + "." + path)
}
