package suites

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// findException returns the exception that covers a test, if any.
func (s *suite) findException(test string) *exception {
	for i := range s.exceptions {
		if e := &s.exceptions[i]; regexp.MustCompile("^(" + e.tests + ")$").MatchString(test) {
			return e
		}
	}
	return nil
}

// report prints and checks the results: every failed or skipped test must be listed, and every listed test must have
// the listed result. Stale entries cannot be detected in a partial run. Subtests count with their parent unless they
// are skipped.
func (s *suite) report(results map[string]string, some bool) error {
	count := map[string]int{}
	wrong := 0
	used := map[*exception]bool{}
	for _, test := range slices.Sorted(maps.Keys(results)) {
		result, e := results[test], s.findException(test)
		if strings.Contains(test, "/") && result != "SKIP" {
			continue
		}
		count[result]++
		switch {
		case e != nil && e.how == result:
			used[e] = true
			fmt.Printf("%s as expected  %s: %s\n", result, test, e.reason)
		case e != nil:
			wrong++
			fmt.Printf("%s  %s, which is listed with %s\n", result, test, e.how)
		case result != "PASS":
			wrong++
			fmt.Printf("%s  %s\n", result, test)
		}
	}
	for i := range s.exceptions {
		if e := &s.exceptions[i]; !some && !used[e] {
			wrong++
			fmt.Printf("STALE  %s: no test has result %s\n", e.tests, e.how)
		}
	}
	fmt.Printf("%d passed, %d failed, %d skipped; %d mismatches with the list of exceptions\n", count["PASS"],
		count["FAIL"], count["SKIP"], wrong)
	if wrong > 0 {
		return errors.New("the results and the list of exceptions disagree")
	}
	return nil
}
