package schema

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Members that are not custom properties. Those that do not apply to a type are dropped.
var (
	avroReserved = []string{
		"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values",
	}
	avroEnumReserved  = append([]string{"default"}, avroReserved...)
	avroFieldReserved = []string{"name", "type", "doc", "default", "order", "aliases"}
)

// avroPrinter builds the document that Apache Avro's Schema.toString prints. GUIDs are digests of that text.
type avroPrinter struct {
	normalize bool
	inline    bool // define the types of references
	structure bool // see structureOf
	defined   map[avroName]bool
}

func (p avroPrinter) print(t *avroType) string {
	p.defined = map[avroName]bool{}
	return printDocument(p.document(t, ""))
}

// structureOf prints the parts of a named type that Java's Schema.equals compares. It only names the types within it.
func structureOf(t *avroType) string {
	return avroPrinter{normalize: true, inline: true, structure: true}.print(t)
}

// relativeTo returns the shortest form of a name within a namespace.
func (n avroName) relativeTo(space string) string {
	if n.space == space && !slices.Contains(avroPrimitives, n.simple) {
		return n.simple
	}
	return n.String()
}

func (p *avroPrinter) document(t *avroType, space string) any {
	switch {
	case t.kind == "union":
		branches := []any{}
		for _, b := range t.branches {
			branches = append(branches, p.document(b, space))
		}
		return branches
	case t.source == nil:
		return t.kind
	case t.imported && !p.inline || p.defined[t.name], p.structure && t.name.simple != "" && len(p.defined) > 0:
		return t.name.relativeTo(space)
	}
	o := newObject()
	o.set("type", t.source.values["type"])
	if t.name.simple != "" {
		p.define(o, t, space)
		return o
	}
	if t.element != nil {
		o.set(avroElements[t.kind], p.document(t.element, space))
	}
	p.addProperties(o, t.source, avroReserved)
	if len(o.keys) == 1 {
		return t.kind
	}
	return o
}

func (p *avroPrinter) define(o *object, t *avroType, space string) {
	p.defined[t.name] = true
	o.set("name", t.name.simple)
	if t.name.space != space {
		o.set("namespace", t.name.space)
	}
	p.copyText(o, t.source, "doc")
	reserved := avroReserved
	switch t.kind {
	case "record":
		fields := []any{}
		for i := range t.fields {
			fields = append(fields, p.field(&t.fields[i], t.name.space))
		}
		o.set("fields", fields)
	case "enum":
		o.set("symbols", t.source.values["symbols"])
		p.copyText(o, t.source, "default")
		reserved = avroEnumReserved
	case "fixed":
		o.set("size", t.size)
	}
	p.addProperties(o, t.source, reserved)
	var aliases []string
	for _, a := range t.aliases {
		aliases = append(aliases, strings.TrimPrefix(a.relativeTo(t.name.space), "."))
	}
	p.addAliases(o, distinct(aliases))
}

func (p *avroPrinter) field(f *avroField, space string) *object {
	o := newObject()
	o.set("name", f.name)
	o.set("type", p.document(f.of, space))
	p.copyText(o, f.source, "doc")
	if value, ok := f.source.values["default"]; ok {
		text, _ := value.(string)
		if (f.of.kind == "float" || f.of.kind == "double") && jsonNumber().MatchString(text) {
			value = javaDouble(json.Number(text))
		}
		o.set("default", p.value(value))
	}
	if order := f.order(); order != "ascending" {
		o.set("order", order)
	}
	p.addAliases(o, f.aliases)
	p.addProperties(o, f.source, avroFieldReserved)
	return o
}

func (p *avroPrinter) copyText(to, from *object, key string) {
	if s, ok := from.text(key); ok && !p.structure {
		to.set(key, s)
	}
}

func (p *avroPrinter) ordered(names []string) []string {
	if p.normalize {
		return slices.Sorted(slices.Values(names))
	}
	return names
}

func (p *avroPrinter) addAliases(o *object, aliases []string) {
	var list []any
	for _, alias := range p.ordered(aliases) {
		list = append(list, alias)
	}
	if len(list) > 0 && !p.structure {
		o.set("aliases", list)
	}
}

func (p *avroPrinter) addProperties(to, from *object, reserved []string) {
	for _, key := range p.ordered(from.keys) {
		if !slices.Contains(reserved, key) {
			to.set(key, p.value(from.values[key]))
		}
	}
}

// value copies a default or a property.
func (p *avroPrinter) value(value any) any {
	switch value := value.(type) {
	case *object:
		o := newObject()
		p.addProperties(o, value, nil)
		return o
	case []any:
		list := []any{}
		for _, element := range value {
			list = append(list, p.value(element))
		}
		return list
	case json.Number:
		if strings.ContainsAny(string(value), ".eE") {
			return javaDouble(value)
		}
		if value == "-0" {
			return json.Number("0")
		}
	}
	return value
}

// javaDouble formats a number like Java's Double.toString.
func javaDouble(n json.Number) json.Number {
	f, err := n.Float64()
	if err != nil {
		return n
	}
	digits, suffix := strconv.FormatFloat(f, 'f', -1, 64), ""
	if abs := math.Abs(f); f != 0 && (abs < 1e-3 || abs >= 1e7) {
		digits, suffix, _ = strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
		exponent, _ := strconv.Atoi(suffix) // formatted above
		suffix = "E" + strconv.Itoa(exponent)
	}
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return json.Number(digits + suffix)
}
