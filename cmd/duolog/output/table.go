// Package output prints the results of commands: tables, JSON and progress lines. Names may come from any client, so
// everything that it prints is escaped.
package output

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/duolog/duolog/internal/text"
)

// Table writes aligned columns. Strings may be untrusted names, so they are escaped: they cannot add lines or columns
// or send terminal control sequences.
type Table struct {
	columns *tabwriter.Writer
	out     *bufio.Writer // buffers the cell-by-cell writes of columns
}

// Untruncated is a string that a table never shortens. preescaped is a string that is already printable.
type (
	Untruncated string
	Preescaped  string
)

func NewTable(w io.Writer, titles ...string) *Table {
	out := bufio.NewWriter(w)
	t := &Table{tabwriter.NewWriter(out, 0, 8, 3, ' ', 0), out}
	if len(titles) > 0 {
		t.line(titles)
	}
	return t
}

// Row adds a line with a cell for each value.
func (t *Table) Row(values ...any) {
	cells := make([]string, len(values))
	for i, value := range values {
		switch value := value.(type) {
		case Preescaped:
			cells[i] = string(value)
		case Untruncated:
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
func (t *Table) line(cells []string) { fmt.Fprintln(t.columns, strings.Join(cells, "\t")) }

func (t *Table) Flush() error { return errors.Join(t.columns.Flush(), t.out.Flush()) }
