package history

import (
	"fmt"
	"io"
	"time"
)

// Rule is an invariant that a cluster must satisfy.
type Rule struct{ Name, Meaning string }

// The rules.
var (
	ruleDense    = Rule{"dense", "a queue has every offset from its first to its end, and a reader gets them in order"}
	ruleLost     = Rule{"lost", "an acknowledged record is stored at its acknowledged position"}
	ruleRepeated = Rule{
		"repeated", "a record of a \"once\" producer is never duplicated, acknowledged or not, and a record of a " +
			"\"counted\" producer is stored at most as often as it was sent",
	}
	ruleInvented = Rule{"invented", "every record was sent by a producer"}
	ruleChanged  = Rule{"changed", "a record keeps the position at which it was read"}
	ruleCorrupt  = Rule{"damaged", "a record's content equals the content sent"}
	ruleOrder    = Rule{"order", "records of an \"ordered\" producer are stored in send order"}
	ruleStale    = Rule{
		"stale", "an end offset is not below any offset acknowledged, read or reported before the query",
	}
	ruleCommitted = Rule{
		"committed",
		"a group's committed offset is its latest commit, and decreases only when a client commits a lower offset",
	}
	ruleSkipped   = Rule{"skipped", "a group gets every record below its committed offset"}
	ruleAgain     = Rule{"again", "a group of \"once\" members receives no record twice"}
	ruleEarly     = Rule{"early", "a delayed record is not visible before its due time"}
	ruleWithdrawn = Rule{"withdrawn", "a record that was rolled back is never seen"}

	ruleUncommitted = Rule{
		"uncommitted", "a read_committed consumer receives no record of an aborted or open transaction",
	}
	rulePartial = Rule{"partial", "a transaction has all its records and offsets, or none of them"}
	rulePassed  = Rule{"passed", "a read_committed consumer skips no committed record"}
	ruleBack    = Rule{"back", "a read_committed consumer's position never decreases"}
)

// Rules lists all rules in report order.
var Rules = []Rule{
	ruleDense, ruleLost, ruleRepeated, ruleInvented, ruleChanged, ruleCorrupt, ruleOrder, ruleStale, ruleCommitted,
	ruleSkipped,
	ruleAgain, ruleEarly, ruleWithdrawn, ruleUncommitted, rulePartial, rulePassed, ruleBack,
}

// maxExamples is the maximum number of violations described per rule.
const maxExamples = 10

// Violation is one violation of a rule.
type Violation struct {
	Rule string
	Time int64 // detection time; 0 for the final checks
	Text string
}

func (b Violation) String() string {
	if b.Time == 0 {
		return b.Rule + ": " + b.Text
	}
	return fmt.Sprintf("%s: %s: %s", b.Rule, time.Unix(0, b.Time).UTC().Format("15:04:05.000"), b.Text)
}

// Report is the result of a check.
type Report struct {
	Sent, Acked, Failed, Withdrawn int64 // produced records
	Indeterminate                  int64 // sent without a response
	Read                           int64 // by consumers, including redeliveries
	Found                          int64 // by the audit

	Committed, Aborted, Undecided int64 // transactions; Undecided ones got no response

	Violations []Violation    // first violations of each rule
	Counts     map[string]int // total violations by rule
}

func (r *Report) addViolation(rule Rule, at int64, format string, args ...any) {
	r.Counts[rule.Name]++
	if r.Counts[rule.Name] <= maxExamples {
		r.Violations = append(r.Violations, Violation{rule.Name, at, fmt.Sprintf(format, args...)})
	}
}

// OK reports whether the history has no violations.
func (r *Report) OK() bool { return len(r.Violations) == 0 }

// Print writes a human-readable report.
func (r *Report) Print(w io.Writer) error {
	_, err := fmt.Fprintf(w, "%d records sent: %d acknowledged, %d failed, %d rolled back, %d without a response; %d "+
		"reads; %d records found by the audit\n",
		r.Sent, r.Acked, r.Failed, r.Withdrawn, r.Indeterminate, r.Read, r.Found)
	if all := r.Committed + r.Aborted + r.Undecided; all > 0 && err == nil {
		_, err = fmt.Fprintf(w, "%d transactions: %d committed, %d aborted, %d without a response\n", all, r.Committed,
			r.Aborted, r.Undecided)
	}
	for _, b := range r.Violations {
		if err == nil {
			_, err = fmt.Fprintln(w, b)
		}
	}
	for _, rule := range Rules {
		if n := r.Counts[rule.Name]; n > 0 && err == nil {
			_, err = fmt.Fprintf(w, "BROKEN %d times: %s (%s)\n", n, rule.Meaning, rule.Name)
		}
	}
	if r.OK() && err == nil {
		_, err = fmt.Fprintln(w, "OK  no violations")
	}
	return err
}
