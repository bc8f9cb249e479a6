package suites

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/manual/generated"
)

// TestSuitesDocument checks that README.md matches the list in the code.
func TestSuitesDocument(t *testing.T) {
	var table bytes.Buffer
	table.WriteString("| Suite | Tests | Result | Why |\n|---|---|---|---|\n")
	for _, s := range suites {
		for _, e := range s.exceptions {
			how := map[string]string{"FAIL": "fail", "SKIP": "skipped"}[e.how]
			fmt.Fprintf(&table, "| %s | `%s` | %s | %s |\n", s.name, strings.ReplaceAll(e.tests, "|", `\|`), how,
				e.reason)
		}
	}
	generated.Part(t, "README.md", "suites of clients", table.String())
}

// TestReport injects one result of each kind.
func TestReport(t *testing.T) {
	s := suite{exceptions: []exception{{"TestLate|TestLater", "FAIL", "later"}, {"TestOut(/.*)?", "SKIP", "never"}}}
	log := "=== RUN   TestA\n    --- FAIL: TestA/inner (0.1s)\n    --- SKIP: TestOut/inner (0.1s)\n" +
		"--- %s: TestA (0.00s)\n--- %s: TestOut (0.00s)\n--- %s: TestLater (1.00s)\n"
	for _, c := range []struct {
		a, out, later string
		some, ok      bool
	}{
		{"PASS", "SKIP", "FAIL", false, true}, // as listed
		{"FAIL", "SKIP", "FAIL", false, false},
		{"SKIP", "SKIP", "FAIL", false, false}, // unlisted skip
		{"PASS", "FAIL", "FAIL", false, false}, // different result than listed
		{"PASS", "SKIP", "PASS", false, false}, // stale
		{"PASS", "SKIP", "PASS", true, false},
	} {
		results := goResults(fmt.Appendf(nil, log, c.a, c.out, c.later))
		if len(results) != 5 {
			t.Fatalf("%v", results)
		}
		if err := s.report(results, c.some); (err == nil) != c.ok {
			t.Errorf("%+v: %v", c, err)
		}
	}
	one := map[string]string{"TestA": "PASS"}
	if s.report(one, true) != nil || s.report(one, false) == nil {
		t.Error("listed tests must be required in a full run and optional in a partial run")
	}
	if s.report(map[string]string{"TestA": "PASS", "TestA/848": "SKIP"}, true) == nil {
		t.Error("a subtest is skipped without a listed reason")
	}
}

// TestRdkafkaResults parses librdkafka test output from successful and failed processes.
func TestRdkafkaResults(t *testing.T) {
	const begun = "[<MAIN>/1s] ===== Running test 0103_transactions =====\n[x] === Running test 0103_more ===\n"
	for _, c := range []struct {
		said  string
		ended error
		want  map[string]string
	}{
		{begun + "=== Test 0103_transactions PASSED ===\n== Test 0103_more SKIPPED ==\n", nil,
			map[string]string{"0103_transactions": "PASS", "0103_more": "SKIP"}},
		{begun + "=== Test 0103_transactions PASSED ===\n### Test \"0103_more\" failed\n", errors.New("exit status 1"),
			map[string]string{"0103_transactions": "PASS", "0103_more": "FAIL"}},
		{begun + "=== Test 0103_transactions PASSED ===\n== Test 0103_more PASSED ==\nthreads are left\n",
			errors.New("exit status 1"),
			map[string]string{"0103_transactions": "FAIL", "0103_more": "FAIL"}},
		{
			"[0103_transactions_local/0.000s] WARN: SKIPPING TEST: Filtered due to negative test flags\n", nil,
			map[string]string{"0103": "SKIP"},
		},
		{"error while loading shared libraries\n", errors.New("exit status 127"), map[string]string{"0103": "FAIL"}},
	} {
		got := rdkafkaResults("0103", []byte(c.said), c.ended)
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: got %v", c.said, got)
		}
	}
}
