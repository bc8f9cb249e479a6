package strictjson

import (
	"bufio"
	"fmt"
	"io"

	"github.com/duolog/duolog/internal/charset"
	"github.com/duolog/duolog/internal/text"
)

// Stream reads a sequence of objects, such as JSON Lines, or lists of objects. It returns each object as soon as its
// closing brace has arrived.
type Stream struct {
	in     *bufio.Reader
	limit  int
	line   int
	last   byte // in a list, the last token: '[', ',' or '}'; otherwise 0
	object []byte
}

// NewStream returns a stream of objects of up to limit bytes each.
func NewStream(r io.Reader, limit int) *Stream {
	return &Stream{in: bufio.NewReaderSize(charset.NewTextReader(r), 64<<10), limit: limit, line: 1}
}

// Next returns the next object, or io.EOF.
func (s *Stream) Next() (Value, error) {
	for {
		r, _, err := s.in.ReadRune()
		switch {
		case err == io.EOF && s.last != 0:
			return Value{}, fmt.Errorf("line %d: the list is not closed", s.line)
		case err != nil:
			return Value{}, err
		case r == '\n':
			s.line++
		case r == ' ' || r == '\t' || r == '\r' || r == '\ufeff': // concatenated files have a mark each
		case r == '[' && s.last == 0, r == ',' && s.last == '}':
			s.last = byte(r)
		case r == ']' && (s.last == '[' || s.last == '}'):
			s.last = 0
		case s.last == '}':
			return Value{}, fmt.Errorf("line %d: invalid JSON: expected a comma or the end of the list", s.line)
		case r == '{':
			if s.last != 0 {
				s.last = '}'
			}
			return s.readObject()
		default:
			return Value{}, fmt.Errorf("line %d: expected a JSON object, but found %q", s.line, r)
		}
	}
}

// readObject reads the rest of an object after its opening brace.
func (s *Stream) readObject() (Value, error) {
	first := s.line
	s.object = append(s.object[:0], '{')
	var inString, escaped bool
	for depth := 1; depth > 0; {
		b, err := s.in.ReadByte()
		if err == io.EOF {
			break // the parser reports the cause
		}
		if err != nil {
			return Value{}, err
		}
		if len(s.object) == s.limit {
			return Value{}, fmt.Errorf("line %d: the object is longer than %s bytes", first, text.Number(s.limit))
		}
		s.object = append(s.object, b)
		switch {
		case b == '\n' && inString:
			depth = 0 // a quote is missing, so the end of the object cannot be found
		case b == '\n':
			s.line++
		case escaped:
			escaped = false
		case inString:
			escaped, inString = b == '\\', b != '"'
		case b == '"':
			inString = true
		case b == '{':
			depth++
		case b == '}':
			depth--
		}
	}
	return parseAt(s.object, first)
}
