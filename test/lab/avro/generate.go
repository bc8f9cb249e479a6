package avro

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/schema"
)

// source is a schema as a client submits it.
type source struct {
	Text       string
	References []schema.Reference

	// A type without a namespace has the simple name of one with a namespace. Avro has no syntax to tell their uses
	// apart, and Java's choice depends on the order of its parser.
	ambiguous bool
}

func (s source) String() string {
	return strings.Join(strings.Fields(fmt.Sprint(s.Text, " ", s.References)), " ")
}

// generator writes a schema as a function of a seed. Each choice is derived from its place in the schema, so that a
// second schema with a few other choices is a plausible next version.
type generator struct {
	seed    uint64
	changes *rand.Rand // nil for the first version
	defined []string   // full names
}

func generate(seed uint64, changed bool) source {
	g := &generator{seed: seed}
	if changed {
		g.changes = rand.New(rand.NewPCG(seed, 1))
	}
	var s source
	if seed%4 == 0 {
		s.References = []schema.Reference{{Name: "shared", Text: g.named("shared", "record", "", 2)}}
	}
	if seed%5 == 1 {
		s.Text = g.anyType("root", "", 0, false)
	} else {
		s.Text = g.named("root", "record", "", 0)
	}
	for _, name := range g.defined {
		dot := strings.LastIndexByte(name, '.')
		s.ambiguous = s.ambiguous || dot >= 0 && slices.Contains(g.defined, name[dot+1:])
	}
	return s
}

// stable returns a number below n that is the same in both versions.
func (g *generator) stable(place string, n int) int {
	hash := uint64(0)
	for _, c := range place {
		hash = hash*1099511628211 + uint64(c)
	}
	return rand.New(rand.NewPCG(g.seed, hash)).IntN(n)
}

func (g *generator) choose(place string, n int) int {
	if g.changes != nil && g.changes.IntN(14) == 0 {
		return g.changes.IntN(n)
	}
	return g.stable(place, n)
}

func (g *generator) pick(place string, options ...string) string {
	return options[g.choose(place, len(options))]
}

// object joins the members that are not empty, in a random order.
func (g *generator) object(place string, members ...string) string {
	members = slices.DeleteFunc(members, func(m string) bool { return m == "" })
	rand.New(rand.NewPCG(g.seed, uint64(g.stable(place+"order", 100)))).Shuffle(len(members), func(i, j int) {
		members[i], members[j] = members[j], members[i]
	})
	return "{" + strings.Join(members, g.pick(place+"space", ",", ", ", ",\r\n\t", ", /* note */ ")) + "}"
}

var values = []string{
	`null`, `true`, `0`, `-0`, `-7`, `9007199254740993`, `123456789012345678901234567890`, `1.0`, `1.50`, `1e3`, `2.5E-5`,
	`12345678.9`, `""`, `"A"`, `"1.5"`, `"NaN"`, `"é\u00ff\n\u0001\/ 李"`, `[]`, `[1,2.0]`, `{}`, `{"b":1,"a":{"z":null}}`,
}

// optional returns a member in one of n cases.
func (g *generator) optional(place, name string, n int, options ...string) string {
	if g.choose(place+name+"?", n) > 0 {
		return ""
	}
	return fmt.Sprintf("%q:%s", name, g.pick(place+name, options...))
}

func (g *generator) annotations(place string) []string {
	return []string{
		g.optional(place, "doc", 5, `"text"`, `""`, `"\"quoted\"\t<é>"`, `null`),
		g.optional(place, "connect.name", 6, values...), g.optional(place, "x", 8, values...),
	}
}

func (g *generator) anyType(place, space string, depth int, inUnion bool) string {
	kinds := []string{"primitive", "primitive", "primitive", "object", "enum", "fixed", "use"}
	if depth < 3 {
		kinds = append(kinds, "record", "record", "array", "map")
		if !inUnion {
			kinds = append(kinds, "union", "union", "union")
		}
	}
	primitive := g.pick(place+"primitive", `"null"`, `"boolean"`, `"int"`, `"long"`, `"float"`, `"double"`, `"bytes"`,
		`"string"`)
	switch kind := g.pick(place+"kind", kinds...); kind {
	case "record", "enum", "fixed":
		return g.named(place, kind, space, depth)
	case "array", "map":
		member := map[string]string{"array": `"items":`, "map": `"values":`}[kind]
		return g.object(place, append(g.annotations(place), `"type":"`+kind+`"`,
			member+g.anyType(place+"/e", space, depth+1, false))...)
	case "union":
		var branches []string
		if g.choose(place+"null", 3) > 0 {
			branches = append(branches, `"null"`)
		}
		for i := range 1 + g.choose(place+"branches", 3) {
			if b := g.anyType(fmt.Sprint(place, "/u", i), space, depth+1, true); !slices.Contains(branches, b) {
				branches = append(branches, b)
			}
		}
		return "[" + strings.Join(branches, ",") + "]"
	case "object":
		return g.object(place, append(g.annotations(place), `"type":`+primitive,
			g.optional(place, "logicalType", 2, `"date"`, `"timestamp-millis"`, `"custom"`,
				`"decimal","precision":9,"scale":2`, `"decimal","scale":3,"precision":9`))...)
	case "use":
		if len(g.defined) > 0 {
			name := g.pick(place+"use", g.defined...)
			return fmt.Sprintf(g.pick(place+"form", "%q", "%q", "%q", `{"type":%q}`),
				g.pick(place+"short", name, strings.TrimPrefix(name, space+".")))
		}
	}
	return primitive
}

func (g *generator) named(place, kind, space string, depth int) string {
	base := fmt.Sprint("T", g.stable(place+"name", 60))
	name := base + g.pick(place+"rename", "", "", "", "", "_é")
	members := append(g.annotations(place), `"type":"`+kind+`"`,
		g.optional(place, "aliases", 3, `["`+base+`"]`, `["a.`+base+`","Old","Old"]`, `[".`+base+`"]`, `[]`))
	switch own := g.pick(place+"namespace", "a", "a", "b.c", ""); g.choose(place+"naming", 4) {
	case 0:
		space, members = own, append(members, `"name":"`+name+`"`, `"namespace":"`+own+`"`)
	case 1:
		space, members = own+"x", append(members, `"name":"`+own+"x."+name+`"`, g.optional(place, "namespace", 3, `"z"`))
	default:
		members = append(members, `"name":"`+name+`"`)
	}
	g.defined = append(g.defined, strings.TrimPrefix(space+"."+name, "."))
	switch kind {
	case "fixed":
		members = append(members, fmt.Sprint(`"size":`, g.choose(place+"size", 4)))
	case "enum":
		symbols, _ := json.Marshal([]string{"A", "B", "C", "D"}[:1+g.choose(place+"symbols", 4)])
		members = append(members, `"symbols":`+string(symbols), g.optional(place, "default", 3, `"A"`))
	default:
		var fields []string
		for i := range 4 {
			if at := fmt.Sprint(place, "/f", i); g.choose(at+"present", 3) > 0 {
				fields = append(fields, g.field(at, i, space, depth))
			}
		}
		members = append(members, `"fields":[`+strings.Join(fields, ",")+`]`)
	}
	return g.object(place, members...)
}

func (g *generator) field(place string, i int, space string, depth int) string {
	name := fmt.Sprint(g.pick(place+"name", "f", "f", "f", "g"), i)
	return g.object(place, append(g.annotations(place+"field"), `"name":"`+name+`"`,
		`"type":`+g.anyType(place+"/t", space, depth+1, false), g.optional(place, "default", 2, values...),
		g.optional(place, "order", 8, `"ascending"`, `"descending"`, `"IGNORE"`),
		g.optional(place, "aliases", 6, fmt.Sprintf(`["f%d"]`, i), fmt.Sprintf(`["old","g%d","old"]`, i), `[]`))...)
}
