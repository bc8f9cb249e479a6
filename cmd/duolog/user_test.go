package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// TestSignedRequests checks that the command line signs its requests to a listener that requires signatures.
func TestSignedRequests(t *testing.T) {
	dir := t.TempDir()
	key, password := filepath.Join(dir, "key"), filepath.Join(dir, "password")
	must.OK(t, os.WriteFile(key, []byte("the key of this test"), 0o600))
	must.OK(t, os.WriteFile(password, []byte("pencil"), 0o600))
	n := startNode(t, "--data-dir", filepath.Join(dir, "data"), "--listeners", freePorts, "--authenticationEnabled",
		"--rocketmq-password-key-file", key)
	kafka, rocketmq := cliRunner{t, n.addresses["PLAINTEXT"]}, cliRunner{t, n.addresses["ROCKETMQ"]}
	if got := kafka.ok("user", "add", "alice", "--rocketmq", "--password-file",
		password); got != "set the password of user alice from "+password+"\n" {
		t.Errorf("%q", got)
	}
	if got := fields(kafka.ok("user", "list"), "alice"); got != "alice SCRAM-SHA-256 SCRAM-SHA-512" {
		t.Errorf("%q", got)
	}
	rocketmq.fails(1, "not signed", "delay", "list")
	rocketmq.ok("delay", "list", "--login", "alice", "--login-password-file", password)
	kafka.fails(2, "--iterations", "user", "add", "alice", "--rocketmq", "--iterations", "5000")
	must.OK(t, os.WriteFile(password, []byte("pen"), 0o600))
	rocketmq.fails(1, "signature verification failed", "delay", "list", "--login", "alice", "--login-password-file",
		password)
}

func TestUserCommands(t *testing.T) {
	dir := t.TempDir()
	n := startNode(t, "--data-dir", dir, "--listeners", freePorts)
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	made := regexp.MustCompile(`^user alice has the password ([A-Z2-7]{26}), which will not be shown again\n$`).
		FindStringSubmatch(v.ok("user", "add", "alice"))
	if made == nil {
		t.Fatal("no password is printed")
	}
	file := filepath.Join(t.TempDir(), "password")
	must.OK(t, os.WriteFile(file, []byte("pencil\r\nmore\n"), 0o600))
	if got := v.ok("user", "add", "bob", "--password-file", file, "--iterations",
		"8192"); got != "set the password of user bob from "+file+"\n" {
		t.Errorf("%q", got)
	}
	if got := fields(v.ok("user", "list"), "alice"); got != "alice SCRAM-SHA-256 SCRAM-SHA-512" {
		t.Errorf("%q", got)
	}
	var users []struct {
		User        string
		Credentials []struct{ Iterations int }
	}
	if err := json.Unmarshal([]byte(v.ok("user", "list", "-o", "json")), &users); err != nil || len(users) != 2 ||
		users[1].User != "bob" || users[1].Credentials[0].Iterations != 8192 {
		t.Errorf("%+v, %v", users, err)
	}
	if got := v.ok("user", "remove", "bob"); got != "removed bob\n" {
		t.Errorf("%q", got)
	}
	v.fails(1, `user "alicia" does not exist; did you mean "alice"?`, "user", "remove", "alicia")
	v.fails(2, "must be from 4096 to 16384", "user", "add", "bob", "--iterations", "1")
	must.OK(t, os.WriteFile(file, []byte("\n"), 0o600))
	v.fails(2, "invalid password", "user", "add", "bob", "--password-file", file)
	v.fails(1, "--password-file", "user", "add", "bob", "--password-file", file+"2")

	if code, stderr := n.stop(); code != 0 {
		t.Fatal(stderr)
	}
	// The log dump shows users but never their secrets, neither as text nor as bytes.
	code, shown, stderr := command(t, "log", "dump", "metadata", "--data-dir", dir, "--payload")
	if code != 0 || !strings.Contains(shown, "AlterUsers") || !strings.Contains(shown, "User:alice") ||
		!strings.Contains(shown, "StoredKey:[hidden]") {
		t.Errorf("code %d, %s%s", code, shown, stderr)
	}
	alter := shown[strings.Index(shown, "AlterUsers"):]
	if next := strings.Index(alter, "\n"); strings.HasPrefix(strings.TrimSpace(alter[next:]), "data") {
		t.Errorf("the bytes are shown: %s", alter)
	}
}
