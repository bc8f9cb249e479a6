package schema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// avroType is a type of an Avro schema. The uses of a named type share one value.
type avroType struct {
	kind   string  // a primitive, record, enum, fixed, array, map or union
	source *object // its definition; nil for a union, or a primitive given by name

	name     avroName // of a record, enum or fixed
	aliases  []avroName
	imported bool // the top-level type of a reference, which the canonical text only names

	inProgress bool // a record whose fields are being parsed

	fields   []avroField
	symbols  []string
	size     int64
	element  *avroType // of an array or map
	branches []*avroType
}

type avroField struct {
	name    string
	aliases []string
	of      *avroType
	source  *object
}

type avroName struct{ space, simple string }

func newAvroName(name, space string) avroName {
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		return avroName{name[:dot], name[dot+1:]}
	}
	return avroName{space, name}
}

func (n avroName) String() string {
	if n.space == "" {
		return n.simple
	}
	return n.space + "." + n.simple
}

// String names a type in messages. The branches of a union differ in it.
func (t *avroType) String() string { return cmp.Or(t.name.String(), t.kind) }

var (
	avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}
	avroIdentifier = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_]*$`)
	avroElements   = map[string]string{"array": "items", "map": "values"}
)

// maxNameBytes limits a name and a namespace, which are repeated in full names and in messages.
const maxNameBytes = 1024

// avroParser holds the named types that are defined so far.
type avroParser struct {
	named   map[avroName]*avroType
	forward []*avroType // names that were used before their definition, in order
}

func parseAvro(text string, references []Reference) (*Schema, error) {
	p := avroParser{named: map[avroName]*avroType{}}
	for _, r := range references {
		t, err := p.parseText(r.Text)
		if err != nil {
			return nil, fmt.Errorf("reference %q: %w", r.Name, err)
		}
		t.imported = t.name.simple != ""
	}
	t, err := p.parseText(text)
	if err != nil {
		return nil, err
	}
	s := &Schema{kind: Avro, text: avroPrinter{}.print(t), normalized: avroPrinter{normalize: true}.print(t), avro: t}
	if _, err := parseDocument(s.text); err != nil { // a definition moves to the type's first use
		return nil, fmt.Errorf("in the canonical form: %w", err)
	}
	return s, nil
}

func (p *avroParser) parseText(text string) (*avroType, error) {
	document, err := parseDocument(blankComments(text))
	if err != nil {
		return nil, err
	}
	t, err := p.parse(document, "")
	if err != nil {
		return nil, err
	}
	for _, used := range p.forward {
		if used.kind == "" {
			return nil, fmt.Errorf("unknown type %q: define it, or add a reference", used.name)
		}
	}
	p.forward = nil
	return t, nil
}

func (p *avroParser) parse(value any, space string) (*avroType, error) {
	switch value := value.(type) {
	case string:
		return p.resolve(value, space)
	case []any:
		return p.parseUnion(value, space)
	case *object:
		return p.parseObject(value, space)
	}
	return nil, errors.New("a type must be a name, an object or a list of types")
}

func (p *avroParser) resolve(name, space string) (*avroType, error) {
	if slices.Contains(avroPrimitives, name) {
		return &avroType{kind: name}, nil
	}
	if t := cmp.Or(p.named[newAvroName(name, space)], p.named[newAvroName(name, "")]); t != nil {
		return t, nil
	}
	t := &avroType{name: newAvroName(name, space)} // parseNamed completes it
	if err := t.name.check(); err != nil {
		return nil, err
	}
	p.named[t.name], p.forward = t, append(p.forward, t)
	return t, nil
}

func (p *avroParser) parseUnion(branches []any, space string) (*avroType, error) {
	t, seen := &avroType{kind: "union"}, map[string]bool{}
	for _, value := range branches {
		branch, err := p.parse(value, space)
		switch {
		case err != nil:
			return nil, err
		case branch.kind == "union":
			return nil, errors.New("a union cannot contain a union")
		case seen[branch.String()]:
			return nil, fmt.Errorf("a union contains %s twice", branch)
		}
		seen[branch.String()], t.branches = true, append(t.branches, branch)
	}
	return t, nil
}

func (p *avroParser) parseObject(o *object, space string) (t *avroType, err error) {
	kind, ok := o.text("type")
	t = &avroType{kind: kind, source: o}
	switch {
	case !ok:
		return nil, errors.New(`an object needs a member "type" that is a string`)
	case slices.Contains(avroPrimitives, kind):
	case avroElements[kind] != "":
		if t.element, err = p.parse(o.values[avroElements[kind]], space); err != nil {
			err = fmt.Errorf("%s: %w", avroElements[kind], err)
		}
	case kind == "record", kind == "error", kind == "enum", kind == "fixed":
		name, _ := o.text("name")
		if t, err = p.parseNamed(t, space); err != nil {
			err = fmt.Errorf("%s %s: %w", kind, shorten(name), err)
		}
	default:
		return p.resolve(kind, space)
	}
	return t, err
}

func checkIdentifier(name string) error {
	if len(name) > maxNameBytes || !avroIdentifier.MatchString(name) {
		return fmt.Errorf("%q is not a valid name: use at most %d letters, digits and underscores", shorten(name),
			maxNameBytes)
	}
	return nil
}

// check accepts any characters in a namespace, because Kafka Connect derives namespaces from topic names.
func (n avroName) check() error {
	if len(n.space) > maxNameBytes {
		return fmt.Errorf("a namespace exceeds %d bytes", maxNameBytes)
	}
	return checkIdentifier(n.simple)
}

// distinct removes repetitions and keeps the order.
func distinct(names []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(names, func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}

// textList reads an optional list of strings.
func textList(o *object, key string) (all []string, err error) {
	value, exists := o.values[key]
	list, ok := value.([]any)
	for _, element := range list {
		s, isText := element.(string)
		ok, all = ok && isText, append(all, s)
	}
	if exists && !ok {
		return nil, fmt.Errorf("%s must be a list of strings", key)
	}
	return all, nil
}

// parseNamed returns the value that earlier uses of the name share, if there are any. As in Java, a definition can be
// repeated, which happens when two references contain the same type.
func (p *avroParser) parseNamed(t *avroType, space string) (*avroType, error) {
	if own, ok := t.source.text("namespace"); ok {
		space = own
	}
	name, _ := t.source.text("name")
	t.name = newAvroName(name, space)
	aliases, err := textList(t.source, "aliases")
	if err = cmp.Or(t.name.check(), err); err != nil {
		return nil, err
	}
	for _, alias := range aliases {
		if strings.LastIndexByte(alias, '.') == 0 && t.name.space != "" { // in Java, ".A" then matches no name
			t.aliases = append(t.aliases, avroName{simple: alias})
		} else {
			t.aliases = append(t.aliases, newAvroName(alias, t.name.space))
		}
	}
	other := p.named[t.name]
	switch {
	case t.name.space == "" && slices.Contains(avroPrimitives, t.name.simple), other != nil && other.inProgress:
		return nil, errors.New("the name is already defined")
	case other == nil:
		p.named[t.name] = t
	case other.kind == "":
		*other = *t
		t, other = other, nil
	}
	if err := p.parseDefinition(t); err != nil || other == nil {
		return t, err
	}
	if structureOf(t) != structureOf(other) {
		return nil, errors.New("the name is already defined differently")
	}
	return other, nil
}

func (p *avroParser) parseDefinition(t *avroType) (err error) {
	switch t.kind {
	case "enum":
		return t.parseSymbols()
	case "fixed":
		size, _ := t.source.values["size"].(json.Number)
		if t.size, err = strconv.ParseInt(string(size), 10, 32); err != nil || t.size < 0 {
			return errors.New("size must be an integer that is not negative")
		}
		return nil
	}
	t.kind, t.inProgress = "record", true
	err = p.parseFields(t)
	t.inProgress = false
	return err
}

func (t *avroType) parseSymbols() (err error) {
	if t.symbols, err = textList(t.source, "symbols"); err != nil || t.source.values["symbols"] == nil {
		return errors.New("symbols must be a list of strings")
	}
	seen := map[string]bool{}
	for _, symbol := range t.symbols {
		if err := checkIdentifier(symbol); err != nil {
			return err
		}
		if seen[symbol] {
			return fmt.Errorf("symbol %s is listed twice", symbol)
		}
		seen[symbol] = true
	}
	if symbol, ok := t.source.text("default"); ok && !seen[symbol] {
		return fmt.Errorf("the default %q is not one of the symbols", symbol)
	}
	return nil
}

// parseFields does not validate defaults; see Schema.CheckDefaults.
func (p *avroParser) parseFields(t *avroType) (err error) {
	fields, ok := t.source.values["fields"].([]any)
	if !ok {
		return errors.New("fields must be a list")
	}
	seen := map[string]bool{}
	for _, value := range fields {
		var f avroField
		if f.source, ok = value.(*object); !ok {
			return errors.New("a field must be an object")
		}
		f.name, _ = f.source.text("name")
		f.aliases, err = textList(f.source, "aliases")
		f.aliases = distinct(f.aliases)
		if err = cmp.Or(checkIdentifier(f.name), err); err == nil {
			f.of, err = p.parse(f.source.values["type"], t.name.space)
		}
		switch {
		case err != nil:
			return fmt.Errorf("field %s: %w", shorten(f.name), err)
		case seen[f.name]:
			return fmt.Errorf("field %s is defined twice", f.name)
		case f.hasUnreadableDefault():
			return fmt.Errorf("field %s: the default of a %s must be a number", f.name, f.of.kind)
		case !slices.Contains([]string{"ascending", "descending", "ignore"}, f.order()):
			return fmt.Errorf("field %s: order must be ascending, descending or ignore", f.name)
		}
		seen[f.name], t.fields = true, append(t.fields, f)
	}
	return nil
}

// javaNumber matches the decimal forms of Java's Double.valueOf.
var javaNumber = regexp.MustCompile(`^\s*[-+]?(NaN|Infinity|(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?[dDfF]?)\s*$`)

// hasUnreadableDefault reports the one invalid default with which no Java client can parse a schema.
func (f *avroField) hasUnreadableDefault() bool {
	text, isText := f.source.text("default")
	return isText && (f.of.kind == "float" || f.of.kind == "double") && !javaNumber.MatchString(text)
}

func (f *avroField) order() string {
	order, _ := f.source.text("order")
	return strings.ToLower(cmp.Or(order, "ascending"))
}
