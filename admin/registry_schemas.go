package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/kraft/image"
)

// registeredSchema is the part of a response that parsing needs.
type registeredSchema struct {
	ID         int                  `json:"id"`
	Schema     string               `json:"schema"`
	Type       string               `json:"schemaType"`
	References []sr.SchemaReference `json:"references"`
}

// parse fetches the references of a registered schema, whose subjects are relative to its context, and parses it. It
// also returns the size of all texts.
func (r *Registry) parse(ctx context.Context, inContext string, v *registeredSchema) (*schema.Schema, int, error) {
	var all []schema.Reference
	seen, size := map[string]bool{}, len(v.Schema)
	var add func(inContext string, references []sr.SchemaReference) error
	add = func(inContext string, references []sr.SchemaReference) error {
		for _, ref := range references {
			if seen[ref.Name] { // as in the registry, the first schema with a name applies
				continue
			}
			seen[ref.Name] = true
			subject := image.QualifySubject(inContext, ref.Subject)
			found, err := r.version(sr.WithParams(ctx, sr.ShowDeleted), subject, ref.Version)
			if err != nil {
				return fmt.Errorf("reference %q: %w", ref.Name, err)
			}
			own, _ := image.SplitSubject(subject)
			if err := add(own, found.References); err != nil {
				return err
			}
			all, size = append(all, schema.Reference{Name: ref.Name, Text: found.Schema}), size+len(found.Schema)
		}
		return nil
	}
	if err := add(inContext, v.References); err != nil {
		return nil, 0, err
	}
	parsed, err := schema.Parse(cmp.Or(schema.Type(v.Type), schema.Avro), v.Schema, all)
	return parsed, size, err
}

func (r *Registry) version(ctx context.Context, subject string, version int) (*registeredSchema, error) {
	v, path := &registeredSchema{}, fmt.Sprintf("/subjects/%s/versions/%d", url.PathEscape(subject), version)
	return v, RegistryError(r.Do(ctx, http.MethodGet, path, nil, v))
}

// schemaOf returns the schema of a key or value. subject selects the context of an id.
func (r *Registry) schemaOf(ctx context.Context, id schema.Identifier, subject string) (*schema.Schema, int, error) {
	path, usesPath := "/schemas/guids/"+id.GUID, "/ids"
	if id.GUID == "" {
		ctx = sr.WithParams(ctx, sr.Subject(subject), sr.ShowDeleted)
		path, usesPath = fmt.Sprint("/schemas/ids/", id.ID), "/versions"
	}
	var v registeredSchema
	var uses []struct{ Context, Subject string }
	err := r.Do(ctx, http.MethodGet, path, nil, &v)
	if err == nil && len(v.References) > 0 {
		err = r.Do(ctx, http.MethodGet, path+usesPath, nil, &uses)
	}
	if err != nil {
		return nil, 0, RegistryError(err)
	}
	inContext := image.DefaultContext
	if len(uses) > 0 {
		ofSubject, _ := image.SplitSubject(uses[0].Subject)
		inContext = cmp.Or(uses[0].Context, ofSubject)
	}
	return r.parse(ctx, inContext, &v)
}

// RegistryOver returns a client that sends its requests through a transport, such as to a registry in this process.
func RegistryOver(t http.RoundTripper) (*Registry, error) {
	c, err := sr.NewClient(sr.URLs(ownRegistry), sr.HTTPClient(&http.Client{Transport: t}))
	return &Registry{Client: c, transport: &http.Transport{}}, err
}
