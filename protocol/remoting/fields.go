package remoting

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/duolog/duolog/internal/text"
)

// ErrField is the cause of every complaint of a FieldReader.
var ErrField = errors.New("request header")

// FieldReader reads extension fields into typed values and remembers the first complaint, so that a handler reads all it
// needs and asks for the error once. Its sentences name the field and what stood there.
type FieldReader struct {
	fields Fields
	// letters are the fields whose names are a to z, as a send's are: one more than the place of each, 0 if it is absent.
	letters ['z' - 'a' + 1]int32
	err     error
}

// Reader returns a reader of the command's extension fields.
func (c *Command) Reader() *FieldReader {
	r := &FieldReader{fields: c.Fields}
	r.findLetters()
	return r
}

func (r *FieldReader) findLetters() {
	for i := range r.fields {
		if name := r.fields[i].Name; isLetter(name) {
			r.letters[name[0]-'a'] = int32(i + 1)
		}
	}
}

func isLetter(name string) bool { return len(name) == 1 && 'a' <= name[0] && name[0] <= 'z' }

// get is Fields.Get.
func (r *FieldReader) get(name string) (string, bool) {
	if !isLetter(name) {
		return r.fields.Get(name)
	}
	if at := r.letters[name[0]-'a']; at > 0 {
		return r.fields[at-1].Value, true
	}
	return "", false
}

// Err returns the first complaint, or nil. It wraps ErrField.
func (r *FieldReader) Err() error { return r.err }

func (r *FieldReader) complain(name, value, want string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: field %q is %q, not %s", ErrField, name, clip(value), want)
	}
}

// required returns the value of a field that must be there.
func (r *FieldReader) required(name string) (string, bool) {
	value, ok := r.get(name)
	if !ok && r.err == nil {
		r.err = fmt.Errorf("%w: field %q is missing", ErrField, name)
	}
	return value, ok
}

// String returns a required field. It may be empty.
func (r *FieldReader) String(name string) string {
	value, _ := r.required(name)
	return value
}

// OptionalString returns a field, or "" if it is absent.
func (r *FieldReader) OptionalString(name string) string {
	value, _ := r.get(name)
	return value
}

// Int64 returns a required decimal number.
func (r *FieldReader) Int64(name string) int64 {
	value, ok := r.required(name)
	if !ok {
		return 0
	}
	return r.number(name, value, 64)
}

// Int32 returns a required decimal number of 32 bits.
func (r *FieldReader) Int32(name string) int32 {
	value, ok := r.required(name)
	if !ok {
		return 0
	}
	return int32(r.number(name, value, 32))
}

// OptionalInt64 returns a decimal number, or otherwise if the field is absent or empty.
func (r *FieldReader) OptionalInt64(name string, otherwise int64) int64 {
	value, _ := r.get(name)
	if value == "" {
		return otherwise
	}
	return r.number(name, value, 64)
}

// OptionalInt32 returns a decimal number of 32 bits, or otherwise if the field is absent or empty.
func (r *FieldReader) OptionalInt32(name string, otherwise int32) int32 {
	value, _ := r.get(name)
	if value == "" {
		return otherwise
	}
	return int32(r.number(name, value, 32))
}

// OptionalBool returns a field that says true or false, or otherwise if it is absent or empty. As in Java's
// Boolean.parseBoolean everything that is not "true" in any case is false.
func (r *FieldReader) OptionalBool(name string, otherwise bool) bool {
	value, _ := r.get(name)
	if value == "" {
		return otherwise
	}
	parsed, err := strconv.ParseBool(value)
	return err == nil && parsed
}

func (r *FieldReader) number(name, value string, bits int) int64 {
	n, err := parseInt(value, bits)
	if err != nil {
		r.complain(name, value, fmt.Sprintf("a number of %d bits", bits))
		return 0
	}
	return n
}

// parseInt is strconv.ParseInt of a decimal number of 32 or 64 bits. Atoi has a faster way for a short one.
func parseInt(s string, bits int) (int64, error) {
	if n, err := strconv.Atoi(s); err == nil && (bits == 64 || n == int(int32(n))) {
		return int64(n), nil
	}
	return strconv.ParseInt(s, 10, bits)
}

// clip shortens what a peer wrote before it is put into a sentence.
func clip(s string) string { return text.Short(s, 64) }
