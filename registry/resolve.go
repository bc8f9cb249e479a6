package registry

import (
	"github.com/duolog/duolog/internal/schema"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

// formats maps the API's schema types to the formats.
var formats = map[string]schema.Type{typeAvro: schema.Avro, typeJSON: schema.JSON, typeProtobuf: schema.Protobuf}

const (
	typeAvro     = "AVRO"
	typeJSON     = "JSON"
	typeProtobuf = "PROTOBUF"
)

// resolution collects the schemas that a schema references, directly or not, in dependency order.
type resolution struct {
	all       *image.Schemas
	authorize func(subject string) error // nil for a stored schema
	seen      map[string]bool            // by name: the first schema with a name applies
	found     []schema.Reference
	bytes     int
}

func (r *resolution) add(context string, references []image.SchemaReference) error {
	for _, ref := range references {
		if r.seen[ref.Name] {
			continue
		}
		r.seen[ref.Name] = true
		subject := image.QualifySubject(context, ref.Subject)
		if r.authorize != nil {
			if err := r.authorize(subject); err != nil {
				return err
			}
		}
		v, ok := r.all.Version(subject, ref.Version)
		if !ok {
			return missingReference(ref)
		}
		s := r.all.SchemaOf(v)
		r.bytes += len(s.Text)
		if len(r.seen) > maxReferences || r.bytes > maxResolvedBytes {
			return fail(codeTooLarge, "A schema may reference at most %s schemas with %s bytes, including indirect "+
				"references", text.Number(maxReferences), text.Number(maxResolvedBytes))
		}
		if err := r.add(s.Context, s.References); err != nil {
			return err
		}
		r.found = append(r.found, schema.Reference{Name: ref.Name, Text: s.Text})
	}
	return nil
}

func missingReference(r image.SchemaReference) error {
	return fail(codeInvalidSchema, "Invalid schema: reference '%s' names version %d of subject '%s', which does not "+
		"exist; register it first", clip(r.Name), r.Version, clip(r.Subject))
}

// parse parses a schema with its references, and returns the size of all texts.
func (c *call) parse(
	context string, s *image.SchemaContent, authorize func(string) error,
) (parsed *schema.Schema, size int, err error) {
	r := resolution{all: c.all, authorize: authorize, seen: map[string]bool{}}
	if err := r.add(context, s.References); err != nil {
		return nil, 0, err
	}
	if err := c.startParsing(); err != nil {
		return nil, 0, err
	}
	if parsed, err = schema.Parse(formats[s.Type], s.Text, r.found); err != nil {
		return nil, 0, fail(codeInvalidSchema, "Invalid schema of type %s: %s", s.Type, text.Message(err.Error()))
	}
	return parsed, len(s.Text) + r.bytes, nil
}

// parsedOverhead is added to the cost of a cached schema, so that tiny schemas do not fill the memory.
const parsedOverhead = 1 << 10

// parseStored parses a registered schema. The result can be cached, because its references cannot change while it
// exists.
func (c *call) parseStored(s *image.Schema) (*schema.Schema, error) {
	c.mu.Lock()
	parsed, ok := c.parsed.Get(s)
	c.mu.Unlock()
	if ok {
		return parsed, nil
	}
	parsed, size, err := c.parse(s.Context, &s.SchemaContent, nil)
	if err != nil && c.ctx.Err() == nil {
		return nil, fail(codeInvalidSchema, "Cannot parse the imported schema %d: %v", s.ID, err)
	} else if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.parsed.Add(s, parsed, int64(size+parsedOverhead))
	return parsed, nil
}

// parseDisclosed is parseStored for a result that reveals the referenced schemas, which must be visible.
func (c *call) parseDisclosed(s *image.Schema) (*schema.Schema, error) {
	r := resolution{all: c.all, authorize: c.toReference, seen: map[string]bool{}}
	if err := r.add(s.Context, s.References); err != nil {
		return nil, err
	}
	return c.parseStored(s)
}

// startParsing waits for one of the server's parsers. The attempt keeps it until it ends or proposes a command.
func (c *call) startParsing() error {
	if c.parsing {
		return c.ctx.Err()
	}
	err := c.parsers.acquire(c.ctx)
	c.parsing = err == nil
	return err
}

func (c *call) stopParsing() {
	if c.parsing {
		c.parsing = false
		c.parsers.release()
	}
}
