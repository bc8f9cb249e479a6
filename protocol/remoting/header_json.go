package remoting

import (
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/text"
)

// decodeJSONHeader decodes the JSON header (class RemotingSerializable). Unknown members are skipped, extension fields
// that are numbers or literals are kept as text, and null members are treated as absent.
//
// Invalid UTF-8 is decoded as in Java.
func decodeJSONHeader(b []byte, c *Command) error {
	p := scanner{s: text.Decode(string(b))}
	c.Language = LanguageUnknown
	err := p.object(func(name string) error { return p.headerMember(name, c) })
	if err == nil && p.peek() != 0 {
		err = p.fail("expected end of input")
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBadHeader, err)
	}
	return nil
}

func (p *scanner) headerMember(name string, c *Command) (err error) {
	switch name {
	case "code":
		c.Code, err = p.int32()
	case "version":
		c.Version, err = p.int32()
	case "opaque":
		c.Opaque, err = p.int32()
	case "flag":
		var flag int32
		flag, err = p.int32()
		c.Flag = Flag(flag)
	case "language":
		var text string
		text, _, err = p.text()
		c.Language = LanguageNamed(text)
	case "remark":
		c.Remark, _, err = p.text()
	case "extFields":
		c.Fields, err = p.fields()
	default:
		err = p.skip(maxJSONDepth)
	}
	return err
}

// fields parses the extension fields object, or null.
func (p *scanner) fields() (Fields, error) {
	if p.peek() == 'n' {
		_, err := p.bare()
		return nil, err
	}
	fields := makeFields()
	err := p.object(func(name string) error {
		value, present, err := p.text()
		if err != nil || !present {
			return err
		}
		if len(fields) == MaxFields {
			return fmt.Errorf("%w: %d", ErrTooManyFields, MaxFields)
		}
		fields = append(fields, Field{name, value})
		return nil
	})
	return fields, err
}

// appendJSONHeader writes the JSON header without white space. Values of extension fields are always strings:
// rocketmq-client-go accepts nothing else. An absent remark and absent fields are left out, as Java leaves out nulls.
func appendJSONHeader(dst []byte, c *Command) []byte {
	dst = append(dst, `{"code":`...)
	dst = strconv.AppendInt(dst, int64(c.Code), 10)
	if len(c.Fields) > 0 {
		dst = append(dst, `,"extFields":{`...)
		for i, f := range c.Fields {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = appendJSONString(dst, f.Name)
			dst = append(dst, ':')
			dst = appendJSONString(dst, f.Value)
		}
		dst = append(dst, '}')
	}
	dst = append(dst, `,"flag":`...)
	dst = strconv.AppendInt(dst, int64(c.Flag), 10)
	dst = append(dst, `,"language":"`...)
	dst = append(dst, c.Language.String()...)
	dst = append(dst, `","opaque":`...)
	dst = strconv.AppendInt(dst, int64(c.Opaque), 10)
	if c.Remark != "" {
		dst = append(dst, `,"remark":`...)
		dst = appendJSONString(dst, c.Remark)
	}
	dst = append(dst, `,"serializeTypeCurrentRPC":"JSON","version":`...)
	dst = strconv.AppendInt(dst, int64(c.Version), 10)
	return append(dst, '}')
}

const hexDigits = "0123456789abcdef"

// plainInJSON marks the ASCII characters that need no escaping in a JSON string.
var plainInJSON = func() (plain [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		plain[c] = c != '"' && c != '\\'
	}
	return plain
}()

// plainInJSONUntil returns the index of the next byte that is not plainInJSON, or len(s).
func plainInJSONUntil(s string, i int) int {
	for i < len(s) && plainInJSON[s[i]] {
		i++
	}
	return i
}

// appendJSONString appends a double-quoted string. It escapes only quotes, backslashes and control characters, as JSON
// requires, and U+2028 and U+2029, which some parsers treat as line endings.
func appendJSONString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	start := 0
	for i := plainInJSONUntil(s, 0); i < len(s); i = plainInJSONUntil(s, i) {
		c := s[i]
		if c >= utf8.RuneSelf {
			r, size := utf8.DecodeRuneInString(s[i:])
			if r == '\u2028' || r == '\u2029' {
				dst = append(dst, s[start:i]...)
				dst = append(dst, '\\', 'u', '2', '0', '2', hexDigits[r&0xF])
				start = i + size
			}
			i += size
			continue
		}
		dst = appendEscaped(append(dst, s[start:i]...), c)
		i++
		start = i
	}
	return append(append(dst, s[start:]...), '"')
}

func appendEscaped(dst []byte, c byte) []byte {
	switch c {
	case '"', '\\':
		return append(dst, '\\', c)
	case '\n':
		return append(dst, '\\', 'n')
	case '\r':
		return append(dst, '\\', 'r')
	case '\t':
		return append(dst, '\\', 't')
	default:
		return append(dst, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&0xF])
	}
}
