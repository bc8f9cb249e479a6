package kafka

import (
	"errors"
	"math"
	"reflect"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/text"
)

// Protocol strings are UTF-8. Some clients send invalid UTF-8, which the codec passes through. This file converts such
// strings to the text that Kafka's broker would decode (text.Decode), so that other packages see only valid names.
// Record keys, values and headers, and group member metadata, are byte arrays and stay unchanged.
//
// Such a client looks for its original bytes in the response: franz-go accepts a group coordinator only if the response
// names the group exactly as requested. The original bytes are therefore restored in the response.

// errLongString means that a string is too long for a response after invalid bytes were replaced.
var errLongString = errors.New("string with invalid UTF-8 is too long")

// originalStrings maps a decoded string to the original bytes that the client sent for it, in order. It is nil if all
// strings were valid UTF-8.
type originalStrings map[string][]string

// decodeStrings converts every string of a request to valid UTF-8.
func decodeStrings(request kmsg.Request) (originals originalStrings, err error) {
	eachStringOf(request, func(s reflect.Value) {
		original := s.String()
		decoded := text.Decode(original)
		if decoded == original {
			return
		}
		if len(decoded) > math.MaxInt16 {
			err = errLongString
		}
		if originals == nil {
			originals = originalStrings{}
		}
		originals[decoded] = append(originals[decoded], strings.Clone(original))
		s.SetString(decoded)
	})
	return originals, err
}

// restore puts the client's original bytes back into a response. If several originals decoded to the same string, each
// is used once, in order.
func (originals originalStrings) restore(response kmsg.Response) {
	eachStringOf(response, func(s reflect.Value) {
		text := s.String()
		if original := originals[text]; len(original) > 0 {
			s.SetString(original[0])
			if len(original) > 1 {
				originals[text] = original[1:]
			}
		}
	})
}

// eachStringOf calls do for every string of a request or response.
func eachStringOf(message any, do func(s reflect.Value)) {
	v := reflect.ValueOf(message).Elem()
	stringsOf(v.Type()).each(v, do)
}

// stringPlan lists the fields of a struct that are or contain strings.
type stringPlan []stringField

type stringField struct {
	index int
	kind  reflect.Kind // String; Pointer and Slice, of strings or structs; Struct
	text  bool         // the elements of a pointer or a slice are strings
	inner stringPlan   // otherwise, the plan for the elements
}

var stringPlans sync.Map // reflect.Type → stringPlan

func stringsOf(t reflect.Type) stringPlan {
	if known, ok := stringPlans.Load(t); ok {
		return known.(stringPlan)
	}
	var plan stringPlan
	for i := range t.NumField() {
		if !t.Field(i).IsExported() {
			continue
		}
		f := stringField{index: i, kind: t.Field(i).Type.Kind()}
		element := t.Field(i).Type
		if f.kind == reflect.Pointer || f.kind == reflect.Slice {
			element = element.Elem()
		}
		f.text = element.Kind() == reflect.String
		if element.Kind() == reflect.Struct {
			f.inner = stringsOf(element)
		}
		if f.text || len(f.inner) > 0 {
			plan = append(plan, f)
		}
	}
	stringPlans.Store(t, plan)
	return plan
}

func (p stringPlan) each(v reflect.Value, do func(s reflect.Value)) {
	for i := range p {
		p[i].each(v.Field(p[i].index), do)
	}
}

func (f *stringField) each(v reflect.Value, do func(s reflect.Value)) {
	switch f.kind {
	case reflect.Pointer:
		if !v.IsNil() {
			f.visit(v.Elem(), do)
		}
	case reflect.Slice:
		for i := range v.Len() {
			f.visit(v.Index(i), do)
		}
	default:
		f.visit(v, do)
	}
}

func (f *stringField) visit(v reflect.Value, do func(s reflect.Value)) {
	if f.text {
		do(v)
	} else {
		f.inner.each(v, do)
	}
}
