package metrics

import (
	"strings"
	"testing"
)

// TestUntrustedLabelValues checks that any name is served, on one line and without terminal escapes.
func TestUntrustedLabelValues(t *testing.T) {
	long := strings.Repeat("語", 1000)
	names := []string{
		"billing", `say "hi" \o/`, "客户端", "caf\xe9", "caf\xe8", "caf�", "a\nb", "\x1b[2J", "\u009b2J", "", "\x00",
		long + "1", long + "2", strings.Repeat("x", 255), "caf\\xe9",
	}
	r := New()
	things := &Family{Name: "duolog_things", Help: "Things.", Labels: []string{"what"}}
	r.Rows(func(show Show) {
		for i, name := range names {
			show(things, float64(i), name)
		}
	})
	for _, name := range names {
		r.Counters("duolog_test_total", "Things.", "what").With(name).Inc()
		r.Histograms("duolog_test_seconds", "Things.", Latencies, "what").With(name).Observe(1)
		r.Labeled("log", name).Counter("duolog_test_logs_total", "Things.").Inc()
	}
	r.Info("duolog_test_info", "Things.", map[string]string{"name": "caf\xe9"})
	text := scrape(t, r)
	for _, line := range []string{
		`duolog_things{what="billing"} 0`,
		`duolog_things{what="say \"hi\" \\o/"} 1`,
		`duolog_things{what="客户端"} 2`,
		`duolog_things{what="caf\\xe9"} 3`, // the last name collides with this one and is dropped
		`duolog_things{what="caf\\xe8"} 4`,
		`duolog_things{what="a\\nb"} 6`,
		`duolog_things{what="\\x1b[2J"} 7`,
		`duolog_test_info{name="caf\\xe9"} 1`,
	} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("the scrape lacks %s", line)
		}
	}
	if rows := strings.Count(text, "duolog_things{"); rows != len(names)-1 {
		t.Errorf("%d rows of %d things", rows, len(names))
	}
	for line := range strings.Lines(text) {
		if strings.ContainsFunc(strings.TrimSuffix(line, "\n"), func(r rune) bool {
			return r < ' ' || r >= 0x7f && r < 0xa0
		}) || len(line) > 600 {
			t.Errorf("a line of the page is %q", line)
		}
	}
}
