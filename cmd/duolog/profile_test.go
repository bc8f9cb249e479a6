package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/profile"
	"github.com/duolog/duolog/internal/testing/must"
)

// useProfiles gives a test a configuration directory of its own, and returns the path of its profile file.
func useProfiles(t *testing.T) string {
	dir := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	t.Setenv(profile.Variable, "")
	return filepath.Join(dir, "duolog", "profiles.yaml")
}

// expect runs a command line and checks its exit code and that its output contains want.
func expect(t *testing.T, line string, wantCode int, want string) {
	t.Helper()
	code, stdout, stderr := command(t, strings.Fields(line)...)
	output := strings.Join(strings.Fields(stdout+stderr), " ")
	if code != wantCode || !strings.Contains(output, want) || strings.Contains(output, "CANARY") {
		t.Errorf("%s: exit %d, %q; want %d, %q", line, code, output, wantCode, want)
	}
}

func TestProfileCommands(t *testing.T) {
	file := useProfiles(t)
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts+",SASL_PLAINTEXT://127.0.0.1:0")
	expect(t, "profile list -o json", 0, "[]")
	expect(t, "profile set open -b "+n.addresses["NAMESRV"], 0, "saved open, the current profile")
	expect(t, "user add alice --password-file "+tempFile(t, "CANARY: #x"), 0, "alice")
	expect(t, "produce orders paid", 0, "")
	expect(t, "mqadmin topicList", 0, "orders")
	expect(t, "mqadmin updateTopic -t made -c DefaultCluster", 0, "")

	root := newRoot()
	root.SetArgs(strings.Fields("profile set closed --login alice --login-password-file - -b " +
		n.addresses["SASL_PLAINTEXT"]))
	root.SetIn(strings.NewReader("CANARY: #x\r\n"))
	root.SetOut(newLines())
	must.OK(t, root.Execute())
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the profile file is %v, %v", info, err)
	}
	expect(t, "topic list --profile closed", 0, "made")
	expect(t, "__complete topic describe --profile closed o", 0, "orders")
	expect(t, "topic list --profile closed --login bob", 2, "--login requires --login-password-file")
	expect(t, "topic list --profile close", 1, "available profiles: closed, open")
	expect(t, "profile describe closed", 0, "login alice login-password [hidden]")
	expect(t, "profile list -o json", 0, `"login-password": "[hidden]"`)
	expect(t, "profile use closed", 0, "using closed")
	expect(t, "profile list", 0, "closed yes "+n.addresses["SASL_PLAINTEXT"]+" alice open no")
	expect(t, "profile set none", 2, "invalid profile name")
	expect(t, "profile set closed --tls-ca "+file+".missing", 2, "--tls-ca")

	must.OK(t, os.Chmod(file, 0o644))
	expect(t, "topic list", 1, "chmod 600")
	expect(t, "topic list --profile open", 0, "orders")
	expect(t, "health --http "+n.addresses["HTTP"], 0, "ready")
	expect(t, "profile delete closed", 0, "deleted closed")
	expect(t, "profile describe", 0, "no profile is in use")

	for content, want := range map[string]string{
		"current: a\nprofiles:\n  a: CANARY\n":                    "invalid profiles at line 3",
		"current: a\nprofiles:\n  a: {login-password:CANARY}\n":   "unknown option",
		"\ufeffcurrent: a\r\nprofiles:\r\n  a:\r\n    tls: maybe": "must be true or false",
	} {
		writeFile(t, file, content)
		if _, _, stderr := command(t, "topic", "list"); !strings.Contains(stderr, want) ||
			strings.Contains(stderr, "CANARY") {
			t.Errorf("%q: %s", content, stderr)
		}
		expect(t, "topic list --profile none -b "+n.addresses["PLAINTEXT"], 0, "orders")
	}
}

func TestOptionPrecedence(t *testing.T) {
	properties := tempFile(t, "bootstrap.servers=file:1\nsecurity.protocol=PLAINTEXT\n")
	const rest = " login-password=p login=alice tls-ca=ca"
	for _, test := range []struct{ environment, flags, want string }{
		{"", "", "bootstrap=profile:1" + rest},
		{"BOOTSTRAP=env:1", "", "bootstrap=env:1" + rest},
		{"BOOTSTRAP=env:1", "-b flag:1 --login alice", "bootstrap=flag:1" + rest},
		{"PROFILE=none", "", ""},
		{"PROFILE=none", "--profile a", "bootstrap=profile:1" + rest},
		{"TLS=0", "--login bob", "bootstrap=profile:1 login=bob tls=false"},
		{"LOGIN_PASSWORD=q", "--login-password-file f",
			"bootstrap=profile:1 login-password-file=f login=alice tls-ca=ca"},
		{"BOOTSTRAP=env:1", "--command-config " + properties, "bootstrap=file:1 login= tls=false"},
		{"COMMAND_CONFIG=" + properties, "-b flag:1", "bootstrap=flag:1 login= tls=false"},
	} {
		t.Run("", func(t *testing.T) {
			must.OK(t, input.ReplaceFile(useProfiles(t), []byte("current: a\nprofiles:\n"+
				"  a: {bootstrap: 'profile:1', tls-ca: ca, login: alice, login-password: p}"), 0o600))
			if name, value, ok := strings.Cut(test.environment, "="); ok {
				t.Setenv(profile.VariablePrefix+name, value)
			}
			d, flags := &cli.Env{}, pflag.NewFlagSet("", pflag.ContinueOnError)
			d.AddFlags(flags)
			must.OK(t, flags.Parse(strings.Fields(test.flags)))
			must.OK(t, cli.ResolveConnection(t.Context(), flags))
			want, _ := cli.KeyValues(strings.Fields(test.want))
			delete(d.Options, "command-config")
			if !maps.Equal(map[string]string(d.Options), want) {
				t.Errorf("%+v: %v", test, d.Options)
			}
			if want["bootstrap"] == "" {
				want["bootstrap"] = strings.Join([]string{noNode, noNode, noNode}, ",")
			}
			if d.Bootstrap != want["bootstrap"] {
				t.Errorf("%+v: the address is %s", test, d.Bootstrap)
			}
		})
	}
}

func TestClientProperties(t *testing.T) {
	dir, otherCA := t.TempDir(), t.TempDir()
	command(t, "tls", "generate", "127.0.0.1", "other.example", "--dir", dir)
	command(t, "tls", "generate", "127.0.0.1", "--dir", otherCA)
	ca, own := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "127.0.0.1.pem")
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners",
		freePorts+",SASL_PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "--ssl-client-auth", "required",
		"--ssl-keystore-location", filepath.Join(dir, "other.example.pem"), "--ssl-truststore-location", ca)
	expect(t, "topic create orders -b "+n.addresses["PLAINTEXT"], 0, "")
	expect(t, "user add alice -b "+n.addresses["PLAINTEXT"]+" --password-file "+tempFile(t, `CANARY "x";`), 0, "")
	caText, err := os.ReadFile(ca)
	must.OK(t, err)
	sasl := "bootstrap.servers=" + n.addresses["SASL_PLAINTEXT"] + "\r\nsecurity.protocol=sasl_plaintext\r\n"
	ssl := "bootstrap.servers=SSL://" + n.addresses["SSL"] +
		"\nsecurity.protocol=SSL\nssl.keystore.location=" + own + "\n"
	const anyHost = "ssl.endpoint.identification.algorithm=\n"
	for _, test := range []struct {
		file string
		code int
		want string
	}{
		{"\ufeff" + sasl + "sasl.mechanism=SCRAM-SHA-512\r\nacks=all\r\nsasl.jaas.config=org.apache.kafka.common." +
			"security.scram.ScramLoginModule required \\\r\n  username=\"alice\" \\\r\n" +
			`  password="CANARY \\"x\\";";`, 0, "orders"},
		{sasl + "sasl.mechanisms=SCRAM-SHA-256\nsasl.username=alice\nsasl.password=CANARY \"x\";", 0, "orders"},
		{sasl + "sasl.mechanism=SCRAM-SHA-256\nsasl.username=alice\nsasl.password=CANARY", 1, "authentication"},
		{sasl + "sasl.mechanism=GSSAPI", 2, "use one of SCRAM-SHA-256"},
		{sasl + `sasl.password=\uCANARY`, 2, "line 3"},
		{ssl + anyHost + "ssl.truststore.location=" + ca, 0, "orders"},
		{ssl + anyHost + "ssl.truststore.certificates=" + strings.ReplaceAll(string(caText), "\n", " \\\n"),
			0, "orders"},
		{ssl + "ssl.truststore.location=" + ca, 1, "not trusted"},
		{ssl + anyHost + "ssl.ca.location=" + filepath.Join(otherCA, "ca.pem"), 1, "not trusted"},
		{ssl + "ssl.truststore.location=" + tempFile(t, "\xfe\xed\xfe\xed"), 2, "keytool -importkeystore"},
	} {
		expect(t, "topic list --command-config "+tempFile(t, test.file), test.code, test.want)
	}
}
