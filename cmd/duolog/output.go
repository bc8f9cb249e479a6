package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/text"
)

// table writes aligned columns. Strings may be untrusted names, so they are escaped: they cannot add lines or columns
// or send terminal control sequences.
type table struct {
	columns *tabwriter.Writer
	out     *bufio.Writer // buffers the cell-by-cell writes of columns
}

// untruncated is a string that a table never shortens. preescaped is a string that is already printable.
type (
	untruncated string
	preescaped  string
)

func newTable(w io.Writer, titles ...string) *table {
	out := bufio.NewWriter(w)
	t := &table{tabwriter.NewWriter(out, 0, 8, 3, ' ', 0), out}
	if len(titles) > 0 {
		t.line(titles)
	}
	return t
}

// row adds a line with a cell for each value.
func (t *table) row(values ...any) {
	cells := make([]string, len(values))
	for i, value := range values {
		switch value := value.(type) {
		case preescaped:
			cells[i] = string(value)
		case untruncated:
			cells[i] = text.Printable(string(value))
		case string:
			cells[i] = text.Name(value)
		default:
			cells[i] = text.Name(fmt.Sprint(value))
		}
	}
	t.line(cells)
}

// line writes a row. Errors are reported by flush.
func (t *table) line(cells []string) { fmt.Fprintln(t.columns, strings.Join(cells, "\t")) }

func (t *table) flush() error { return errors.Join(t.columns.Flush(), t.out.Flush()) }

// writeJSON writes value as JSON, on multiple lines if indent is not empty. Terminal control characters are escaped,
// including those that JSON allows unescaped.
func writeJSON(w io.Writer, value any, indent string) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetIndent("", indent)
	if err := e.Encode(value); err != nil {
		return err
	}
	_, err := w.Write(escapeControls(b.Bytes()))
	return err
}

// escapeControls escapes control and format characters from U+007F on. In JSON they can only occur inside strings.
func escapeControls(b []byte) []byte {
	isControl := func(r rune) bool { return r >= 0x7f && unicode.In(r, unicode.Cc, unicode.Cf) }
	if !bytes.ContainsFunc(b, isControl) {
		return b
	}
	out := make([]byte, 0, len(b)+32)
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		if isControl(r) {
			for _, unit := range utf16.AppendRune(nil, r) {
				out = fmt.Appendf(out, `\u%04x`, unit)
			}
		} else {
			out = append(out, b[:size]...)
		}
		b = b[size:]
	}
	return out
}
