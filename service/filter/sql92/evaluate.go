package sql92

import (
	"bytes"
	"math"
)

// Properties gives access to a message's properties.
type Properties interface {
	// Property returns a property's value; empty means absent. The caller does not modify or retain it.
	Property(name string) []byte
}

// Matches reports whether the expression is true for a message.
func (e *Expression) Matches(p Properties) bool {
	v := e.root.evaluate(p)
	return v.isTrue()
}

// node is a subexpression. A failure propagates to every node that depends on it, like an exception in Apache RocketMQ.
type node interface {
	evaluate(p Properties) value
}

type constant struct{ value }

func (n *constant) evaluate(Properties) value { return n.value }

type property struct {
	name  string
	field bool // see ParseFields
}

func (n *property) evaluate(p Properties) value {
	if v := p.Property(n.name); len(v) > 0 || n.field && v != nil {
		return value{kind: text, text: v, field: n.field}
	}
	return value{}
}

// textAsCondition is a property used as a condition.
type textAsCondition struct{ of *property }

func (n *textAsCondition) evaluate(p Properties) value {
	v := n.of.evaluate(p)
	if v.kind == null {
		return v
	}
	return truth(v.field && string(v.text) == "true")
}

// negation is unary minus. A property's text is not a number, so negating it yields null.
type negation struct{ of node }

func (n *negation) evaluate(p Properties) value {
	v := n.of.evaluate(p)
	switch {
	case v.whole == math.MinInt64: // the bits of both 2^63 and -2^63
		v.unsigned = !v.unsigned
	case v.unsigned:
		return value{kind: double, decimal: -v.float()}
	case v.isNumber():
		v.whole, v.decimal = -v.whole, -v.decimal
	case v.kind != failed:
		return value{}
	}
	return v
}

// inversion is NOT.
type inversion struct{ of node }

func (n *inversion) evaluate(p Properties) value { return n.of.evaluate(p).inverted(true) }

type all struct{ parts []node }

func (n *all) evaluate(p Properties) value { return decide(n.parts, p, false) }

type either struct{ parts []node }

func (n *either) evaluate(p Properties) value { return decide(n.parts, p, true) }

// decide evaluates an AND or OR with short-circuiting: the first true operand decides an OR, and the first false one an
// AND. Otherwise an unknown operand makes the result unknown.
func decide(parts []node, p Properties, decisive bool) value {
	whole := truth(!decisive)
	for _, part := range parts {
		switch v := part.evaluate(p); {
		case v.kind == failed:
			return v
		case v.kind == null:
			whole = v
		case v.isTrue() == decisive:
			return v
		}
	}
	return whole
}

type isNull struct {
	of  node
	not bool
}

func (n *isNull) evaluate(p Properties) value {
	v := n.of.evaluate(p)
	if v.kind == failed {
		return v
	}
	return truth(v.kind == null != n.not)
}

type equal struct {
	left, right node
	not         bool
}

// evaluate is asymmetric, as in Apache RocketMQ: null on the right makes the comparison false, null on the left makes
// it unknown, and null equals null.
func (n *equal) evaluate(p Properties) value {
	l := n.left.evaluate(p)
	if l.kind == failed {
		return l
	}
	r := n.right.evaluate(p)
	switch {
	case r.kind == failed:
		return r
	case r.kind == null:
		return truth(l.kind == null != n.not)
	case l.kind == null:
		return l
	}
	order, ok := compare(l, r)
	if !ok {
		return incomparable(l, r)
	}
	return truth(order == 0 != n.not)
}

type order struct {
	operator    string
	left, right node
}

func (n *order) evaluate(p Properties) value {
	l := n.left.evaluate(p)
	if l.kind == null || l.kind == failed {
		return l
	}
	return ordered(n.operator, l, n.right.evaluate(p))
}

// ordered evaluates <, <=, > or >=. Strings are compared as numbers.
func ordered(operator string, l, r value) value {
	if r.kind == null || r.kind == failed {
		return r
	}
	left := l
	if l.kind == text && r.kind == text {
		left = l.as(double)
	}
	order, ok := compare(left, r)
	if !ok {
		return incomparable(l, r)
	}
	switch operator {
	case "<":
		return truth(order < 0)
	case "<=":
		return truth(order <= 0)
	case ">":
		return truth(order > 0)
	}
	return truth(order >= 0)
}

type between struct {
	of, low, high node
	not           bool
}

func (n *between) evaluate(p Properties) value {
	v := n.of.evaluate(p)
	if v.kind == null || v.kind == failed {
		return v
	}
	outside := ordered("<", v, n.low.evaluate(p))
	if outside.kind != failed && !outside.isTrue() {
		if above := ordered(">", v, n.high.evaluate(p)); outside.kind == boolean || above.kind == failed ||
			above.isTrue() {
			outside = above
		}
	}
	return outside.inverted(!n.not)
}

// search is CONTAINS, STARTSWITH or ENDSWITH. It is never unknown: for a non-string operand it is false, with or
// without NOT.
type search struct {
	finds func(text, searched []byte) bool
	of    node
	text  []byte
	not   bool
}

var searches = map[string]func(text, searched []byte) bool{
	"CONTAINS": bytes.Contains, "STARTSWITH": bytes.HasPrefix, "ENDSWITH": bytes.HasSuffix,
}

func (n *search) evaluate(p Properties) value {
	if len(n.text) == 0 {
		return truth(false)
	}
	v := n.of.evaluate(p)
	if v.kind == failed {
		return v
	}
	if v.kind != text {
		return truth(false)
	}
	return truth(n.finds(v.text, n.text) != n.not)
}

type in struct {
	of   *property
	list map[string]bool
	not  bool
}

func (n *in) evaluate(p Properties) value {
	v := n.of.evaluate(p)
	if v.kind == null {
		return v
	}
	return truth(n.list[string(v.text)] != n.not)
}
