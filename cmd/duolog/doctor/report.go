package doctor

import (
	"fmt"
	"io"

	"github.com/duolog/duolog/internal/text"
)

// Verdict is the outcome of a check.
type Verdict string

const (
	OK      Verdict = "ok"
	Warning Verdict = "warning"
	Wrong   Verdict = "wrong"
)

// Finding is the result of one check.
type Finding struct {
	Check   string  `json:"what"`
	Verdict Verdict `json:"verdict"`
	Message string  `json:"says"`
	Remedy  string  `json:"mend,omitempty"` // suggested fix
}

// Report holds the findings in the order of the checks.
type Report []Finding

// Count returns the number of findings with a verdict.
func (r Report) Count(v Verdict) (n int) {
	for _, f := range r {
		if f.Verdict == v {
			n++
		}
	}
	return n
}

// Write prints the findings and their totals as text.
func (r Report) Write(w io.Writer) error {
	marks := map[Verdict]string{OK: "✔", Warning: "!", Wrong: "✘"}
	for _, f := range r {
		fmt.Fprintf(w, "%s %s: %s\n", marks[f.Verdict], text.Escape(f.Check), text.Escape(f.Message))
		if f.Remedy != "" {
			fmt.Fprintf(w, "    → %s\n", text.Escape(f.Remedy))
		}
	}
	_, err := fmt.Fprintf(w, "%d ok, %s, %d failed\n", r.Count(OK),
		text.Count(r.Count(Warning), "warning"), r.Count(Wrong))
	return err
}
