package archtest

import (
	"strings"
	"testing"
)

func TestMethodNamesAreUnique(t *testing.T) {
	const head = "// Package x is a fixture.\npackage x\n"
	for _, c := range []struct{ code, want string }{
		{`var m = rpc.Provide(calls, "bounds", serve)`, `method "bounds" is also provided in service/a.go`},
		{`var m = route.ProvideOnQueue(router, "bounds", serve)`, `method "bounds" is also provided`},
		{`func f() { s.send.define(s, "bounds", serve) }`, `method "bounds" is also provided`},
		{`var m = rpc.Provide(calls, "shard bounds", serve)`, ""},
	} {
		got := check(t, map[string]string{
			"service/a.go": head + `var first = rpc.Provide(calls, "bounds", serve)`,
			"service/b.go": head + c.code,
		})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.code, got, c.want)
		}
	}
}
