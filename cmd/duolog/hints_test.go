package main

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/testing/manual"
	"github.com/duolog/duolog/internal/testing/must"
)

// asProgramVariable makes the test binary act as duolog.
const asProgramVariable = "TEST_AS_DUOLOG"

// inShell runs a command line as if a user had pasted it, and returns its output.
func inShell(t *testing.T, line string) (string, error) {
	t.Helper()
	program, err := os.Executable()
	must.OK(t, err)
	cmd := exec.CommandContext(t.Context(), "bash", "-c", `duolog() { "$0" "$@"; }; `+line, program)
	cmd.Env = append(os.Environ(), asProgramVariable+"=1")
	output, err := cmd.CombinedOutput()
	return string(output), err
}

// follow runs the command that a pattern finds in the output of another command.
func follow(t *testing.T, line, pattern, want string) {
	t.Helper()
	output, _ := inShell(t, line) // it may have failed with a hint
	found := regexp.MustCompile(pattern).FindStringSubmatch(output)
	if found == nil {
		t.Fatalf("%s printed no %s:\n%s", line, pattern, output)
	}
	if got, err := inShell(t, found[1]); err != nil || !strings.Contains(got, want) {
		t.Errorf("%s: %v: %s; want %q", found[1], err, got, want)
	}
}

func TestHintsRunAsPrinted(t *testing.T) {
	const user = "o'brien ops"
	useProfiles(t)
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts+",SASL_PLAINTEXT://127.0.0.1:0",
		"--sasl-enabled-mechanisms", "SCRAM-SHA-512", "--log-disk-high-watermark", "100")
	open, secured := cliRunner{t, n.addresses["PLAINTEXT"]}, n.addresses["SASL_PLAINTEXT"]
	password := filepath.Join(t.TempDir(), "my $password")
	writeFile(t, password, "CANARY")
	open.ok("user", "add", user, "--password-file", password)
	open.ok("produce", "orders", "paid")
	login := shell.Join("--login", user, "--login-password-file", password, "--login-mechanism", "SCRAM-SHA-512")
	properties := tempFile(t, "bootstrap.servers="+secured+"\nsecurity.protocol=SASL_PLAINTEXT\n"+
		"sasl.mechanism=SCRAM-SHA-512\nsasl.password=CANARY\nsasl.username="+user)
	expect(t, "profile set other -b "+noNode, 0, "the current profile")
	expect(t, "profile set this --command-config "+properties, 0, "saved")

	for group, doctor := range map[string]string{
		"it's $(a) b;c":         "duolog doctor -b " + secured + " " + login,
		"-dash":                 "DUOLOG_BOOTSTRAP=" + secured + " duolog doctor " + login,
		"run duolog topic list": "duolog doctor --command-config " + properties,
		"账单\tnew":               "DUOLOG_PROFILE=this duolog doctor",
	} {
		code, _, stderr := command(t, "group", "reset", "-b", open.bootstrap, "--to-earliest", "-t", "orders",
			"--", group)
		if code != 0 {
			t.Fatal(stderr)
		}
		follow(t, doctor, `or delete it: (.*)`, "deleted")
		if left := open.ok("group", "list", "-o", "json"); strings.Contains(left, `"name"`) {
			t.Fatalf("%q was not deleted: %s", group, left)
		}
	}
	follow(t, "duolog config get no.such.setting -b "+secured+" "+login, `(duolog config get .*) lists all`,
		"num.partitions")
	follow(t, "duolog mqadmin sendMessage -t orders -p \"it's paid\" -n "+open.bootstrap, `= (.*)`, "orders 0@2")

	// The console's commands use the connection of the session.
	request, err := http.NewRequest(http.MethodGet, "http://"+n.addresses["HTTP"]+"/api/v1/session", nil)
	must.OK(t, err)
	request.SetBasicAuth(user, "CANARY")
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	must.OK(t, err)
	defer response.Body.Close()
	var session struct {
		Connection struct{ Address, User, Mechanism string }
	}
	must.OK(t, json.NewDecoder(response.Body).Decode(&session))
	c := session.Connection
	line := "DUOLOG_LOGIN_PASSWORD=CANARY duolog topic list " +
		shell.Join("--bootstrap", c.Address, "--profile", "none", "--login", c.User, "--login-mechanism", c.Mechanism)
	if output, err := inShell(t, line); err != nil || !strings.Contains(output, "orders") {
		t.Errorf("%s: %v: %s", line, err, output)
	}
}

func TestConnectionFlagsInMessages(t *testing.T) {
	useProfiles(t)
	cmd, _, err := newRoot().Find([]string{"doctor"})
	must.OK(t, err)
	must.OK(t, cmd.ParseFlags([]string{"--bootstrap", "[::1]:9"}))
	must.OK(t, cli.PrepareConnection(cmd))
	for _, message := range []string{
		"see duolog doctor@, or the node's log (duolog quorum status@)",
		"run duolog group delete@ 'duolog doctor'",
		`run duolog group delete@ 'it'\''s duolog doctor'; then duolog doctor@`,
		`group "duolog doctor" is "a\" duolog doctor"; see duolog mqtt session list@`,
		"a duolog node; duolog start; duolog config check x; duolog acl --help; duolog topic list --help",
		"duolog topic list --bootstrap OTHER",
	} {
		want := strings.ReplaceAll(message, "@", " --bootstrap '[::1]:9'")
		if got := cli.ErrorWithConnection(cmd, errors.New(strings.ReplaceAll(message, "@", ""))); got.Error() != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestDenialHintRuns(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts+",SASL_PLAINTEXT://127.0.0.1:0",
		authorizerFlag, "--super-users", "User:ANONYMOUS", "--log-disk-high-watermark", "100")
	v, password := cliRunner{t, n.addresses["PLAINTEXT"]}, tempFile(t, "CANARY")
	v.ok("user", "add", "o'brien", "--password-file", password)
	v.ok("acl", "add", "o'brien", "describe,describe-configs", "cluster")
	v.ok("produce", "orders", "paid")
	follow(t, "duolog get orders --offset 0 "+
		shell.Join("-b", n.addresses["SASL_PLAINTEXT"], "--login", "o'brien", "--login-password-file", password),
		`run (duolog acl explain .*)\)`, "may not describe topic:orders")

	v.ok("user", "add", "billing", "--password-file", password)
	cliRunner{t, n.addresses["SASL_PLAINTEXT"]}.fails(1, "ask an administrator", "acl", "explain", "billing", "read",
		"topic:orders", "--login", "billing", "--login-password-file", password)
}

func TestPortHintStartsAllProtocols(t *testing.T) {
	// The image's defaults behave like the built-in ones: they imply the MQTT, gRPC and HTTP listeners.
	var listeners []string
	for _, name := range []string{"PLAINTEXT", "ROCKETMQ", "NAMESRV", "GRPC", "MQTT", "HTTP"} {
		taken, err := net.Listen("tcp", "127.0.0.1:0")
		must.OK(t, err)
		defer taken.Close()
		listeners = append(listeners, name+"://"+taken.Addr().String())
	}
	t.Setenv("DUOLOG_FALLBACK_LISTENERS", strings.Join(listeners, ","))
	dir := t.TempDir()
	_, _, stderr := command(t, "start", "--data-dir", dir)
	_, hint, _ := strings.Cut(strings.TrimSpace(stderr), "for example with ")
	args := []string{"--data-dir", dir}
	for _, word := range manual.Words(hint) {
		args = append(args, word.Text)
	}
	if n := startNode(t, args...); len(n.addresses) != len(listeners) {
		t.Errorf("%s started %v", stderr, n.addresses)
	}
	file := tempFile(t, "listeners="+listeners[0]+",HTTP://127.0.0.1:0")
	expect(t, "start --data-dir "+t.TempDir()+" --config "+file, 1, "by changing "+file+" (line 1) to listeners=")
}

func TestCommandsFindTheSameLocalNode(t *testing.T) {
	t.Chdir(t.TempDir())
	listeners := freePorts + ",MQTT://127.0.0.1:0"
	own := startNode(t, "--listeners", listeners, "--log-disk-high-watermark", "100")
	other := startNode(t, "--data-dir", t.TempDir(), "--listeners", listeners, "--log-disk-high-watermark", "100")
	before := dial.DefaultAddresses
	t.Cleanup(func() { dial.DefaultAddresses = before })
	dial.DefaultAddresses.Kafka, dial.DefaultAddresses.NameServer = other.addresses["PLAINTEXT"],
		other.addresses["NAMESRV"]
	schema := tempFile(t, `"string"`)
	check := func(n *testNode, name string) {
		t.Helper()
		for _, step := range [][2]string{
			{"produce " + name + " paid", name}, {"get " + name + " --offset 0", "paid"}, {"topic list", name},
			{"delay list", ""}, {"mqtt session list", ""}, {"mirror list", ""}, {"mqadmin topicList", name},
			{"schema register --type avro " + name + " " + schema, "version 1"}, {"health", "ready"},
			{"bench pairs --clients 1 --records 1 --quiet --topic " + name, ""},
		} {
			expect(t, step[0], 0, step[1])
		}
		expect(t, "get "+name+" --offset 0 -b "+n.addresses["NAMESRV"], 0, "paid")
		expect(t, "schema list -b "+n.addresses["PLAINTEXT"], 0, name)
		if got := dial.LocalHTTP(t.Context(), dial.FindOwnNode("", nil)); got != n.addresses["HTTP"] {
			t.Errorf("duolog health checks %s, want %s", got, n.addresses["HTTP"])
		}
	}
	check(own, "first")
	own.stop()
	writeFile(t, "data/http.address", noNode) // as after a crash
	check(other, "second")
	expect(t, "health --data-dir data", 1, "cannot reach")
}
