package archtest

import (
	"strings"
	"testing"
)

func TestAppendsOutsideService(t *testing.T) {
	const outside = "outside the service layer"
	for _, c := range []struct{ file, importName, code, want string }{
		{"mqttcompat/a.go", "", `var a = rocketcore.Append{}`, outside},
		{"mirror/a.go", "", `var a = &rocketcore.Append{}`, outside},
		{"broker/a.go", "", `var a = []rocketcore.Append{{}}`, outside},
		{"kafkacompat/a.go", "", `var a rocketcore.Append`, outside},
		{"kafkacompat/a.go", "", `var a = new(rocketcore.Append)`, outside},
		{"kafkacompat/a.go", "", `func f() (a rocketcore.Append) { return }`, outside},
		{"kafkacompat/a.go", "", `type request = rocketcore.Append`, outside},
		{"rocketcompat/admin/a.go", "", `var p rocketcore.Preparation`, outside},
		{"rocketcompat/a.go", "core", `var a = core.Append{}`, outside},
		{"rocketcompat/a.go", ".", `var a = Append{}`, "dot import"},
		{"rocketcompat/a.go", "core", `var a = rocketcore.Append{}`, ""},
		{"kafkacompat/a.go", "", `var a rocketcore.Appended // see rocketcore.Append`, ""},
		{"kafkacompat/a_test.go", "", `var a = rocketcore.Append{}`, ""},
		{"service/produce/a.go", "", `var a = rocketcore.Append{}`, ""},
		{"rocketcore/offline/a.go", "", `var a = rocketcore.Append{}`, ""},
		{"test/sim/a.go", "", `var a = rocketcore.Append{}`, ""},
	} {
		imports := "import " + c.importName + ` "example.com/duolog/rocketcore"`
		source := "// Package x is a fixture.\npackage x\n" + imports + "\n" + c.code
		got := check(t, map[string]string{c.file: source})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %s: got %q, want %q", c.file, c.code, got, c.want)
		}
	}
}
