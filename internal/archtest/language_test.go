package archtest

import (
	"strings"
	"testing"
)

func TestLanguage(t *testing.T) {
	for _, c := range []struct{ file, code, want string }{
		{"broker/a.go", `type lentRecord struct{}`, `"lent" in "lentRecord"`},
		{"broker/a.go", `type x struct{ LentTimes int }`, `"Lent" in "LentTimes"`},
		{"broker/a.go", `func f(story string) {}`, `"story" in "story"`},
		{"broker/a.go", `func f() { anew := true }`, `"anew" in "anew"`},
		{"broker/a_test.go", `func TestNobodyWaits() {}`, `"Nobody" in "TestNobodyWaits"`},
		{"broker/a.go", `var err = errors.New("it is for " + "somebody else")`, `"somebody" in "somebody else"`},
		{"broker/a.go", `func f() { log.Warn("replica begins anew", "shard", 1) }`, `"anew" in "replica begins anew"`},
		{"broker/a.go", `type history struct{ silent, calendar bool }`, ""},
		{"broker/a.go", "type x struct{ Leased bool `json:\"lent\"` }", ""},
	} {
		got := check(t, map[string]string{c.file: "// Package x is a fixture.\npackage x\n" + c.code})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.code, got, c.want)
		}
	}
}
