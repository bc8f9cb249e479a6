package archtest

import "testing"

func TestLeaderTasksRunOnRuntime(t *testing.T) {
	const advice = ": the tasks of a shard's leader run on service/leader"
	for _, c := range []struct{ file, call, want string }{
		{"service/leader/a.go", "store.Lead(ctx, f)", ""},
		{"rocketcore/a.go", "store.Lead(ctx, f)", ""},
		{"broker/a.go", "meta.Log().Lead(ctx, f)", ""},
		{"service/coordinator/a.go", "store.Slots().Lead(ctx, v, f)", ""},
		{"broker/a.go", "store.Lead(ctx, f)", "broker/a.go:4: Lead" + advice},
		{"mirror/a.go", "store.Lead(ctx, f)", "mirror/a.go:4: Lead" + advice},
		{"mirror/a.go", "store.Log().Lead(ctx, f)", "mirror/a.go:4: Lead" + advice},
		{"mqttcompat/a.go", "store.Slots().Lead(ctx, v, f)", "mqttcompat/a.go:4: Lead" + advice},
	} {
		source := "// Package x is planted.\npackage x\n\nfunc f() { " + c.call + " }\n"
		if got := check(t, map[string]string{c.file: source}); got != c.want {
			t.Errorf("%s in %s: got %q, want %q", c.call, c.file, got, c.want)
		}
	}
}
