package output

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"
)

// Printer prints the results of a command in the format of --output.
type Printer struct {
	Format string
	// Rewrite, if set, is applied to the whole of a text.
	Rewrite func(string) string
}

// AddOutputFlag adds --output.
func (p *Printer) AddOutputFlag(flags *pflag.FlagSet) {
	flags.StringVarP(&p.Format, "output", "o", "text", "text or json")
}

// Print writes a value as JSON, or as text by the given function.
func (p *Printer) Print(w io.Writer, value any, text func(w io.Writer) error) error {
	switch {
	case p.Format == "json":
		return WriteJSON(w, value, "  ")
	case p.Rewrite == nil:
		return text(w)
	}
	var report strings.Builder
	err := text(&report)
	_, writeErr := io.WriteString(w, p.Rewrite(report.String()))
	return cmp.Or(err, writeErr)
}

// Printf writes value as JSON, or a formatted line in text mode.
func (p *Printer) Printf(w io.Writer, value any, format string, args ...any) error {
	return p.Print(w, value, Resultf(value, format, args...).Text)
}

// Result is the output of a command in both formats.
type Result struct {
	Value any
	Text  func(w io.Writer) error
}

// Resultf returns a result whose text is one formatted line.
func Resultf(value any, format string, args ...any) Result {
	return Result{value, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, format+"\n", args...)
		return err
	}}
}
