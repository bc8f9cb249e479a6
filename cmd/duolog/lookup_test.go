package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// runEverywhere runs every kind of client command at each address, and checks that the node logs no failed connection.
func runEverywhere(t *testing.T, n *testNode, addresses []string, flags ...string) {
	t.Helper()
	for i, address := range addresses {
		topic := fmt.Sprint("topic-", i)
		for _, line := range []string{
			"topic create " + topic, "produce " + topic + " paid --key k", "tail " + topic + " --follow=false",
			"get " + topic + " --key k", "trace k --topic " + topic, "topic list", "group list", "cluster info",
			"node list", "quorum status", "config get num.partitions", "user add u --rocketmq",
			"acl list", "quota list",
			"delay list", "dlq list", "txn list", "doctor", "health", "backup " + t.TempDir(),
			"bench produce --records 1 --quiet", "bench produce --records 1 --quiet -p rocketmq",
		} {
			code, stdout, stderr := command(t, append(strings.Fields(line+" -b "+address), flags...)...)
			if code != 0 || strings.HasPrefix(line, "get") && !strings.Contains(stdout, "paid") {
				t.Errorf("%s -b %s: exit %d, %s%s", line, address, code, stdout, stderr)
			}
		}
	}
	_, log := n.stop()
	for line := range strings.Lines(log) {
		if strings.Contains(line, `msg="connection`) || strings.Contains(line, `msg="HTTP`) {
			t.Errorf("the node logged %s", line)
		}
	}
}

func everyListenerArgs(t *testing.T) []string {
	return []string{
		"--data-dir", t.TempDir(), "--log-level=info", "--log-disk-high-watermark", "100", authorizerFlag,
		"--rocketmq-password-key-file", tempFile(t, "the key of this test"),
	}
}

func TestCommandsAcceptEveryListener(t *testing.T) {
	n := startNode(t, append(everyListenerArgs(t), "--listeners", freePorts+",GRPC://127.0.0.1:0", "--super-users",
		"User:ANONYMOUS")...)
	a := n.addresses
	runEverywhere(t, n, []string{
		a["PLAINTEXT"], a["NAMESRV"], a["ROCKETMQ"], a["GRPC"], a["HTTP"], "http://" + a["HTTP"] + "/#/topics",
	})
}

func TestCommandsAcceptEverySecuredListener(t *testing.T) {
	dir, password := t.TempDir(), tempFile(t, "pencil")
	command(t, "tls", "generate", "127.0.0.1", "--dir", dir)
	args := append(everyListenerArgs(t), "--ssl-keystore-location", filepath.Join(dir, "127.0.0.1.pem"), "--listeners",
		freePorts+",SASL_SSL://127.0.0.1:0,GRPC://127.0.0.1:0,HTTPS://127.0.0.1:0")
	n := startNode(t, append(args, "--super-users", "User:ANONYMOUS")...)
	cliRunner{t, n.addresses["PLAINTEXT"]}.ok("user", "add", "admin", "--rocketmq", "--password-file", password)
	n.stop()

	n = startNode(t, append(args, "--super-users", "User:admin", "--authenticationEnabled", "--tls-server-mode",
		"enforcing")...)
	a := n.addresses
	runEverywhere(t, n, []string{
		a["SASL_SSL"], a["NAMESRV"], a["ROCKETMQ"], a["GRPC"], a["HTTPS"],
		"https://" + a["HTTPS"], "http://" + a["HTTP"],
	}, "--tls-ca", filepath.Join(dir, "ca.pem"), "--login", "admin", "--login-password-file", password)
}

func TestOtherHTTPServerIsRejected(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	for _, address := range []string{other.URL, other.Listener.Addr().String()} {
		for _, noun := range []string{"topic", "delay"} {
			cliRunner{t, address}.fails(1, "the peer is an HTTP server; --bootstrap must be", noun, "list")
		}
	}
}
