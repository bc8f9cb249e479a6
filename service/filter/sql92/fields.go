package sql92

import (
	"slices"
	"strconv"
	"strings"
)

// ParseFields parses an expression over the fields of structured data. It differs from Parse in these ways:
//
//   - A name is a path such as value.items.0.sku, which begins with one of the roots.
//   - Only a nil value is absent, so a field can equal the empty string.
//   - A field is compared with a number by its value, whatever the number's type: 5.5 is greater than 5. If the
//     field is not a number, the comparison is unknown.
//   - Integers can be as large as an unsigned 64-bit field.
//   - A field that is true is a true condition.
func ParseFields(text string, roots ...string) (*Expression, error) {
	return parse(&parser{text: text, roots: roots})
}

// isNamePart reports whether a character can follow the first one of a name without quotes.
func (p *parser) isNamePart(c byte) bool {
	return isLetter(c) || isDigit(c) || c == '.' && p.roots != nil
}

func (p *parser) property(t token) *property {
	if p.roots == nil {
		return &property{name: t.text}
	}
	if root, _, _ := strings.Cut(t.text, "."); !slices.Contains(p.roots, root) {
		p.fail(t.at, "a field begins with %s, as in %s.%s", strings.Join(p.roots, " or "), p.roots[0], shorten(t.text))
	}
	return &property{name: t.text, field: true}
}

// asNumber converts the text of a field to the narrowest type that holds it exactly.
func (v value) asNumber() value {
	if whole, err := strconv.ParseInt(string(v.text), 10, 64); err == nil {
		return value{kind: long, whole: whole}
	}
	if whole, err := strconv.ParseUint(string(v.text), 10, 64); err == nil {
		return value{kind: long, unsigned: true, whole: int64(whole)}
	}
	if decimal, ok := parseDouble(string(v.text)); ok {
		return value{kind: double, decimal: decimal}
	}
	return value{kind: failed}
}

// incomparable is the result of a comparison whose conversion has failed. The type of a field can vary between
// messages, so that does not fail the other conditions.
func incomparable(l, r value) value {
	if l.field || r.field {
		return value{}
	}
	return value{kind: failed}
}
