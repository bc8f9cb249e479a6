package differential

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// flat is a response as one value per path, such as "Topics[orders].Partitions[0].ErrorCode".
type flat map[string]string

// flatten converts a response to paths and values.
func (b *broker) flatten(resp kmsg.Response) flat {
	f := flattener{flat{}, b}
	f.walk("", reflect.ValueOf(resp).Elem())
	return f.flat
}

type flattener struct {
	flat
	broker *broker
}

func (f flattener) walk(path string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			f.flat[path] = "null"
			return
		}
		f.walk(path, v.Elem())
	case reflect.Struct:
		f.fields(path, v)
	case reflect.Slice:
		f.list(path, v)
	case reflect.Array:
		f.flat[path] = map[bool]string{true: "no id", false: "an id"}[v.IsZero()]
	case reflect.String:
		f.flat[path] = fmt.Sprintf("%q", v.String())
	default:
		f.flat[path] = fmt.Sprint(v.Interface())
		if strings.HasSuffix(path, "ErrorCode") {
			f.flat[path] = errorName(int16(v.Int()))
		}
	}
}

func errorName(code int16) string {
	if code == 0 {
		return "none"
	}
	if err := kerr.TypedErrorForCode(code); err != nil {
		return err.Message
	}
	return fmt.Sprint(code)
}

func (f flattener) fields(path string, v reflect.Value) {
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		if name == "Version" || name == "UnknownTags" {
			continue
		}
		at := name
		if path != "" {
			at = path + "." + name
		}
		f.walk(at, v.Field(i))
	}
}

// list keys the elements of a list by their identifying field, if any, so that order does not matter. A byte slice is a
// single value; for record batches, only the part that a broker must preserve is compared.
func (f flattener) list(path string, v reflect.Value) {
	if v.IsNil() {
		f.flat[path] = "null or empty"
		return
	}
	if v.Type().Elem().Kind() == reflect.Uint8 {
		f.flat[path] = fmt.Sprintf("%d bytes, checksum %08x", v.Len(), crc32.ChecksumIEEE(withoutEpochs(v.Bytes())))
		return
	}
	f.flat[path] = "elements"
	if v.Len() == 0 {
		f.flat[path] = "null or empty"
	}
	if members, ok := v.Interface().([]kmsg.DescribeGroupsResponseGroupMember); ok {
		// member ids and order are arbitrary
		members = slices.Clone(members)
		slices.SortFunc(members, func(a, b kmsg.DescribeGroupsResponseGroupMember) int {
			return bytes.Compare(a.MemberAssignment, b.MemberAssignment)
		})
		v = reflect.ValueOf(members)
	}
	for i := range v.Len() {
		f.walk(fmt.Sprintf("%s[%s]", path, f.elementName(v.Index(i), i)), v.Index(i))
	}
}

// withoutEpochs clears a batch's leader epoch, which the broker assigns.
func withoutEpochs(b []byte) []byte {
	if len(b) < 61 || b[16] != 2 {
		return b
	}
	b = append([]byte(nil), b...)
	copy(b[12:16], []byte{0, 0, 0, 0})
	return b
}

// identity lists the fields that identify a list element, in order of preference.
var identity = []string{
	"Topic", "TopicName", "Name", "TopicID", "Partition", "PartitionIndex", "Group", "ResourceName", "ConfigName",
	"NodeID", "Key",
}

func (f flattener) elementName(v reflect.Value, at int) string {
	if v.Kind() != reflect.Struct {
		return fmt.Sprint(at)
	}
	for _, name := range identity {
		field := v.FieldByName(name)
		if !field.IsValid() {
			continue
		}
		if field.Kind() == reflect.Pointer && !field.IsNil() {
			field = field.Elem()
		}
		switch {
		case field.Kind() == reflect.Pointer:
		case name == "TopicID":
			if topic := f.broker.nameOf(field.Interface().([16]byte)); topic != "" {
				return topic
			}
		case field.Kind() == reflect.String && field.Len() == 0 && v.FieldByName("TopicID").IsValid() &&
			!v.FieldByName("TopicID").IsZero(): // named by its id
		default:
			return fmt.Sprint(field.Interface())
		}
	}
	return fmt.Sprint(at)
}

// nameOf is the name of one of the fixture's topics.
func (b *broker) nameOf(id [16]byte) string {
	if id == unknownID {
		return missing
	}
	for name, known := range b.topics {
		if known == id {
			return name
		}
	}
	return ""
}

// general removes the element names from a path: "Topics[].Partitions[].ErrorCode".
func general(path string) string {
	var b strings.Builder
	depth := 0
	for _, c := range path {
		switch {
		case c == '[':
			depth++
			if depth == 1 {
				b.WriteRune(c)
			}
		case c == ']':
			depth--
			if depth == 0 {
				b.WriteRune(c)
			}
		case depth == 0:
			b.WriteRune(c)
		}
	}
	return b.String()
}
