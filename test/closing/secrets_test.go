package closing

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/node"
)

// addSalted adds a user as Kafka's tools do, and returns the transmitted and stored values derived from the password.
func (c *securedCluster) addSalted() []string {
	salt := []byte("the salt of this test")
	salted, err := scram.Salted(scram.SHA256, firstPassword, salt, scram.MinIterations)
	must.OK(c.t, err)
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(c.nodes[0].Kafka))
	must.OK(c.t, err)
	defer admin.Close()
	altered, err := admin.AlterUserSCRAMs(c.ctx, nil, []kadm.UpsertSCRAM{
		{User: "bob", Mechanism: kadm.ScramSha256, Iterations: scram.MinIterations, Salt: salt, SaltedPassword: salted},
	})
	must.OK(c.t, err)
	must.OK(c.t, altered.Error())
	kept := scram.New(scram.SHA256, salt, salted, scram.MinIterations)
	return []string{string(salted), string(kept.StoredKey), string(kept.ServerKey)}
}

// TestSecretsNotExposed checks that, after successful and failed authentication, no node output contains a password or
// key in any common encoding.
func TestSecretsNotExposed(t *testing.T) {
	c := startSecured(t, 1)
	n := c.nodes[0]
	key, err := os.ReadFile(filepath.Join(c.dir, "node.pem"))
	must.OK(t, err)
	secrets := append(c.addSalted(), secretMark, firstPassword, secondPassword, strings.Split(string(key), "\n")[1])
	search := func(where string, text []byte, has string) {
		t.Helper()
		if !bytes.Contains(text, []byte(has)) {
			t.Errorf("%s lacks %q: %.2000s", where, has, text)
		}
		for _, s := range secrets {
			b := []byte(s)
			for _, spelled := range []string{s, hex.EncodeToString(b), base64.RawStdEncoding.EncodeToString(b),
				strings.Trim(fmt.Sprint(b), "[]"), fmt.Sprintf("%q", s)} {
				if at := bytes.Index(text, []byte(spelled)); at >= 0 {
					t.Errorf("%s shows a secret: %q", where, text[max(at-200, 0):at+len(spelled)])
				}
			}
		}
	}
	c.change("acl", "add", "alice", "all", "cluster")
	c.everywhere("a login", "", c.byLogin(firstPassword))
	c.everywhere("a wrong password", "SASL_AUTHENTICATION_FAILED", c.byLogin(secondPassword))
	c.everywhere("a wrong secret key", "signature verification failed", c.bySignature(secondPassword))

	const setting = "ssl.keystore.password"
	checked := c.file("checked.properties", "listeners=SSL://127.0.0.1:0\nssl.keystore.location="+
		filepath.Join(c.dir, "node.pem")+"\n"+setting+"="+secretMark)
	for command, has := range map[string]string{
		"config get": setting, "config get -o json": setting, "config diff": setting,
		"config explain " + setting:                    setting,
		"config set " + setting + "=" + secondPassword: setting, "config check " + checked: setting,
		"user list -o json": "bob",
	} {
		out, _ := c.tool(strings.Fields(command)...) // error output is searched too
		search(command, out, has)
	}
	for code, has := range map[remoting.RequestCode]string{remoting.GetBrokerConfig: "super.users",
		remoting.GetNameServerConfig: "=", remoting.AuthListUser: "bob"} {
		response, err := c.callRemoting(0, "", client.Identity{AccessKey: "alice", Secret: firstPassword}, code)
		must.OK(t, err)
		search(code.String(), response.Body, has)
	}
	for path, has := range map[string]string{
		"/metrics": "duolog_", "/debug/pprof/goroutine?debug=2": "goroutine",
		"/debug/pprof/heap?debug=1": "heap profile", "/debug/pprof/cmdline": "",
	} {
		page, _ := node.Get(c.ctx, n.HTTP, path) // the command line contains a secret and is not served
		search(path, page, has)
	}
	must.OK(t, n.Stop())
	search("the log", []byte(c.log.String()), "request=AUTH_CREATE_USER about=alice")
	for _, flags := range []string{"--payload", "--payload -o json"} {
		out, err := exec.Command(node.Binary,
			append([]string{"log", "dump", "metadata", "--data-dir", n.Again().DataDir}, strings.Fields(flags)...)...).
			CombinedOutput()
		must.OK(t, err)
		search("log dump "+flags, out, "bob")
	}
	secrets = []string{secretMark} // the files contain password verifiers
	must.OK(t, filepath.WalkDir(filepath.Join(n.Again().DataDir, "metadata"),
		func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			stored, err := os.ReadFile(path)
			search(path, stored, "")
			return err
		}))
}
