package schema

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
)

// CheckDefaults returns an error if the default of an Avro field is not a value of its type. A reader fails when it
// needs such a default. Parse accepts it, because existing schemas have them. The types of references are not checked.
func (s *Schema) CheckDefaults() error {
	if s.kind != Avro {
		return nil
	}
	c := defaultCheck{steps: maxCheckSteps}
	seen, pending := map[*avroType]bool{}, []*avroType{s.avro}
	for len(pending) > 0 {
		t := pending[0]
		pending = pending[1:]
		if t == nil || t.imported || seen[t] {
			continue
		}
		seen[t] = true
		pending = append(append(pending, t.element), t.branches...)
		for _, f := range t.fields {
			if value, ok := f.source.values["default"]; ok && !c.fits(f.of, value) {
				return fmt.Errorf("field %s of record %s: the default %s is not a value of the type %s", f.name, t,
					shorten(printDocument(value)), f.of)
			}
			pending = append(pending, f.of)
		}
	}
	return nil
}

// defaultCheck limits the work, because the branches of nested unions are tried in turn.
type defaultCheck struct{ steps int }

// fits follows Apache Avro 1.12, which accepts any string for an enum or a fixed, and any branch of a union.
func (c *defaultCheck) fits(t *avroType, value any) bool {
	c.steps--
	if c.steps < 0 {
		return false
	}
	text, isText := value.(string)
	number, isNumber := value.(json.Number)
	members, isObject := value.(*object)
	switch t.kind {
	case "null":
		return value == nil
	case "boolean":
		return value == true || value == false
	case "int":
		_, err := strconv.ParseInt(string(number), 10, 32)
		return err == nil
	case "long":
		_, err := strconv.ParseInt(string(number), 10, 64)
		return err == nil
	case "float", "double":
		return isNumber || isText && javaNumber.MatchString(text)
	case "union":
		return slices.ContainsFunc(t.branches, func(branch *avroType) bool { return c.fits(branch, value) })
	case "array":
		list, isList := value.([]any)
		return isList && !slices.ContainsFunc(list, func(element any) bool { return !c.fits(t.element, element) })
	case "map":
		return isObject &&
			!slices.ContainsFunc(members.keys, func(key string) bool { return !c.fits(t.element, members.values[key]) })
	case "record":
		return isObject && !slices.ContainsFunc(t.fields, func(f avroField) bool { return !c.fitsField(&f, members) })
	}
	return isText
}

func (c *defaultCheck) fitsField(f *avroField, record *object) bool {
	if value, ok := record.values[f.name]; ok {
		return c.fits(f.of, value)
	}
	c.steps--
	_, hasDefault := f.source.values["default"]
	return hasDefault
}
