package schema

import (
	"bytes"
	"regexp"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// stepCounter is a keyword of every subschema. The library cannot be cancelled, so the counter panics when it runs out.
type stepCounter struct{ left int }

func (c *stepCounter) Validate(*jsonschema.ValidatorContext, any) {
	c.left--
	if c.left < 0 {
		panic(errTooComplex)
	}
}

// jsonEncoder validates a document, which is its own serialized form.
func (s *Schema) jsonEncoder() (func(to, text []byte) ([]byte, error), error) {
	steps, compiler := &stepCounter{}, jsonschema.NewCompiler()
	compiler.UseRegexpEngine(func(text string) (jsonschema.Regexp, error) {
		if compiled, err := regexp.Compile(text); err == nil {
			return compiled, nil
		}
		return patternText(text), nil
	})
	compiler.AssertVocabs()
	compiler.RegisterVocabulary(&jsonschema.Vocabulary{
		URL:     jsonBase + "steps",
		Compile: func(*jsonschema.CompilerContext, map[string]any) (jsonschema.SchemaExt, error) { return steps, nil },
	})
	validator, err := s.compileJSON(compiler)
	return func(to, text []byte) (_ []byte, err error) {
		defer func() {
			if p := recover(); p == errTooComplex {
				err = errTooComplex
			} else if p != nil {
				panic(p)
			}
		}()
		if _, err := parseData(text); err != nil {
			return nil, err
		}
		value, _ := jsonschema.UnmarshalJSON(bytes.NewReader(text)) // parsed above
		steps.left = encodingSteps(text)
		if err := validator.Validate(value); err != nil {
			return nil, jsonError(err)
		}
		text, err = compactJSON(text)
		return append(to, text...), err
	}, err
}
