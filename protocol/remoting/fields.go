package remoting

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/duolog/duolog/internal/text"
)

// ErrField is wrapped by every FieldReader error.
var ErrField = errors.New("request header")

// FieldReader parses extension fields into typed values and records the first error, so that a handler can read all its
// fields and check the error once. Error messages include the field's name and value.
type FieldReader struct {
	fields Fields
	// letters indexes the fields named a to z, which send requests use: the field's index plus one, or 0 if absent.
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

// get is Fields.Get with a fast path for one-letter names.
func (r *FieldReader) get(name string) (string, bool) {
	if !isLetter(name) {
		return r.fields.Get(name)
	}
	if at := r.letters[name[0]-'a']; at > 0 {
		return r.fields[at-1].Value, true
	}
	return "", false
}

// Err returns the first error, or nil. The error wraps ErrField.
func (r *FieldReader) Err() error { return r.err }

func (r *FieldReader) setInvalid(name, value, want string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: field %q is %q, not %s", ErrField, name, clip(value), want)
	}
}

// required returns the value of a required field.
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

// OptionalBool returns a boolean field, or otherwise if the field is absent or empty. As with Java's
// Boolean.parseBoolean, an unrecognized value is false.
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
		r.setInvalid(name, value, fmt.Sprintf("a number of %d bits", bits))
		return 0
	}
	return n
}

// parseInt is strconv.ParseInt for a decimal number of 32 or 64 bits. It tries Atoi first, which is faster for short
// numbers.
func parseInt(s string, bits int) (int64, error) {
	if n, err := strconv.Atoi(s); err == nil && (bits == 64 || n == int(int32(n))) {
		return int64(n), nil
	}
	return strconv.ParseInt(s, 10, bits)
}

// clip truncates client input for use in an error message.
func clip(s string) string { return text.Short(s, 64) }
