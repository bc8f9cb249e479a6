package admin

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/recordview"
	"github.com/duolog/duolog/internal/strictjson"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// jsonFields holds the fields of an object that have not been used yet, and the first error.
type jsonFields struct {
	object *strictjson.Value
	unused map[string]*strictjson.Value
	err    error
}

func fieldsOf(object *strictjson.Value) *jsonFields {
	unused, err := object.Members()
	return &jsonFields{object, unused, err}
}

func (f *jsonFields) fail(err error) { f.err = cmp.Or(f.err, err) }

// take returns a field, or nil if it is missing or null.
func (f *jsonFields) take(name string) *strictjson.Value {
	name = strings.ToLower(name)
	v := f.unused[name]
	delete(f.unused, name)
	if v == nil || v.Kind == strictjson.Null {
		return nil
	}
	return v
}

func (f *jsonFields) text(name string) string {
	v := f.take(name)
	if v == nil {
		return ""
	}
	f.fail(v.Expect(strictjson.String))
	return v.Text
}

func (f *jsonFields) number(name string, bits int, byDefault int64) int64 {
	v := f.take(name)
	if v == nil {
		return byDefault
	}
	n, err := v.Int(bits)
	f.fail(err)
	return n
}

// finish returns the first error, or else an error for a field that was not used.
func (f *jsonFields) finish(advice string) error {
	if f.err != nil {
		return f.err
	}
	for _, item := range f.object.Items {
		if f.unused[strings.ToLower(item.Name)] != nil {
			return item.Errorf("unknown field %.60q; %s", item.Name, advice)
		}
	}
	return nil
}

// sendUnchanged is the advice for JSON that is the user's payload rather than the description of a message.
const sendUnchanged = "to send each line unchanged, omit --input"

var (
	// exportedFields are the fields that duolog writes for a message.
	exportedFields = func() map[string]reflect.Type {
		fields := strictjson.Fields(reflect.TypeFor[Message]())
		maps.Copy(fields, strictjson.Fields(reflect.TypeFor[Exported]()))
		return fields
	}()
	// messageFields are the fields with the content of a RocketMQ message. Beside "record", they only repeat it.
	messageFields = []string{"body", "bodybase64", "keys", "tag", "properties", "born"}
)

// Import converts a JSON object to a message: an Exported, a Message, or a record as the HTTP API, rpk and kcat write
// it. now is the default timestamp. A field that would be lost is an error.
func Import(object *strictjson.Value, now time.Time) (Input, error) {
	f := fieldsOf(object)
	if f.unused["payload"] == nil { // kcat writes binary data into its strings as it is
		if err := object.CheckText(); err != nil {
			return Input{}, fmt.Errorf("%w; encode binary data as base64", err)
		}
	}
	if f.number("cutFrom", 64, 0) > 0 {
		f.fail(object.Errorf("the value was truncated when it was exported (cutFrom)"))
	}
	f.text("topic") // checked only, because a payload may have fields with these names
	f.number("offset", 64, 0)
	f.text("undecodable") // of an export of the HTTP API
	origin := client.Message{ID: f.text("uniqueId"), BornHost: f.text("bornHost"), Flag: int32(f.number("flag", 32, 0))}
	in := Input{Flag: origin.Flag, Source: int32(f.number("partition", 32, -1))}
	advice := "a message has key, value, headers, timestamp and partition; " + sendUnchanged
	switch record := f.take("record"); {
	case record != nil:
		inner := fieldsOf(record)
		in.Record = inner.record("value", "timestamp", now)
		f.fail(inner.finish("a record has key, value, headers and timestamp"))
		for _, name := range messageFields {
			f.take(name)
		}
		advice = `the key, value, headers and timestamp belong inside "record"`
	case f.unused["value"] != nil:
		in.Record = f.record("value", "timestamp", now)
	case f.unused["payload"] != nil:
		in.Record = f.record("payload", "ts", now)
		f.text("tstype")
	case f.unused["body"] != nil || f.unused["bodybase64"] != nil:
		in.Record = f.message(origin, now)
		advice = "a message with a body has keys, tag, properties and born; " + sendUnchanged
	default:
		f.fail(object.Errorf("the object has no record, value, payload or body; %s", sendUnchanged))
	}
	for name := range f.unused { // the others say where and how the original was stored
		if exportedFields[name] != nil && !slices.Contains(messageFields, name) {
			delete(f.unused, name)
		}
	}
	in.Kafka = IsKafkaRecord(&origin) || !FitsMessage(&in.Record)
	return in, f.finish(advice)
}

// record reads a Kafka record, whose value and timestamp have the given names.
func (f *jsonFields) record(value, timestamp string, now time.Time) message.Record {
	if v := f.unused[value]; v != nil && v.Kind != strictjson.String && v.Kind != strictjson.Null {
		f.fail(fmt.Errorf("%w; %s", v.Mismatch("a string or null"), sendUnchanged))
	}
	return message.Record{
		Key: f.bytes("key"), Value: f.bytes(value), Headers: f.headers(), Timestamp: f.time(timestamp, now),
	}
}

// bytes reads a key or a value, with the field that names its encoding.
func (f *jsonFields) bytes(name string) []byte {
	v := f.take(name)
	encoding := f.text(name + "Encoding")
	switch {
	case encoding != "" && encoding != recordview.Base64:
		f.fail(f.object.Errorf(`"%sEncoding" is %.20q; use base64 or omit it`, name, encoding))
	case v != nil && encoding != "":
		return f.base64(v)
	case v != nil:
		return f.scalar(v)
	}
	return nil
}

func (f *jsonFields) base64(v *strictjson.Value) []byte {
	decoded, err := base64.StdEncoding.DecodeString(v.Text)
	if err != nil || v.Kind != strictjson.String {
		f.fail(v.Errorf("%q is not valid base64", v.Name))
	}
	return decoded
}

// scalar returns a string's bytes, a number or boolean as it is written, or nil for null.
func (f *jsonFields) scalar(v *strictjson.Value) []byte {
	switch v.Kind {
	case strictjson.Null:
		return nil
	case strictjson.Array, strictjson.Object:
		f.fail(v.Mismatch("a string, a number or null"))
	}
	return []byte(v.Text)
}

// headers reads a list of pairs, kcat's list of alternating names and values, or an object.
func (f *jsonFields) headers() (all []message.Header) {
	v := f.take("headers")
	switch {
	case v == nil:
	case v.Kind == strictjson.Object:
		for _, field := range v.Items {
			values := []strictjson.Value{field}
			if field.Kind == strictjson.Array { // a repeated header
				values = field.Items
			}
			for _, value := range values {
				value.Name = field.Name
				all = append(all, message.Header{Key: field.Name, Value: f.scalar(&value)})
			}
		}
	case v.Kind != strictjson.Array:
		f.fail(v.Mismatch("a list or an object"))
	case len(v.Items) > 0 && v.Items[0].Kind == strictjson.String:
		for pair := range slices.Chunk(v.Items, 2) {
			if len(pair) < 2 || pair[0].Kind != strictjson.String {
				f.fail(v.Errorf(`"headers" must alternate between names and values`))
				break
			}
			pair[1].Name = pair[0].Text
			all = append(all, message.Header{Key: pair[0].Text, Value: f.scalar(&pair[1])})
		}
	default:
		for _, item := range v.Items {
			item.Name = "headers[]"
			pair := fieldsOf(&item)
			key := pair.bytes("key")
			value := pair.bytes("value")
			f.fail(pair.finish("a header has a key and a value"))
			if key == nil {
				f.fail(item.Errorf("a header has no key"))
			}
			all = append(all, message.Header{Key: string(key), Value: value})
		}
	}
	return all
}

// timeLayouts are the ISO 8601 forms that have a time zone. A time without one is ambiguous.
var timeLayouts = []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04Z07:00"}

// time reads a timestamp, and returns it in milliseconds.
func (f *jsonFields) time(name string, now time.Time) int64 {
	v := f.take(name)
	if v == nil {
		return now.UnixMilli()
	}
	if ms, err := strconv.ParseInt(v.Text, 10, 64); err == nil && ms >= -1 { // Kafka's value for "none"
		return ms
	}
	for _, layout := range timeLayouts {
		at, err := time.Parse(layout, strings.ToUpper(strings.Replace(v.Text, " ", "T", 1)))
		if err == nil && at.IsZero() {
			return now.UnixMilli()
		}
		if err == nil && at.UnixMilli() >= -1 {
			return at.UnixMilli()
		}
	}
	f.fail(v.Errorf("%q must be the milliseconds since 1970, or a later time with its zone, such as "+
		"2026-01-31T09:00:00Z", v.Name))
	return 0
}

// message reads a RocketMQ message, as earlier releases wrote it.
func (f *jsonFields) message(m client.Message, now time.Time) message.Record {
	m.Born = time.UnixMilli(f.time("born", now))
	if encoded := f.take("bodyBase64"); encoded != nil {
		m.Body = f.base64(encoded)
		if f.take("body") != nil {
			f.fail(encoded.Errorf(`"body" and "bodyBase64" cannot be combined`))
		}
	} else {
		m.Body = []byte(f.text("body"))
	}
	properties := map[string]string{}
	if given := f.take("properties"); given != nil {
		f.fail(given.Expect(strictjson.Object))
		for _, p := range given.Items {
			properties[p.Name] = string(f.scalar(&p))
		}
	}
	for field, property := range map[string]string{"keys": message.PropertyKeys, "tag": message.PropertyTags} {
		value := f.text(field)
		if value == "" {
			continue
		}
		if cmp.Or(properties[property], value) != value {
			f.fail(f.object.Errorf("%q differs from the property %s", field, property))
		}
		properties[property] = value
	}
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if strings.ContainsAny(name+properties[name], "\x01\x02") {
			f.fail(f.object.Errorf("the property %.60q contains the byte 0x01 or 0x02", name))
		}
		m.Ordered = append(m.Ordered, client.Property{Name: name, Value: properties[name]})
	}
	if f.err != nil {
		return message.Record{}
	}
	return RecordOf(&m)
}
