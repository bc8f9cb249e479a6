package schema

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonBase is the base of relative references in a schema without an $id. It names no real host.
const (
	jsonBase     = "https://registry.invalid/schemas/"
	jsonLocation = jsonBase + "root"
)

func parseJSONSchema(text string, references []Reference) (*Schema, error) {
	document, err := parseDocument(text)
	if err != nil {
		return nil, err
	}
	s := &Schema{
		kind: JSON, text: printDocument(document), normalized: printDocument(sortedDocument(document)),
		jsonReferences: references,
	}
	for _, s.dialect = range []Dialect{Standard, Lax} {
		compiler := jsonschema.NewCompiler()
		compiler.UseRegexpEngine(func(text string) (jsonschema.Regexp, error) { return patternText(text), nil })
		if s.json, err = s.compileJSON(compiler); err == nil {
			return s, nil
		}
	}
	return nil, err
}

func (s *Schema) compileJSON(compiler *jsonschema.Compiler) (*jsonschema.Schema, error) {
	loader := &jsonLoader{references: s.jsonReferences, dialect: s.dialect}
	value, err := loader.parse(jsonLocation, s.text)
	if err != nil {
		return nil, err
	}
	compiler.DefaultDraft(jsonschema.Draft7)
	compiler.UseLoader(loader) // the default loader reads files
	if err := compiler.AddResource(jsonLocation, value); err != nil {
		return nil, err
	}
	compiled, err := compiler.Compile(jsonLocation)
	if err != nil {
		return nil, jsonError(err)
	}
	return compiled, nil
}

// jsonError reduces an error of the library to its first cause.
func jsonError(err error) error {
	switch e := err.(type) {
	case *jsonschema.LoadURLError:
		return e.Err
	case *jsonschema.SchemaValidationError:
		return jsonError(e.Err)
	case *jsonschema.ValidationError:
		if len(e.Causes) > 0 {
			return jsonError(e.Causes[0])
		}
	}
	return errors.New(shorten(strings.NewReplacer(jsonLocation, "schema", jsonBase, "").Replace(err.Error())))
}

// patternText is a regular expression that is not compiled. Most are only compared as text, and Go does not support all
// of ECMAScript's syntax.
type patternText string

func (p patternText) String() string { return string(p) }

// MatchString accepts everything, so that validation skips the pattern.
func (patternText) MatchString(string) bool { return true }

// Limits of a JSON schema with its references. The library's time is quadratic in the number of subschemas, and it
// stores the path of each.
const (
	maxJSONObjects   = 10_000
	maxJSONPathBytes = 8 << 20
)

// jsonLoader knows only a schema's references.
type jsonLoader struct {
	references         []Reference
	dialect            Dialect
	objects, pathBytes int
}

// Load finds the reference whose name is the URL, or else its longest suffix: the name is the $ref as it was written.
func (l *jsonLoader) Load(address string) (any, error) {
	plain, _ := url.PathUnescape(address)
	var best *Reference
	for i, r := range l.references {
		name := strings.TrimLeft(strings.TrimSuffix(r.Name, "#"), "./")
		matches := address == name || strings.HasSuffix(address, "/"+name) || strings.HasSuffix(plain, "/"+name)
		if matches && (best == nil || len(r.Name) > len(best.Name)) {
			best = &l.references[i]
		}
	}
	if best == nil {
		return nil, fmt.Errorf("%q is not among the schema's references", shorten(strings.TrimPrefix(address, jsonBase)))
	}
	return l.parse(address, best.Text)
}

func (l *jsonLoader) parse(address, text string) (any, error) {
	if _, err := parseDocument(text); err != nil {
		return nil, err
	}
	value, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	l.pathBytes += len(text) // one reference can be loaded under many addresses
	l.measure(value, len(address))
	switch {
	case l.objects > maxJSONObjects:
		return nil, fmt.Errorf("the schema and its references have more than %d subschemas", maxJSONObjects)
	case l.pathBytes > maxJSONPathBytes:
		return nil, fmt.Errorf("the paths of all subschemas exceed %d bytes: use shorter names", maxJSONPathBytes)
	}
	if l.dialect == Lax {
		repairJSONSchema(value)
	}
	return value, err
}

// measure counts the values that can be schemas, and the bytes of their paths.
func (l *jsonLoader) measure(value any, path int) {
	switch value := value.(type) {
	case bool:
		l.objects, l.pathBytes = l.objects+1, l.pathBytes+path
	case []any:
		for _, element := range value {
			l.measure(element, path+len("/1000"))
		}
	case map[string]any:
		for _, keyword := range []string{"$id", "id"} {
			id, _ := value[keyword].(string)
			path += len(id)
		}
		l.objects, l.pathBytes = l.objects+1, l.pathBytes+path
		for name, member := range value {
			l.measure(member, path+1+len(name))
		}
	}
}
