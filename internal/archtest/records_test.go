package archtest

import "testing"

func TestRecordPrefixesAreDeclared(t *testing.T) {
	const advice = ": declare the prefix of a record in rocketcore/records"
	for _, c := range []struct{ file, literal, want string }{
		{"rocketcore/records/a.go", `"kafka.streams/"`, ""},
		{"service/a.go", `"application/json"`, ""},
		{"service/a.go", `"kafka.streams/"`, `service/a.go:4: "kafka.streams/"` + advice},
		{"mqttcompat/a.go", `"mqtt.alias/%s"`, `mqttcompat/a.go:4: "mqtt.alias/%s"` + advice},
		{"rocketcore/internal/state/a.go", `"mqtt.once/"`, `rocketcore/internal/state/a.go:4: "mqtt.once/"` + advice},
	} {
		source := "// Package x is planted.\npackage x\n\nconst key = " + c.literal + "\n"
		if got := check(t, map[string]string{c.file: source}); got != c.want {
			t.Errorf("%s in %s: got %q, want %q", c.literal, c.file, got, c.want)
		}
	}
}
