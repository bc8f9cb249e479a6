package archtest

import (
	"strings"
	"testing"
)

func TestHiddenEffects(t *testing.T) {
	const header, values = "side effect in an if or switch header", "assignment of 3 values"
	for _, c := range []struct{ file, code, want string }{
		{"broker/a.go", `if s.settle(d); done {}`, header},
		{"broker/a_test.go", `if cancel(); err != nil {}`, header},
		{"broker/a.go", `if a {} else if n++; n > 1 {}`, header},
		{"broker/a.go", `if n += 2; n > 1 {}`, header},
		{"broker/a.go", `if <-turn; done {}`, header},
		{"broker/a.go", `if seen[k] = true; done {}`, header},
		{"broker/a.go", `if out, err = convert(), authorize(); err != nil {}`, header},
		{"broker/a.go", `switch s.count = len(b); {}`, header},
		{"broker/a.go", `switch stop(); v.(type) {}`, header},
		{"broker/a.go", `if n := len(b); n > 0 {}`, ""},
		{"broker/a.go", `if s.file, err = open(); err != nil {}`, ""},
		{"broker/a.go", `if s.closeErr = stop(); s.closeErr != nil {}`, ""},
		{"broker/a.go", `if v, ok = m[k]; ok {}`, ""},
		{"broker/a.go", `a, b, c := 1, 2, 3`, values},
		{"broker/a.go", `a, b, c = b, c, d`, values},
		{"broker/a.go", `a, b, c = b, c, a`, ""},
		{"broker/a.go", `a, b, c := f()`, ""},
		{"broker/a_test.go", `a, b, c := 1, 2, 3`, ""},
	} {
		got := check(t, map[string]string{c.file: "// Package x is a fixture.\npackage x\nfunc f() {\n" + c.code + "\n}"})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.code, got, c.want)
		}
	}
}
