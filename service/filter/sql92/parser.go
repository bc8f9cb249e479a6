package sql92

import (
	"math"
	"strconv"
	"strings"
)

// Limits of an expression.
const (
	MaxBytes  = 16 << 10
	maxDepth  = 100  // nesting of parentheses, signs and NOTs
	maxListed = 1024 // strings in one IN list
)

// Expression is a parsed expression.
type Expression struct {
	root        node
	terms       int
	quotedNames bool
}

// Parse parses an expression. Errors are of type *Error.
func Parse(text string) (*Expression, error) { return parse(&parser{text: text}) }

func parse(p *parser) (*Expression, error) {
	if len(p.text) > MaxBytes {
		p.fail(0, "an expression can have at most %d bytes, but this one has %d", MaxBytes, len(p.text))
		return nil, p.err
	}
	p.advance()
	root := p.condition(p.or())
	if p.token.kind != tokenEnd {
		p.unexpected("AND or OR")
	}
	if p.err != nil {
		return nil, p.err
	}
	return &Expression{root, p.terms, p.quotedNames}, nil
}

// Terms returns the number of properties, constants and operators in the expression, a measure of its evaluation cost.
func (e *Expression) Terms() int { return e.terms }

// HasQuotedNames reports whether the expression has a property name in double quotes.
func (e *Expression) HasQuotedNames() bool { return e.quotedNames }

// parser is a recursive descent parser with one token of lookahead. After an error the token stream ends.
type parser struct {
	text  string
	rest  int // offset of the text after token
	token token
	depth int
	terms int
	err   error

	quotedNames bool     // a quoted name was read
	roots       []string // set by ParseFields
}

// operand is a subexpression and its start offset.
type operand struct {
	node
	at int
}

// next reports whether the current token is of one of these kinds.
func (p *parser) next(kinds ...string) bool {
	for _, kind := range kinds {
		if p.token.kind == kind {
			return true
		}
	}
	return false
}

// accept consumes the current token if it is of this kind.
func (p *parser) accept(kind string) bool {
	if !p.next(kind) {
		return false
	}
	p.advance()
	return true
}

// expect consumes a token that must be of this kind, and returns its text.
func (p *parser) expect(kind string) string {
	text := p.token.text
	if !p.next(kind) {
		p.unexpected(kind)
	} else {
		p.advance()
	}
	return text
}

func (p *parser) unexpected(wanted string) {
	t := p.token
	switch {
	case t.kind == tokenEnd:
		p.fail(t.at, "%s is missing", wanted)
	case t.kind == tokenName && strings.EqualFold(t.text, "like"):
		p.fail(t.at, "LIKE is not supported; use CONTAINS, STARTSWITH or ENDSWITH")
	default:
		p.fail(t.at, "%s was expected, not %q", wanted, shorten(p.text[t.at:p.rest]))
	}
}

func shorten(s string) string {
	const limit = 32
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "…"
}

// newOperand counts a node as a term and returns it with its start offset.
func (p *parser) newOperand(at int, n node) operand {
	p.terms++
	return operand{n, at}
}

// condition converts an operand to a three-valued condition. A bare property is a string, which is never true.
func (p *parser) condition(o operand) node {
	switch n := o.node.(type) {
	case *property:
		return &textAsCondition{n}
	case *constant:
		if n.kind == null || n.kind == boolean {
			return n
		}
	case *negation:
	default:
		return n
	}
	p.fail(o.at, "expected a condition")
	return o.node
}

func (p *parser) or() operand {
	first := p.and()
	if !p.next("OR") {
		return first
	}
	parts := []node{p.condition(first)}
	for p.accept("OR") {
		parts = append(parts, p.condition(p.and()))
	}
	return p.newOperand(first.at, &either{parts})
}

func (p *parser) and() operand {
	first := p.equality()
	if !p.next("AND") {
		return first
	}
	parts := []node{p.condition(first)}
	for p.accept("AND") {
		parts = append(parts, p.condition(p.equality()))
	}
	return p.newOperand(first.at, &all{parts})
}

func (p *parser) equality() operand {
	left := p.comparison()
	for p.next("=", "<>", "IS") {
		operator := p.token.kind
		p.advance()
		var made node
		if operator == "IS" {
			not := p.accept("NOT")
			p.expect("NULL")
			made = &isNull{left.node, not}
		} else {
			right := p.comparison()
			p.checkEqual(left, right)
			made = &equal{left.node, right.node, operator == "<>"}
		}
		left = p.newOperand(left.at, made)
	}
	return left
}

// checkEqual rejects constants that cannot be compared with = and <>.
func (p *parser) checkEqual(left, right operand) {
	for _, o := range []operand{left, right} {
		if c, ok := o.node.(*constant); ok && c.kind == null {
			p.fail(o.at, "cannot compare with NULL; write IS NULL or IS NOT NULL")
		}
	}
	l, ok := left.node.(*constant)
	r, also := right.node.(*constant)
	if ok && also && l.kind == boolean && r.kind != boolean {
		p.fail(right.at, "TRUE and FALSE cannot be compared with this value")
	}
}

func (p *parser) comparison() operand {
	left := p.unary()
	for {
		not := p.next("NOT")
		if not {
			p.advance()
		}
		operator := p.token.kind
		var made node
		switch {
		case p.next("CONTAINS", "STARTSWITH", "ENDSWITH"):
			p.advance()
			made = &search{searches[operator], left.node, []byte(p.expect(tokenString)), not}
		case p.next("BETWEEN"):
			made = p.between(left, not)
		case p.next("IN"):
			made = p.in(left, not)
		case not:
			p.unexpected("BETWEEN, IN, CONTAINS, STARTSWITH or ENDSWITH")
			return left
		case p.next("<", "<=", ">", ">="):
			p.advance()
			right := p.unary()
			p.checkOrder(left)
			p.checkOrder(right)
			made = &order{operator, left.node, right.node}
		default:
			return left
		}
		left = p.newOperand(left.at, made)
	}
}

// checkOrder rejects operands that have no ordering.
func (p *parser) checkOrder(o operand) {
	switch n := o.node.(type) {
	case *property, *negation:
		return
	case *constant:
		if n.isNumber() {
			return
		}
	}
	p.fail(o.at, "only properties and numbers can be compared by order")
}

func (p *parser) between(of operand, not bool) node {
	p.advance()
	low := p.unary()
	p.expect("AND")
	high := p.unary()
	p.checkOrder(of)
	p.checkOrder(low)
	p.checkOrder(high)
	l, ok := low.node.(*constant)
	h, also := high.node.(*constant)
	if !not && ok && also && p.err == nil {
		if order, _ := compare(h.value, l.value); order < 0 {
			p.fail(high.at, "empty BETWEEN range: the upper bound is less than the lower bound")
		}
	}
	return &between{of.node, low.node, high.node, not}
}

func (p *parser) in(of operand, not bool) node {
	name, ok := of.node.(*property)
	if !ok {
		p.fail(of.at, "IN takes a property on its left")
	}
	p.advance()
	p.expect("(")
	list := map[string]bool{}
	for more := true; more; more = p.accept(",") {
		if len(list) == maxListed {
			p.fail(p.token.at, "IN takes at most %d strings", maxListed)
			break
		}
		list[p.expect(tokenString)] = true
	}
	p.expect(")")
	return &in{name, list, not}
}

func (p *parser) unary() operand {
	p.depth++
	if p.depth > maxDepth {
		p.fail(p.token.at, "parentheses, signs and NOTs can be nested at most %d deep", maxDepth)
	}
	defer func() { p.depth-- }()
	t := p.token
	switch {
	case p.accept("+"):
		return operand{p.unary().node, t.at}
	case p.accept("-"):
		return p.newOperand(t.at, &negation{p.unary().node})
	case p.accept("NOT"):
		return p.newOperand(t.at, &inversion{p.condition(p.unary())})
	case p.accept("("):
		inner := p.or()
		p.expect(")")
		return operand{inner.node, t.at}
	case p.accept(tokenName):
		return p.newOperand(t.at, p.property(t))
	case p.accept(tokenString):
		return p.newOperand(t.at, &constant{value{kind: text, text: []byte(t.text)}})
	case p.accept("TRUE"):
		return p.newOperand(t.at, &constant{truth(true)})
	case p.accept("FALSE"):
		return p.newOperand(t.at, &constant{truth(false)})
	case p.accept("NULL"):
		return p.newOperand(t.at, &constant{})
	case p.next(tokenInteger):
		return p.newOperand(t.at, p.integer())
	case p.next(tokenDecimal):
		return p.newOperand(t.at, p.decimal())
	}
	p.unexpected("a property, a value or a condition")
	return operand{&constant{}, t.at}
}

// integer returns a 32-bit constant if the value fits, and otherwise a 64-bit one. A property compared with it must fit
// the same type.
func (p *parser) integer() node {
	largest := uint64(math.MaxInt64)
	if p.roots != nil {
		largest = math.MaxUint64
	}
	n, err := strconv.ParseUint(strings.TrimRight(p.token.text, "lL"), 10, 64)
	if err != nil || n > largest {
		p.fail(p.token.at, "the largest integer is %d", largest)
	}
	p.advance()
	if n > math.MaxInt32 {
		return &constant{value{kind: long, unsigned: n > math.MaxInt64, whole: int64(n)}}
	}
	return &constant{value{kind: integer, whole: int64(n)}}
}

func (p *parser) decimal() node {
	f, _ := strconv.ParseFloat(p.token.text, 64) // an out-of-range value yields infinity or 0
	switch {
	case math.IsInf(f, 0):
		p.fail(p.token.at, "the largest decimal number is %g", math.MaxFloat64)
	case f == 0:
		p.fail(p.token.at, "the smallest decimal number is %g; write zero as 0", math.SmallestNonzeroFloat64)
	}
	p.advance()
	return &constant{value{kind: double, decimal: f}}
}
