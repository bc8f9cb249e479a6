package state

import (
	"fmt"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/rocketcore/message"
)

// Description is a decoded structure for inspection tools: a name, fields in encoding order, and nested parts.
type Description struct {
	Name   string
	Fields []Field
	Parts  []Description
}

// Field is one named value.
type Field struct {
	Name  string
	Value any // a number, a string or a bool
}

// Describe decodes a command, including its records if records is true.
func Describe(kind, version uint8, head, body []byte, records bool) (Description, error) {
	d := Description{Name: Name(kind)}
	if version != Version {
		return d, fmt.Errorf("version %d of command %s: %w", version, d.Name, ErrUndecodable)
	}
	c, err := decode(kind, version, head, body)
	if err != nil {
		return d, fmt.Errorf("command %d, version %d: %w", kind, version, err)
	}
	c.describe(&d, join(head, body), records)
	return d, nil
}

func (d *Description) add(name string, value any) { d.Fields = append(d.Fields, Field{name, value}) }

func (d *Description) part(name string, fields ...Field) {
	d.Parts = append(d.Parts, Description{Name: name, Fields: fields})
}

func (d *Description) queues(queues []message.Queue) {
	for _, q := range queues {
		d.part("queue", queueFields(q)...)
	}
}

func queueFields(q message.Queue) []Field {
	return []Field{{"topic", q.Topic.String()}, {"queue", q.Number}}
}

// KeyFields returns the fields of a hidden batch's key.
func KeyFields(prefix string, k HiddenKey) []Field {
	return []Field{{prefix + "due", k.Due}, {prefix + "position", message.Position(k.At).String()}}
}

func describeBatch(b message.Batch, records bool) Description {
	d := Description{Name: "batch", Fields: []Field{
		{"bytes", len(b)}, {"base-offset", int64(b.BaseOffset())}, {"length", b.Length()},
		{"leader-epoch", b.LeaderEpoch()},
		{"magic", b.Magic()}, {"crc", fmt.Sprintf("%08x", b.CRC())}, {"attributes", b.Attributes()},
		{"codec", b.Codec().String()},
		{"transactional", b.IsTransactional()}, {"control", b.IsControl()}, {"last-offset-delta", b.LastOffsetDelta()},
		{"base-time", b.BaseTimestamp()}, {"max-time", b.MaxTimestamp()}, {"producer", b.ProducerID()},
		{"producer-epoch", b.ProducerEpoch()}, {"base-sequence", b.BaseSequence()}, {"count", b.Count()},
	}}
	problem := Corruption(b, b.Count())
	d.add("crc-ok", problem == "")
	if problem != "" {
		d.add("problem", problem)
		return d
	}
	if !records {
		return d
	}
	decoded, err := b.Records(message.Limits{})
	if err != nil {
		d.add("problem", err.Error())
	}
	for i := range decoded {
		d.Parts = append(d.Parts, describeRecord(&decoded[i]))
	}
	return d
}

func describeRecord(r *message.Record) Description {
	d := Description{Name: "record", Fields: []Field{
		{"offset-delta", r.OffsetDelta}, {"time", r.Timestamp}, {"key", bytesOrNull(r.Key)},
		{"value", bytesOrNull(r.Value)},
	}}
	for _, h := range r.Headers {
		d.part("header", Field{"name", h.Key}, Field{"value", bytesOrNull(h.Value)})
	}
	return d
}

// bytesOrNull formats bytes as a quoted Go string, so that every byte is visible.
func bytesOrNull(b []byte) string {
	if b == nil {
		return "null"
	}
	return fmt.Sprintf("%q", b)
}

func describeAttributes(encoded []byte) (parts []Description) {
	attributes, err := message.DecodeAttributes(encoded)
	if err != nil {
		return []Description{{Name: "facts", Fields: []Field{{"problem", err.Error()}}}}
	}
	for i := range attributes {
		f := &attributes[i]
		parts = append(parts, Description{Name: "facts", Fields: []Field{
			{"flag", f.Flag}, {"sys-flag", f.SysFlag}, {"sent-compression", f.SentCompression}, {"born", f.BornTime},
			{"born-host", f.BornHost.String()}, {"store-host", f.StoreHost.String()},
			{"reconsume-times", f.ReconsumeTimes},
			{"prepared", f.PreparedPosition.String()}, {"form", int(f.Form)},
		}})
	}
	return parts
}

func checksum(b []byte) uint32 { return crc32c.Sum(b) }

// Corruption describes the defect of a stored batch that should have count records, or returns "" if it is intact.
func Corruption(b message.Batch, count int) string {
	switch {
	case len(b) < message.BatchHeaderBytes || int(b.Length())+12 != len(b):
		return "the batch's length does not match the command"
	case b.Magic() != 2:
		return "the batch's format version is not 2"
	case b.Count() != count && b.Span() != count:
		return fmt.Sprintf("the batch has %d records, the index says %d", b.Count(), count)
	case checksum(b[message.CRCFrom:]) != b.CRC():
		return "the batch does not match its checksum"
	}
	return ""
}
