package sql92

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// token is a lexical token of an expression.
type token struct {
	kind string // an upper case keyword, a symbol, or one of the kinds below
	text string // source text; strings are unquoted
	at   int    // start offset, in bytes
}

// Kinds of tokens that are neither a keyword nor a symbol.
const (
	tokenEnd     = "the end"
	tokenName    = "a property"
	tokenString  = "a string"
	tokenInteger = "an integer"
	tokenDecimal = "a decimal number"
)

var keywords = map[string]bool{
	"NOT": true, "AND": true, "OR": true, "BETWEEN": true, "IN": true, "TRUE": true, "FALSE": true, "NULL": true,
	"IS":       true,
	"CONTAINS": true, "STARTSWITH": true, "ENDSWITH": true,
}

// symbols are tried in this order.
var symbols = []string{"<>", ">=", "<=", "=", ">", "<", "(", ")", ",", "+", "-"}

// comparisons are the operators after which a quoted name is not accepted.
var comparisons = map[string]bool{"=": true, "<>": true, "CONTAINS": true, "STARTSWITH": true, "ENDSWITH": true}

// syntaxHints maps operators from other languages to hints for the error message.
var syntaxHints = []struct{ written, meant string }{
	{"&&", "write AND"}, {"||", "write OR"}, {"!=", "write <>"}, {"==", "write ="}, {"!", "write NOT"},
	{`"`, "enclose strings in single quotes"},
}

// Error is a syntax error with its position.
type Error struct {
	// At is the 1-based character position.
	At      int
	Message string
}

// Error returns the position and the message.
func (e *Error) Error() string { return fmt.Sprintf("at character %d: %s", e.At, e.Message) }

// fail records the first error and ends the token stream, so that parsing terminates.
func (p *parser) fail(at int, format string, args ...any) {
	if p.err == nil {
		p.err = &Error{utf8.RuneCountInString(p.text[:at]) + 1, fmt.Sprintf(format, args...)}
	}
	p.token = token{kind: tokenEnd, at: len(p.text)}
	p.rest = len(p.text)
}

// advance reads the next token.
func (p *parser) advance() {
	p.skip()
	if p.err != nil {
		return
	}
	at := p.rest
	rest := p.text[p.rest:]
	before := p.token.kind
	p.token = token{kind: tokenEnd, at: at}
	if rest == "" {
		return
	}
	switch c := rest[0]; {
	case isLetter(c):
		p.take(tokenName, 1+countWhile(rest[1:], p.isNamePart))
		if word := strings.ToUpper(p.token.text); keywords[word] {
			p.token.kind = word
		}
	case isDigit(c) || c == '.' && len(rest) > 1 && isDigit(rest[1]):
		p.take(number(rest))
	case c == '\'':
		p.takeQuoted(tokenString, rest)
	case c == '"' && !comparisons[before]: // in a = "x", the user almost certainly means a string
		p.takeQuoted(tokenName, rest)
		p.quotedNames = true
	default:
		p.takeSymbol(rest)
	}
}

func (p *parser) take(kind string, size int) {
	p.token.kind, p.token.text = kind, p.text[p.rest:p.rest+size]
	p.rest += size
}

// skip skips white space and comments. As in Apache RocketMQ, -- starts a comment only if a line break follows or it
// comes after an operand.
func (p *parser) skip() {
	for {
		p.rest += countWhile(p.text[p.rest:], func(c byte) bool { return strings.IndexByte(" \t\n\r\f", c) >= 0 })
		rest := p.text[p.rest:]
		switch {
		case strings.HasPrefix(rest, "--"):
			size := countWhile(rest, func(c byte) bool { return c != '\n' && c != '\r' })
			if size == len(rest) && !p.token.endsOperand() {
				return // two minus signs
			}
			p.rest += size
		case strings.HasPrefix(rest, "/*"):
			end := strings.Index(rest[2:], "*/")
			if end < 0 {
				p.fail(p.rest, "unterminated comment")
				return
			}
			p.rest += end + 4
		default:
			return
		}
	}
}

// endsOperand reports whether the token completes an operand, so that no sign can follow.
func (t *token) endsOperand() bool {
	switch t.kind {
	case tokenName, tokenString, tokenInteger, tokenDecimal, "TRUE", "FALSE", "NULL", ")":
		return true
	}
	return false
}

// number scans the longest number at the start of s. An integer has no leading zeros and may end with L.
func number(s string) (kind string, size int) {
	whole := countWhile(s, isDigit)
	end := whole
	if strings.HasPrefix(s[end:], ".") {
		end += 1 + countWhile(s[end+1:], isDigit)
	}
	if exponent := s[end:]; exponent != "" && (exponent[0] == 'e' || exponent[0] == 'E') {
		sign := 1
		if len(exponent) > 1 && (exponent[1] == '+' || exponent[1] == '-') {
			sign = 2
		}
		if digits := countWhile(exponent[sign:], isDigit); digits > 0 {
			end += sign + digits
		}
	}
	switch {
	case end > whole:
		return tokenDecimal, end
	case s[0] == '0':
		return tokenInteger, 1
	case end < len(s) && (s[end] == 'l' || s[end] == 'L'):
		return tokenInteger, end + 1
	}
	return tokenInteger, end
}

// takeQuoted scans a string literal or a quoted name. A quote inside it is doubled.
func (p *parser) takeQuoted(kind, rest string) {
	var text strings.Builder
	for i := 1; i < len(rest); i++ {
		if rest[i] == rest[0] {
			i++
			if i == len(rest) || rest[i] != rest[0] {
				p.token.kind, p.token.text = kind, text.String()
				p.rest += i
				return
			}
		}
		text.WriteByte(rest[i])
	}
	what := "string"
	if kind == tokenName {
		what = "property name"
	}
	p.fail(p.rest, "unterminated %s; to include a quote, write it twice", what)
}

func (p *parser) takeSymbol(rest string) {
	for _, f := range syntaxHints {
		if strings.HasPrefix(rest, f.written) {
			p.fail(p.rest, "%s is not supported; %s", f.written, f.meant)
			return
		}
	}
	for _, s := range symbols {
		if strings.HasPrefix(rest, s) {
			p.take(s, len(s))
			return
		}
	}
	_, size := utf8.DecodeRuneInString(rest)
	p.fail(p.rest, "unexpected character %q; a property name with characters other than a to z, digits, _ and $ "+
		"needs double quotes", rest[:size])
}

func isLetter(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || c == '_' || c == '$'
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func countWhile(s string, is func(byte) bool) int {
	for i := range len(s) {
		if !is(s[i]) {
			return i
		}
	}
	return len(s)
}
