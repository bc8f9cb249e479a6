package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/duolog/duolog/internal/testing/must"
)

type schema struct {
	Ref            string `yaml:"$ref"`
	Type           any
	Required, Enum []string
	Properties     map[string]*schema
	Items          *schema
	Additional     *schema `yaml:"additionalProperties"`
}

type content struct {
	Content map[string]struct{ Schema *schema }
}

func (c content) json() *schema { return c.Content["application/json"].Schema }

type operation struct {
	Parameters []struct {
		Name, In string
		Required bool
		Schema   *schema
	}
	Body      content `yaml:"requestBody"`
	Responses map[string]content
}

type document struct {
	Paths      map[string]map[string]operation
	Components struct{ Schemas map[string]*schema }
}

var spec = sync.OnceValue(func() (d document) {
	if err := yaml.Unmarshal(openAPI, &d); err != nil {
		panic(err)
	}
	return d
})

func (s *schema) resolved() *schema {
	if s.Ref != "" {
		return spec().Components.Schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")]
	}
	return s
}

// shape formats a schema in the way that shapeOf formats a Go type.
func (s *schema) shape() string {
	if s == nil {
		return "none"
	}
	s = s.resolved()
	switch {
	case s.Items != nil:
		return "[]" + s.Items.shape()
	case s.Additional != nil:
		return "map " + s.Additional.shape()
	case s.Properties == nil:
		return fmt.Sprint(s.Type)
	}
	fields := map[string]string{}
	for name, p := range s.Properties {
		fields[name] = p.shape()
		if !slices.Contains(s.Required, name) {
			fields[name] += "?"
		}
	}
	return fmt.Sprint(fields)
}

func shapeOf(t reflect.Type) string {
	switch t {
	case nil, reflect.TypeFor[none](), reflect.TypeFor[file]():
		return "none"
	case reflect.TypeFor[time.Time](), reflect.TypeFor[[]byte]():
		return "string"
	case reflect.TypeFor[json.RawMessage]():
		return "<nil>" // any value
	}
	switch t.Kind() {
	case reflect.Pointer:
		return shapeOf(t.Elem())
	case reflect.Slice:
		return "[]" + shapeOf(t.Elem())
	case reflect.Map:
		return "map " + shapeOf(t.Elem())
	case reflect.String:
		return "string"
	case reflect.Bool:
		return "boolean"
	case reflect.Float64:
		return "number"
	case reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64, reflect.Uint32:
		return "integer"
	}
	fields := map[string]string{}
	for _, f := range reflect.VisibleFields(t) {
		name, _, optional := strings.Cut(cmp.Or(f.Tag.Get("json"), f.Name), ",omit")
		switch {
		case f.Anonymous || !f.IsExported() || name == "-":
		case optional:
			fields[name] = shapeOf(f.Type) + "?"
		case f.Type.Kind() == reflect.Pointer:
			fields[name] = "[" + shapeOf(f.Type) + " null]"
		default:
			fields[name] = shapeOf(f.Type)
		}
	}
	return fmt.Sprint(fields)
}

// TestOpenAPIMatchesTheCode compares routes, parameters, bodies and results, in both directions.
func TestOpenAPIMatchesTheCode(t *testing.T) {
	described := map[string]string{"error": spec().Components.Schemas["Error"].shape()}
	for path, methods := range spec().Paths {
		for method, o := range methods {
			name := strings.ToUpper(method) + " " + path
			_, empty := o.Responses["204"]
			described[name+" body"], described[name+" result"] = o.Body.json().shape(),
				fmt.Sprintln(o.Responses["200"].json().shape(), empty)
			for _, p := range o.Parameters {
				described[name+" "+p.In+" "+p.Name] = fmt.Sprintln(p.Schema.shape(), p.Required)
			}
		}
	}
	served := map[string]string{"error": shapeOf(reflect.TypeFor[apiError]())}
	for _, r := range routes() {
		name := r.method + " " + r.path
		body, _ := r.in.FieldByName("Body")
		served[name+" body"], served[name+" result"] = shapeOf(body.Type),
			fmt.Sprintln(shapeOf(r.out), r.out == reflect.TypeFor[none]())
		for _, f := range reflect.VisibleFields(r.in) {
			for _, in := range []string{"path", "query"} {
				if p, required := strings.CutSuffix(f.Tag.Get(in), ",required"); p != "" {
					served[name+" "+in+" "+p] = fmt.Sprintln(shapeOf(f.Type), required || in == "path")
				}
			}
		}
	}
	both := maps.Clone(served)
	maps.Copy(both, described)
	for name := range both {
		if served[name] != described[name] {
			t.Errorf("%s:\ncode: %s\nfile: %s", name, served[name], described[name])
		}
	}
}

// check reports values that Go's types do not rule out: nulls, and strings outside an enum.
func (s *schema) check(t *testing.T, at string, value any) {
	t.Helper()
	s = s.resolved()
	switch value := value.(type) {
	case nil:
		if !strings.Contains(s.shape(), "null]") || s.Items != nil {
			t.Errorf("%s is null", at)
		}
	case string:
		if s.Enum != nil && !slices.Contains(s.Enum, value) {
			t.Errorf("%s is %q, and the OpenAPI file has %v", at, value, s.Enum)
		}
	case []any:
		for _, item := range value {
			s.Items.check(t, at+"[]", item)
		}
	case map[string]any:
		for name, field := range value {
			cmp.Or(s.Properties[name], s.Additional).check(t, at+"."+name, field)
		}
	}
}

var patterns = sync.OnceValue(func() *http.ServeMux {
	mux := http.NewServeMux()
	for path := range spec().Paths {
		mux.Handle(prefix+path, http.NotFoundHandler())
	}
	return mux
})

// checkResponse validates a response against the OpenAPI file. All tests call it for every response.
func checkResponse(t *testing.T, r *http.Request, status int, body []byte) {
	t.Helper()
	_, path := patterns().Handler(r)
	s := spec().Paths[strings.TrimPrefix(path, prefix)][strings.ToLower(r.Method)].Responses[strconv.Itoa(
		status)].json()
	if status >= 400 {
		s = spec().Components.Schemas["Error"]
	}
	if s != nil && strings.HasPrefix(r.URL.Path, "/api/") {
		var value any
		must.OK(t, json.Unmarshal(body, &value))
		s.check(t, path, value)
	}
}
