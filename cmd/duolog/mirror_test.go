package main

import "testing"

// TestMirrorIsTakenOverAndReversed runs the mirror commands in the order of a failover and the way back.
func TestMirrorIsTakenOverAndReversed(t *testing.T) {
	from := smallNode(t, t.TempDir()).addresses["PLAINTEXT"]
	source, target := cliRunner{t, from}, smallNode(t, t.TempDir()).addresses["PLAINTEXT"]
	source.ok("topic", "create", "orders", "--partitions", "1")
	for _, step := range []struct {
		line string
		code int
		want string
	}{
		{"create old", 2, "name the source"},
		{"create old --from-kafka " + from + " --schema-registry-login u", 2, "name the schema registry"},
		{"create old --from-kafka " + from + " --throttle fast", 2, "--throttle"},
		{"create old --from-kafka " + from + " --dry-run", 0, "nothing was changed"},
		{"create old --from-kafka " + from + " --throttle 1MiB/s", 0, `created mirror "old"`},
		{"list", 0, "kafka " + from},
		{"update old --throttle 2MiB --exclude scratch", 0, `updated mirror "old"`},
		{"status old --partitions", 0, "throttle 2MiB/s"},
		{"pause old --pattern=", 2, "must not be empty"},
		{"promote old", 0, "orders promoted"},
		{"reverse old --copy --dry-run", 0, "nothing was changed"},
		{"reverse old --copy --yes", 0, "copying back"},
		{"reverse old --finish --yes", 0, "finished; start the clients on " + from},
		{"failover missing", 1, "missing"},
	} {
		expect(t, "mirror "+step.line+" -b "+target, step.code, step.want)
	}
}
