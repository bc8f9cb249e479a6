package strictjson

import (
	"encoding/json"
	"reflect"
	"strings"
)

// Decode parses a text into a struct of strings, booleans, integers, slices and structs.
func Decode(data []byte, into any) error {
	v, err := Parse(data)
	if err != nil {
		return err
	}
	if err := v.CheckText(); err != nil {
		return err
	}
	if err := v.check(reflect.TypeOf(into)); err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// Fields returns the types of a struct's JSON fields. Names are in lower case, because they match in any case.
func Fields(t reflect.Type) map[string]reflect.Type {
	fields := map[string]reflect.Type{}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			fields[strings.ToLower(name)] = f.Type
		}
	}
	return fields
}

// Members returns the fields of an object by their names in lower case.
func (v *Value) Members() (map[string]*Value, error) {
	if err := v.Expect(Object); err != nil {
		return nil, err
	}
	members := make(map[string]*Value, len(v.Items))
	for i := range v.Items {
		item := &v.Items[i]
		name := strings.ToLower(item.Name)
		if members[name] != nil {
			return nil, item.Errorf("duplicate field %.60q", item.Name)
		}
		members[name] = item
	}
	return members, nil
}

// check returns an error unless all of the value fits a type.
func (v *Value) check(t reflect.Type) error {
	if v.Kind == Null {
		return nil
	}
	switch t.Kind() {
	case reflect.Pointer:
		return v.check(t.Elem())
	case reflect.String:
		return v.Expect(String)
	case reflect.Bool:
		return v.Expect(Boolean)
	case reflect.Slice:
		return v.checkItems(t.Elem())
	case reflect.Struct:
		return v.checkFields(Fields(t))
	}
	_, err := v.Int(t.Bits())
	return err
}

func (v *Value) checkItems(t reflect.Type) error {
	if err := v.Expect(Array); err != nil {
		return err
	}
	for _, item := range v.Items {
		item.Name = v.Name + "[]"
		if err := item.check(t); err != nil {
			return err
		}
	}
	return nil
}

func (v *Value) checkFields(fields map[string]reflect.Type) error {
	if _, err := v.Members(); err != nil {
		return err
	}
	for _, item := range v.Items {
		t, known := fields[strings.ToLower(item.Name)]
		if !known {
			return item.Errorf("unknown field %.60q", item.Name)
		}
		if err := item.check(t); err != nil {
			return err
		}
	}
	return nil
}
