package history

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// script turns events without timestamps into a log, using line numbers as times.
func script(text string) Source {
	var log strings.Builder
	at := 0
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" {
			at++
			fmt.Fprintln(&log, at, line)
		}
	}
	return Source{"script", strings.NewReader(log.String())}
}

// good is a valid history that covers every event type.
const good = `
	a is once,ordered
	a send a/1
	a send a/2
	a ack a/1 t 0 0
	b send b/1
	b fail b/1 the connection broke
	a ack a/2 t 0 2
	b send b/2
	c join g
	c start t 0 -
	c read t 0 0 a/1
	c read t 0 1 b/1
	c commit g t 0 2
	c committed g t 0 2
	p ask g t 0
	p told g t 0 2
	p look t 0
	p end t 0 3
	r send r/1
	r ack r/1 t east:0 3
	r send r/2 30
	r ack r/2 - - -
	r send r/3
	r withdraw r/3
	d start t 0 -
	d join g
	d start t 0 -
	d read t 0 2 a/2
	d read t 0 3 r/1
	d read t 0 4 r/2
	z start t 0 0
	z found t 0 0 a/1
	z found t 0 1 b/1
	z found t 0 2 a/2
	z found t 0 3 r/1
	z found t 0 4 r/2
	z found t 0 5 -`

func TestGoodHistories(t *testing.T) {
	for name, text := range map[string]string{
		"everything": good,
		"nothing":    "",
		"a plain producer's record is there twice": "a send a/1\na ack a/1 t 0 1\nz found t 0 0 a/1\nz found t 0 1 a/1",
		"a counted record was sent twice": "a is counted\na send a/1\na fail a/1 -\na send a/1\na ack a/1 t " +
			"0 1\nz found t 0 0 a/1\nz found t 0 1 a/1",
		"an unacknowledged record is present": "a is once\na send a/1\nz found t 0 0 a/1",
		"an unacknowledged record is absent":  "a is once\na send a/1",
		"a late record is not required": "p look t 0\na send a/1\na ack a/1 t 0 0\np end t 0 0\nz found t " +
			"0 0 a/1",
		"a lost commit takes effect late": "a commit g t 0 5\nb commit g t 0 6\nb committed g t 0 6\np ask " +
			"g t 0\np told g t 0 5",
		"a client goes back by itself": "a commit g t 0 5\na committed g t 0 5\na commit g t 0 2\na " +
			"committed g t 0 2\np ask g t 0\np told g t 0 2",
		"retention has begun": "a send a/1\na ack a/1 t 0 0\na send a/2\na ack a/2 t 0 1\nz " +
			"start t 0 1\nz found t 0 1 a/2",
		"a group that lost a member reads again": "c join g\nc read t 0 0 -\nd join g\nd read t 0 0 -\nz found t 0 " +
			"0 -",
		"a group is read in any order": "r send r/1\nr send r/2\nc join g\nc read t 0 1 r/2\nc read t 0 " +
			"0 r/1\nz found t 0 0 r/1\nz found t 0 1 r/2",
	} {
		report, err := Check(Options{}, script(text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if !report.OK() {
			t.Errorf("%s: %v", name, report.Violations)
		}
	}
}

// badHistory is a history that violates a rule, with the expected message.
type badHistory struct{ rule, text, want string }

func TestBadHistories(t *testing.T) {
	bitten := map[string]bool{}
	for _, c := range append([]badHistory{
		{"dense", "z start t 0 0\nz found t 0 1 -", "t/0 has nothing from offset 0 to 1"},
		{"dense", "z found t 0 0 -\nz found t 0 2 -", "t/0 has nothing from offset 1 to 2"},
		{"dense", "z found t 0 1 -\nz found t 0 1 -", "t/0 has nothing from offset 2 to 1"},
		{"dense", "p look t 0\np end t 0 2\nz found t 0 0 -", "t/0 ends at 1, though it was known to reach 2"},
		{
			"dense", "c start t 0 0\nc read t 0 1 -\nz found t 0 0 -\nz found t 0 1 -",
			"c read t/0 at 1, where 0 was next",
		},
		{
			"lost", "a send a/1\na ack a/1 t 1 0\nz found t 0 0 -",
			"a/1 was acknowledged at t/1 offset 0, and is missing",
		},
		{
			"lost", "a send a/1\na ack a/1 t 0 1\nz found t 0 0 a/1\nz found t 0 1 -",
			"a/1 was acknowledged at t/0 offset 1, and is at t/0 offset 0",
		},
		{"lost", "a send a/1\na ack a/1 - - -", "a/1 was acknowledged and is missing"},
		{"lost", "a send a/1\na ack a/1 t e:0 0\na send a/2\na ack a/2 t e:0 1\nz found t 0 0 a/1\nz found t 1 1 " +
			"a/2\nz found t 0 1 -",
			"a/2 was acknowledged at t/e:0 offset 1, and is at t/1 offset 1"},
		{
			"repeated", "a is once\na send a/1\nz found t 0 0 a/1\nz found t 1 0 a/1",
			"a/1 is there 2 times, and is at t/0 offset 0 and t/1 offset 0",
		},
		{
			"repeated", "a is counted\na send a/1\nz found t 0 0 a/1\nz found t 0 1 a/1",
			"a/1 is there 2 times, and is at t/0 offset 0 and t/0 offset 1",
		},
		{"invented", "z found t 0 0 a/1", "a/1 was never sent, and is at t/0 offset 0"},
		{
			"changed", "a send a/1\na send a/2\nc read t 0 0 a/1\nz found t 0 0 a/2",
			"a/1 was read at t/0 offset 0, and is missing",
		},
		{"damaged", "z damaged t 0 0 a/1", "a/1 at t/0 offset 0"},
		{
			"order", "a is ordered\na send a/1\na send a/2\nz found t 0 0 a/2\nz found t 0 1 a/1",
			"a/1 at offset 1 of t/0 comes after number 2",
		},
		{
			"stale", "a send a/1\na ack a/1 t 0 0\np look t 0\np end t 0 0\nz found t 0 0 a/1",
			"t/0 ended at 0, though it was known to reach 1 before the query by p",
		},
		{
			"stale", "p look t 0\np end t 0 1\np look t 0\np end t 0 0\nz found t 0 0 -",
			"t/0 ended at 0, though it was known to reach 1 before the query by p",
		},
		{
			"committed", "a commit g t 0 5\na committed g t 0 5\np ask g t 0\np told g t 0 4",
			"group g was at 4 on t/0, after 5 had been committed",
		},
		{
			"committed", "a commit g t 0 5\na committed g t 0 5\np ask g t 0\np told g t 0 -1",
			"group g was at -1 on t/0, after 5 had been committed",
		},
		{
			"committed", "a commit g t 0 5\np ask g t 0\np told g t 0 6",
			"group g was at 6 on t/0, but the highest commit was 5",
		},
		{"committed", "c join g\nc read t 0 0 -\nc commit g t 0 1\nc committed g t 0 1\nc start t 0 -\nc read t 0 0 " +
			"-\nz found t 0 0 -",
			"c began to read t/0 at 0, though its group had committed 1 before"},
		{
			"skipped", "c join g\nc read t 0 0 -\nc commit g t 0 2\nz found t 0 0 -",
			"c commits 2 for group g on t/0, which has got offsets below 1 only",
		},
		{
			"skipped", "c join g\nc read t 0 0 -\nc read t 0 2 -\nz found t 0 0 -\nz found t 0 1 -\nz found t 0 2 -",
			"group g never got offsets 1 to 1 of t/0",
		},
		{
			"skipped", "c join g\nc read t 0 1 -\nz found t 0 0 -\nz found t 0 1 -",
			"group g never got offsets 0 to 0 of t/0",
		},
		{
			"again", "c is once\nc join g\nd join g\nd read t 0 0 -\nc read t 0 0 -\nz found t 0 0 -",
			"c read t/0 at 0, which its group had got before",
		},
		{"early", "a send a/1 3\nc read t 0 0 a/1\nz found t 0 0 a/1", "a/1 was seen 1ns before its due time"},
		{"withdrawn", "a send a/1\na withdraw a/1\nz found t 0 0 a/1", "a/1 was seen at t/0 offset 0"},
	}, badTransactions...) {
		bitten[c.rule] = true
		report, err := Check(Options{}, script(c.text))
		if err != nil {
			t.Errorf("%s: %v", c.rule, err)
			continue
		}
		if len(report.Violations) != 1 || report.Violations[0].Rule != c.rule || report.Violations[0].Text != c.want {
			t.Errorf("%s: %q\n got  %v\n want %s", c.rule, c.text, report.Violations, c.want)
		}
	}
	for _, rule := range Rules {
		if !bitten[rule.Name] {
			t.Errorf("no history here breaks %q", rule.Name)
		}
	}
}

// TestEveryRuleDetectsViolation mutates the good history. Each mutation must violate exactly the expected rule.
func TestEveryRuleDetectsViolation(t *testing.T) {
	for _, c := range []struct{ rule, old, new string }{
		{"dense", "z found t 0 5 -", "z found t 0 6 -"},
		{"lost", "a ack a/2 t 0 2", "a ack a/2 t 0 1"},
		{"repeated", "z found t 0 5 -", "z found t 0 5 a/2"},
		{"invented", "z found t 0 5 -", "z found t 0 5 x/1"},
		{"changed", "c read t 0 1 b/1", "c read t 0 1 b/2"},
		{"damaged", "z found t 0 5 -", "z damaged t 0 5 x/1"},
		{"stale", "p end t 0 3", "p end t 0 2"},
		{"committed", "p told g t 0 2", "p told g t 0 1"},
		{"skipped", "c commit g t 0 2", "c commit g t 0 3"},
		{"early", "r send r/2 30", "r send r/2 31"},
		{"withdrawn", "z found t 0 5 -", "z found t 0 5 r/3"},
	} {
		text := strings.Replace(good, c.old, c.new, 1)
		if text == good {
			t.Fatalf("the good history has no %q", c.old)
		}
		report, err := Check(Options{}, script(text))
		if err != nil {
			t.Errorf("%s: %v", c.rule, err)
		} else if len(report.Counts) != 1 || report.Counts[c.rule] == 0 {
			t.Errorf("%s in place of %s: %v, want %s only", c.new, c.old, report.Violations, c.rule)
		}
	}
}

// TestLongHistory checks that the result is the same with and without spilling, for one log or several.
func TestLongHistory(t *testing.T) {
	const records = 5000
	var producers, audit bytes.Buffer
	for n := range records {
		fmt.Fprintf(&producers, "%d a send a/%d\n", 2*n, n)
		if n != 777 {
			fmt.Fprintf(&producers, "%d a ack a/%d t 0 %d\n", 2*n+1, n, n)
		}
	}
	for n := range records {
		id := Record{"a", uint64(n)}
		if n == 4321 {
			id.Number = 777
		}
		fmt.Fprintf(&audit, "%d z found t 0 %d %v\n", 2*records+n, n, id)
	}
	var all []string
	for _, facts := range []int{100, 1 << 20} {
		report, err := Check(Options{Facts: facts, Dir: t.TempDir()}, Source{"audit", bytes.NewReader(audit.Bytes())},
			Source{"producers", bytes.NewReader(producers.Bytes())})
		must.OK(t, err)
		if report.Indeterminate != 1 || report.Found != records {
			t.Errorf("%+v", report)
		}
		all = append(all, fmt.Sprint(report.Violations))
	}
	want := "[lost: a/4321 was acknowledged at t/0 offset 4321, and is missing]"
	if all[0] != want || all[1] != want {
		t.Errorf("got %q, want twice %s", all, want)
	}
}

func TestLogRoundTrip(t *testing.T) {
	source := script(good + "\na note killed node 2\na damaged t 0 7 a/9")
	var written bytes.Buffer
	l := NewLog(&written)
	var events []Event
	for e, err := range merge([]Source{source}) {
		must.OK(t, err)
		copied := *e
		copied.Time = l.Add(*e)
		events = append(events, copied)
	}
	must.OK(t, l.Flush())
	var read []Event
	for e, err := range merge([]Source{{"written", &written}}) {
		must.OK(t, err)
		read = append(read, *e)
	}
	if !slices.Equal(read, events) {
		t.Errorf("got  %v\nwant %v", read, events)
	}
}

func TestBrokenLogs(t *testing.T) {
	for text, want := range map[string]string{
		"1 a send":                 "x: line 1: unexpected end of line",
		"1 a sends a/1":            `x: line 1: "sends" is not a valid operation`,
		"1 a send 7":               `x: line 1: "7" is not a record: want PRODUCER/NUMBER`,
		"1 a send a/b":             `x: line 1: "a/b" has an invalid record number`,
		"1 a send a/1 now":         `x: line 1: "now" is not a number`,
		"1 a send a/1 2 3":         `x: line 1: "3" is unexpected trailing text`,
		"2 a note\n1 a note":       "x: line 2: timestamp precedes the previous line",
		"1 a is never":             `client a promises "never", which is not a known guarantee`,
		strings.Repeat("1", 70000): "x: line 1: bufio.Scanner: token too long",
	} {
		if _, err := Check(Options{}, Source{"x", strings.NewReader(text)}); err == nil || err.Error() != want {
			t.Errorf("%.40q: got %v, want %s", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for line := range strings.Lines(good) {
		f.Add("1 " + strings.TrimSpace(line))
	}
	f.Fuzz(func(t *testing.T, line string) {
		e, err := parse(line)
		if err != nil || strings.Contains(line, "\n") {
			return
		}
		again, err := parse(strings.TrimSuffix(string(e.append(nil)), "\n"))
		if err != nil || again != e {
			t.Errorf("%q became %+v, then %+v (%v)", line, e, again, err)
		}
	})
}
