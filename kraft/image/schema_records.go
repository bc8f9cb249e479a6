package image

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/duolog/duolog/kraft/internal/enc"
)

// Limits of the schema registry's records. The registry applies lower ones.
const (
	MaxSchemaBytes      = 4 << 20 // of a schema's text, its metadata and its rule set, each
	MaxSchemaReferences = 4096
	MaxReferenceBytes   = 4096 // of a reference's name
)

// DefaultContext is the schema context of subjects without a qualifier. Each context has its own schema ids.
const DefaultContext = "."

// GlobalScope is the subject whose settings are the defaults of all contexts.
const GlobalScope = ":.__GLOBAL:"

// SplitSubject splits a subject of the form :.context:name. The context includes its leading dot.
func SplitSubject(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return DefaultContext, subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	return context, name
}

// JoinSubject is the inverse of SplitSubject. The empty name stands for the context itself.
func JoinSubject(context, name string) string {
	if context == DefaultContext {
		return name
	}
	return ":" + context + ":" + name
}

// QualifySubject returns the stored form of a subject that a client names within a context.
func QualifySubject(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		context, subject = SplitSubject(subject)
	}
	return JoinSubject(context, subject)
}

// StorableSubject reports whether a subject, or the name of a context, can be part of a record key.
func StorableSubject(name string) bool {
	return len(name) <= MaxNameBytes && !strings.Contains(name, "\x00")
}

// Schema is the content that a schema id stands for. It exists as long as a SchemaVersion has its id.
type Schema struct {
	Context string
	ID      int32
	SchemaContent
}

// SchemaContent is a schema apart from its id. The metadata quorum never parses it.
type SchemaContent struct {
	Type       string // AVRO, PROTOBUF or JSON
	Text       string
	References []SchemaReference
	Metadata   string // JSON, or empty
	RuleSet    string // JSON, or empty
	GUID       UUID   // a digest of the fields above except Type
	Normalized UUID   // a digest of the type, the normalized text and the references
}

// SchemaReference links a name in a schema to a version of a subject.
type SchemaReference struct {
	Name    string
	Subject string // as the client wrote it; see QualifySubject
	Version int32
}

// Size returns the number of bytes that count toward the registry's limit.
func (c *SchemaContent) Size() int {
	size := len(c.Text) + len(c.Metadata) + len(c.RuleSet)
	for _, r := range c.References {
		size += len(r.Name) + len(r.Subject)
	}
	return size
}

// SchemaVersion is one version of a subject.
type SchemaVersion struct {
	Subject string // qualified by its context
	Version int32
	ID      int32 // of a Schema in the subject's context
	Deleted bool  // soft-deleted
	Created int64 // log time, ms
	// Origin names the registry that the version was copied from. Only a copy from there may remove it again.
	Origin string
}

// originVersion of a SchemaVersion adds Origin.
const originVersion = 2

// SubjectConfig holds the settings of a subject, of a context (empty name), or of the registry (empty subject).
type SubjectConfig struct {
	Subject string
	Configs map[string]string
}

// SchemaContext holds the highest id that a context has used, so that the id of a deleted schema is not reused.
type SchemaContext struct {
	Name   string
	LastID int32
}

// Kind implements Record.
func (*Schema) Kind() Kind { return KindSchema }

// Kind implements Record.
func (*SchemaVersion) Kind() Kind { return KindSchemaVersion }

// Kind implements Record.
func (*SubjectConfig) Kind() Kind { return KindSubjectConfig }

// Kind implements Record.
func (*SchemaContext) Kind() Kind { return KindSchemaContext }

func (s *Schema) key() []byte        { return numberedKey(s.Context, s.ID) }
func (v *SchemaVersion) key() []byte { return numberedKey(v.Subject, v.Version) }
func (c *SubjectConfig) key() []byte { return []byte(c.Subject) }
func (c *SchemaContext) key() []byte { return []byte(c.Name) }

// Remove returns the removal of a record.
func Remove(r Record) Removal { return Removal{r.Kind(), string(r.key())} }

// numberedKey separates a name from a number by a zero byte, so that keys sort by name first.
func numberedKey(name string, n int32) []byte {
	return binary.BigEndian.AppendUint32(append([]byte(name), 0), uint32(n))
}

func splitNumberedKey(key []byte) (name string, n int32, ok bool) {
	before, after, _ := bytes.Cut(key, []byte{0})
	if len(after) != 4 || after[0] >= 0x80 || len(before) > MaxNameBytes {
		return "", 0, false
	}
	return string(before), int32(binary.BigEndian.Uint32(after)), true
}

// isSchemaKind reports whether records of a kind belong to the schema registry.
func isSchemaKind(kind Kind) bool { return kind >= KindSchema && kind <= KindMirrorRegistry }

// newSchemaRecord returns an empty record of the registry, and whether its key is valid.
func newSchemaRecord(kind Kind, key []byte) (Record, bool) {
	name, n, ok := splitNumberedKey(key)
	switch kind {
	case KindSchema:
		return &Schema{Context: name, ID: n}, ok
	case KindSchemaVersion:
		return &SchemaVersion{Subject: name, Version: n}, ok
	case KindSubjectConfig:
		return &SubjectConfig{Subject: string(key)}, StorableSubject(string(key))
	case KindMirrorRegistry:
		return &MirrorRegistry{Mirror: string(key)}, len(key) > 0 && len(key) <= MaxNameBytes
	default:
		return &SchemaContext{Name: string(key)}, StorableSubject(string(key))
	}
}

func (s *Schema) fields(e *enc.Codec)        { SchemaFields(e, &s.SchemaContent) }
func (c *SubjectConfig) fields(e *enc.Codec) { configFields(e, &c.Configs) }
func (c *SchemaContext) fields(e *enc.Codec) { enc.NonNegative(e, &c.LastID) }

func (v *SchemaVersion) fields(e *enc.Codec) {
	enc.NonNegative(e, &v.ID)
	enc.Bool(e, &v.Deleted)
	enc.Int(e, &v.Created)
	if e.Version >= originVersion {
		enc.String(e, &v.Origin, MaxNameBytes)
	}
}

// SchemaFields describes a schema's content, in its record and in the command that registers it.
func SchemaFields(e *enc.Codec, c *SchemaContent) {
	enc.String(e, &c.Type, MaxNameBytes)
	enc.String(e, &c.Text, MaxSchemaBytes)
	enc.List(e, &c.References, MaxSchemaReferences, func(r *SchemaReference) {
		enc.String(e, &r.Name, MaxReferenceBytes)
		enc.String(e, &r.Subject, MaxReferenceBytes)
		enc.NonNegative(e, &r.Version)
	})
	enc.String(e, &c.Metadata, MaxSchemaBytes)
	enc.String(e, &c.RuleSet, MaxSchemaBytes)
	enc.UUID(e, &c.GUID)
	enc.UUID(e, &c.Normalized)
}

// describeSchemaRecord identifies a schema's text by its digest.
func describeSchemaRecord(r Record) string {
	switch r := r.(type) {
	case *Schema:
		return fmt.Sprintf("schema %d context=%q type=%s bytes=%d guid=%x references=%v", r.ID, r.Context, r.Type,
			r.Size(), r.GUID, r.References)
	case *SchemaVersion:
		line := fmt.Sprintf("schema-version %q version=%d id=%d deleted=%v created=%d", r.Subject, r.Version, r.ID,
			r.Deleted, r.Created)
		if r.Origin != "" {
			line += fmt.Sprintf(" origin=%q", r.Origin)
		}
		return line
	case *SubjectConfig:
		return fmt.Sprintf("subject-config %q%s", r.Subject, describeConfigs(r.Configs))
	default:
		c := r.(*SchemaContext)
		return fmt.Sprintf("schema-context %q last-id=%d", c.Name, c.LastID)
	}
}
