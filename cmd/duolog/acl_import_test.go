package main

import (
	_ "embed"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

//go:embed plainacl/testdata/plain_acl.yml
var plainACLFile string

func tempFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	must.OK(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

func TestACLImport(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, authorizerFlag, "--super-users",
		"User:ANONYMOUS", "--authenticationEnabled", "--rocketmq-password-key-file",
		tempFile(t, "the key of this test"))
	v, file := cliRunner{t, n.addresses["PLAINTEXT"]}, tempFile(t, plainACLFile)
	v.ok("acl", "import", file, "--dry-run")
	if got := v.ok("acl", "import", file); fields(got, "shop") != "shop false create" ||
		!strings.Contains(got, "whiteRemoteAddress") || strings.Contains(got, "123456") {
		t.Errorf("import: %s", got)
	}
	check := func(decisions map[string]bool) {
		t.Helper()
		for request, want := range decisions {
			got := v.ok(append([]string{"acl", "explain"}, strings.Fields(request)...)...)
			if strings.Contains(got, "may not") == want {
				t.Errorf("%s: %s", request, got)
			}
		}
	}
	check(map[string]bool{
		"shop write topic:orders": true, "shop read topic:secret": false, "shop read topic:prices": true,
		"shop write topic:prices": false, "shop read group:billing": true, "shop read group:all": false,
		"shop alter cluster": false, "ops alter cluster": true, "ops write topic:secret": true,
	})
	cliRunner{t, n.addresses["ROCKETMQ"]}.ok("delay", "list", "--login", "ops", "--login-password-file",
		tempFile(t, "密码-12345678"))

	file = tempFile(t, strings.NewReplacer("admin: true", "admin: false", "= SUB", "= PUB").Replace(plainACLFile))
	if got := fields(v.ok("acl", "import", file), "ops"); got != "ops false skip" {
		t.Errorf("second import: %s", got)
	}
	check(map[string]bool{"ops alter cluster": true})
	v.ok("acl", "import", file, "--overwrite")
	check(map[string]bool{"ops alter cluster": false, "shop write topic:prices": true, "shop read topic:prices": false})
}
